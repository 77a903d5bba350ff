"""Watches, which deliver every change to a span of keys exactly once and in order."""

import bisect
import contextlib
import math
import random
import threading
import time
import weakref
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

import grpc

from kvcluster import prefix_end
from kvcluster.refusal import _raise_if_final
from kvcluster.session import _kind
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub

if TYPE_CHECKING:
    from grpc import _CallIterator

# A stream that is silent for this many seconds is broken. Nodes send a checkpoint every 10, or give up after 30.
LONGEST_SILENCE = 45.0


class Keys(NamedTuple):
    """The keys from start (inclusive) to end (exclusive). An empty end includes the last key."""

    start: bytes
    end: bytes


def one_key(key: bytes) -> Keys:
    """Returns `Keys` that consist of this key."""
    return Keys(key, key + b"\0")


def prefix(start: bytes) -> Keys:
    """Returns all keys that begin with `start`."""
    return Keys(start, prefix_end(start))


class Update(NamedTuple):
    """All changes between the checkpoint before and this one, so only whole transactions. The events are ordered by
    version and then by key, and those of one transaction have the same version."""

    events: list[kv.Event]
    checkpoint: int


class Watch:
    """An iterator over the updates of some keys. The first one comes at once, and an idle watch gets one without events
    every 10 seconds. If the stream breaks, the watch resumes on any node. It ends when it is closed, or by raising
    `Refused`. It only reads as fast as it is iterated, and holds up no other call meanwhile.

    Use it in a `with` statement, or call `close`. Only that method can be called from other threads."""

    def __init__(self, channel: grpc.Channel, keys: Keys, after: int | None = None, timeout: float = 10) -> None:
        """Begins now, or with the changes above the timestamp `after`, such as that of a scan or a checkpoint. Returns
        once a node has accepted the watch, so no later write is missed. Raises `TimeoutError` if none does in time."""
        self._client = KvStub(channel)
        self._request = kv.WatchRequest(start=keys.start, end=keys.end, after=after)
        self._stream: _CallIterator[kv.WatchResponse] | None = None
        # The events of the stream that no checkpoint covers yet.
        self._held: list[kv.Event] = []
        self._setback: grpc.RpcError | None = None
        self._waits_since = math.inf
        self._closed = threading.Event()
        threading.Thread(target=self._end_silences, args=(weakref.ref(self), self._closed), daemon=True).start()
        with self._closing_after(timeout):
            response = self._response()
        if response is None or self._closed.is_set():
            raise TimeoutError("no node has accepted the watch in time") from self._setback
        self._first: Update | None = self._release(response)

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Update:
        first, self._first = self._first, None
        if first is not None and not self._closed.is_set():
            return first
        before = self._request.after
        while (response := self._response()) is not None:
            update = self._release(response)
            if update.checkpoint > before:
                return update
        raise StopIteration

    def close(self) -> None:
        """Ends the watch, and the iteration over it."""
        self._closed.set()
        self._hang_up()

    def _release(self, response: kv.WatchResponse) -> Update:
        """Returns the events that the checkpoint of a response covers, and holds back the others."""
        events = [*self._held, *response.events]
        covered = bisect.bisect_right(events, response.checkpoint, key=lambda event: event.version)
        self._request.after, self._held = response.checkpoint, events[covered:]
        return Update(events[:covered], response.checkpoint)

    def _response(self) -> kv.WatchResponse | None:
        """Returns the next response, from a new stream if need be. Returns None once the watch is closed."""
        pause = 0.01
        try:
            while not self._closed.is_set():
                if (response := self._receive()) is not None:
                    return response
                # The next stream repeats the events that were held back.
                self._hang_up()
                self._stream, self._held = None, []
                self._closed.wait(random.uniform(0, pause))
                pause = min(2 * pause, 1)
        except BaseException:
            self.close()
            raise
        return None

    def _receive(self) -> kv.WatchResponse | None:
        """Makes one attempt to get a response."""
        self._waits_since = time.monotonic()
        try:
            if self._stream is None:
                self._stream = self._client.Watch(self._request)
            # Another thread may have closed the watch before there was a stream to cancel.
            return None if self._closed.is_set() else next(self._stream, None)
        except grpc.RpcError as error:
            if not self._closed.is_set():
                # Its traceback refers to this watch, which would then outlive its last user.
                self._setback = error.with_traceback(None)
                # A node that was removed from the cluster refuses, but the others go on.
                if _kind(error) != "wrong_cluster":
                    _raise_if_final(error)
            return None
        finally:
            self._waits_since = math.inf

    def _hang_up(self) -> None:
        if (stream := self._stream) is not None:
            stream.cancel()

    @staticmethod
    def _end_silences(reference: weakref.ref[Watch], closed: threading.Event) -> None:
        """gRPC has no timeout for a single response. This thread must not keep the watch alive, so that gRPC cancels
        the stream of one that is dropped."""
        while not closed.wait(LONGEST_SILENCE / 10) and (watch := reference()) is not None:
            if time.monotonic() - watch._waits_since > LONGEST_SILENCE:
                watch._hang_up()
            del watch

    @contextlib.contextmanager
    def _closing_after(self, seconds: float) -> Iterator[None]:
        """Closes the watch if the block takes longer than this."""
        if seconds == math.inf:
            yield
            return
        timer = threading.Timer(seconds, self.close)
        timer.daemon = True
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()

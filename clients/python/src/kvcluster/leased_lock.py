"""Locks that expire if their holder dies. A lock is one key with a TTL."""

import contextlib
import math
import random
import threading
import time
from collections.abc import Sequence

import grpc

from kvcluster.lease import keep_alive, put_with_ttl
from kvcluster.refusal import TooOld, _raise_if_final
from kvcluster.session import ATTEMPT_TIMEOUT, NotDone, Sessions, Unknown
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub
from kvcluster.watch import Watch, one_key

# For how many seconds the put of a lock is retried before its error is examined.
TAKE_TIMEOUT = 5.0
# The share of the TTL that allows for clocks of the nodes that run faster than this one.
DRIFT_MARGIN = 0.1


class LockLost(Exception):
    """This holder no longer has the lock. Nothing was done."""


class LeasedLock:
    """A lock from `take_lock`, which is renewed in the background. A holder that was only slow may be replaced before
    it notices, so make every write that the lock protects with `write`. It can be shared by threads. Use it in a
    `with` statement, or call `release`.

    `token` is the fencing token. It rises from holder to holder, so other systems can reject any token below the
    highest that they have seen. `condition` holds while this holder has the lock. `ended` is set once the lock is
    released or lost. If renewals fail, that happens a tenth of the TTL before the lock can expire."""

    def __init__(
        self, channel: grpc.Channel, sessions: Sessions, key: bytes, token: int, ttl: float, sent: float
    ) -> None:
        self._client, self._sessions, self._key, self._ttl = KvStub(channel), sessions, key, ttl
        self.token = token
        self.condition = kv.Condition(key=key, version=token)
        self.ended = threading.Event()
        threading.Thread(target=self._keep, args=(sent,), daemon=True).start()

    def __enter__(self) -> LeasedLock:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()

    def write(
        self, *operations: kv.Operation, conditions: Sequence[kv.Condition] = (), timeout: float = 10
    ) -> kv.WriteResponse:
        """Is like `Sessions.write`, but raises `LockLost` if this holder no longer has the lock."""
        # It comes last, so that the other conditions keep their positions.
        written = self._sessions.write(*operations, conditions=[*conditions, self.condition], timeout=timeout)
        if written.HasField("failure") and written.failure.index == len(conditions):
            self.ended.set()
            raise LockLost(f"the lock {self._key!r} was lost")
        return written

    def release(self, timeout: float = 10) -> None:
        """Frees the lock, unless another program has it by now. After an error, it can be called again. Otherwise the
        lock expires."""
        self.ended.set()
        free = kv.Operation(delete=kv.DeleteOperation(key=self._key))
        self._sessions.write(free, conditions=[self.condition], timeout=timeout)

    def _keep(self, sent: float | None) -> None:
        """Renews the lock until it is released or lost. Its TTL counts from the time `sent`."""
        try:
            while sent is not None and not self.ended.wait(sent + self._ttl / 3 - time.monotonic()):
                sent = self._renew(sent + self._ttl * (1 - DRIFT_MARGIN))
        except ValueError:
            pass  # The channel was closed.
        finally:
            self.ended.set()

    def _renew(self, end: float) -> float | None:
        """Sends keep-alives until one succeeds, and returns when that one was sent. Its attempts and pauses are short
        enough for several to fit before the end."""
        request, pause = kv.KeepAliveRequest(key=self._key, version=self.token), 0.01
        while (sent := time.monotonic()) < end and not self.ended.is_set():
            with contextlib.suppress(grpc.RpcError):
                renewed = self._client.KeepAlive(request, timeout=min(self._ttl / 4, ATTEMPT_TIMEOUT, end - sent))
                return sent if renewed.alive else None
            self.ended.wait(min(random.uniform(0, pause), end - time.monotonic()))
            pause = min(2 * pause, self._ttl / 20, 1)
        return None


def take_lock(
    channel: grpc.Channel, sessions: Sessions, key: bytes, value: bytes, ttl: float = 15, timeout: float = math.inf
) -> LeasedLock:
    """Waits until the key has no value, and sets it with a TTL in seconds. If the holder dies, the next one gets the
    lock when the TTL has passed. Raises `TimeoutError` if the lock is not free in time, and `Refused` if it cannot be
    taken at all."""
    end = time.monotonic() + timeout
    setback: Exception | None = None
    while True:
        # A retry may return the success of the first attempt, so the TTL counts from here.
        sent = time.monotonic()
        try:
            taken = _put_if_absent(sessions, key, put_with_ttl(key, value, ttl), end)
            if taken.HasField("failure"):
                setback = None
                _await_delete(channel, key, taken.timestamp, end)
            elif time.monotonic() - sent <= ttl / 3:
                return LeasedLock(channel, sessions, key, taken.timestamp, ttl, sent)
            else:
                # After a slow write, little or nothing may be left of the TTL.
                sent = time.monotonic()
                if keep_alive(channel, key, taken.timestamp, timeout=min(ttl, max(ATTEMPT_TIMEOUT, end - sent))):
                    return LeasedLock(channel, sessions, key, taken.timestamp, ttl, sent)
        except grpc.RpcError as error:
            _raise_if_final(error)
            setback = error
        except (NotDone, Unknown) as error:
            setback = error
        if time.monotonic() >= end:
            raise TimeoutError(f"the lock {key!r} was not taken in time") from setback


def _put_if_absent(sessions: Sessions, key: bytes, put: kv.Operation, end: float) -> kv.WriteResponse:
    """Gives the put a limited time, and then takes as long as it may to learn the outcome."""
    timeout = max(ATTEMPT_TIMEOUT, min(TAKE_TIMEOUT, end - time.monotonic()))
    try:
        return sessions.write(put, conditions=[kv.Condition(key=key, exists=False)], timeout=timeout)
    except Unknown as unknown:
        return sessions.settle(unknown, end - time.monotonic())


def _await_delete(channel: grpc.Channel, key: bytes, after: int, end: float) -> None:
    """Waits until a key may have been deleted after a timestamp, or until the time is over."""
    with (
        contextlib.suppress(TooOld, TimeoutError),
        Watch(channel, one_key(key), after, timeout=end - time.monotonic()) as watch,
        watch._closing_after(end - time.monotonic()),
    ):
        for update in watch:
            if any(event.deleted for event in update.events):
                return

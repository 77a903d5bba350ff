import threading
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import grpc
from cluster import ClusterTest, Lost

from kvcluster.refusal import Denied, NeedsUpgrade, Refused
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.watch import Keys, Watch, one_key, prefix

# Gets a stream, and returns its next response or raises an error.
Receive = Callable[[Iterator[kv.WatchResponse]], kv.WatchResponse]


class Tampering(grpc.UnaryStreamClientInterceptor):
    """Lets streams get their responses through a function."""

    def __init__(self, receive: Receive) -> None:
        self._receive = receive

    def intercept_unary_stream(self, continuation: Any, client_call_details: Any, request: Any) -> Any:
        stream = continuation(client_call_details, request)
        tampered = mock.MagicMock(cancel=stream.cancel)
        tampered.__next__.side_effect = lambda: self._receive(stream)
        return tampered


class WatchTest(ClusterTest):
    def watch(self, keys: Keys, after: int | None = None, receive: Receive = next, timeout: float = 30) -> Watch:
        watch = Watch(grpc.intercept_channel(self.channel, Tampering(receive)), keys, after, timeout)
        self.addCleanup(watch.close)
        return watch

    def next_events(self, watch: Watch) -> list[tuple[bytes, bytes | None]]:
        """Returns the keys without their prefix, and the values, of the next update that has any."""
        events = next(update.events for update in watch if update.events)
        return [(event.key.removeprefix(self.key), None if event.deleted else event.value[:4]) for event in events]

    def putting(self, name: bytes, value: bytes) -> kv.Operation:
        return kv.Operation(put=kv.PutOperation(key=self.key + name, value=value))

    def test_watch_begins_now_or_after_a_timestamp(self) -> None:
        before = self.sessions.write(self.putting(b"", b"old")).timestamp
        one = self.watch(one_key(self.key))
        self.sessions.write(kv.Operation(delete=kv.DeleteOperation(key=self.key)), self.putting(b"a", b"1"))
        every = self.watch(prefix(self.key), before)
        self.assertEqual(self.next_events(one), [(b"", None)])
        self.assertEqual(self.next_events(every), [(b"", None), (b"a", b"1")])
        threading.Thread(target=every.close).start()
        self.assertFalse(any(update.events for update in every))

    def test_transaction_arrives_whole_and_once_if_the_stream_breaks_within_it(self) -> None:
        failures, in_transaction = [Lost()], False

        def receive(stream: Iterator[kv.WatchResponse]) -> kv.WatchResponse:
            nonlocal in_transaction
            if in_transaction and failures:
                raise failures.pop()
            response = next(stream)
            in_transaction = any(event.version > response.checkpoint for event in response.events)
            return response

        watch, names = self.watch(prefix(self.key), receive=receive), (b"a", b"b", b"c")
        # These values do not fit into one response.
        self.sessions.write(*(self.putting(name, b"x" * 700_000) for name in names))
        self.assertEqual(self.next_events(watch), [(name, b"xxxx") for name in names])
        self.put(self.key + b"d", b"1")
        self.assertEqual(self.next_events(watch), [(b"d", b"1")])
        self.assertFalse(failures)

    def test_silent_stream_is_replaced(self) -> None:
        with mock.patch("kvcluster.watch.LONGEST_SILENCE", 1):
            streams: set[object] = set()

            def receive(stream: Iterator[kv.WatchResponse]) -> kv.WatchResponse:
                if stream not in streams and len(streams) == 1:
                    self.put(self.key, b"1")
                streams.add(stream)
                return next(stream)

            self.assertEqual(self.next_events(self.watch(one_key(self.key), receive=receive)), [(b"", b"1")])

    def test_watch_that_is_dropped_makes_room_for_others(self) -> None:
        # A node accepts 128 on a connection.
        for _ in range(200):
            self.assertEqual(next(Watch(self.channel, one_key(self.key))).events, [])

    def test_refusals_end_a_watch(self) -> None:
        self.assertRaisesRegex(Refused, "invalid", self.watch, Keys(b"b", b"a"))
        for reason, code in (
            (Denied, grpc.StatusCode.PERMISSION_DENIED),
            (NeedsUpgrade, grpc.StatusCode.UNIMPLEMENTED),
        ):
            with mock.patch.object(Lost, "code", return_value=code), self.assertRaises(reason):
                self.watch(one_key(self.key), receive=mock.Mock(side_effect=Lost))

    def test_opening_gives_up_after_its_timeout(self) -> None:
        with self.assertRaises(TimeoutError):
            self.watch(one_key(self.key), receive=mock.Mock(side_effect=Lost), timeout=0.1)

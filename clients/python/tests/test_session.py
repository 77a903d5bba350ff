import time
from collections.abc import Callable

from cluster import ClusterTest, Lost

from kvcluster.session import NotDone, Sessions, Unknown
from kvcluster.v1 import kv_pb2 as kv


def take(sessions: Sessions, key: bytes) -> kv.WriteResponse:
    """Creates a key, which succeeds only once."""
    put = kv.Operation(put=kv.PutOperation(key=key))
    # The lowest key decides where the write is settled, even if it is not the first.
    lowest = kv.Operation(put=kv.PutOperation(key=b"A" + key))
    return sessions.write(put, lowest, conditions=[kv.Condition(key=key, exists=False)], timeout=4)


class SessionsTest(ClusterTest):
    def losing(self, writes: int, arrive: bool) -> Sessions:
        """Loses the responses to this many writes. If `arrive` is false, the requests are lost as well."""

        def network(method: str, call: Callable[[], object]) -> object:
            nonlocal writes
            if method != "Write" or writes == 0:
                return call()
            writes -= 1
            if arrive:
                call()
            raise Lost

        return self.sessions_on(self.through(network))

    def test_write_is_done_once_even_if_responses_are_lost(self) -> None:
        for lost in (2, 1_000_000):
            self.assertFalse(take(self.losing(lost, arrive=True), self.key + b"%d" % lost).HasField("failure"))

    def test_write_that_never_arrived_is_not_done(self) -> None:
        with self.assertRaises(NotDone):
            take(self.losing(1_000_000, arrive=False), self.key)

    def test_unknown_write_can_be_settled_later(self) -> None:
        cut_off = False

        def network(method: str, call: Callable[[], object]) -> object:
            nonlocal cut_off
            if cut_off:
                raise Lost
            response = call()
            cut_off = method == "Write"
            if cut_off:
                raise Lost
            return response

        sessions = self.sessions_on(self.through(network))
        with self.assertRaises(Unknown) as unknown:
            take(sessions, self.key)
        cut_off = False
        self.assertEqual(sessions.settle(unknown.exception).timestamp, self.stored(self.key).version)

    def test_settling_twice_returns_the_session_once(self) -> None:
        unknown = Unknown(self.sessions._next(time.monotonic() + 5), b"a", Lost())
        for _ in range(2):
            self.assertRaises(NotDone, self.sessions.settle, unknown)
        self.assertEqual(len(self.sessions._idle), 1)

import threading
from collections.abc import Callable
from unittest import mock

from cluster import ClusterTest, Lost

from kvcluster.lock import Lock
from kvcluster.session import Sessions


class LockTest(ClusterTest):
    def holds(self, lock: Lock) -> bool:
        """Tells whether a write under the lock takes effect."""
        return not self.sessions.write(conditions=[lock.condition]).HasField("failure")

    def test_holder_that_is_cut_off_is_replaced_and_cannot_write(self) -> None:
        cut_off = threading.Event()

        def network(method: str, call: Callable[[], object]) -> object:
            if method == "Write" and cut_off.is_set():
                raise Lost
            return call()

        first = Lock(self.channel, self.sessions_on(self.through(network)), self.key, patience=1)
        second = Lock(self.channel, self.sessions, self.key, patience=1)
        first.acquire(b"first")
        cut_off.set()
        second.acquire(b"second")
        cut_off.clear()
        self.assertFalse(self.holds(first))
        first.release()
        self.assertTrue(self.holds(second))
        second.release()
        self.assertEqual(self.stored(self.key).version, 0)

    def test_acquire_outlasts_a_lost_read(self) -> None:
        failures = [Lost()]

        def network(method: str, call: Callable[[], object]) -> object:
            if method == "Get" and failures:
                raise failures.pop()
            return call()

        lock = Lock(self.through(network), self.sessions, self.key)
        lock.acquire(b"me")
        self.assertTrue(self.holds(lock))
        lock.release()

    def test_renewal_ends_quietly_when_the_channel_is_closed(self) -> None:
        before = set(threading.enumerate())
        with mock.patch("threading.excepthook") as uncaught:
            Lock(self.channel, Sessions(self.channel), self.key, patience=1).acquire(b"me")
            self.channel.close()
            for thread in set(threading.enumerate()) - before:
                thread.join(30)
                self.assertFalse(thread.is_alive())
        uncaught.assert_not_called()

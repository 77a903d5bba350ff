import threading
import time
from collections.abc import Callable
from typing import Any

from cluster import ClusterTest, Lost

from kvcluster.election import Leader, Observer, campaign
from kvcluster.leased_lock import LeasedLock, LockLost, take_lock
from kvcluster.v1 import kv_pb2 as kv


class LeasedLockTest(ClusterTest):
    def take(self, ttl: float, timeout: float = 30) -> LeasedLock:
        return take_lock(self.channel, self.sessions, self.key, b"", ttl, timeout)

    def test_lock_outlasts_its_ttl_and_is_handed_over_on_release(self) -> None:
        first = self.take(ttl=3)
        self.assertRaises(TimeoutError, self.take, ttl=3, timeout=4)
        self.assertFalse(first.ended.is_set())
        self.assertTrue(first.write(conditions=[kv.Condition(key=self.key, exists=False)]).HasField("failure"))
        releasing = threading.Thread(target=first.release)
        releasing.start()
        with self.take(ttl=3) as second:
            self.assertGreater(second.token, first.token)
        releasing.join()

    def test_holder_that_is_cut_off_is_told_in_time_and_cannot_write(self) -> None:
        ttl, delay = 2, 1
        renewed: list[float] = []

        def network(method: str, call: Callable[[], Any]) -> object:
            """Lets only one keep-alive through, and delays its answer."""
            if method != "KeepAlive":
                return call()
            if renewed:
                raise Lost
            sent, answer = time.monotonic(), call()
            if answer.exception() is None:
                renewed.append(sent)
                time.sleep(delay)
            return answer

        first = take_lock(self.through(network), self.sessions, self.key, b"", ttl)
        self.assertTrue(first.ended.wait(30))
        self.assertLess(time.monotonic() - renewed[0], 0.9 * ttl + delay, "the TTL was counted from the answer")

        data = kv.Operation(put=kv.PutOperation(key=self.key + b"/data"))
        with self.take(ttl=60) as second:
            self.assertRaises(LockLost, first.write, data)
            self.assertEqual(self.stored(data.put.key).version, 0)
            first.release()
            second.write(data)

    def test_observer_sees_each_leader(self) -> None:
        with Observer(self.channel, self.key) as leaders:
            self.assertIsNone(next(leaders))
            for name in (b"ann", b"bob"):
                with campaign(self.channel, self.sessions, self.key, name, timeout=30) as lock:
                    self.assertEqual(next(leaders), Leader(name, lock.token))
                self.assertIsNone(next(leaders))

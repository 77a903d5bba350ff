import time

from cluster import ClusterTest

from kvcluster.lease import keep_alive, put_with_ttl
from kvcluster.session import _lowest_key
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.watch import Watch, one_key


class LeaseTest(ClusterTest):
    def test_lease_ends_a_ttl_after_its_last_keep_alive(self) -> None:
        version = self.sessions.write(put_with_ttl(self.key, b"", ttl=2)).timestamp
        renewed = time.monotonic()
        self.assertTrue(keep_alive(self.channel, self.key, version))
        with Watch(self.channel, one_key(self.key), version) as watch:
            self.assertTrue(next(event for update in watch for event in update.events).deleted)
        self.assertGreaterEqual(time.monotonic() - renewed, 2)
        self.assertFalse(keep_alive(self.channel, self.key, version))

    def test_put_with_ttl_is_settled_at_its_key(self) -> None:
        operations = [kv.Operation(put=kv.PutOperation(key=b"b")), put_with_ttl(b"a", b"", ttl=2)]
        self.assertEqual(_lowest_key(kv.WriteRequest(operations=operations)), b"a")

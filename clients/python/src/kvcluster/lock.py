"""Locks that are taken over if their holder dies. Their keys do not expire: every waiting program decides by
its own clock whether the holder is alive.

Deprecated: use `kvcluster.leased_lock`, unless the cluster is too old for leases. Do not use both on the same key."""

import threading
import time

import grpc

from kvcluster.session import NotDone, Sessions, Unknown, _retry
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub


class Lock:
    """A lock that one program at a time holds until it calls `release`. In the background, the holder renews it three
    times within `patience` seconds. If it fails to do so for that long, another program takes over, even if the
    holder was only slow. So add `condition` to every write that the lock protects: it makes the writes of a replaced
    holder fail. All programs must use the same `patience`.

    Deprecated: use `kvcluster.leased_lock.take_lock`."""

    def __init__(self, channel: grpc.Channel, sessions: Sessions, key: bytes, patience: float = 15) -> None:
        self._client = KvStub(channel)
        self._sessions = sessions
        self._key, self._alive = key, key + b"/alive"
        self._patience = patience
        self._released = threading.Event()
        self.condition = kv.Condition()

    def acquire(self, owner: bytes) -> None:
        """Waits until the lock is free, or until its holder has not renewed it for `patience` seconds."""
        seen, since = None, 0.0
        while True:
            held = [kv.Condition(key=key, version=self._version(key)) for key in (self._key, self._alive)]
            if held != seen:
                seen, since = held, time.monotonic()
            if held[0].version == 0 or time.monotonic() - since > self._patience:
                taken = self._sessions.write(self._put(self._key, owner), self._put(self._alive), conditions=held)
                if not taken.HasField("failure"):
                    break
            time.sleep(self._patience / 30)
        self.condition = kv.Condition(key=self._key, version=taken.timestamp)
        self._released.clear()
        threading.Thread(target=self._renew, daemon=True).start()

    def release(self) -> None:
        """Frees the lock, so that the next program can acquire it at once."""
        self._released.set()
        delete = [kv.Operation(delete=kv.DeleteOperation(key=key)) for key in (self._key, self._alive)]
        self._sessions.write(*delete, conditions=[self.condition])

    def _renew(self) -> None:
        while not self._released.wait(self._patience / 3):
            try:
                if self._sessions.write(self._put(self._alive), conditions=[self.condition]).HasField("failure"):
                    return  # Another program has taken over.
            except grpc.RpcError, NotDone, Unknown:
                pass  # The next attempt may succeed.
            except ValueError:
                return  # The channel was closed.

    def _version(self, key: bytes) -> int:
        request = kv.GetRequest(key=key, omit_timestamp=True)
        return _retry(self._client.Get, request, time.monotonic() + 10).value.version

    @staticmethod
    def _put(key: bytes, value: bytes = b"") -> kv.Operation:
        return kv.Operation(put=kv.PutOperation(key=key, value=value))

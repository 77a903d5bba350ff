"""Leases. A lease is a key that was put with a TTL, and its id is the version of the key."""

import time

import grpc

from kvcluster.session import _retry
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub


def put_with_ttl(key: bytes, value: bytes, ttl: float) -> kv.Operation:
    """Returns an operation that sets a key and begins a lease. The key is deleted once `ttl` seconds have passed since
    the write or the last `keep_alive`: maybe late, but never early. The TTL ranges from two election timeouts (2
    seconds by default) to a day."""
    return kv.Operation(put_with_ttl=kv.PutWithTtlOperation(key=key, value=value, ttl_millis=round(ttl * 1000)))


def keep_alive(channel: grpc.Channel, key: bytes, version: int, timeout: float = 10) -> bool:
    """Renews a lease, which then lasts for its TTL from the start of the call. Returns False if the lease has ended,
    because the key has expired or was written again."""
    request = kv.KeepAliveRequest(key=key, version=version)
    return _retry(KvStub(channel).KeepAlive, request, time.monotonic() + timeout).alive

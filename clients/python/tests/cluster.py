"""Helpers for the tests, which need a cluster on this machine. Start `kv-node dev`, install the package, then:

KVCLUSTER_NODE=127.0.0.1:7400 python -m unittest discover tests
"""

import os
import time
import unittest
from collections.abc import Callable
from typing import Any

import grpc

import kvcluster
from kvcluster.session import Sessions
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub

# Gets the name of a method and a function that makes the call. It may raise `Lost` before or after making it.
Network = Callable[[str, Callable[[], Any]], Any]


class Lost(grpc.RpcError):
    """The error of a broken connection."""

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.UNAVAILABLE

    def details(self) -> str:
        return "lost"

    def trailing_metadata(self) -> tuple[()]:
        return ()


class _Interceptor(grpc.UnaryUnaryClientInterceptor):
    def __init__(self, network: Network) -> None:
        self._network = network

    def intercept_unary_unary(self, continuation: Any, client_call_details: Any, request: Any) -> Any:
        method = client_call_details.method.rpartition("/")[2]
        return self._network(method, lambda: continuation(client_call_details, request))


class ClusterTest(unittest.TestCase):
    """Provides a channel, sessions, and a key that no other test uses."""

    def setUp(self) -> None:
        self.channel = kvcluster.connect(os.environ["KVCLUSTER_NODE"])
        self.addCleanup(self.channel.close)
        self.sessions = self.sessions_on(self.channel)
        self.key = f"{self.id()} {time.time()}".encode()

    def sessions_on(self, channel: grpc.Channel) -> Sessions:
        sessions = Sessions(channel)
        self.addCleanup(sessions.close)
        return sessions

    def through(self, network: Network) -> grpc.Channel:
        """Returns a channel whose calls go through a network that may lose requests and responses."""
        return grpc.intercept_channel(self.channel, _Interceptor(network))

    def put(self, key: bytes, value: bytes) -> None:
        self.sessions.write(kv.Operation(put=kv.PutOperation(key=key, value=value)))

    def stored(self, key: bytes) -> kv.VersionedValue:
        """Returns what a key holds. Its version is 0 if it has no value."""
        return KvStub(self.channel).Get(kv.GetRequest(key=key), timeout=30).value

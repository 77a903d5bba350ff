"""Tests that need a running cluster.

Usage: KVCLUSTER_NODE=127.0.0.1:7400 .venv/bin/python -m unittest kvcluster.test_session"""

import os
import time
import unittest

import grpc

import kvcluster
from kvcluster.session import NotDone, Sessions, Unknown
from kvcluster.v1 import kv_pb2 as kv


class Lost(grpc.RpcError):
    """The error of a broken connection."""

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.UNAVAILABLE

    def details(self) -> str:
        return "lost"

    def trailing_metadata(self) -> None:
        return None


class SessionsTest(unittest.TestCase):
    def take(self, arrives: bool, lost: int) -> kv.WriteResponse:
        """Creates a key, which succeeds only once. The first `lost` responses are lost. If `arrives` is false, the
        requests are lost as well."""
        with kvcluster.connect(os.environ["KVCLUSTER_NODE"]) as channel, Sessions(channel) as sessions:
            call = sessions._client.Write

            def write(request: kv.WriteRequest, timeout: float) -> kv.WriteResponse:
                nonlocal lost
                answer = call(request, timeout=timeout) if arrives else None
                lost -= 1
                if lost >= 0:
                    raise Lost
                return answer

            sessions._client.Write = write
            key = f"{self.id()} {time.time()}".encode()
            put = kv.Operation(put=kv.PutOperation(key=key))
            # The lowest key decides where the write is settled, even if it is not the first.
            lowest = kv.Operation(put=kv.PutOperation(key=b"A" + key))
            return sessions.write(put, lowest, conditions=[kv.Condition(key=key, exists=False)], timeout=2)

    def test_write_is_done_once_even_if_responses_are_lost(self) -> None:
        for lost in (2, 1_000_000):
            self.assertFalse(self.take(arrives=True, lost=lost).HasField("failure"))

    def test_write_that_never_arrived_is_not_done(self) -> None:
        with self.assertRaises(NotDone):
            self.take(arrives=False, lost=1_000_000)

    def test_settling_twice_returns_the_session_once(self) -> None:
        with kvcluster.connect(os.environ["KVCLUSTER_NODE"]) as channel, Sessions(channel) as sessions:
            unknown = Unknown(sessions._next(time.monotonic() + 5), b"a", Lost())
            for _ in range(2):
                self.assertRaises(NotDone, sessions.settle, unknown)
            self.assertEqual(len(sessions._idle), 1)

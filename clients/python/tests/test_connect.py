import contextlib
import os
import socket
import threading
import unittest

import grpc

import kvcluster
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub


def get(channel: grpc.Channel) -> None:
    KvStub(channel).Get(kv.GetRequest(key=b"a"), timeout=30)


def relay(source: socket.socket, to: socket.socket, hangs: threading.Event) -> None:
    """Passes data on until `hangs` is set."""
    with contextlib.suppress(OSError):
        while (data := source.recv(4096)) and not hangs.is_set():
            to.sendall(data)


class ConnectTest(unittest.TestCase):
    def setUp(self) -> None:
        self.host, _, self.port = os.environ["KVCLUSTER_NODE"].rpartition(":")

    def test_nodes_may_have_names(self) -> None:
        for hosts in (["localhost"], ["localhost", self.host], ["[::1]", self.host]):
            with self.subTest(hosts), kvcluster.connect(*(f"{host}:{self.port}" for host in hosts)) as channel:
                get(channel)

    def test_address_without_a_port_is_refused(self) -> None:
        self.assertRaisesRegex(ValueError, "host:port", kvcluster.connect, "localhost")

    def test_connection_to_a_node_that_hangs_is_given_up(self) -> None:
        hangs = threading.Event()
        with (
            socket.create_server(("127.0.0.1", 0)) as listener,
            socket.create_connection((self.host, int(self.port))) as node,
            kvcluster.connect(f"127.0.0.1:{listener.getsockname()[1]}") as channel,
        ):
            ready = grpc.channel_ready_future(channel)
            with listener.accept()[0] as client:
                for ends in ((client, node), (node, client)):
                    threading.Thread(target=relay, args=(*ends, hangs), daemon=True).start()
                ready.result(timeout=30)
                get(channel)
                hangs.set()
                with self.assertRaises(grpc.RpcError) as failed:
                    get(channel)
                self.assertEqual(failed.exception.code(), grpc.StatusCode.UNAVAILABLE)


class PrefixTest(unittest.TestCase):
    def test_prefix_end(self) -> None:
        for prefix, end in ((b"user/", b"user0"), (b"a\xff\xff", b"b"), (b"\xff", b""), (b"", b"")):
            self.assertEqual(kvcluster.prefix_end(prefix), end)

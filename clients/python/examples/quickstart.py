"""Writes and reads keys. Usage: python quickstart.py [host:port]...

If KVCLUSTER_CA_FILE names the certificate of an authority, this uses TLS. It then identifies itself with
KVCLUSTER_CERT_FILE and KVCLUSTER_KEY_FILE, or with KVCLUSTER_TOKEN_FILE, if they are set."""

import os
import sys

import grpc

import kvcluster
from kvcluster.session import Sessions, describe
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub


def run(nodes: list[str]) -> None:
    authorities, *identity = (os.environ.get(f"KVCLUSTER_{name}_FILE") for name in ("CA", "CERT", "KEY", "TOKEN"))
    tls = kvcluster.tls(authorities, *identity) if authorities else None
    with kvcluster.connect(*nodes, credentials=tls) as channel, Sessions(channel) as sessions:
        client = KvStub(channel)

        # With sessions, a write takes effect once, however often it is retried.
        put = kv.Operation(put=kv.PutOperation(key=b"greeting", value=b"hello from Python"))
        print("written at version", sessions.write(put).timestamp)

        get = client.Get(kv.GetRequest(key=b"greeting"), timeout=5)
        if get.HasField("value"):
            print("read", get.value.value, "version", get.value.version)

        # Compare-and-set. A condition that does not hold is not an error.
        absent = kv.Condition(key=b"greeting", exists=False)
        if sessions.write(put, conditions=[absent]).HasField("failure"):
            print("nothing changed: the key has a value")

        # All keys with a prefix. They are read page by page, and all pages show the same state.
        scan = kv.ScanRequest(start=b"greet", end=kvcluster.prefix_end(b"greet"))
        while True:
            page = client.Scan(scan, timeout=5)
            for row in page.rows:
                print(row.key, row.value)
            if not page.HasField("resume"):
                break
            scan.start, scan.consistency.snapshot_timestamp = page.resume, page.timestamp


if __name__ == "__main__":
    try:
        run(sys.argv[1:] or ["127.0.0.1:7400"])
    except grpc.RpcError as error:
        sys.exit(describe(error))

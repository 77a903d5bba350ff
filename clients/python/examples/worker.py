"""Does a job under a lock, so that only one worker does it at a time. If a worker dies, another one takes over.

Usage: python worker.py NAME [host:port]..."""

import sys

import kvcluster
from kvcluster.leased_lock import take_lock
from kvcluster.session import Sessions
from kvcluster.v1 import kv_pb2 as kv


def run(name: str, nodes: list[str]) -> None:
    with (
        kvcluster.connect(*nodes) as channel,
        Sessions(channel) as sessions,
        take_lock(channel, sessions, b"lock/report", name.encode(), ttl=3) as lock,
    ):
        print(name, "has the lock", flush=True)
        if lock.ended.wait(1):  # The work.
            sys.exit(f"{name} has lost the lock")
        # If another worker has taken over unnoticed, this raises LockLost.
        lock.write(kv.Operation(put=kv.PutOperation(key=b"report", value=f"by {name}".encode())))
        print(name, "is done", flush=True)


if __name__ == "__main__":
    run(sys.argv[1], sys.argv[2:] or ["127.0.0.1:7400"])

"""Does a job under a lock, so that only one worker does it at a time. If a worker dies, another one takes over.

Usage: python worker.py NAME [host:port]..."""

import sys
import time

import kvcluster
from kvcluster.lock import Lock
from kvcluster.session import Sessions
from kvcluster.v1 import kv_pb2 as kv


def run(name: str, nodes: list[str]) -> None:
    with kvcluster.connect(*nodes) as channel, Sessions(channel) as sessions:
        lock = Lock(channel, sessions, b"lock/report", patience=3)
        lock.acquire(name.encode())
        print(name, "has the lock", flush=True)
        time.sleep(1)  # The work.
        done = kv.Operation(put=kv.PutOperation(key=b"report", value=f"by {name}".encode()))
        written = sessions.write(done, conditions=[lock.condition])
        print(name, "was replaced" if written.HasField("failure") else "is done", flush=True)
        lock.release()


if __name__ == "__main__":
    run(sys.argv[1], sys.argv[2:] or ["127.0.0.1:7400"])

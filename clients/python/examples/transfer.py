"""Moves money between two accounts in concurrent transactions. Usage: python transfer.py [host:port]..."""

import sys
from concurrent.futures import ThreadPoolExecutor

import kvcluster
from kvcluster.session import Sessions
from kvcluster.transaction import Transaction, transact


def accounts(t: Transaction) -> dict[bytes, bytes]:
    return t.scan(b"account/", kvcluster.prefix_end(b"account/"))


def reset(t: Transaction) -> dict[bytes, bytes]:
    t.put(b"account/alice", b"100")
    t.delete(b"account/bob")
    return accounts(t)


def transfer(t: Transaction) -> bool:
    alice = int(t.get(b"account/alice") or 0)
    bob = int(t.get(b"account/bob") or 0)
    if alice < 10:
        return False
    t.put(b"account/alice", b"%d" % (alice - 10))
    t.put(b"account/bob", b"%d" % (bob + 10))
    return True


def run(nodes: list[str]) -> None:
    with kvcluster.connect(*nodes) as channel, Sessions(channel) as sessions, ThreadPoolExecutor(12) as pool:
        print("before:", transact(sessions, reset))
        moved = list(pool.map(lambda _: transact(sessions, transfer), range(12)))
        print(moved.count(False), "of", len(moved), "transfers were refused")
        print("after:", transact(sessions, accounts))


if __name__ == "__main__":
    run(sys.argv[1:] or ["127.0.0.1:7400"])

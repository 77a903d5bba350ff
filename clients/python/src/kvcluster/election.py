"""Elections. An election is a lock whose value names the leader."""

import math
import time
from collections.abc import Iterator
from typing import NamedTuple

import grpc

from kvcluster.leased_lock import LeasedLock, take_lock
from kvcluster.session import Sessions, _retry
from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub
from kvcluster.watch import Watch, one_key


class Leader(NamedTuple):
    """The winner of an election, and the fencing token of its lock."""

    name: bytes
    token: int


def campaign(
    channel: grpc.Channel, sessions: Sessions, key: bytes, name: bytes, ttl: float = 15, timeout: float = math.inf
) -> LeasedLock:
    """Waits until this program leads the election of a key. It resigns by releasing the lock."""
    return take_lock(channel, sessions, key, name, ttl, timeout)


class Observer:
    """An iterator that yields the present leader of an election, and then every change. None means that nobody leads.
    It ends as a `Watch` does. Use it in a `with` statement, or call `close`."""

    def __init__(self, channel: grpc.Channel, key: bytes, timeout: float = 10) -> None:
        end = time.monotonic() + timeout
        present = _retry(KvStub(channel).Get, kv.GetRequest(key=key), end)
        self._watch = Watch(channel, one_key(key), present.timestamp, end - time.monotonic())
        self._leaders = self._follow(present)

    def __enter__(self) -> Observer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Observer:
        return self

    def __next__(self) -> Leader | None:
        return next(self._leaders)

    def close(self) -> None:
        """Ends the iteration. It can be called from any thread."""
        self._watch.close()

    def _follow(self, present: kv.GetResponse) -> Iterator[Leader | None]:
        yield Leader(present.value.value, present.value.version) if present.HasField("value") else None
        for update in self._watch:
            for event in update.events:
                yield None if event.deleted else Leader(event.value, event.version)

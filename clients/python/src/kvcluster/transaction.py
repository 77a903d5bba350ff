"""Transactions: reads at one timestamp, and one write on the condition that nothing which was read has changed."""

import contextlib
import secrets
import time
from collections.abc import Callable

import grpc

from kvcluster.session import ATTEMPT_TIMEOUT, Sessions, _kind, _retry
from kvcluster.v1 import kv_pb2 as kv

# A transaction tries this often before it claims its keys.
OPTIMISTIC_TRIES = 2


class Conflict(Exception):
    """A key kept changing until the timeout. Nothing was done."""

    def __init__(self, key: bytes) -> None:
        super().__init__(f"the key {key!r} was changed after it was read")
        self.key = key


class Transaction:
    """Reads one snapshot, with its own writes on top. It cannot be shared by threads."""

    def __init__(self, sessions: Sessions, timeout: float) -> None:
        self._sessions, self._client, self._timeout = sessions, sessions._client, timeout
        self._priority: kv.Priority | None = None
        self._claimed: set[bytes] = set()
        # None until the first read, which is linearizable.
        self._snapshot: int | None = None
        # Starts and ends. A single key has no end.
        self._read: set[tuple[bytes, bytes | None]] = set()
        # None deletes the key.
        self._writes: dict[bytes, bytes | None] = {}

    def get(self, key: bytes) -> bytes | None:
        """Returns the value of a key, if it has one."""
        if key in self._writes:
            return self._writes[key]
        answer = self._ask(self._client.Get, kv.GetRequest(key=key))
        self._read.add((key, None))
        return answer.value.value if answer.HasField("value") else None

    def scan(self, start: bytes, end: bytes) -> dict[bytes, bytes]:
        """Returns the keys from start (inclusive) to end (exclusive) in order. An empty end includes the last key."""
        request = kv.ScanRequest(start=start, end=end)
        rows: dict[bytes, bytes | None] = {}
        while True:
            page = self._ask(self._client.Scan, request)
            rows.update((row.key, row.value) for row in page.rows)
            if not page.HasField("resume"):
                break
            request.start = page.resume
        self._read.add((start, end))
        rows.update((key, value) for key, value in self._writes.items() if start <= key and (not end or key < end))
        return {key: value for key, value in sorted(rows.items()) if value is not None}

    def put(self, key: bytes, value: bytes) -> None:
        """Sets a key."""
        self._writes[key] = value

    def delete(self, key: bytes) -> None:
        """Deletes a key, if it has a value."""
        self._writes[key] = None

    def _ask[Read: (kv.GetResponse, kv.ScanResponse)](
        self, call: Callable[..., Read], request: kv.GetRequest | kv.ScanRequest
    ) -> Read:
        if self._snapshot is not None:
            request.consistency.snapshot_timestamp = self._snapshot
        answer = _retry(call, request, time.monotonic() + self._timeout)
        if self._snapshot is None:
            self._snapshot = answer.timestamp
        if self._priority is None:
            self._priority = kv.Priority(age=max(1, self._snapshot), id=secrets.randbits(64))
        return answer

    def _commit(self) -> None:
        if not self._writes:
            return
        since = self._snapshot or 0
        conditions = [kv.Condition(key=key, unchanged=kv.Unchanged(since=since, end=end)) for key, end in self._read]
        operations = [
            kv.Operation(delete=kv.DeleteOperation(key=key))
            if value is None
            else kv.Operation(put=kv.PutOperation(key=key, value=value))
            for key, value in self._writes.items()
        ]
        done = self._sessions.write(*operations, conditions=conditions, timeout=self._timeout, priority=self._priority)
        if done.HasField("failure"):
            raise Conflict(done.failure.conflict.key)

    def _start_over(self, claim: bool) -> None:
        read, written = self._read, {(key, None) for key in self._writes}
        self._snapshot, self._read, self._writes = None, set(), {}
        last = time.monotonic() + ATTEMPT_TIMEOUT
        for key, end in read | written if claim else ():
            request = kv.ClaimRequest(priority=self._priority, key=key, end=end, shared=(key, end) not in written)
            # A missing claim can only cause a conflict.
            with contextlib.suppress(grpc.RpcError):
                while time.monotonic() < last:
                    self._claimed.add(request.key)
                    answer = _retry(self._client.Claim, request, last)
                    self._snapshot = max(self._snapshot or 0, answer.timestamp)
                    if not answer.HasField("resume"):
                        break
                    request.key = answer.resume

    def _release(self) -> None:
        last = time.monotonic() + 1
        for key in self._claimed:
            request = kv.ReleaseClaimsRequest(priority=self._priority, key=key)
            # Claims that are not released expire.
            with contextlib.suppress(grpc.RpcError):
                self._client.ReleaseClaims(request, timeout=max(0, last - time.monotonic()))


def transact[Answer](sessions: Sessions, body: Callable[[Transaction], Answer], timeout: float = 10) -> Answer:
    """Runs `body` as a strictly serializable transaction, and returns its result. After a conflict, `body` runs again,
    until the timeout. If it raises an exception, nothing is written. After `Unknown`, call `Sessions.settle`: the
    transaction was committed if that returns a response without a `failure`."""
    end = time.monotonic() + timeout
    transaction = Transaction(sessions, timeout)
    tries = 0
    try:
        while True:
            tries += 1
            try:
                result = body(transaction)
                transaction._commit()
                return result
            except (Conflict, grpc.RpcError) as error:
                if time.monotonic() >= end or not (isinstance(error, Conflict) or _kind(error) == "too_old"):
                    raise
            transaction._start_over(claim=tries >= OPTIMISTIC_TRIES)
    finally:
        transaction._release()

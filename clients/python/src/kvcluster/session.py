"""Sessions, in which a write takes effect once, however often it is retried."""

import random
import time
from collections.abc import Callable, Sequence
from typing import cast

import grpc
from grpc_status import rpc_status

from kvcluster.v1 import kv_pb2 as kv
from kvcluster.v1.kv_pb2_grpc import KvStub

# The timeout of an attempt in seconds. After that, another node is tried, if the channel has one.
ATTEMPT_TIMEOUT = 2.0
# Nothing was done, and a retry may succeed. A new cluster takes a moment to learn that its members need no upgrade.
NOT_NOW = {"not_leader", "no_leader", "busy", "needs_upgrade"}
# A write may have been done or may still be.
UNCLEAR = {"deadline_exceeded", "outcome_unknown", ""}


class NotDone(Exception):
    """The write was not done and never will be."""


class Unknown(Exception):
    """The write may have been done or may still be, and no node could tell in time. `Sessions.settle` asks again."""

    def __init__(self, attempt: kv.Attempt, key: bytes, cause: grpc.RpcError) -> None:
        name = f"{attempt.session}-{attempt.number}-{key.hex()}"
        super().__init__(f"the outcome of write {name} is unknown: {describe(cause)}")
        self.attempt = attempt
        self.key = key
        self.holds_session = True


class Sessions:
    """Makes writes that take effect once, however often they are retried. It can be shared by threads, because
    concurrent writes use different sessions. Use it in a `with` statement, or call `close`: sessions that are left
    open count towards a limit of the cluster."""

    def __init__(self, channel: grpc.Channel) -> None:
        self._client = KvStub(channel)
        # The last attempt of each session that no write is using.
        self._idle: list[kv.Attempt] = []

    def __enter__(self) -> Sessions:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def write(
        self,
        *operations: kv.Operation,
        conditions: Sequence[kv.Condition] = (),
        timeout: float = 10,
        priority: kv.Priority | None = None,
    ) -> kv.WriteResponse:
        """Applies all operations atomically if all conditions hold. If not, the `failure` of the response names the
        first condition that does not hold. A quarter of the timeout is reserved to find out what became of the write
        if its outcome is unknown."""
        end = time.monotonic() + timeout
        last = end - timeout / 4
        while True:
            attempt = self._next(last)
            write = kv.WriteRequest(operations=operations, conditions=conditions, attempt=attempt, priority=priority)
            try:
                answer = _retry(self._client.Write, write, last)
            except grpc.RpcError as error:
                # `retry` is set if an attempt may have been executed.
                if write.attempt.retry:
                    return self.settle(Unknown(attempt, _lowest_key(write), error), end - time.monotonic())
                if _kind(error) == "session_expired":
                    # The session was idle for too long. The next one may have expired, too.
                    continue
                self._idle.append(attempt)
                raise
            self._idle.append(attempt)
            return answer

    def settle(self, unknown: Unknown, timeout: float = 10) -> kv.WriteResponse:
        """Finds out what became of a write. Returns the response to the write, or raises `NotDone`."""
        question = kv.SettleRequest(attempt=unknown.attempt, key=unknown.key)
        try:
            settled = _retry(self._client.Settle, question, time.monotonic() + timeout)
        except grpc.RpcError:
            raise unknown from None
        if unknown.holds_session:
            unknown.holds_session = False
            self._idle.append(unknown.attempt)
        if not settled.HasField("answer"):
            raise NotDone("the write was not done and never will be") from unknown
        return settled.answer

    def close(self) -> None:
        """Closes the sessions that no write is using. Those that cannot be closed now expire after an hour."""
        try:
            while self._idle:
                close = kv.CloseSessionRequest(session=self._idle.pop().session)
                self._client.CloseSession(close, timeout=ATTEMPT_TIMEOUT)
        except grpc.RpcError:
            self._idle.clear()

    def _next(self, end: float) -> kv.Attempt:
        """Returns the next number of the session that was used last, or the first number of a new session."""
        try:
            last = self._idle.pop()
        except IndexError:
            last = kv.Attempt(session=_retry(self._client.OpenSession, kv.OpenSessionRequest(), end).session)
        number = last.number + 1
        return kv.Attempt(session=last.session, number=number, acknowledged_below=number)


def _lowest_key(write: kv.WriteRequest) -> bytes:
    """Returns the key whose range records the outcome of a write."""
    changed = [
        each.put.key or each.put_with_ttl.key or each.delete.key or each.delete_range.start for each in write.operations
    ]
    return min(changed or [condition.key for condition in write.conditions], default=b"") or b"\0"


def _retry[Answer](call: Callable[..., Answer], request: object, end: float) -> Answer:
    """Repeats a call until it succeeds, is refused, or the time is over."""
    pause = 0.01
    while True:
        try:
            return call(request, timeout=max(0.01, min(ATTEMPT_TIMEOUT, end - time.monotonic())))
        except grpc.RpcError as error:
            kind = _kind(error)
            if kind in UNCLEAR and isinstance(request, kv.WriteRequest):
                request.attempt.retry = True
            if kind not in NOT_NOW | UNCLEAR or time.monotonic() + pause > end:
                raise
        time.sleep(random.uniform(0, pause))
        pause = min(2 * pause, 1)


def _detail(error: grpc.RpcError) -> kv.ErrorDetail | None:
    # The error of a call is also the call.
    status = rpc_status.from_call(cast(grpc.Call, error))
    for packed in status.details if status else ():
        detail = kv.ErrorDetail()
        if packed.Unpack(detail):
            return detail
    return None


def _kind(error: grpc.RpcError) -> str:
    """Returns the kind of an error. It is empty if no node has answered, or if this program does not know the
    kind."""
    if detail := _detail(error):
        return detail.WhichOneof("kind") or ""
    silent = (
        grpc.StatusCode.UNAVAILABLE,
        grpc.StatusCode.DEADLINE_EXCEEDED,
        grpc.StatusCode.CANCELLED,
        grpc.StatusCode.INTERNAL,
        grpc.StatusCode.UNKNOWN,
    )
    return "" if error.code() in silent else "refused"


def describe(error: grpc.RpcError) -> str:
    """Returns the kind of an error, which says what to do, and its message."""
    if detail := _detail(error):
        return f"{detail.WhichOneof('kind')}: {detail.message}"
    return f"{error.code().name}: {error.details()}"

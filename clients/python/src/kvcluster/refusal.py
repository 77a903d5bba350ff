"""The reasons why a watch ends or a lock cannot be taken. The cause of each exception is the error of the call."""

import grpc

from kvcluster.session import NOT_NOW, UNCLEAR, _kind, describe


class Refused(Exception):
    """Another attempt would be refused, too. For example, a span is invalid, or a connection has too many watches."""


class TooOld(Refused):
    """The changes after the timestamp are gone. Read the keys again, and watch from there."""


class Denied(Refused):
    """The caller lacks a right, or its credential is invalid."""


class NeedsUpgrade(Refused):
    """Some node is too old for the call."""


def _raise_if_final(error: grpc.RpcError) -> None:
    """Raises the reason for an error, unless another attempt may succeed."""
    # Nodes that do not know the call return the same code as those that wait for the others.
    if error.code() == grpc.StatusCode.UNIMPLEMENTED:
        raise NeedsUpgrade(f"all nodes must be upgraded first: {describe(error)}") from error
    if error.code() in (grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED):
        raise Denied(error.details()) from error
    if _kind(error) == "too_old":
        raise TooOld(describe(error)) from error
    if _kind(error) not in NOT_NOW | UNCLEAR:
        raise Refused(describe(error)) from error

"""A client for KvCluster. It consists of the API types, which generate.sh generates, and helpers for connections,
exactly-once writes, transactions and locks. You can copy the whole folder into your program."""

from pathlib import Path

import grpc


def connect(*nodes: str, credentials: grpc.ChannelCredentials | None = None) -> grpc.Channel:
    """Connects to nodes, each given as IP:port. Calls go to the nodes in turn, except to those that are
    unreachable.

    With credentials from tls(), the connections are encrypted. The certificates of all nodes must then have the address
    of the first one."""
    # By default, gRPC would use the whole list as the authority, which is not valid in HTTP.
    authority = nodes[0].rpartition(":")[0]
    options = [("grpc.lb_policy_name", "round_robin"), ("grpc.default_authority", authority)]
    target = "ipv4:" + ",".join(nodes)
    if credentials is None:
        return grpc.insecure_channel(target, options=options)
    return grpc.secure_channel(target, credentials, options=options)


def tls(
    authorities: str, certificate: str | None = None, key: str | None = None, token: str | None = None
) -> grpc.ChannelCredentials:
    """Returns credentials from files. The token of a ServiceAccount is read for each call, so it can be renewed. The
    other files are read once: after they have changed, connect again with new credentials."""
    files = (Path(file).read_bytes() if file else None for file in (authorities, key, certificate))
    credentials = grpc.ssl_channel_credentials(*files)
    if not token:
        return credentials

    def add_token(_: grpc.AuthMetadataContext, done: grpc.AuthMetadataPluginCallback) -> None:
        done((("authorization", f"Bearer {Path(token).read_text().strip()}"),), None)

    return grpc.composite_channel_credentials(credentials, grpc.metadata_call_credentials(add_token))


def prefix_end(prefix: bytes) -> bytes:
    """Returns the end (exclusive) of the range of all keys that begin with a prefix. It is empty if the range
    includes the last key."""
    kept = prefix.rstrip(b"\xff")
    return kept[:-1] + bytes([kept[-1] + 1]) if kept else b""

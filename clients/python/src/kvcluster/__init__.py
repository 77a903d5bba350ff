"""A client for KvCluster. This module opens connections, `v1` has the generated types of the API, `session` makes
exactly-once writes, and `transaction`, `watch`, `lease`, `leased_lock` and `election` build on those."""

import socket
from collections.abc import Sequence
from pathlib import Path

import grpc

# A node that hangs keeps its connections open, so only a ping finds out.
_KEEPALIVE = [
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 2_000),
    ("grpc.http2.ping_timeout_ms", 2_000),
    ("grpc.keepalive_permit_without_calls", 1),
    ("grpc.http2.max_pings_without_data", 0),
]
# A response of a watch has a page and one more value. If the nodes allow large values, that exceeds gRPC's default.
_RESPONSE_LIMIT = ("grpc.max_receive_message_length", 64 << 20)


def connect(*nodes: str, credentials: grpc.ChannelCredentials | None = None) -> grpc.Channel:
    """Connects to nodes, each given as host:port. Calls go to the nodes in turn, except to those that are
    unreachable. A node that hangs gets no more calls after 12 seconds.

    A single name may stand for several nodes, and is looked up again when a connection breaks. Several names are looked
    up only once.

    With credentials from tls(), the connections are encrypted. The certificates of all nodes must then have the host
    of the first one."""
    if not nodes:
        raise ValueError("give the address of at least one node")
    hosts = [_split(node) for node in nodes]
    target = f"dns:///{nodes[0]}" if len(nodes) == 1 else _look_up(hosts)
    # By default, gRPC would use the whole list as the authority, which is not valid in HTTP.
    options = [
        ("grpc.lb_policy_name", "round_robin"),
        ("grpc.default_authority", nodes[0]),
        _RESPONSE_LIMIT,
        *_KEEPALIVE,
    ]
    if credentials is None:
        return grpc.insecure_channel(target, options=options)
    return grpc.secure_channel(target, credentials, options=options)


def _split(node: str) -> tuple[str, int]:
    """Returns the host and the port of a node."""
    host, _, port = node.rpartition(":")
    if not host or not port.isdecimal() or "/" in host:
        raise ValueError(f"{node!r} is not host:port, such as kv.data.svc:7400 or [::1]:7400")
    return host.strip("[]"), int(port)


def _look_up(hosts: Sequence[tuple[str, int]]) -> str:
    """Returns a gRPC target with the IP addresses of all hosts that have one."""
    found: list[tuple[str, int]] = []
    failures = []
    for host, port in hosts:
        try:
            found += [(str(info[4][0]), port) for info in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)]
        except socket.gaierror as error:
            # The name of a node that is down may be gone, too.
            failures.append(f"{host}: {error}")
    if not found:
        raise OSError(f"none of the nodes has an address: {'; '.join(failures)}")
    if not any(":" in ip for ip, _ in found):
        return "ipv4:" + ",".join(f"{ip}:{port}" for ip, port in found)
    # A target has one kind of address, and IPv6 can express the other.
    return "ipv6:" + ",".join(f"[{ip if ':' in ip else '::ffff:' + ip}]:{port}" for ip, port in found)


class _TokenFile(grpc.AuthMetadataPlugin):
    """Adds the token in a file to each call."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def __call__(self, context: grpc.AuthMetadataContext, callback: grpc.AuthMetadataPluginCallback) -> None:
        callback((("authorization", f"Bearer {self._path.read_text().strip()}"),), None)


def tls(
    authorities: str, certificate: str | None = None, key: str | None = None, token: str | None = None
) -> grpc.ChannelCredentials:
    """Returns credentials from files. The token of a ServiceAccount is read for each call, so it can be renewed. The
    other files are read once: after they have changed, connect again with new credentials."""
    files = (Path(file).read_bytes() if file else None for file in (authorities, key, certificate))
    credentials = grpc.ssl_channel_credentials(*files)
    if not token:
        return credentials
    return grpc.composite_channel_credentials(credentials, grpc.metadata_call_credentials(_TokenFile(Path(token))))


def prefix_end(prefix: bytes) -> bytes:
    """Returns the end (exclusive) of the range of all keys that begin with a prefix. It is empty if the range
    includes the last key."""
    kept = prefix.rstrip(b"\xff")
    return kept[:-1] + bytes([kept[-1] + 1]) if kept else b""

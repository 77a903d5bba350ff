//! Defines every setting: its name, its type, its default and its help text.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use raft::ReadMode;

use super::value::{Failover, LogFormat, Size, TlsMode, TornRestore, Value};

/// A setting, as the reference and the command line describe it.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// The name in the file. The environment variable is `KV_NODE_` and the name in capitals; the flag has dashes.
    pub name: &'static str,
    /// The help text.
    pub about: &'static str,
    /// The format of the value.
    pub kind: &'static str,
}

impl Setting {
    /// Returns whether its flag may stand without a value.
    #[must_use]
    pub fn is_switch(&self) -> bool {
        self.kind == bool::KIND
    }
}

macro_rules! settings {
    ($($(#[doc = $about:literal])+ $name:ident: $kind:ty = $default:expr;)+) => {
        /// The configuration of a node.
        #[derive(Clone, PartialEq, Debug)]
        pub struct Config {
            $($(#[doc = $about])+ pub $name: $kind,)+
        }

        impl Default for Config {
            fn default() -> Self {
                Self { $($name: $default,)+ }
            }
        }

        /// All settings, in the order of the reference.
        pub const SETTINGS: &[Setting] = &[
            $(Setting {
                name: stringify!($name),
                about: concat!($($about),+),
                kind: <$kind as Value>::KIND,
            },)+
        ];

        impl Config {
            /// Sets a setting by name. Returns `None` if there is no such setting.
            pub(super) fn set(&mut self, name: &str, text: &str) -> Option<Result<(), String>> {
                match name {
                    $(stringify!($name) => {
                        Some(<$kind as Value>::parse(text).map(|value| self.$name = value))
                    })+
                    _ => None,
                }
            }

            /// Returns the value of a setting by name.
            #[must_use]
            pub fn show(&self, name: &str) -> Option<String> {
                match name {
                    $(stringify!($name) => Some(self.$name.show()),)+
                    _ => None,
                }
            }
        }
    };
}

impl Config {
    /// Returns whether machines that are not trusted may reach a listener.
    #[must_use]
    pub fn exposes(&self, listener: SocketAddr) -> bool {
        !self.allow_insecure && !listener.ip().to_canonical().is_loopback()
    }

    /// Returns the folder with the files of a member, if there is one.
    #[must_use]
    pub fn tls_folder(&self) -> Option<PathBuf> {
        self.tls_dir
            .clone()
            .or_else(|| Some(PathBuf::from(tls::certificates::files::FOLDER)).filter(|usual| usual.exists()))
    }
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

settings! {
    /// Data folder of this node.
    data_dir: PathBuf = "kv-node-data".into();
    /// Address to listen on for clients.
    client_listen: SocketAddr = loopback(7400);
    /// Address to listen on for other nodes and administrators.
    peer_listen: SocketAddr = loopback(7401);
    /// Address to listen on for health checks and metrics, over HTTP.
    http_listen: SocketAddr = loopback(7402);
    /// Address at which clients reach this node. Default: `client_listen`.
    client_advertise: Option<String> = None;
    /// Address at which other nodes reach this one. Default: `peer_listen`.
    peer_advertise: Option<String> = None;
    /// Addresses of other nodes, by node id. They take precedence over `peer_address_template`, and both over what
    /// nodes advertise.
    peer_addresses: BTreeMap<u64, String> = BTreeMap::new();
    /// Address of nodes that are not in `peer_addresses`; `{node}` stands for the node id.
    peer_address_template: Option<String> = None;

    /// Address to listen on for the clients of etcd, usually with port 2379. Default: that port is off.
    etcd_listen: Option<SocketAddr> = None;
    /// Address at which they reach this node. Default: the host of `client_advertise` with the port of `etcd_listen`,
    /// or else `etcd_listen`.
    etcd_advertise: Option<String> = None;
    /// Older history of etcd's keys is compacted. At least 1m, or 0s to leave that to clients.
    etcd_retention: Duration = Duration::from_secs(24 * 3_600);
    /// Interval between the progress notifications that etcd's watches can ask for. At least 100ms.
    etcd_progress_interval: Duration = Duration::from_secs(600);
    /// How long a stopping node with `etcd_listen` goes on serving after it has reported that it is not ready, so that
    /// load balancers can take it out. Default: 5s, or 0s if `etcd_listen` is a loopback address.
    etcd_shutdown_delay: Option<Duration> = None;

    /// Folder with the certificate of this member, its key and the cluster's authority, from `kvctl certs --member`.
    /// Default: /etc/kvcluster/tls, if it exists.
    tls_dir: Option<PathBuf> = None;
    /// Certificate of this node for clients, and those of intermediate authorities after it, as a PEM file. Default:
    /// the one in `tls_dir`.
    tls_cert_file: Option<PathBuf> = None;
    /// Key of `tls_cert_file`, as a PEM file.
    tls_key_file: Option<PathBuf> = None;
    /// Further authorities that sign the certificates of clients, as a PEM file.
    tls_client_ca_file: Option<PathBuf> = None;
    /// Whether the cluster's policy decides about connections without TLS (permissive), or every port with a
    /// certificate refuses them (required).
    tls_mode: TlsMode = TlsMode::Permissive;
    /// Lets a node without `tls_dir` listen beyond loopback. Anybody who reaches it can then read, change and
    /// administer everything.
    allow_insecure: bool = false;

    /// How linearizable reads are confirmed: by leases, which rely on monotonic clocks within the drift margin, or by
    /// a round of heartbeats.
    read_mode: ReadMode = ReadMode::Lease;
    /// The longest round trip between two members, up to 400ms. Raises the defaults of `heartbeat` to one of them, of
    /// `election_timeout` and `promise` to ten, and of `write_wait` to twelve, and that of `deadline` by eight.
    round_trip: Option<Duration> = None;
    /// Interval between heartbeats of the leader.
    heartbeat: Duration = Duration::from_millis(100);
    /// Time without a leader after which a node starts an election, chosen at random up to twice as long.
    election_timeout: Duration = Duration::from_secs(1);
    /// With `early`, a leader that refuses connections, or answers nothing for six tenths of `election_timeout`, is
    /// replaced sooner. If you set `election_timeout`, the default is `timeout`.
    failover: Failover = Failover::Early;
    /// How long followers promise the leader not to vote for another node, which allows leases. A leader that dies
    /// is not replaced before that. At most `election_timeout`. Default: three heartbeats, or more with a larger drift
    /// margin.
    promise: Option<Duration> = None;
    /// Percentage by which leases are shorter than promises, in case clocks drift. From 1 to 90.
    drift_margin_percent: u32 = 10;
    /// A learner has caught up once it has lacked at most this many entries, and no snapshot, for an election timeout.
    caught_up_entries: u64 = 1_000;
    /// Maximum size of the entries in one append message.
    append_bytes: Size = Size(1 << 20);
    /// Maximum number of unanswered append messages to one follower.
    window_messages: usize = 256;
    /// Maximum size of unanswered append messages to one follower.
    window_bytes: Size = Size(16 << 20);

    /// Memory that this node may use. Default: the limit of its cgroup, or else the memory of the machine.
    memory_bytes: Option<Size> = None;
    /// Size of the cache for blocks of data. Default: a quarter of `memory_bytes`.
    block_cache_bytes: Option<Size> = None;
    /// Number of threads that share the work of the ranges, from 1 to 8. Default: one per core, but only while the node
    /// is busy, mostly with reads.
    store_threads: Option<usize> = None;

    /// The log is compacted when it reaches this size, as far as the data are flushed.
    log_bytes: Size = Size(64 << 20);
    /// The log is also compacted when it reaches this number of entries.
    log_entries: u64 = 100_000;
    /// Maximum size of the log that a compaction keeps for followers that are behind.
    log_tail_bytes: Size = Size(16 << 20);
    /// Maximum size of the log that is kept while a follower copies a snapshot.
    transfer_log_bytes: Size = Size(1 << 30);
    /// Maximum rate at which this node sends and receives snapshots, and sends old log entries to members that are
    /// behind, in bytes per second. Default: as fast as possible without delaying writes, but for balancing under load
    /// only about 1 MiB/s per core.
    snapshot_bytes_per_second: Option<Size> = None;

    /// A range is split when its keys and values exceed this, including old versions. At least 1MiB, or 0 for never.
    split_bytes: Size = Size(512 << 20);
    /// A range is split when it has had this many requests per second for 20 seconds, unless it is the only one. 0 for
    /// never.
    split_requests_per_second: u64 = 10_000;
    /// From this many ranges on, their leaders are spread over the voters. Fewer stay with the leader of the cluster,
    /// until a node is short of CPU time.
    spread_ranges: usize = 1_024;
    /// Small, quiet neighbours are merged once they have been so for this long, unless the layout turns merges off.
    merge_after: Duration = Duration::from_secs(600);
    /// The replicas of a member that has been silent for this long are replaced on other nodes. It stays a member.
    replace_after: Duration = Duration::from_secs(300);
    /// Maximum number of ranges that move to or from one node at the same time. For balancing, a node sends a quarter
    /// of this, but at least one.
    transfers: usize = 4;
    /// Whether a split cluster whose disks were restored from different moments refuses to start, or serves parts of
    /// transactions.
    torn_restore: TornRestore = TornRestore::Refuse;

    /// How long old versions can be read after they were replaced. At least 1m.
    retention: Duration = Duration::from_secs(600);
    /// A session expires after this time without a write. At least 1m.
    session_expiry: Duration = Duration::from_secs(3_600);
    /// Deadline of requests that do not set one.
    deadline: Duration = Duration::from_secs(5);
    /// A write that would wait longer than this for its answer is refused as busy at once. At least 10ms.
    write_wait: Duration = Duration::from_millis(500);

    /// Maximum size of a key.
    key_bytes: Size = Size(4 << 10);
    /// Maximum size of a value.
    value_bytes: Size = Size(1 << 20);
    /// Maximum size of all keys and values in one request.
    request_bytes: Size = Size(4 << 20);
    /// Maximum size of a log entry.
    entry_bytes: Size = Size(8 << 20);
    /// Maximum size of a message from a client or another node.
    message_bytes: Size = Size(16 << 20);
    /// Maximum number of operations in one write, which must be on distinct keys. The default shrinks to as little
    /// as 1000 if `entry_bytes` has no room for more.
    batch_operations: usize = 10_000;
    /// Maximum number of keys that one DeleteRange removes.
    delete_range_keys: usize = 10_000;
    /// Maximum number of keys on a page of a scan.
    page_keys: usize = 1_000;
    /// Maximum size of a page of a scan. A single larger row is still returned.
    page_bytes: Size = Size(1 << 20);
    /// Maximum number of open sessions. Opening another one closes the least used session.
    sessions: usize = 10_000;
    /// Maximum number of writes in a session that the client has not acknowledged.
    session_writes: usize = 256;
    /// Maximum number of concurrent calls and streams on one connection.
    streams_per_connection: u32 = 256;

    /// How long a starting node waits for another process to release `data_dir`. The default is the time that
    /// Kubernetes gives a pod to stop.
    lock_timeout: Duration = Duration::from_secs(30);
    /// How long a stopping node tries to hand over leadership.
    transfer_timeout: Duration = Duration::from_secs(3);
    /// How long a stopping node then waits for requests in progress.
    drain_timeout: Duration = Duration::from_secs(2);
    /// File for the reason of a failure, as JSON. Default: /dev/termination-log, if it exists.
    termination_log: Option<PathBuf> = None;
    /// Format of log lines.
    log_format: LogFormat = LogFormat::Text;
    /// What is logged: error, warn, info, debug or trace. Can be set for each module, as in
    /// info,node::transport=debug.
    log_level: String = "info".into();
}

//! Runs three nodes in one process on loopback ports, for development.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::{BootstrapRequest, FirstVoter, NodeStatusRequest, NodeStatusResponse};
use store::replica::ExitCode;
use tls::certificates::{Folder, Purpose};
use tonic::transport::Channel;

use super::run::until_stopped;
use crate::config::{Config, MIN_MEMORY, Size, TlsMode, memory_limit};
use crate::hex;
use crate::process::Termination;
use crate::server::Node;

/// The number of nodes.
const NODES: u16 = 3;
/// The maximum memory of each node: development needs no more.
const MAX_MEMORY: Size = Size(1 << 30);
/// How long to wait for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(20);
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// The first of the ports that the nodes listen on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ports {
    /// For clients.
    pub first: u16,
    /// For etcd's clients, if they are served.
    pub etcd: Option<u16>,
}

impl Ports {
    /// The highest possible first port.
    pub const LAST_FIRST: u16 = u16::MAX - 10 * (NODES - 1) - 2;

    /// Each node uses three consecutive ports, and the next node's are 10 higher.
    fn address(self, number: u16, service: u16) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.first + 10 * (number - 1) + service).into()
    }

    fn etcd_address(self, number: u16) -> Option<SocketAddr> {
        self.etcd.map(|first| Self { first, ..self }.address(number, 0))
    }

    /// Returns a port of a node that did not start, if another process uses it.
    fn taken(self, number: u16) -> Option<u16> {
        let mut addresses =
            (0..3).map(|service| self.address(number, service)).chain(self.etcd_address(number));
        let is_taken = |address: &SocketAddr| {
            TcpListener::bind(address).is_err_and(|error| error.kind() == ErrorKind::AddrInUse)
        };
        addresses.find(is_taken).map(|address| address.port())
    }
}

/// Runs three nodes, with their data under `data`, until a signal stops them. If their disks are empty, bootstraps
/// the cluster. If `tls`, makes certificates beside the data, and requires TLS.
///
/// # Errors
/// Returns why the process must exit.
pub fn run(data: &Path, ports: Ports, tls: bool, common: &Config) -> Result<(), Termination> {
    let ended = run_nodes(data, ports, tls, common);
    if let Err(termination) = &ended {
        // Standard error may be closed.
        let _ = writeln!(std::io::stderr(), "kv-node dev: {}", termination.message);
        termination.write(common.termination_log.as_deref());
    }
    ended
}

fn run_nodes(data: &Path, ports: Ports, tls: bool, common: &Config) -> Result<(), Termination> {
    // Members that have used TLS keep using it.
    let certificates = (tls || data.join("tls").exists()).then(|| Certificates::make(data)).transpose()?;
    let common =
        &Config { tls_mode: if tls { TlsMode::Required } else { common.tls_mode }, ..common.clone() };
    let start = async || {
        let mut nodes = Vec::new();
        for number in 1..=NODES {
            let tls_dir = certificates.as_ref().map(|made| made.members[nodes.len()].path.clone());
            let started = Node::start(Config { tls_dir, ..config(data, ports, common, number) }).await;
            nodes.push(started.map_err(|ended| ports.taken(number).map_or(ended, port_taken))?);
        }
        Ok(nodes)
    };
    until_stopped(start, async |_| {
        let administrator = certificates.as_ref().map(|certificates| &certificates.administrator);
        let leader = begin(ports, administrator).await?;
        // Standard output may be closed.
        let _ = write!(std::io::stdout(), "{}", summary(data, ports, leader, administrator));
        Ok(())
    })
}

/// The certificates of the nodes, and of their administrator.
struct Certificates {
    members: Vec<Folder>,
    administrator: Folder,
}

impl Certificates {
    fn make(data: &Path) -> Result<Self, Termination> {
        // The printed commands may run in another folder.
        let path = std::path::absolute(data.join("tls")).map_err(failed)?;
        let issue =
            |name, purpose| Folder::issue(&path, name, &purpose, time::Duration::days(365)).map_err(failed);
        let names = ["localhost", "127.0.0.1"].map(str::to_owned);
        let members =
            (1..=NODES).map(|node| issue("", Purpose::Member { node: node.into(), names: names.to_vec() }));
        Ok(Self {
            members: members.collect::<Result<_, _>>()?,
            administrator: issue("dev", Purpose::Administrator)?,
        })
    }
}

fn config(data: &Path, ports: Ports, common: &Config, number: u16) -> Config {
    let share = Size(memory_limit().size.0 / 2 / usize::from(NODES)).clamp(MIN_MEMORY, MAX_MEMORY);
    let peers = (1..=NODES).map(|number| (u64::from(number), ports.address(number, 1).to_string()));
    Config {
        data_dir: data.join(format!("node-{number}")),
        client_listen: ports.address(number, 0),
        peer_listen: ports.address(number, 1),
        http_listen: ports.address(number, 2),
        etcd_listen: ports.etcd_address(number),
        peer_addresses: peers.collect::<BTreeMap<_, _>>(),
        memory_bytes: common.memory_bytes.or(Some(share)),
        ..common.clone()
    }
}

type Admin = AdminClient<Channel>;

/// Bootstraps the cluster as an administrator would, and waits for its leader.
async fn begin(ports: Ports, administrator: Option<&Folder>) -> Result<u64, Termination> {
    let settings = administrator.map(|files| {
        tls::ClientSettings::new().authorities(&files.authority).identity(&files.certificate, &files.key)
    });
    let tls = settings.map(tls::Client::new).transpose().map_err(failed)?.map(Arc::new);
    let mut nodes = Vec::new();
    for number in 1..=NODES {
        let endpoint =
            Channel::from_shared(format!("http://{}", ports.address(number, 1))).map_err(failed)?;
        nodes.push(AdminClient::new(tls::channel(endpoint, tls.as_ref())));
    }
    let mut statuses = Vec::new();
    for node in &mut nodes {
        statuses.push(status(node).await?);
    }
    // An earlier start may have been interrupted and reached only some of the nodes. Repeating the call is safe.
    let begun = statuses.iter().find(|status| !status.cluster_id.is_empty());
    if statuses.iter().any(|status| status.cluster_id.is_empty()) {
        let new = || hex::write(rand::random::<u128>().max(1));
        let cluster_id = begun.map_or_else(new, |status| status.cluster_id.clone());
        let voters = (1..).zip(&statuses).map(|(node, status)| FirstVoter {
            node,
            disk_id: status.disk_id.clone(),
            peer_address: String::new(),
        });
        let request = BootstrapRequest { cluster_id, voters: voters.collect() };
        for (node, status) in nodes.iter_mut().zip(&statuses) {
            if status.cluster_id.is_empty() {
                node.bootstrap(request.clone()).await.map_err(failed)?;
            }
        }
    }
    let leader = async {
        loop {
            for node in &mut nodes {
                let status = status(node).await?;
                if status.ready && status.leader != 0 {
                    return Ok(status.leader);
                }
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    };
    let late = |_| {
        failed(format!(
            "no leader was elected within {} s; --log-level info shows why",
            LEADER_TIMEOUT.as_secs()
        ))
    };
    tokio::time::timeout(LEADER_TIMEOUT, leader).await.map_err(late)?
}

async fn status(node: &mut Admin) -> Result<NodeStatusResponse, Termination> {
    Ok(node.node_status(NodeStatusRequest {}).await.map_err(failed)?.into_inner())
}

fn port_taken(port: u16) -> Termination {
    let what = format!(
        "port {port} is taken: stop the process that uses it, such as another `kv-node dev`, or choose others with \
         --first-port, or after --etcd"
    );
    Termination::new(ExitCode::Configuration, what, None)
}

fn failed(error: impl std::fmt::Display) -> Termination {
    Termination::new(ExitCode::Configuration, format!("the cluster cannot be started: {error}"), None)
}

/// Describes the nodes and how to reach them.
fn summary(data: &Path, ports: Ports, leader: u64, administrator: Option<&Folder>) -> String {
    let (encrypted, trust) = match administrator {
        None => ("Nothing is encrypted", String::new()),
        Some(Folder { authority, certificate, key, .. }) => {
            let files = [("CA", authority), ("CERT", certificate), ("KEY", key)];
            let exports =
                files.map(|(name, file)| format!("  export KVCTL_TLS_{name}_FILE={}\n", file.display()));
            ("The nodes use TLS, and the certificate below is an administrator's", exports.concat())
        }
    };
    let nodes: String = (1..=NODES)
        .map(|number| {
            let role = if u64::from(number) == leader { "leader" } else { "follower" };
            let [client, peer, http] = [0, 1, 2].map(|service| ports.address(number, service));
            format!("  node {number}   {client}    {peer}        {http}   {role}\n")
        })
        .collect();
    let endpoints: Vec<_> = (1..=NODES).map(|number| ports.address(number, 0).to_string()).collect();
    let etcd: Vec<_> =
        (1..=NODES).filter_map(|number| Some(ports.etcd_address(number)?.to_string())).collect();
    let etcd = match administrator {
        _ if etcd.is_empty() => String::new(),
        None => format!("  etcdctl --endpoints {} put greeting hello\n", etcd.join(",")),
        Some(_) => format!(
            "  etcdctl --endpoints {} --cacert $KVCTL_TLS_CA_FILE --cert $KVCTL_TLS_CERT_FILE \
             --key $KVCTL_TLS_KEY_FILE put greeting hello\n",
            etcd.join(",")
        ),
    };
    format!(
        "\nThree KvCluster nodes are running in this process. Their data folder: {}\n\n\
         \x20          clients           peers and admin       health, metrics\n{nodes}\n\
         All ports are on loopback. {encrypted}.\n\n\
         Try (in a checkout, `kvctl` is `dev/cargo run -q -p kvctl --`):\n\
         \x20 export KVCTL_ENDPOINTS={}\n\
         {trust}\
         \x20 kvctl put greeting hello\n\
         \x20 kvctl get greeting\n\
         \x20 kvctl status\n\
         {etcd}\
         \x20 curl http://{}/readyz\n\n\
         Ctrl-C stops the nodes. The next start continues with their data. --log-level info shows what they do.\n\n",
        data.display(),
        endpoints.join(","),
        ports.address(1, 2),
    )
}

//! A cluster of servers on loopback, with new data directories.

pub mod cgroup;
mod etcd;
mod ours;
mod placement;
mod ranges;
mod regions;
pub mod server;

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use serde::Serialize;

pub use ranges::Ranges;
use server::Plan;
pub use server::{POLL, Server};

use crate::certificates::Certificates;
use crate::error::BenchError;

/// Time limit for the start of a cluster or a server.
const START: Duration = Duration::from_secs(60);

/// A system under test.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum System {
    /// etcd.
    Etcd,
    /// KvCluster.
    Ours,
}

impl System {
    /// Returns the metric for the index up to which a server has applied the log.
    #[must_use]
    pub fn applied_metric(self) -> &'static str {
        match self {
            System::Etcd => "etcd_server_proposals_applied_total",
            System::Ours => "kvcluster_raft_applied_index",
        }
    }

    /// Returns a metric that is above 0 if a server has received a snapshot.
    #[must_use]
    pub fn snapshot_metric(self) -> &'static str {
        match self {
            System::Etcd => "etcd_network_snapshot_receive_success",
            System::Ours => "kvcluster_snapshot_installs_total",
        }
    }
}

/// Paths of programs and data, and settings of all servers.
#[derive(Clone, Debug)]
pub struct Setup {
    /// Servers per cluster.
    pub servers: usize,
    /// The number of ranges that the keys of a KvCluster are split into.
    pub ranges: usize,
    /// Whether ranges split further by size and load.
    pub splits_by_itself: bool,
    /// How many copies each of these ranges has. `None`: the default of KvCluster.
    pub replication: Option<u32>,
    /// The name of the cluster's data within `folder`. Clusters of one system that run at the same time need different names.
    pub name: &'static str,
    /// Path of the etcd server.
    pub etcd: PathBuf,
    /// Extra arguments for every etcd server.
    pub etcd_arguments: Vec<String>,
    /// Path of kv-node.
    pub kv_node: PathBuf,
    /// Extra arguments for every kv-node.
    pub node_arguments: Vec<String>,
    /// Folder for all data.
    pub folder: PathBuf,
    /// Delay added to every sync of every server.
    pub sync_delay: Option<Duration>,
    /// The certificates of the servers. Without them, clients do not use TLS.
    pub tls: Option<Certificates>,
}

impl Setup {
    /// Returns the sides of a comparison with their names: these systems, and then another kv-node.
    pub fn sides(&self, systems: &[System], other: Option<PathBuf>) -> Vec<(String, System, Setup)> {
        let named =
            systems.iter().map(|system| (format!("{system:?}").to_lowercase(), *system, self.clone()));
        let other =
            other.map(|kv_node| ("other".to_owned(), System::Ours, Setup { kv_node, ..self.clone() }));
        named.chain(other).collect()
    }
}

/// The status that a server reports.
#[derive(Clone, Copy, Debug)]
pub struct Status {
    /// The id of the server.
    pub node: u64,
    /// The id of the leader, or 0 if the server knows none.
    pub leader: u64,
    /// The current term.
    pub term: u64,
    /// Whether the server is ready to serve clients.
    pub ready: bool,
}

/// Running servers. Dropping this kills them and deletes their data.
#[derive(Debug)]
pub struct Cluster {
    /// The system that the servers belong to.
    pub system: System,
    /// The system whose API they serve at their addresses for clients.
    pub api: System,
    /// The servers.
    pub servers: Vec<Server>,
    folder: PathBuf,
    setup: Setup,
}

impl Cluster {
    /// Starts `setup.servers` servers with new data and waits until all of them serve clients.
    ///
    /// # Errors
    /// Fails if a program is missing, does not start, or is not ready in time.
    pub async fn start(system: System, setup: &Setup) -> Result<Self, BenchError> {
        Self::launch(system, setup, |_| Ok(())).await?.bootstrap().await
    }

    /// Like [`Cluster::start`], but the addresses for clients serve etcd's API, whichever the system.
    ///
    /// # Errors
    /// See [`Cluster::start`].
    pub async fn start_as_etcd(system: System, setup: &Setup) -> Result<Self, BenchError> {
        let open_ports = |plans: &mut [Plan]| {
            if system == System::Ours {
                for (port, plan) in free_ports(plans.len())?.into_iter().zip(plans) {
                    plan.client = format!("127.0.0.1:{port}");
                    plan.arguments.push(format!("--etcd-listen={}", plan.client));
                }
            }
            Ok(())
        };
        let mut cluster = Self::launch(system, setup, open_ports).await?;
        cluster.api = System::Etcd;
        cluster.bootstrap().await
    }

    async fn bootstrap(mut self) -> Result<Self, BenchError> {
        if self.system == System::Ours {
            ours::bootstrap(&self.peers(), self.administrator()).await?;
        }
        self.settled().await?;
        Ok(self)
    }

    /// Starts the servers, after `adjust` has changed their plans. Nodes of KvCluster are no cluster yet.
    async fn launch(
        system: System,
        setup: &Setup,
        adjust: impl FnOnce(&mut [Plan]) -> Result<(), BenchError>,
    ) -> Result<Self, BenchError> {
        let (program, hint) = match system {
            System::Etcd => {
                (&setup.etcd, "build it with dev/etcd and pass the path that it prints as --etcd")
            }
            System::Ours => (&setup.kv_node, "build it with dev/release or set --kv-node"),
        };
        if !program.is_file() {
            return Err(BenchError::NoProgram { path: program.clone(), hint });
        }
        let setup = &match system {
            System::Ours if !setup.splits_by_itself => ours::without_splits(setup).await?,
            System::Ours | System::Etcd => setup.clone(),
        };
        let folder = setup.folder.join(match system {
            System::Etcd => format!("{}-etcd", setup.name),
            System::Ours => setup.name.to_owned(),
        });
        // An interrupted run may have left data behind.
        let _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir_all(&folder).map_err(BenchError::file(&folder))?;
        // `adjust` may open ports of its own, which must not be among these.
        let (ports, held) = held_ports(3 * setup.servers)?;
        let mut plans = match system {
            System::Etcd => etcd::plans(setup, &folder, &ports),
            System::Ours => ours::plans(setup, &folder, &ports, 0),
        };
        adjust(&mut plans)?;
        drop(held);
        let mut cluster = Cluster { system, api: system, servers: Vec::new(), folder, setup: setup.clone() };
        for plan in plans {
            cluster.servers.push(Server::start(plan)?);
        }
        if system == System::Ours {
            cluster
                .until("some nodes did not start", START, |known| known.iter().all(Option::is_some))
                .await?;
        }
        Ok(cluster)
    }

    /// Returns whether ranges can appear that the load generator has not made.
    #[must_use]
    pub fn splits_by_itself(&self) -> bool {
        self.system == System::Ours && self.setup.splits_by_itself
    }

    fn peers(&self) -> Vec<String> {
        self.servers.iter().map(|server| server.plan.peer.clone()).collect()
    }

    /// Returns the client address (host:port) of every server.
    #[must_use]
    pub fn addresses(&self) -> Vec<String> {
        self.servers.iter().map(|server| server.plan.client.clone()).collect()
    }

    /// Returns how clients use TLS, if they do.
    #[must_use]
    pub fn client_tls(&self) -> Option<&Arc<tls::Client>> {
        self.setup.tls.as_ref().map(|certificates| &certificates.client)
    }

    fn administrator(&self) -> Option<&Arc<tls::Client>> {
        self.setup.tls.as_ref().map(|certificates| &certificates.administrator)
    }

    /// Returns the process id of every server.
    #[must_use]
    pub fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Server::pid).collect()
    }

    /// Waits until all servers are ready and agree on a leader. Returns the leader's index in `servers`.
    ///
    /// # Errors
    /// Fails if a server exits or this takes too long.
    pub async fn settled(&mut self) -> Result<usize, BenchError> {
        let known = self
            .until("the servers did not agree on a leader", START, |known| {
                let leader = known.first().copied().flatten().map_or(0, |status| status.leader);
                leader != 0
                    && known
                        .iter()
                        .all(|status| status.is_some_and(|status| status.ready && status.leader == leader))
            })
            .await?;
        Ok(known.iter().flatten().position(|status| status.node == status.leader).unwrap_or(0))
    }

    /// Returns the highest term that any server knows.
    pub async fn term(&self) -> u64 {
        self.statuses().await.into_iter().flatten().map(|status| status.term).max().unwrap_or(0)
    }

    /// Starts another, empty kv-node in the folder `name`. It joins the cluster with [`Cluster::add_learner`].
    ///
    /// # Errors
    /// See [`Cluster::start`].
    pub async fn start_another(&mut self, name: &str) -> Result<Server, BenchError> {
        let folder = self.folder.join(name);
        std::fs::create_dir_all(&folder).map_err(BenchError::file(&folder))?;
        let plans = ours::plans(&self.setup, &folder, &free_ports(3)?, self.setup.servers);
        let plan = plans.into_iter().next().ok_or_else(|| BenchError::Unable("no free ports".to_owned()))?;
        let mut server = Server::start(plan)?;
        let start = Instant::now();
        while ours::status(&server.plan.peer, self.administrator()).await.is_none() {
            server.alive()?;
            if start.elapsed() > START {
                return Err(too_slow("the additional node did not start", START, ""));
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(server)
    }

    /// Adds a kv-node as a learner. Returns its id.
    ///
    /// # Errors
    /// Fails if the leader refuses the change.
    pub async fn add_learner(&mut self, node: &Server) -> Result<u64, BenchError> {
        let leader = self.settled().await?;
        ours::add_learner(&self.servers[leader].plan.peer, &node.plan.peer, self.administrator()).await
    }

    /// Adds a new server, which is empty, as a learner. Returns it, and when the call that adds it began.
    ///
    /// # Errors
    /// Fails if the server does not start or the leader refuses it.
    pub async fn join(&mut self) -> Result<(Server, Instant), BenchError> {
        match self.system {
            System::Ours => {
                let learner = self.start_another("learner").await?;
                let start = Instant::now();
                self.add_learner(&learner).await?;
                Ok((learner, start))
            }
            // etcd requires that a member is added before it starts.
            System::Etcd => {
                let leader = self.settled().await?;
                let plan = etcd::learner(&self.setup, &self.folder, &free_ports(3)?, &self.servers);
                let start = Instant::now();
                etcd::add_learner(&self.servers[leader].plan.client, self.client_tls(), &plan.peer).await?;
                Ok((Server::start(plan)?, start))
            }
        }
    }

    /// Returns whether the leading kv-node reports the learner `node` as caught up.
    pub async fn caught_up(&self, node: u64) -> bool {
        for server in &self.servers {
            if ours::caught_up(&server.plan.peer, node, self.administrator()).await {
                return true;
            }
        }
        false
    }

    /// Checks that all servers are still running.
    ///
    /// # Errors
    /// See [`Server::alive`].
    pub fn alive(&mut self) -> Result<(), BenchError> {
        self.servers.iter_mut().try_for_each(Server::alive)
    }

    /// Stops all servers gracefully.
    pub async fn stop(mut self) {
        self.stop_servers().await;
    }

    /// Stops all servers gracefully, and starts them again. Returns the index of the new leader.
    ///
    /// # Errors
    /// See [`Cluster::start`].
    pub async fn restart(&mut self) -> Result<usize, BenchError> {
        self.stop_servers().await;
        self.servers.iter_mut().try_for_each(Server::restart)?;
        self.settled().await
    }

    async fn stop_servers(&mut self) {
        for server in &self.servers {
            server.ask_to_stop();
        }
        for server in &mut self.servers {
            server.stop().await;
        }
    }

    async fn statuses(&self) -> Vec<Option<Status>> {
        let asked = self.servers.iter().map(|server| async {
            match self.system {
                System::Etcd => etcd::status(&server.plan.client, self.client_tls()).await,
                System::Ours => ours::status(&server.plan.peer, self.administrator()).await,
            }
        });
        futures_util::future::join_all(asked).await
    }

    async fn until(
        &mut self,
        what: &str,
        limit: Duration,
        holds: impl Fn(&[Option<Status>]) -> bool,
    ) -> Result<Vec<Option<Status>>, BenchError> {
        let start = Instant::now();
        loop {
            let known = self.statuses().await;
            if holds(&known) {
                return Ok(known);
            }
            self.alive()?;
            if start.elapsed() > limit {
                return Err(too_slow(what, limit, &format!("; server statuses: {known:?}")));
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.servers.clear();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

/// Returns the error for a missed time limit. `what` is a clause such as "the learner did not catch up".
#[must_use]
pub fn too_slow(what: &str, limit: Duration, detail: &str) -> BenchError {
    BenchError::TooSlow { what: what.to_owned(), seconds: limit.as_secs(), detail: detail.to_owned() }
}

/// Creates the data folder. Refuses in-memory file systems, on which a sync costs nothing.
///
/// # Errors
/// Fails if the folder cannot be created or is on an in-memory file system.
pub fn on_disk(folder: &Path) -> Result<(), BenchError> {
    const TMPFS: i128 = 0x0102_1994;
    std::fs::create_dir_all(folder).map_err(BenchError::file(folder))?;
    let system = rustix::fs::statfs(folder).map_err(|error| BenchError::file(folder)(error.into()))?;
    if i128::from(system.f_type) == TMPFS {
        return Err(BenchError::InMemory { path: folder.to_owned() });
    }
    Ok(())
}

/// Returns unused loopback ports.
fn free_ports(count: usize) -> Result<Vec<u16>, BenchError> {
    held_ports(count).map(|(ports, _)| ports)
}

/// Returns unused loopback ports, and the sockets that keep others from getting them.
fn held_ports(count: usize) -> Result<(Vec<u16>, Vec<TcpListener>), BenchError> {
    let held: Result<Vec<_>, _> = (0..count).map(|_| TcpListener::bind("127.0.0.1:0")).collect();
    let held = held.map_err(no_port)?;
    let ports: Result<_, _> = held.iter().map(|socket| socket.local_addr().map(|at| at.port())).collect();
    Ok((ports.map_err(no_port)?, held))
}

fn no_port(error: std::io::Error) -> BenchError {
    BenchError::Unable(format!("no free port on 127.0.0.1: {error}"))
}

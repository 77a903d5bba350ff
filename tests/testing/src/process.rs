//! A node that runs as a process.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::founding_client::FoundingClient;
use proto::admin::v1::ranges_client::RangesClient;
use proto::admin::v1::security_client::SecurityClient;
use proto::admin::v1::{NodeStatusRequest, NodeStatusResponse};
use proto::v1::kv_client::KvClient;
use rustix::process::Signal;
use tls::certificates::{Folder, Purpose};
use tonic::transport::{Channel, Endpoint};

use crate::etcd::Etcd;
use crate::http::get;
use crate::ports::free_address;

/// The default timeout of tests that wait for something.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Not imported from `store`, because every change there would then rebuild the tests of all programs.
const NEWEST_CLUSTER_VERSION: u32 = 13;

/// Returns the path of `kv-node`: the value of `KV_NODE_BINARY`, or the program that cargo has built.
///
/// # Panics
/// Panics if the program was not built.
#[must_use]
pub fn kv_node() -> PathBuf {
    std::env::var_os("KV_NODE_BINARY").map_or_else(|| built("kv-node"), PathBuf::from)
}

/// Returns the path of a program that cargo has built, such as `examples/lock`. It is in the folder that
/// `KVCLUSTER_PROGRAMS` names, or else in one of the folders above the running test, but cargo does not promise which.
///
/// # Panics
/// Panics if the program was not built.
#[must_use]
pub fn built(program: &str) -> PathBuf {
    let test = std::env::current_exe().unwrap();
    let chosen = std::env::var_os("KVCLUSTER_PROGRAMS").map(PathBuf::from);
    let mut paths = chosen.as_deref().into_iter().chain(test.ancestors()).map(|folder| folder.join(program));
    paths.find(|path| path.is_file()).unwrap_or_else(|| panic!("there is no {program}: run dev/build first"))
}

/// Options of a node.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Additional command-line arguments, such as `--heartbeat`, `50ms`.
    pub flags: Vec<String>,
    /// Environment variables.
    pub environment: Vec<(String, String)>,
    /// The limit on open files and connections. By default, it is that of the current process.
    pub files: Option<u32>,
    /// The program to run instead of the current kv-node, such as that of a released version.
    pub program: Option<PathBuf>,
    /// A folder for an authority. With it, the nodes of a cluster get certificates, and tests call them as administrators.
    pub authority: Option<PathBuf>,
    /// Whether the node opens the port for etcd's API.
    pub etcd: bool,
}

/// A node. It keeps its folder and its ports when it is restarted.
#[derive(Debug)]
pub struct NodeProcess {
    folder: PathBuf,
    client: SocketAddr,
    peer: SocketAddr,
    http: SocketAddr,
    etcd: SocketAddr,
    /// The options of the node. Changes take effect at the next start.
    pub options: Options,
    child: Option<Child>,
    administrator: Option<Arc<tls::Client>>,
}

impl NodeProcess {
    /// Prepares a node without starting it. Creates `folder`, in which the node keeps all its files.
    #[must_use]
    pub fn new(folder: &Path, options: Options) -> Self {
        fs::create_dir_all(folder).unwrap();
        let [client, peer, http, etcd] = [(); 4].map(|()| free_address());
        Self {
            folder: folder.to_owned(),
            client,
            peer,
            http,
            etcd,
            options,
            child: None,
            administrator: None,
        }
    }

    /// Gives the node the certificate of a member, if there is an authority.
    pub(crate) fn certify(&mut self, node: u64) {
        let Some(authority) = &self.options.authority else { return };
        let issue = |purpose| Folder::issue(authority, "test", &purpose, time::Duration::DAY).unwrap();
        let member = issue(Purpose::Member { node, names: vec![self.client.ip().to_string()] });
        self.options.flags.push(format!("--tls-dir={}", member.path.display()));
        let Folder { authority, certificate, key, .. } = issue(Purpose::Administrator);
        let settings = tls::ClientSettings::new().authorities(authority).identity(certificate, key);
        self.administrator = Some(Arc::new(tls::Client::new(settings).unwrap()));
    }

    /// Starts the process.
    ///
    /// # Panics
    /// Panics if the process is already running.
    pub fn start(&mut self) {
        assert!(self.child.is_none(), "the node is already running");
        let log = File::options().create(true).append(true).open(self.log()).unwrap();
        let program = self.options.program.clone().unwrap_or_else(kv_node);
        let mut command = match self.options.files {
            Some(files) => {
                let mut command = Command::new("prlimit");
                command.arg(format!("--nofile={files}")).arg(program);
                command
            }
            None => Command::new(program),
        };
        // Settings in the environment of the test must not affect the node.
        for (name, _) in
            std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("KV_NODE_"))
        {
            command.env_remove(name);
        }
        command
            .arg("run")
            .args(["--data-dir".as_ref(), self.data().as_os_str()])
            .args(["--client-listen", &self.client.to_string()])
            .args(["--peer-listen", &self.peer.to_string()])
            .args(["--http-listen", &self.http.to_string()])
            .args(["--termination-log".as_ref(), self.termination_log().as_os_str()])
            .args(self.options.etcd.then(|| format!("--etcd-listen={}", self.etcd)))
            .env("KV_NODE_MEMORY_BYTES", "256MiB")
            .args(&self.options.flags)
            .envs(self.options.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        self.child = Some(command.spawn().unwrap());
    }

    /// Sends a signal to the process.
    ///
    /// # Panics
    /// Panics if the process is not running.
    pub fn signal(&self, signal: Signal) {
        crate::signal(self.id(), signal);
    }

    /// Returns the process id.
    ///
    /// # Panics
    /// Panics if the process is not running.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.as_ref().expect("the node is running").id()
    }

    /// Kills the process, as in a crash.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    /// Asks the process to stop, and waits until it has.
    ///
    /// # Panics
    /// Panics if the process does not stop in time.
    pub async fn stop(&mut self) -> ExitStatus {
        self.signal(Signal::TERM);
        self.wait().await
    }

    /// Waits until the process ends.
    ///
    /// # Panics
    /// Panics if the process does not end in time.
    pub async fn wait(&mut self) -> ExitStatus {
        wait_until("the process ends", async || self.ended()).await
    }

    /// Returns the exit status of the process, or `None` if it is still running.
    ///
    /// # Panics
    /// Panics if the process was not started.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        let ended = self.child.as_mut().expect("the node was started").try_wait().unwrap();
        if ended.is_some() {
            self.child = None;
        }
        ended
    }

    /// Waits until the node answers, whatever its state, and returns its status.
    ///
    /// # Panics
    /// Panics if the node does not answer in time.
    pub async fn wait_live(&mut self) -> NodeStatusResponse {
        wait_until("the node answers", async || self.status().await).await
    }

    /// Waits until the node has the newest cluster version.
    pub(crate) async fn wait_upgraded(&self) {
        let look =
            async || self.status().await.filter(|status| status.cluster_version == NEWEST_CLUSTER_VERSION);
        wait_until("the node has the newest cluster version", look).await;
    }

    /// Returns the status of the node, or `None` if it does not answer.
    pub async fn status(&self) -> Option<NodeStatusResponse> {
        let status = self.admin().node_status(NodeStatusRequest {}).await;
        status.ok().map(tonic::Response::into_inner)
    }

    /// Returns a client for administration.
    #[must_use]
    pub fn admin(&self) -> AdminClient<Channel> {
        AdminClient::new(self.channel(self.peer))
    }

    /// Returns a client for the policy.
    #[must_use]
    pub fn security(&self) -> SecurityClient<Channel> {
        SecurityClient::new(self.channel(self.peer))
    }

    /// Returns a client for ranges.
    #[must_use]
    pub fn ranges(&self) -> RangesClient<Channel> {
        RangesClient::new(self.channel(self.peer))
    }

    /// Returns a client for restores and recoveries.
    #[must_use]
    pub fn founding(&self) -> FoundingClient<Channel> {
        FoundingClient::new(self.channel(self.peer))
    }

    /// Returns a client for keys and values.
    #[must_use]
    pub fn kv(&self) -> KvClient<Channel> {
        KvClient::new(self.channel(self.client))
    }

    /// Returns clients for etcd's API. See [`Options::etcd`].
    #[must_use]
    pub fn etcd(&self) -> Etcd {
        Etcd(self.channel(self.etcd))
    }

    fn channel(&self, address: SocketAddr) -> Channel {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).unwrap();
        let endpoint = endpoint.connect_timeout(Duration::from_secs(2)).timeout(Duration::from_secs(10));
        tls::channel(endpoint, self.administrator.as_ref())
    }

    /// Returns the address for clients.
    #[must_use]
    pub fn client_address(&self) -> SocketAddr {
        self.client
    }

    /// Returns the address for peers and administration.
    #[must_use]
    pub fn peer_address(&self) -> SocketAddr {
        self.peer
    }

    /// Returns the address for health checks and metrics.
    #[must_use]
    pub fn http_address(&self) -> SocketAddr {
        self.http
    }

    /// Returns the address for etcd's API. See [`Options::etcd`].
    #[must_use]
    pub fn etcd_address(&self) -> SocketAddr {
        self.etcd
    }

    /// Returns the value of a metric, if the node exports it.
    #[must_use]
    pub fn metric(&self, name: &str) -> Option<u64> {
        let (_, page) = get(self.http, "/metrics").ok()?;
        let line = page.lines().find(|line| line.split(['{', ' ']).next() == Some(name))?;
        let value: f64 = line.rsplit(' ').next()?.parse().ok()?;
        Some(value as u64)
    }

    /// Returns the data folder.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// Returns the file to which the node writes the reason why it ended.
    #[must_use]
    pub fn termination_log(&self) -> PathBuf {
        self.folder.join("termination.json")
    }

    /// Returns the log file.
    #[must_use]
    pub fn log(&self) -> PathBuf {
        self.folder.join("log")
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let lines = fs::read_to_string(self.log()).unwrap_or_default();
            let lines: Vec<_> = lines.lines().collect();
            let last = lines.get(lines.len().saturating_sub(100)..).unwrap_or_default();
            eprintln!("---- last lines of {}\n{}", self.log().display(), last.join("\n"));
        }
    }
}

/// Calls `look` until it returns something. `what` describes the expected event.
///
/// # Panics
/// Panics if this takes longer than 30 s.
pub async fn wait_until<T>(what: &str, look: impl AsyncFnMut() -> Option<T>) -> T {
    wait_within(TIMEOUT, what, look).await
}

/// Like [`wait_until`], with another timeout.
///
/// # Panics
/// Panics if the timeout expires.
pub async fn wait_within<T>(timeout: Duration, what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        if let Some(found) = look().await {
            return found;
        }
        assert!(begun.elapsed() < timeout, "{what}: not within {} s", timeout.as_secs());
        // A process does not announce changes of its state, so it has to be polled.
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

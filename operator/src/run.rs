//! The life cycle of an operator: it stands by, is active while it holds the lease, and exits.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use kube::Client;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::backups;
use crate::caches::Watching;
use crate::controller::{self, Context};
use crate::crash::CrashSwitch;
use crate::error::Error;
use crate::events::Events;
use crate::http;
use crate::kubernetes::{self, Kube};
use crate::lease::{Claim, Election, Lost, Timing};
use crate::metrics::Metrics;
use crate::objects::Platform;
use crate::options::RunOptions;
use crate::readiness::Readiness;
use crate::trigger::Triggers;

/// Maximum time for passes to finish after a signal.
const GRACE: Duration = Duration::from_secs(20);
/// Maximum time to release the lease. Together with `GRACE`, less than the termination grace period of the pod.
const RELEASE: Duration = Duration::from_secs(8);

/// Pause between attempts to determine the platform.
const BETWEEN_QUESTIONS: Duration = Duration::from_secs(1);

/// Why the operator ended.
#[derive(thiserror::Error, Debug)]
pub enum Ended {
    /// Another operator is, or may be, active.
    #[error(transparent)]
    Lost(#[from] Lost),
    /// The API server cannot be found.
    #[error(transparent)]
    Api(#[from] Error),
    /// The address for metrics is not available.
    #[error("cannot listen on {listen}: {source}: choose another address with --listen")]
    Listen {
        /// The address.
        listen: std::net::SocketAddr,
        /// The error of the socket.
        source: io::Error,
    },
    /// Signal handlers cannot be installed.
    #[error("cannot install signal handlers: {0}")]
    Signal(io::Error),
}

/// Runs the operator until a signal stops it.
///
/// # Errors
/// Fails if the lease is lost or the operator cannot start. The process must then exit immediately. Changes in progress
/// cannot take effect, because the claim is checked before every change.
pub async fn run(options: RunOptions) -> Result<(), Ended> {
    let stop = stop_signals().map_err(Ended::Signal)?.shared();
    let client = kubernetes::connect().await?;
    let metrics = Arc::new(Metrics::default());
    let readiness = Arc::new(Readiness::default());
    serve(&options, &metrics, &readiness).await?;

    let identity = identity(&options);
    let (held_until, mut claim) = Claim::new();
    let (namespace, name) = (&options.lease_namespace, options.lease_name.clone());
    let election =
        Election::new(client.clone(), namespace, name, identity.clone(), Timing::default(), held_until);
    let (release, released) = oneshot::channel::<()>();
    // Runs in its own task, so that renewing the lease never waits for work on a cluster.
    let mut election = tokio::spawn(election.run(async { drop(released.await) }));

    tracing::info!(identity, version = env!("CARGO_PKG_VERSION"), scope = options.scope(), "standing by");
    let work = async {
        tokio::select! {
            held = claim.held() => if held.is_err() { return },
            () = stop.clone() => return,
        }
        metrics.set_lease_held(true);
        let triggers = Triggers::default();
        let watching = Watching {
            client: client.clone(),
            scope: options.scope().map(str::to_owned),
            triggers: triggers.clone(),
            metrics: Arc::clone(&metrics),
            readiness: Arc::clone(&readiness),
        };
        let caches = watching.start();
        let platform = find_platform(&client, options.pod_ip()).await;
        let kube =
            Kube::new(client.clone(), claim, namespace).on(platform).in_domain(&options.cluster_domain);
        let events = Events::new(kube.clone(), identity.clone());
        let crash = CrashSwitch::new(options.exit_after.clone());
        let context = Arc::new(Context {
            kube,
            caches,
            triggers,
            metrics: Arc::clone(&metrics),
            events,
            crash,
            memories: Mutex::default(),
        });
        // A pass over a backup can be dropped at any point, so only those over clusters are waited for.
        tokio::select! {
            () = controller::run(Arc::clone(&context), options.concurrency, stop.clone()) => {}
            () = backups::run(context, options.scope()) => {}
        }
    };
    let enough = async {
        stop.clone().await;
        sleep(GRACE).await;
    };
    tokio::select! {
        ended = &mut election => return Ok(lost(ended)?),
        () = work => {}
        () = enough => tracing::warn!(seconds = GRACE.as_secs(), "timed out waiting for running passes"),
    }
    tracing::info!("stopping");
    drop(release);
    match timeout(RELEASE, election).await {
        Ok(ended) => Ok(lost(ended)?),
        Err(_) => Ok(()),
    }
}

/// Determines the platform, as soon as the API server answers.
async fn find_platform(client: &Client, pod_ip: Option<IpAddr>) -> Platform {
    loop {
        match kubernetes::within("list API groups", client.list_api_groups()).await {
            Ok(list) => {
                let platform = Platform::of(list.groups.iter().map(|group| group.name.as_str()), pod_ip);
                tracing::info!(?platform, "determined the platform");
                return platform;
            }
            Err(error) => tracing::warn!(%error, "cannot determine the platform yet"),
        }
        sleep(BETWEEN_QUESTIONS).await;
    }
}

/// Returns a future that completes when the process is told to stop.
fn stop_signals() -> io::Result<impl Future<Output = ()>> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

fn lost(ended: Result<Result<(), Lost>, tokio::task::JoinError>) -> Result<(), Lost> {
    // A task that panicked no longer renews the lease.
    ended.unwrap_or(Err(Lost::NotRenewed))
}

async fn serve(
    options: &RunOptions,
    metrics: &Arc<Metrics>,
    readiness: &Arc<Readiness>,
) -> Result<(), Ended> {
    let listen = options.listen();
    let refused = |source| Ended::Listen { listen, source };
    let listener = TcpListener::bind(listen).await.map_err(refused)?;
    let shown = http::Shown { metrics: Arc::clone(metrics), readiness: Arc::clone(readiness) };
    tokio::spawn(async move {
        if let Err(error) = http::serve(listener, shown).await {
            tracing::error!(%error, "the server for metrics and probes has failed");
        }
    });
    Ok(())
}

/// Returns the identity for the lease. A pod runs one process at a time, so the pod name is unique, and lets a
/// restarted process resume at once.
fn identity(options: &RunOptions) -> String {
    if options.identity.is_empty() {
        format!("kv-operator-{:016x}", rand::random::<u64>())
    } else {
        options.identity.clone()
    }
}

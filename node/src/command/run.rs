//! Runs a node as a process, until a signal or a fault ends it.

use std::io;
use std::time::{Duration, Instant};

use futures_util::future::{join_all, select_all};
use store::replica::ExitCode;
use tokio::runtime::Builder;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::config::Config;
use crate::process::Termination;
use crate::server::Node;

/// The exit code after a second signal, as a shell reports it.
const INTERRUPTED: i32 = 130;

/// A signal that follows the first one this quickly is the same one, delivered twice.
const ECHO: Duration = Duration::from_millis(200);

/// Runs a node until a signal stops it.
///
/// # Errors
/// Returns why the process must exit, which is also written to the termination log.
pub fn run(config: Config) -> Result<(), Termination> {
    let log = config.termination_log.clone();
    let ended = until_stopped(async || Ok(vec![Node::start(config).await?]), async |_| Ok(()));
    if let Err(termination) = &ended {
        tracing::error!(
            reason = termination.reason,
            exit_code = termination.exit_code,
            message = termination.message,
            "kv-node exits"
        );
        termination.write(log.as_deref());
    }
    ended
}

/// The signals that stop the process.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn new() -> io::Result<Self> {
        Ok(Self { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }

    /// Waits for a second, deliberate signal. A process group may be sent the same signal twice in a row.
    async fn again(&mut self) {
        let first = Instant::now();
        loop {
            self.next().await;
            if first.elapsed() > ECHO {
                return;
            }
        }
    }
}

/// Starts nodes, calls `begun`, and stops all nodes when a signal arrives. Meanwhile, a node may ask to be started again.
/// After a fault, nodes are not stopped in order. A second signal ends the process at once.
pub(crate) fn until_stopped(
    start: impl AsyncFnOnce() -> Result<Vec<Node>, Termination>,
    begun: impl AsyncFnOnce(&[Node]) -> Result<(), Termination>,
) -> Result<(), Termination> {
    let refused = |error: io::Error| Termination::new(ExitCode::Configuration, error, None);
    let runtime = Builder::new_current_thread().enable_all().build().map_err(refused)?;
    let ended = runtime.block_on(async {
        // Before the data is opened, so that no signal is lost.
        let mut signals = Signals::new().map_err(refused)?;
        let mut nodes = tokio::select! {
            biased;
            // `start` may be waiting for another process.
            () = signals.next() => return Ok(()),
            nodes = start() => nodes?,
        };
        let mut begun = Some(begun);
        let mut fault = loop {
            let mut fault = select_all(nodes.iter().map(|node| Box::pin(node.fault())).collect::<Vec<_>>());
            let restarting = async {
                if let Some(begun) = begun.take() {
                    begun(&nodes).await?;
                }
                let ((), at, _) = select_all(nodes.iter().map(|node| Box::pin(node.restart.asked()))).await;
                Ok(at)
            };
            let at = tokio::select! {
                biased;
                (termination, ..) = &mut fault => return Err(leave(nodes, termination)),
                at = restarting => at?,
                () = signals.next() => break fault,
            };
            let mut starting = Box::pin(nodes.remove(at).start_again());
            tokio::select! {
                biased;
                (termination, ..) = &mut fault => return Err(leave((nodes, starting), termination)),
                started = &mut starting => nodes.insert(at, started?),
            }
        };
        let mut stop = join_all(nodes.into_iter().map(Node::stop));
        tokio::select! {
            biased;
            (termination, ..) = &mut fault => Err(leave(stop, termination)),
            stopped = &mut stop => stopped.into_iter().collect(),
            () = signals.again() => {
                tracing::warn!("a second signal: this process ends at once");
                exit(INTERRUPTED)
            }
        }
    });
    // If the disk failed during the stop, some tasks may never end.
    runtime.shutdown_background();
    ended
}

/// Keeps `open` alive until the process exits: dropping it would wait for threads that may be stuck.
fn leave<T>(open: T, termination: Termination) -> Termination {
    std::mem::forget(open);
    termination
}

/// Exits at once, whatever the threads are doing. The destructors of libraries could free what threads still use, and
/// the process would abort instead of exiting with `code`.
pub fn exit(code: i32) -> ! {
    signal_hook::low_level::exit(code)
}

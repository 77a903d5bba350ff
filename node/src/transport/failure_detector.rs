//! Finds out quickly that a peer is down, so that the store need not wait for an election timeout.
//!
//! If the stream from a peer ends or falls silent, the peer is asked whether it is there. The response does not involve
//! its store or its disk, so a peer that is only busy is not taken for down. A wrong verdict costs at most an election.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use proto::v1::GetClusterRequest;
use proto::v1::cluster_client::ClusterClient;
use raft::NodeId;
use tokio::time::sleep;

use super::{AddressBook, Encrypt, channel};
use crate::config::{Config, Failover};
use crate::store_loop::Handle;

/// Time is counted in ticks, of which an election timeout has this many. So a pause of this process is just one tick.
const TICKS: u32 = 20;
/// A peer is asked after this many ticks of silence, and has as many again to answer.
const SILENT_TICKS: u32 = 6;

/// Watches the streams from peers; cheap to clone.
#[derive(Clone)]
pub(super) struct FailureDetector {
    handle: Handle,
    book: AddressBook,
    tick: Duration,
    failover: Failover,
}

/// What has arrived on a stream.
#[derive(Default)]
struct Activity {
    /// Counts the beginning and the end of each envelope's delivery. While it is odd, the stream waits for this node.
    steps: AtomicU64,
    has_ended: AtomicBool,
}

/// A stream that is being watched. Dropping this reports its end.
pub(super) struct Watched(Arc<Activity>);

impl Watched {
    /// Notes that an envelope has arrived, and that no other one can until `delivery` is done.
    pub(super) async fn during<T>(&self, delivery: impl Future<Output = T>) -> T {
        self.0.steps.fetch_add(1, Ordering::Relaxed);
        let result = delivery.await;
        self.0.steps.fetch_add(1, Ordering::Relaxed);
        result
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.0.has_ended.store(true, Ordering::Relaxed);
    }
}

/// What came of asking a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Probe {
    Answered,
    /// Nothing listens on its port.
    Refused,
    Unanswered,
}

impl FailureDetector {
    pub(super) fn new(handle: Handle, book: AddressBook, config: &Config) -> Self {
        Self { handle, book, tick: config.election_timeout / TICKS, failover: config.failover }
    }

    /// Begins to watch a stream from `node`.
    pub(super) fn watch(&self, node: NodeId) -> Watched {
        self.book.report_up(node);
        let activity = Arc::new(Activity::default());
        tokio::spawn(self.clone().run(node, Arc::clone(&activity)));
        Watched(activity)
    }

    async fn run(self, node: NodeId, activity: Arc<Activity>) {
        let steps = || activity.steps.load(Ordering::Relaxed);
        let (mut seen, mut silence, mut is_reported) = (steps(), 0, false);
        loop {
            sleep(self.tick).await;
            let has_ended = activity.has_ended.load(Ordering::Relaxed);
            if std::mem::replace(&mut seen, steps()) != seen || seen % 2 == 1 {
                (silence, is_reported) = (0, false);
                self.book.report_up(node);
            } else {
                silence = SILENT_TICKS.min(silence + 1);
            }
            if (has_ended || silence == SILENT_TICKS) && !is_reported && self.is_missed(node) {
                let found = self.probe(node, 2 * SILENT_TICKS - silence).await;
                is_reported = found != Probe::Answered && steps() == seen;
                silence = 0;
                if is_reported {
                    self.report(node, found).await;
                }
            }
            if has_ended {
                return;
            }
        }
    }

    /// Returns whether a node should be sending. The followers of a single range have nothing to tell each other.
    fn is_missed(&self, node: NodeId) -> bool {
        let summary = self.handle.summary();
        let summary = summary.borrow();
        summary.ranges.is_split || summary.leader == Some(node)
    }

    /// Asks a node until it answers, for at most this many ticks.
    async fn probe(&self, node: NodeId, ticks: u32) -> Probe {
        let asking = async {
            loop {
                match self.ask(node).await {
                    Probe::Unanswered => sleep(self.tick).await,
                    found => return found,
                }
            }
        };
        let waiting = async {
            for _ in 0..ticks {
                sleep(self.tick).await;
            }
        };
        tokio::select! {
            biased;
            found = asking => found,
            () = waiting => Probe::Unanswered,
        }
    }

    async fn ask(&self, node: NodeId) -> Probe {
        let Some(address) = self.book.peer(node) else { return Probe::Unanswered };
        match channel::connect(&address, node, &self.book, Encrypt::ByPolicy).await {
            Err(error) if is_refusal(&error) => Probe::Refused,
            Err(_) => Probe::Unanswered,
            Ok(channel) => match ClusterClient::new(channel).get_cluster(GetClusterRequest {}).await {
                // Only errors of the connection have a source. Any other one is a response.
                Err(status) if status.source().is_some() => Probe::Unanswered,
                Ok(_) | Err(_) => Probe::Answered,
            },
        }
    }

    async fn report(&self, node: NodeId, found: Probe) {
        tracing::info!(%node, ?found, "a peer seems to be down");
        // Messages may also arrive on a newer stream, or through another member.
        let unless_heard_within =
            if found == Probe::Refused { Duration::ZERO } else { self.tick * SILENT_TICKS };
        self.book.report_down(node);
        if self.failover == Failover::Early {
            self.handle.suspect(node, unless_heard_within).await;
        }
    }
}

fn is_refusal(error: &(dyn Error + 'static)) -> bool {
    std::iter::successors(Some(error), |error| (*error).source())
        .filter_map(|error| error.downcast_ref::<io::Error>())
        .any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

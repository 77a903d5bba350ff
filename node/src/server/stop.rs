//! Graceful shutdown: first the node stops being ready, and lets load balancers notice that. Then it hands over
//! leadership, finishes requests in progress, and stops its threads.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use raft::{NodeId, RoleKind};
use storage::FIRST_RANGE;
use store::store::{AdminRequest, NodeStatus};
use tokio::time::timeout;

use super::node::State;
use super::{Addresses, Node};
use crate::admin::most_caught_up;
use crate::config::Config;
use crate::health::Readiness;
use crate::process::Termination;
use crate::store_loop::Handle;

/// How long to wait before trying again to hand over leadership.
const AGAIN: Duration = Duration::from_millis(200);

/// The other nodes have found the new leader once they have forwarded nothing for this long.
const FORWARDING_ENDS: Duration = Duration::from_millis(200);

/// How long a node that starts again waits for the calls of clients. It must not go on serving for long.
const LAST_RESPONSES: Duration = Duration::from_millis(100);

/// The default of `etcd_shutdown_delay`. Kubernetes stops a pod at the same time as it begins to take it out of its
/// Services, which usually takes a second or two.
const SHUTDOWN_DELAY: Duration = Duration::from_secs(5);

/// Returns how long a stopping node goes on serving. Native clients repeat a call that meets a closed port, so they need
/// no delay. etcd's clients do not repeat writes, and those of its JSON repeat nothing.
fn shutdown_delay(config: &Config) -> Duration {
    let Some(address) = config.etcd_listen else { return Duration::ZERO };
    config.etcd_shutdown_delay.unwrap_or(if address.ip().is_loopback() {
        Duration::ZERO
    } else {
        SHUTDOWN_DELAY
    })
}

impl Node {
    /// Stops the node in order and closes its data. Call this on a runtime that does not belong to the node.
    ///
    /// # Errors
    /// The store failed, before or during the shutdown.
    pub async fn stop(self) -> Result<(), Termination> {
        tracing::info!(node = self.id().map(|id| id.0), "kv-node is stopping");
        self.readiness.send_replace(Readiness::stopping());
        if let State::Running { serving, .. } = &self.state {
            serving.etcd.leave();
            tokio::time::sleep(shutdown_delay(&self.config)).await;
        }
        if let State::Running { handle, .. } = &self.state
            && timeout(self.config.transfer_timeout, join(hand_over(handle), resign(handle))).await.is_err()
        {
            tracing::warn!("leadership was not handed over in time: the other nodes will elect a leader");
        }
        let time_limit = self.config.drain_timeout;
        if let State::Running { serving, .. } = &self.state {
            // etcd's writes have no sessions, so one that is on its way here when the node closes would fail.
            let quiet = FORWARDING_ENDS + 2 * self.config.round_trip.unwrap_or_default();
            let _ = timeout(time_limit, serving.times.forwarding_ends(quiet)).await;
        }
        self.close(time_limit).await
    }

    /// Closes the node, and starts it again at the same addresses. It is about to leave its cluster, so it hands
    /// nothing over.
    pub(crate) async fn start_again(self) -> Result<Self, Termination> {
        let Addresses { client, peer, http, etcd } = self.addresses();
        let config = Config {
            client_listen: client,
            peer_listen: peer,
            http_listen: http,
            etcd_listen: etcd,
            ..self.config.clone()
        };
        self.readiness.send_replace(Readiness::stopping());
        self.close(LAST_RESPONSES).await?;
        Self::start(config).await
    }

    /// Waits at most `timeout` for the calls of clients, and then stops the threads.
    async fn close(self, timeout: Duration) -> Result<(), Termination> {
        let id = self.id();
        let Self { state, peers, clients, lock, .. } = self;
        let State::Running { handle, running, serving, .. } = state else { return Ok(()) };
        let (etcd, runtime) = (Arc::clone(&serving.etcd), tokio::runtime::Handle::current());
        serving.drain(timeout).await;
        drop(handle);
        let stopped = tokio::task::spawn_blocking(move || {
            // The runtimes go first, so that no new requests reach the store.
            drop((clients, peers));
            runtime.block_on(etcd.finish_reads());
            drop(etcd);
            let stopped = running.stop();
            drop(lock);
            stopped
        });
        let node = id.map(|id| id.0);
        match stopped.await {
            Ok(Ok(())) => {
                tracing::info!(node, "kv-node has stopped");
                Ok(())
            }
            Ok(Err(fault)) => Err(Termination::of(&fault, node)),
            Err(panicked) => Err(Termination::new(store::replica::ExitCode::Corruption, panicked, node)),
        }
    }
}

/// Hands over all ranges but the first. Returns when this node leads none of them, or if they have no other voter.
async fn resign(handle: &Handle) {
    let mut summary = handle.summary();
    if handle.admin(AdminRequest::Resign).await.is_err() {
        return;
    }
    while let Some(status) = handle.status().await
        && status.ranges.led > 0
        && has_other_copies(&status)
    {
        let _ = timeout(AGAIN, summary.changed()).await;
    }
}

fn has_other_copies(status: &NodeStatus) -> bool {
    let Some(first) = &status.first else { return false };
    let members = &first.raft.configuration;
    match status.layout.as_ref().and_then(|layout| layout.replication) {
        Some(copies) => copies > 1 && members.members.len() > 1,
        None => members.voters().any(|voter| voter != first.raft.node),
    }
}

/// Hands the first range to the most caught-up voter. Returns when this node no longer leads it, or if there is no
/// other voter.
async fn hand_over(handle: &Handle) {
    let mut summary = handle.summary();
    // The summary may be too old to show that this node has just been elected.
    while let Some(status) = handle.status().await {
        let replica = status.first.as_ref();
        let Some(replica) = replica.filter(|replica| replica.raft.role == RoleKind::Leader) else { return };
        if replica.raft.configuration.voters().count() <= 1 {
            return;
        }
        if replica.raft.transfer_to.is_none() {
            let Some(to): Option<NodeId> = most_caught_up(replica) else {
                tokio::time::sleep(AGAIN).await;
                continue;
            };
            match handle.admin(AdminRequest::Transfer { range: FIRST_RANGE, to }).await {
                Ok(_) => tracing::info!(to = to.0, "handing over leadership"),
                Err(error) => {
                    tracing::warn!(to = to.0, %error, "leadership cannot be handed over yet");
                    tokio::time::sleep(AGAIN).await;
                    continue;
                }
            }
        }
        // Something has changed, or it is time to look again.
        let _ = timeout(AGAIN, summary.changed()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_delays_its_stop_by_default_if_other_machines_can_reach_its_port_for_etcd() {
        let delay = |address: Option<&str>| {
            shutdown_delay(&Config {
                etcd_listen: address.map(|of| of.parse().unwrap()),
                ..Config::default()
            })
        };
        assert_eq!([None, Some("127.0.0.1:2379")].map(delay), [Duration::ZERO; 2]);
        assert_eq!([Some("0.0.0.0:2379"), Some("[::]:2379")].map(delay), [SHUTDOWN_DELAY; 2]);
    }
}

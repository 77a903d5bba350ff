//! Starts clusters whose servers are in three regions.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::server::Plan;
use super::{Cluster, START, Setup, System, etcd, no_port, ours, too_slow};
use crate::error::BenchError;
use network::{Network, Region, meets_rules};

/// Time limit for the moves that rules cause.
const MOVES: Duration = Duration::from_secs(180);
/// Polling interval.
const LOOK: Duration = Duration::from_millis(200);
/// The first server of each region votes.
const VOTERS: usize = Region::ALL.len();

impl Cluster {
    /// Like [`Cluster::start`], behind the proxies of `network`. Also returns the address of each server for clients.
    /// etcd's leader is in A.
    ///
    /// # Errors
    /// See [`Cluster::start`].
    pub async fn start_apart(
        system: System,
        setup: &Setup,
        network: &Network,
    ) -> Result<(Self, Vec<String>), BenchError> {
        let mut endpoints = Vec::new();
        let mut cluster = Self::launch(system, setup, |plans| {
            for (index, plan) in plans.iter().enumerate() {
                let proxy = network.for_clients(parse(&plan.client)?, Region::at(index)).map_err(no_port)?;
                endpoints.push(proxy.to_string());
            }
            match system {
                System::Etcd => separate_members(plans, network),
                System::Ours => separate_nodes(plans, network, &endpoints),
            }
        })
        .await?;
        match system {
            System::Etcd => cluster.lead_etcd_from_a().await?,
            System::Ours => cluster.form().await?,
        }
        Ok((cluster, endpoints))
    }

    /// Waits until the leader of a KvCluster finds all rules met.
    ///
    /// # Errors
    /// Fails if a server exits or this takes too long.
    pub async fn follows_rules(&mut self) -> Result<(), BenchError> {
        let (start, peers) = (Instant::now(), self.peers());
        loop {
            let statuses =
                join_all(peers.iter().take(VOTERS).map(|peer| ours::node_status(peer, self.administrator())))
                    .await;
            if statuses.iter().flatten().any(meets_rules) {
                return Ok(());
            }
            self.alive()?;
            if start.elapsed() > MOVES {
                let rules: Vec<_> = statuses.iter().flatten().flat_map(|status| &status.rules).collect();
                return Err(too_slow("the rules were not met", MOVES, &format!("; {rules:?}")));
            }
            tokio::time::sleep(LOOK).await;
        }
    }

    async fn form(&mut self) -> Result<(), BenchError> {
        let learners = self.servers.split_off(VOTERS);
        ours::bootstrap(&self.peers(), self.administrator()).await?;
        for learner in &learners {
            self.add_learner(learner).await?;
        }
        self.servers.extend(learners);
        self.settled().await.map(drop)
    }

    async fn lead_etcd_from_a(&mut self) -> Result<(), BenchError> {
        let leader = self.settled().await?;
        let first = self.statuses().await.into_iter().next().flatten().map_or(0, |status| status.node);
        etcd::move_leader(&self.servers[leader].plan.client, first).await?;
        let is_moved = |known: &[Option<super::Status>]| {
            known.iter().all(|status| status.is_some_and(|status| status.leader == first))
        };
        self.until("the leader did not move to A", START, is_moved).await.map(drop)
    }
}

fn separate_nodes(plans: &mut [Plan], network: &Network, endpoints: &[String]) -> Result<(), BenchError> {
    let peers = plans.iter().map(|plan| parse(&plan.peer)).collect::<Result<Vec<_>, _>>()?;
    for (index, (plan, endpoint)) in plans.iter_mut().zip(endpoints).enumerate() {
        plan.arguments.push(network.peers_flag(Region::at(index), &peers).map_err(no_port)?);
        plan.arguments.push(format!("--client-advertise={endpoint}"));
        if !plan.arguments.iter().any(|given| given.starts_with("--round-trip")) {
            plan.arguments.push(network.distances.flag());
        }
    }
    Ok(())
}

/// A member of etcd has the same address for all its peers. So its proxy tells them apart by their own addresses, which
/// they put into each request that carries Raft messages.
fn separate_members(plans: &mut [Plan], network: &Network) -> Result<(), BenchError> {
    let advertised: Arc<OnceLock<Vec<String>>> = Arc::default();
    let mut proxies = Vec::new();
    for (index, plan) in plans.iter().enumerate() {
        let advertised = Arc::clone(&advertised);
        let origin = move |sent: &[u8]| sender(sent, advertised.get()?);
        let proxy = network.for_callers(parse(&plan.peer)?, Region::at(index), origin).map_err(no_port)?;
        proxies.push(proxy.to_string());
    }
    let peers: Vec<_> = plans.iter().map(|plan| plan.peer.clone()).collect();
    let arguments = plans.iter_mut().flat_map(|plan| &mut plan.arguments);
    for argument in arguments.filter(|argument| argument.starts_with("--initial-")) {
        for (peer, proxy) in peers.iter().zip(&proxies) {
            *argument = argument.replace(peer, proxy);
        }
    }
    advertised.get_or_init(|| proxies);
    Ok(())
}

/// Returns the region of the member of etcd that has sent this, if it says.
fn sender(sent: &[u8], advertised: &[String]) -> Option<Region> {
    let sent = String::from_utf8_lossy(sent).to_lowercase();
    let url = sent.lines().find_map(|line| line.strip_prefix("x-peerurls:"))?;
    advertised.iter().position(|address| url.ends_with(address)).map(Region::at)
}

fn parse(address: &str) -> Result<SocketAddr, BenchError> {
    let invalid = |error: std::net::AddrParseError| BenchError::Address {
        address: address.to_owned(),
        reason: error.to_string(),
    };
    address.parse().map_err(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_of_etcd_is_known_by_its_own_address_and_not_by_the_one_that_it_calls() {
        let advertised = ["127.0.0.1:40001", "127.0.0.1:40002", "127.0.0.1:40003"].map(str::to_owned);
        let probe = "GET /raft/probing HTTP/1.1\r\nHost: 127.0.0.1:40001\r\n";
        assert_eq!(sender(probe.as_bytes(), &advertised), None);
        let stream = format!("{probe}X-Peerurls: http://127.0.0.1:40003\r\n\r\n");
        assert_eq!(sender(stream.as_bytes(), &advertised), Some(Region::C));
    }
}

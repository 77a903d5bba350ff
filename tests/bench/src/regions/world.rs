//! A cluster over three regions, and its clients.

use std::time::Instant;

use bytes::Bytes;
use kvcluster::Client;
use proto::admin::v1::Rule;

use crate::cluster::{Cluster, Ranges, Setup, System};
use crate::error::BenchError;
use network::{Distances, Network, Region, layout};

const NODES: usize = 9;
const COPIES: u32 = 3;
/// The value of every put.
pub const VALUE: Bytes = Bytes::from_static(&[b'v'; 256]);

/// Servers, and the proxies between them.
pub struct World {
    pub cluster: Cluster,
    network: Network,
    endpoints: Vec<String>,
}

impl World {
    /// Starts nine nodes, splits at `splits`, and waits until the clock is in A and the ranges follow `rules`.
    pub async fn ours(
        setup: &Setup,
        distances: Distances,
        rules: &[Rule],
        splits: &[Bytes],
    ) -> Result<Self, BenchError> {
        let start = Instant::now();
        let mut world =
            Self::start(System::Ours, &Setup { servers: NODES, ..setup.clone() }, distances).await?;
        let ranges = Ranges::of(&world.cluster)?;
        ranges.set_replication(COPIES).await?;
        ranges.split(splits).await?;
        ranges.set_regions(layout(NODES, rules)).await?;
        world.cluster.follows_rules().await?;
        say!("  the rules are met after {:.0} s", start.elapsed().as_secs_f64());
        Ok(world)
    }

    /// Starts a member of etcd in each region. The one in A leads.
    pub async fn etcd(setup: &Setup, distances: Distances) -> Result<Self, BenchError> {
        Self::start(System::Etcd, &Setup { servers: Region::ALL.len(), ..setup.clone() }, distances).await
    }

    async fn start(system: System, setup: &Setup, distances: Distances) -> Result<Self, BenchError> {
        let network = Network::new(distances)
            .map_err(|error| BenchError::Unable(format!("cannot start the proxies: {error}")))?;
        let (cluster, endpoints) = Cluster::start_apart(system, setup, &network).await?;
        Ok(Self { cluster, network, endpoints })
    }

    /// Moves the clients to a region, and returns the address of its first server.
    pub fn endpoint_in(&self, region: Region) -> String {
        self.network.move_clients(region);
        self.endpoints[region as usize].clone()
    }

    /// Connects from a region. Earlier clients must not be used any more.
    pub async fn client_in(&self, region: Region) -> Result<Client, BenchError> {
        Client::connect([self.endpoint_in(region)]).await.map_err(failed("connecting"))
    }
}

/// Returns a closure for `map_err` that says which call has failed.
pub fn failed<E: ToString>(what: &str) -> impl FnOnce(E) -> BenchError {
    move |error| BenchError::Call { what: what.to_owned(), reason: error.to_string() }
}

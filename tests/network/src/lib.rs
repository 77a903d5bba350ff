//! Three regions on one machine: proxies delay what passes between them.

pub mod relay;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use proto::admin::v1::rule_status::State;
use proto::admin::v1::{MemberRegion, NodeStatusResponse, Rule, SetRegionsRequest};
use tokio::sync::watch;

use relay::{Direction, Relay, Way};

/// A region. Nodes 1, 2 and 3 are in A, B and C, and so on in turn.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Region {
    /// The first.
    A,
    /// The second.
    B,
    /// The third.
    C,
}

impl Region {
    /// All of them, in order.
    pub const ALL: [Region; 3] = [Region::A, Region::B, Region::C];

    /// Returns the region of the server at this index, which is its node id less one.
    #[must_use]
    pub fn at(index: usize) -> Self {
        Self::ALL[index % Self::ALL.len()]
    }

    /// Returns its name in the layout.
    #[must_use]
    pub fn name(self) -> String {
        format!("{self:?}")
    }
}

/// Returns a rule without readers that is not local.
#[must_use]
pub fn rule(prefix: &str, regions: &[Region]) -> Rule {
    let regions = regions.iter().map(|region| region.name()).collect();
    Rule { prefix: prefix.to_owned().into(), regions, ..Rule::default() }
}

/// Returns the request that names the regions of this many nodes, puts the clock in A, and adds `rules`.
#[must_use]
pub fn layout(nodes: usize, rules: &[Rule]) -> SetRegionsRequest {
    let member = |index| MemberRegion { node: index as u64 + 1, region: Region::at(index).name() };
    SetRegionsRequest {
        members: (0..nodes).map(member).collect(),
        rules: rules.iter().cloned().chain([rule("", &Region::ALL)]).collect(),
        removed_rules: Vec::new(),
    }
}

/// Returns true if this is the status of a leader that has rules, and finds all of them met.
#[must_use]
pub fn meets_rules(status: &NodeStatusResponse) -> bool {
    !status.rules.is_empty() && status.rules.iter().all(|rule| rule.state() == State::Met)
}

/// The round trips A–B, A–C and B–C.
#[derive(Clone, Copy, Debug)]
pub struct Distances(pub [Duration; 3]);

impl Distances {
    /// Returns the round trip between two regions.
    #[must_use]
    pub fn between(self, one: Region, other: Region) -> Duration {
        if one == other { Duration::ZERO } else { self.0[one as usize + other as usize - 1] }
    }

    /// Returns the flag that tells a node the longest round trip.
    #[must_use]
    pub fn flag(self) -> String {
        format!("--round-trip={}ms", self.0.into_iter().max().unwrap_or_default().as_millis())
    }

    fn way(self, from: Region, to: Region) -> Way {
        [(); 2].map(|()| Direction { delay: self.between(from, to) / 2, cut: None })
    }
}

/// The proxies between the regions.
#[derive(Debug)]
pub struct Network {
    /// How far apart the regions are.
    pub distances: Distances,
    relay: Relay,
    clients: watch::Sender<Region>,
}

impl Network {
    /// Creates a network without servers. Clients are in A.
    ///
    /// # Errors
    /// See [`Relay::start`].
    pub fn new(distances: Distances) -> io::Result<Self> {
        Ok(Self { distances, relay: Relay::start()?, clients: watch::Sender::new(Region::A) })
    }

    /// Sets the region that later connections of clients come from. A node advertises the same address to all clients,
    /// so they cannot be in several regions at once.
    pub fn move_clients(&self, region: Region) {
        self.clients.send_replace(region);
    }

    /// Returns the address at which clients reach a server in a region.
    ///
    /// # Errors
    /// There is no free port.
    pub fn for_clients(&self, server: SocketAddr, region: Region) -> io::Result<SocketAddr> {
        let clients = self.clients.subscribe();
        self.for_callers(server, region, move |_| Some(*clients.borrow()))
    }

    /// Returns an address of a server in a region. `origin` tells from what a caller sends where that is: see
    /// [`Relay::open`].
    ///
    /// # Errors
    /// There is no free port.
    pub fn for_callers(
        &self,
        server: SocketAddr,
        region: Region,
        origin: impl Fn(&[u8]) -> Option<Region> + Send + Sync + 'static,
    ) -> io::Result<SocketAddr> {
        let distances = self.distances;
        self.relay.open(server, move |sent| Some(distances.way(origin(sent)?, region)))
    }

    /// Returns the flag with which the nodes of a region reach the others. `peers` are the addresses of all nodes.
    ///
    /// # Errors
    /// There is no free port.
    pub fn peers_flag(&self, from: Region, peers: &[SocketAddr]) -> io::Result<String> {
        let mut far = Vec::new();
        for (index, peer) in peers.iter().enumerate().filter(|(index, _)| Region::at(*index) != from) {
            let proxy = self.for_callers(*peer, Region::at(index), move |_| Some(from))?;
            far.push(format!("{}={proxy}", index + 1));
        }
        Ok(format!("--peer-addresses={}", far.join(",")))
    }
}

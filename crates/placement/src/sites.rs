//! The nodes as a plan sees them: numbered, and with what is on its way to them.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use raft::NodeId;

use crate::gauge::{Gauge, Measure};
use crate::group::Group;
use crate::regions::Regions;
use crate::{Cluster, Duty, Health, Node, Reason};

/// The slots that one transfer takes. That of a small range takes one.
pub(crate) const SLOTS_PER_TRANSFER: usize = 4;
/// Copies that can wait get one part in so many of the slots of their sender, whose clients notice them.
const GENTLE_PART: usize = 4;
/// A node that has less than one part in so many of its capacity to spare is full. It gives ranges away even if it only has
/// its share, because its data may compress worse than those of others.
const FULL_PART: u64 = 32;
/// For that, it counts as so many times smaller.
const FULL_WORTH: u64 = 8;
/// Balancing leaves a node one part in so many of its capacity, so that those ranges do not come back.
const TIGHT_PART: u64 = 16;
/// A target needs one part in so many more room than that takes, because sizes are estimates. A move that made it tight
/// would be undone, and planned again.
const MARGIN_PART: u64 = 3;

/// What a node is worth as the place of a voter, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    Sound,
    Silent,
    Draining,
    Leaving,
    Dead,
    /// It leaves and has long been silent, so there is nothing to wait for.
    Left,
    Gone,
}

impl Standing {
    fn of(node: &Node) -> Self {
        match (node.duty, node.health) {
            (Duty::Leaves, Health::Dead) => Self::Left,
            (Duty::Leaves, _) => Self::Leaving,
            (_, Health::Dead) => Self::Dead,
            (Duty::Drains, _) => Self::Draining,
            (Duty::Serves, Health::Silent) => Self::Silent,
            (Duty::Serves, Health::Live) => Self::Sound,
        }
    }

    /// Returns whether a voter there counts towards the goal.
    pub fn is_fit(self) -> bool {
        self <= Self::Silent
    }
}

/// A node.
pub(crate) struct Site {
    pub id: NodeId,
    pub region: usize,
    pub zone: usize,
    pub host: usize,
    pub duty: Duty,
    pub is_live: bool,
    pub standing: Standing,
    pub spare_bytes: u64,
    capacity_bytes: u64,
    /// Its spare bytes, less what is on its way there.
    pub room: u64,
    pub receive_slots: usize,
    /// The slots that its copies to other nodes take.
    sending: usize,
    /// The slots that copies for readers take, from it and to it. They can be many and slow, so repairs ignore them.
    to_readers: usize,
    as_reader: usize,
    pub space: Gauge,
    pub load: Gauge,
}

impl Site {
    pub fn gauge(&self, measure: Measure) -> &Gauge {
        match measure {
            Measure::Space => &self.space,
            Measure::Load => &self.load,
        }
    }

    /// Returns whether it can take a new replica. It must not end up full, or the learner would be removed.
    pub fn can_take(&self, group: &Group) -> bool {
        self.standing == Standing::Sound && self.room > group.range.stored_bytes
    }

    /// Returns whether it would still be far from full with a new replica.
    pub fn can_easily_take(&self, group: &Group) -> bool {
        let needed = group.range.stored_bytes.saturating_add(self.capacity_bytes / TIGHT_PART);
        self.room >= needed.saturating_add(needed / MARGIN_PART)
    }

    pub fn is_tight(&self) -> bool {
        self.spare_bytes < self.capacity_bytes / TIGHT_PART
    }

    /// Returns what its share of the space goes by.
    fn worth(&self) -> u64 {
        self.capacity_bytes / if self.spare_bytes < self.capacity_bytes / FULL_PART { FULL_WORTH } else { 1 }
    }

    pub fn charge(&mut self, group: &Group) {
        self.space.add(group.weight);
        self.load.add(group.range.load);
    }

    pub fn discharge(&mut self, group: &Group) {
        self.space.subtract(group.weight);
        self.load.subtract(group.range.load);
    }
}

/// All nodes, in the order of their ids. The rest of the crate names a node by its index here.
pub(crate) struct Sites {
    sites: Vec<Site>,
    pub regions: Regions,
    /// How many slots a node has for sending, and for receiving.
    slots: usize,
}

impl Sites {
    pub fn new(cluster: &Cluster) -> Self {
        let mut nodes: Vec<_> = cluster.nodes.iter().collect();
        nodes.sort_by_key(|node| node.id);
        nodes.dedup_by_key(|node| node.id);
        let slots = cluster.transfers.saturating_mul(SLOTS_PER_TRANSFER);
        let (mut zones, mut hosts) = (BTreeMap::new(), BTreeMap::new());
        let regions = Regions::new(cluster);
        let sites = nodes.into_iter().enumerate().map(|(index, node)| {
            let (region, next_zone) = (regions.find(&node.region).unwrap_or(0), zones.len());
            let zone = *zones.entry((region, &node.zone)).or_insert(next_zone);
            let host =
                if node.host.is_empty() { index } else { *hosts.entry((zone, &node.host)).or_insert(index) };
            Site {
                id: node.id,
                region,
                zone,
                host,
                duty: node.duty,
                is_live: node.health == Health::Live,
                standing: Standing::of(node),
                spare_bytes: node.spare_bytes,
                capacity_bytes: node.capacity_bytes,
                room: node.spare_bytes,
                receive_slots: slots,
                sending: 0,
                to_readers: 0,
                as_reader: 0,
                space: Gauge::default(),
                load: Gauge::default(),
            }
        });
        Self { sites: sites.collect(), regions, slots }
    }

    pub fn find(&self, id: NodeId) -> Option<usize> {
        self.binary_search_by_key(&id, |site| site.id).ok()
    }

    /// Gives each node its share, and charges it with its replicas.
    pub fn weigh(&mut self, groups: &[Group], least_load: u64) {
        // The totals are those at rest, so that the shares do not change as replicas move.
        let (mut weight, mut load) = (0_u64, 0_u64);
        for group in groups {
            let copies = group.goal.saturating_add(self.regions.readers(group.range.rule).len()) as u64;
            weight = weight.saturating_add(group.weight.saturating_mul(copies));
            load = load.saturating_add(group.range.load.saturating_mul(copies));
        }
        let fit = || self.iter().filter(|site| site.standing.is_fit());
        let all_worth = fit().map(|site| u128::from(site.worth())).sum();
        let load = Gauge::of_load(load, fit().count(), least_load);
        for site in self.iter_mut() {
            site.space = Gauge::of_space(weight, site.worth(), all_worth);
            site.load = load;
        }
        for group in groups {
            group.homes.iter().chain(&group.readers).for_each(|&home| self[home].charge(group));
        }
    }

    /// Takes the room and the slots that the learners of a range need.
    pub fn book_learners(&mut self, group: &Group) {
        for learner in &group.learners {
            let Some(index) = self.find(*learner) else { continue };
            self[index].room = self[index].room.saturating_sub(group.range.stored_bytes);
            self.book_transfer(group, index);
        }
        for &reader in if group.feeds_readers(self) { &group.readers[..] } else { &[] } {
            self[reader].room = self[reader].room.saturating_sub(group.range.stored_bytes);
            self[reader].as_reader += group.slots;
            if let Some(sender) = self.sender(group) {
                self[sender].to_readers += group.slots;
            }
        }
    }

    /// Returns whether the leader of a range can send another copy.
    pub fn can_send(&self, group: &Group, reason: Reason) -> bool {
        let gentle = (self.slots / GENTLE_PART).max(SLOTS_PER_TRANSFER).min(self.slots);
        let slots = |site: &Site| {
            if reason.is_urgent() { self.slots } else { gentle.saturating_sub(site.to_readers) }
        };
        self.sender(group).is_none_or(|sender| self[sender].sending + group.slots <= slots(&self[sender]))
    }

    /// Returns whether a node can receive another copy. Those that can wait are slow, so they leave room for one that cannot.
    pub fn can_receive(&self, target: usize, group: &Group, reason: Reason) -> bool {
        let is_spared = !reason.is_urgent() && self.slots > SLOTS_PER_TRANSFER;
        let for_readers = if reason.is_urgent() { 0 } else { self[target].as_reader };
        self[target].receive_slots
            >= group.slots + for_readers + if is_spared { SLOTS_PER_TRANSFER } else { 0 }
    }

    pub fn book_transfer(&mut self, group: &Group, target: usize) {
        self[target].receive_slots = self[target].receive_slots.saturating_sub(group.slots);
        if let Some(sender) = self.sender(group) {
            self[sender].sending += group.slots;
        }
    }

    /// A leader that is not live has been replaced, and nobody knows by whom.
    fn sender(&self, group: &Group) -> Option<usize> {
        self.find(group.range.leader).filter(|&leader| self[leader].is_live)
    }
}

impl Deref for Sites {
    type Target = [Site];

    fn deref(&self) -> &[Site] {
        &self.sites
    }
}

impl DerefMut for Sites {
    fn deref_mut(&mut self) -> &mut [Site] {
        &mut self.sites
    }
}

//! Which failures a cluster survives right now. This is the one answer to "may this node go?".
//!
//! A voter that lags counts like any other. It cannot win an election, so nothing is lost if the range has to rely on it:
//! writes only wait until it has caught up.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use raft::{NodeId, RangeId};

/// Who votes where, and who responds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Quorums {
    /// The members of the cluster. Other voters are gone for good.
    pub members: BTreeMap<NodeId, Member>,
    /// How many voters each range with keys should have.
    pub replication: usize,
    /// The system range and its voters, if the cluster has been split.
    pub system: Option<(RangeId, Vec<NodeId>)>,
    /// The ranges with keys and their voters, in the order of their keys.
    pub ranges: Vec<(RangeId, Vec<NodeId>)>,
}

/// A member of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Member {
    /// Its zone. Empty if unknown.
    pub zone: String,
    /// Whether it responds.
    pub is_live: bool,
}

/// The failures that a cluster survives.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Tolerance {
    /// How many more members can fail, whichever they are, without any range losing its majority.
    pub failures: usize,
    /// What keeps that number from being higher. `None` if there is no range.
    pub limit: Option<Limit>,
    /// The members without which some ranges have no majority. If a range has none now, it needs all of its voters: any of
    /// them may be the one that lets it recover.
    pub needed: BTreeMap<NodeId, RangeSample>,
    /// The zones whose loss would cost a range its majority. Empty if fewer than two zones are known.
    pub needed_zones: BTreeSet<String>,
    /// The ranges without a live majority.
    pub unavailable: RangeSample,
    /// The ranges with keys that have fewer live voters than they should have.
    pub short_of_copies: RangeSample,
}

/// The first of the ranges that survive the fewest failures.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limit {
    /// Which one it is.
    pub range: Weakest,
    /// Its voters.
    pub voters: usize,
    /// Those that respond.
    pub live: usize,
    /// How many other ranges are as weak.
    pub others: usize,
}

/// What a [`Limit`] is about.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Weakest {
    /// The only range of a cluster that has not been split.
    Cluster,
    /// The system range.
    System,
    /// A range with keys.
    Range(RangeId),
}

/// A set of ranges that may be too large to list.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RangeSample {
    /// How many there are.
    pub count: usize,
    /// The first few.
    pub first: Vec<RangeId>,
}

impl RangeSample {
    /// How many ranges are listed at most.
    const LISTED: usize = 8;

    fn add(&mut self, range: RangeId) {
        self.count += 1;
        if self.first.len() < Self::LISTED {
            self.first.push(range);
        }
    }
}

fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

impl Limit {
    /// Returns how many of the live voters may fail. `None` if there is no majority.
    fn spare(self) -> Option<usize> {
        self.live.checked_sub(majority(self.voters))
    }
}

impl Quorums {
    /// Works out which failures all ranges survive.
    #[must_use]
    pub fn tolerance(&self) -> Tolerance {
        let mut tolerance = Tolerance::default();
        if let Some((range, voters)) = &self.system {
            self.judge(*range, Weakest::System, voters, &mut tolerance);
        }
        for (range, voters) in &self.ranges {
            let name = if self.system.is_some() { Weakest::Range(*range) } else { Weakest::Cluster };
            self.judge(*range, name, voters, &mut tolerance);
        }
        let zones = self.members.values().map(|member| &member.zone).filter(|zone| !zone.is_empty());
        if zones.collect::<BTreeSet<_>>().len() < 2 {
            tolerance.needed_zones.clear();
        }
        tolerance.failures = tolerance.limit.and_then(Limit::spare).unwrap_or(0);
        tolerance
    }

    fn judge(&self, range: RangeId, name: Weakest, voters: &[NodeId], tolerance: &mut Tolerance) {
        let members = || voters.iter().filter_map(|node| self.members.get_key_value(node));
        let live: Vec<_> = members().filter(|(_, member)| member.is_live).collect();
        let own = Limit { range: name, voters: voters.len(), live: live.len(), others: 0 };
        match &mut tolerance.limit {
            Some(limit) if limit.spare() < own.spare() => {}
            Some(limit) if limit.spare() == own.spare() => limit.others += 1,
            weaker => *weaker = Some(own),
        }
        if name != Weakest::System && (own.live < self.replication || own.spare().is_none()) {
            tolerance.short_of_copies.add(range);
        }
        let Some(spare) = own.spare() else {
            tolerance.unavailable.add(range);
            members().for_each(|(node, _)| tolerance.needed.entry(*node).or_default().add(range));
            return;
        };
        for (node, Member { zone, .. }) in &live {
            if spare == 0 {
                tolerance.needed.entry(**node).or_default().add(range);
            }
            let is_needed = live.iter().filter(|(_, other)| other.zone == *zone).count() > spare;
            if is_needed && !zone.is_empty() && !tolerance.needed_zones.contains(zone) {
                tolerance.needed_zones.insert(zone.clone());
            }
        }
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.range {
            Weakest::Cluster => write!(out, "the cluster")?,
            Weakest::System => write!(out, "the system range")?,
            Weakest::Range(range) => write!(out, "range {}", range.0)?,
        }
        match (self.voters, self.live) {
            (1, 1) => write!(out, " has 1 voter")?,
            (voters, live) if voters == live => write!(out, " has {voters} voters")?,
            (voters, live) => write!(out, " has {live} of its {voters} voters")?,
        }
        match self.others {
            0 => Ok(()),
            1 => write!(out, ", and 1 other range is as weak"),
            others => write!(out, ", and {others} other ranges are as weak"),
        }
    }
}

/// Formats the ranges as in "range 4" and "ranges 4, 7 and 12 more".
impl fmt::Display for RangeSample {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<_> = self.first.iter().map(|range| range.0.to_string()).collect();
        write!(out, "{} {}", if self.count == 1 { "range" } else { "ranges" }, ids.join(", "))?;
        match self.count.saturating_sub(ids.len()) {
            0 => Ok(()),
            more => write!(out, " and {more} more"),
        }
    }
}

//! Rules that place ranges in regions, and how far they are followed.

use std::collections::BTreeSet;
use std::fmt;

/// The regions of the copies of some ranges. No region is named twice.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Rule {
    /// These share the voters evenly, earlier ones first. The first that has a fit voter leads.
    pub regions: Vec<String>,
    /// Each of these gets a copy that does not vote.
    pub readers: Vec<String>,
}

/// How far a rule is followed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RuleStatus {
    /// The worst state of its ranges.
    pub state: RuleState,
    /// The regions whose loss would leave one of them without a majority.
    pub needed_regions: BTreeSet<String>,
}

/// Whether ranges are where their rule wants them, from best to worst.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum RuleState {
    /// They are.
    #[default]
    Met,
    /// A leader is on its way.
    MovingLeaders,
    /// A copy is on its way.
    MovingCopies,
    /// A range has yet to be split at a bound of the prefix.
    Splitting,
    /// They cannot get there.
    Unmet(Obstacle),
}

/// Why a rule cannot be met. The most basic causes come last.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Obstacle {
    /// The nodes that should get copies are too full.
    NoRoom,
    /// Only repairs are made for now.
    MovesWait,
    /// A range cannot change its members.
    NoMajority,
    /// A region has too few of the system range's voters, which never move by themselves.
    TooFewVoters {
        /// The region.
        region: String,
        /// Its voters.
        has: usize,
        /// Its share of all voters.
        needs: usize,
    },
    /// A region has too few nodes that take copies.
    TooFewNodes {
        /// The region.
        region: String,
        /// Its nodes that are neither dead nor draining.
        has: usize,
        /// The copies that it should have of each range.
        needs: usize,
    },
}

impl Rule {
    /// Returns each region with its share of so many voters.
    pub fn quotas(&self, voters: usize) -> impl Iterator<Item = (&String, usize)> {
        let count = self.regions.len();
        let quota = move |at| voters / count + usize::from(at < voters % count);
        self.regions.iter().enumerate().map(move |(at, region)| (region, quota(at)))
    }

    /// Returns how much a region is preferred for the leader. The lowest is the best.
    #[must_use]
    pub fn rank(&self, region: &str) -> usize {
        self.regions.iter().position(|named| named == region).unwrap_or(usize::MAX)
    }
}

/// Returns the regions whose loss would leave a range with so many `voters` without a majority. `live` has the region of
/// each voter that responds.
pub fn needed_regions<'a>(voters: usize, live: &'a [&'a str]) -> impl Iterator<Item = &'a str> {
    let is_needed = move |lost: &&str| live.iter().filter(|other| *other != lost).count() * 2 <= voters;
    live.iter().copied().filter(|region| !region.is_empty()).filter(is_needed)
}

/// Says why a rule is not met. Empty if it is.
impl fmt::Display for RuleState {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Met => Ok(()),
            Self::MovingLeaders => {
                write!(out, "leaders move once their region has been fit for ten election timeouts")
            }
            Self::MovingCopies => write!(out, "copies are being moved"),
            Self::Splitting => write!(out, "ranges are being split at the bounds of the prefix"),
            Self::Unmet(obstacle) => obstacle.fmt(out),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoRoom => {
                write!(out, "the members that should get copies have no room: add members or disk space")
            }
            Self::MovesWait => {
                write!(out, "moves wait while a member is silent, or there are too few members")
            }
            Self::NoMajority => write!(out, "a range has lost its majority, and cannot move"),
            Self::TooFewVoters { region, has, needs } => write!(
                out,
                "region {region} has {has} of the system range's voters, and should have {needs}: promote members \
                 there, and demote others"
            ),
            Self::TooFewNodes { region, has: 0, .. } => {
                write!(
                    out,
                    "region {region} has no member that takes copies: check the name, or add members there"
                )
            }
            Self::TooFewNodes { region, has, needs } => write!(
                out,
                "region {region} needs {needs} members that take copies, and has {has}: add members there"
            ),
        }
    }
}

//! Finds the layers that give the state at some time. Where that is ambiguous, it lists the choices and takes none.

use std::fmt;

use founding::time;

use crate::storage::Storage;
use crate::{Branch, Catalog, Chain, Error, Layer, Unreadable};

/// How many branches an error lists.
const LISTED: usize = 20;

/// A moment in milliseconds since 1970, which is shown as in RFC 3339.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Time(pub u64);

impl Time {
    /// Returns the time of a timestamp, which may be ahead of the clocks.
    #[must_use]
    pub fn of(timestamp: u64) -> Self {
        Self(time::millis(timestamp))
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match i64::try_from(self.0).ok().and_then(|millis| jiff::Timestamp::from_millisecond(millis).ok()) {
            Some(time) => write!(f, "{time:.3}"),
            None => write!(f, "{} ms after 1970", self.0),
        }
    }
}

/// Which state is wanted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum At {
    /// The newest.
    Latest,
    /// The last one that is known to have existed by this time.
    Time(Time),
    /// The one at this timestamp.
    Timestamp(u64),
}

/// A state, and where to look for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Choice {
    /// The state.
    pub at: At,
    /// The name or the id of the cluster, if the place has several.
    pub cluster: Option<String>,
    /// Only this layer and those that lead to it count.
    pub layer: Option<String>,
}

impl<'a> Branch<'a> {
    /// Returns the first and the last time that can be restored, if there is any.
    #[must_use]
    pub fn interval(&self) -> Option<(Time, Time)> {
        let first = self.bases.first()?.layer;
        Some((Time(first.wall_millis), Time(self.head.wall_millis.max(first.wall_millis))))
    }

    /// Returns the timestamp of a time. Timestamps follow the clock, but may run ahead of it. Between two layers, that
    /// can only lead to an earlier state.
    fn timestamp_at(&self, Time(millis): Time) -> Option<u64> {
        let first = self.bases.first()?;
        let (mut before, base) = (first.layer.timestamp, first.layer);
        let ends = self.steps[first.steps_before..].iter().flat_map(|step| {
            let parts = step.layer.parts.iter().map(|part| (part.timestamp, part.wall_millis));
            let ends = parts.chain([(step.layer.timestamp, step.layer.wall_millis)]);
            ends.filter(move |(timestamp, _)| (base.timestamp..=step.until).contains(timestamp))
        });
        for (timestamp, wall_millis) in [(before, base.wall_millis)].into_iter().chain(ends) {
            if wall_millis >= millis {
                let found = if wall_millis == millis { timestamp } else { time::last_timestamp(millis) };
                return (millis >= base.wall_millis).then(|| found.min(timestamp).max(before));
            }
            before = timestamp;
        }
        None
    }

    /// Returns the timestamp at which a layer of this branch ends.
    fn end_of(&self, id: &str) -> Option<u64> {
        let bases = self.bases.iter().map(|base| (base.layer, u64::MAX));
        bases.chain(self.steps.iter().map(|step| (step.layer, step.until))).find_map(|(layer, until)| {
            let part = layer.parts.iter().find(|part| part.layer == id).map(|part| part.timestamp);
            part.or((layer.id == id).then_some(layer.timestamp)).filter(|end| *end <= until)
        })
    }

    /// Returns whether this branch goes on where the other one has ended: after a gap, a restore or a recovery.
    fn succeeds(&self, other: &Self) -> bool {
        let (Some(first), own, other_head) = (self.bases.first(), self.head, other.head) else {
            return false;
        };
        let age = |of: &Layer| (of.timestamp, of.wall_millis);
        if own.cluster_id == other_head.cluster_id {
            // A base without changes is just one moment.
            return age(if other.steps.is_empty() { own } else { first.layer }) > age(other_head);
        }
        own.origin.as_ref().is_some_and(|origin| {
            origin.superseded.contains(&other_head.cluster_id)
                || origin.cluster_id == other_head.cluster_id && origin.wall_millis >= other_head.wall_millis
        })
    }
}

impl fmt::Display for Branch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Layer { cluster_id, cluster_name, .. } = self.head;
        write!(f, "--layer {}: cluster {cluster_id}", self.head.end_id())?;
        if !cluster_name.is_empty() {
            write!(f, " ({})", cluster_name.escape_debug())?;
        }
        match (self.interval(), self.steps.first()) {
            (Some((from, to)), _) => write!(f, ", from {from} to {to}"),
            (None, first) => {
                let missing = first.map_or("", |first| &first.layer.parent);
                write!(f, ", cannot be restored because layer {missing} is missing")
            }
        }
    }
}

fn refused(problem: &str, branches: &[&Branch<'_>]) -> Error {
    let listed = branches.iter().rev().take(LISTED).map(|branch| format!("\n  {branch}"));
    Error::NoChoice(format!("{problem}{}", listed.collect::<String>()))
}

impl Catalog {
    /// Returns the branches of the cluster with this name or id, or of all clusters.
    #[must_use]
    pub fn branches_of(&self, cluster: Option<&str>) -> Vec<Branch<'_>> {
        let is_meant = |of: &Layer| {
            cluster.is_none_or(|cluster| {
                of.cluster_id.eq_ignore_ascii_case(cluster) || of.cluster_name == cluster
            })
        };
        self.branches().into_iter().filter(|branch| is_meant(branch.head)).collect()
    }

    /// Returns the error for a place without a branch of this cluster.
    #[must_use]
    pub fn lacks(&self, cluster: Option<&str>) -> Error {
        let all = self.branches();
        match (self.unreadable.first(), cluster) {
            (Some(Unreadable { why, .. }), _) => Error::Unreadable(why.clone()),
            (None, Some(cluster)) if !all.is_empty() => {
                refused(&format!("no backup is of {cluster:?}. There are:"), &all.iter().collect::<Vec<_>>())
            }
            _ => Error::NoChoice("there is no backup in this place".to_owned()),
        }
    }

    /// Fails if a manifest that cannot be read may be that of the latest state.
    fn check_readable(&self, branches: &[Branch<'_>], choice: &Choice) -> Result<(), Error> {
        let matters = |cluster_id: &String| {
            (choice.at, &choice.layer) == (At::Latest, &None)
                && (choice.cluster.is_none() || branches.iter().any(|of| of.head.cluster_id == *cluster_id))
        };
        match self.unreadable.iter().find(|of| matters(&of.folder.cluster_id)) {
            Some(Unreadable { folder, why, .. }) => Err(Error::Unreadable(format!(
                "{why}. It may be the newest layer: delete its folder, or restore with --at, --cluster or --without {}",
                folder.layer
            ))),
            None => Ok(()),
        }
    }

    /// Returns the layers for the chosen state, with their manifests.
    ///
    /// # Errors
    /// No state fits, or several do. Or the storage has failed.
    pub async fn choose(&mut self, storage: &Storage, choice: &Choice) -> Result<Chain, Error> {
        self.load_parts_for(storage, choice).await?;
        self.find(choice)?.1.load(storage).await
    }

    /// Returns the branch with the latest state of a cluster, and the layers for that state.
    ///
    /// # Errors
    /// No state fits, or several do.
    pub fn latest(&self, cluster: Option<&str>) -> Result<(Branch<'_>, Chain<&Layer>), Error> {
        self.find(&Choice { at: At::Latest, cluster: cluster.map(str::to_owned), layer: None })
    }

    fn find(&self, choice: &Choice) -> Result<(Branch<'_>, Chain<&Layer>), Error> {
        let branches = self.branches_of(choice.cluster.as_deref());
        if branches.is_empty() {
            return Err(self.lacks(choice.cluster.as_deref()));
        }
        self.check_readable(&branches, choice)?;
        let mut found = Vec::new();
        for branch in &branches {
            let end = choice.layer.as_ref().map_or(Some(branch.head.timestamp), |layer| branch.end_of(layer));
            let timestamp = match choice.at {
                At::Latest
                    if choice.layer.is_none() && branches.iter().any(|later| later.succeeds(branch)) =>
                {
                    None
                }
                At::Latest => end,
                At::Time(time) => branch.timestamp_at(time),
                At::Timestamp(timestamp) => branch.chain(timestamp).map(|chain| chain.timestamp),
            };
            found.extend(
                timestamp.filter(|found| Some(*found) <= end).map(|found| (branch, branch.chain(found))),
            );
        }
        // Before a fork, all branches have the same layers.
        let id =
            |chain: &Option<Chain<&Layer>>| chain.as_ref().map(|of| (of.last().id.clone(), of.timestamp));
        let all: Vec<_> = branches.iter().collect();
        match &found[..] {
            [] => Err(refused("no backup has that state. These can be restored:", &all)),
            [(branch, Some(chain)), others @ ..]
                if others.iter().all(|(_, other)| id(other) == id(&found[0].1)) =>
            {
                Ok(((*branch).clone(), chain.clone()))
            }
            [_] => Err(refused("a layer that this state needs is missing. Choose another one:", &all)),
            _ => Err(refused(
                "several clusters, or copies of one, have written to this place. Choose with --cluster or --layer:",
                &found.iter().map(|(branch, _)| *branch).collect::<Vec<_>>(),
            )),
        }
    }
}

//! Finds the backups that give the state at some time. Where that is ambiguous, it lists the choices and takes none.

use std::collections::BTreeMap;
use std::fmt;

use keys::Timestamp;

use crate::lineage::Lineage;
use crate::storage::Storage;
use crate::{Backup, Branch, Catalog, Chain, Error, Unreadable};

/// How many branches an error lists.
const LISTED: usize = 20;

/// A moment in milliseconds since 1970, which is shown as in RFC 3339.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Time(pub u64);

impl Time {
    /// Returns the time of a timestamp, which may be ahead of the clocks.
    #[must_use]
    pub fn of(timestamp: u64) -> Self {
        Self(Timestamp(timestamp).millis())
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
    /// The name or the id of the cluster, if the destination has several.
    pub cluster: Option<String>,
    /// Only this backup and those that lead to it count.
    pub layer: Option<String>,
}

impl<'a> Branch<'a> {
    /// Returns the first and the last time of each interval that can be restored. Only lost files make it several.
    #[must_use]
    pub fn intervals(&self) -> Vec<(Time, Time)> {
        let (mut intervals, mut goes_on) = (Vec::<(Time, Time)>::new(), false);
        for (at, base) in self.bases.iter().enumerate().filter(|(_, base)| base.backup.damage.is_none()) {
            let end = self.bases.get(at + 1).map_or(self.head, |next| next.backup);
            let Some(chain) = self.chain_from(*base, end.timestamp) else { continue };
            let intact = chain.steps.iter().map(|step| step.backup).take_while(|of| of.damage.is_none());
            let to = match (chain.damage(), &end.damage) {
                (None, None) => end.wall_millis,
                // From its own time on, a restore takes the next base.
                (None, Some(_)) => end.wall_millis.saturating_sub(1),
                (Some(_), _) => intact.last().unwrap_or(base.backup).wall_millis,
            };
            let from = intervals.pop_if(|_| goes_on).map_or(Time(base.backup.wall_millis), |(from, _)| from);
            intervals.push((from, Time(to).max(from)));
            goes_on = chain.damage().is_none() && end.damage.is_none();
        }
        intervals
    }

    /// Returns the timestamp of a time. Timestamps follow the clock, but may run ahead of it. Between two backups, that
    /// can only lead to an earlier state.
    fn timestamp_at(&self, Time(millis): Time) -> Option<u64> {
        let first = self.bases.first()?;
        let (mut before, base) = (first.backup.timestamp, first.backup);
        let ends = self.steps[first.steps_before..].iter().flat_map(|step| {
            let parts = step.backup.parts.iter().map(|part| (part.timestamp, part.wall_millis));
            let ends = parts.chain([(step.backup.timestamp, step.backup.wall_millis)]);
            ends.filter(move |(timestamp, _)| (base.timestamp..=step.until).contains(timestamp))
        });
        for (timestamp, wall_millis) in [(before, base.wall_millis)].into_iter().chain(ends) {
            if wall_millis >= millis {
                let found =
                    if wall_millis == millis { timestamp } else { Timestamp::last_of_millis(millis).0 };
                return (millis >= base.wall_millis).then(|| found.min(timestamp).max(before));
            }
            before = timestamp;
        }
        None
    }

    /// Returns the timestamp at which a backup of this branch ends.
    fn end_of(&self, id: &str) -> Option<u64> {
        let bases = self.bases.iter().map(|base| (base.backup, u64::MAX));
        bases.chain(self.steps.iter().map(|step| (step.backup, step.until))).find_map(|(backup, until)| {
            let part = backup.parts.iter().find(|part| part.layer == id).map(|part| part.timestamp);
            part.or((backup.id == id).then_some(backup.timestamp)).filter(|end| *end <= until)
        })
    }

    /// Returns whether this branch goes on where the other one has ended: after a gap, a restore or a recovery.
    fn succeeds(&self, other: &Self, lineage: &Lineage<'_>) -> bool {
        let (Some(first), own, other_head) = (self.bases.first(), self.head, other.head) else {
            return false;
        };
        let age = |of: &Backup| (of.timestamp, of.wall_millis);
        if own.cluster_id == other_head.cluster_id {
            // A base without changes is just one moment.
            return age(if other.steps.is_empty() { own } else { first.backup }) > age(other_head);
        }
        lineage.replaced_by(&own.cluster_id).contains(&other_head.cluster_id.as_str())
    }

    /// Returns whether this is a copy of the cluster of the other branch, which may live on.
    fn copies(&self, other: &Self, lineage: &Lineage<'_>) -> bool {
        let (own, source) = (&self.head.cluster_id, other.head.cluster_id.as_str());
        lineage.ancestors(own).contains(&source) && !lineage.replaced_by(own).contains(&source)
    }
}

impl fmt::Display for Branch<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Backup { cluster_id, cluster_name, .. } = self.head;
        write!(f, "--layer {}: cluster {cluster_id}", self.head.end_id())?;
        if !cluster_name.is_empty() {
            write!(f, " ({})", cluster_name.escape_debug())?;
        }
        let intervals = self.intervals();
        intervals.iter().try_for_each(|(from, to)| write!(f, ", from {from} to {to}"))?;
        let mut backups = self.bases.iter().map(|base| base.backup).chain(self.changes());
        match backups.find_map(|backup| backup.damage.as_ref()) {
            _ if self.bases.is_empty() => {
                let missing = self.steps.first().map_or("", |first| &first.backup.parent);
                write!(f, ", cannot be restored because backup {missing} is missing")
            }
            Some(damage) if intervals.is_empty() => write!(f, ", cannot be restored because {damage}"),
            Some(damage) => write!(f, ", but {damage}"),
            None => Ok(()),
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
        let is_meant = |of: &Backup| {
            cluster.is_none_or(|cluster| {
                of.cluster_id.eq_ignore_ascii_case(cluster) || of.cluster_name == cluster
            })
        };
        self.branches().into_iter().filter(|branch| is_meant(branch.head)).collect()
    }

    /// Returns the error for a destination without a branch of this cluster.
    #[must_use]
    pub fn lacks(&self, cluster: Option<&str>) -> Error {
        let all = self.branches();
        match (self.unreadable.first(), cluster) {
            (Some(Unreadable { why, .. }), _) => Error::Unreadable(why.clone()),
            (None, Some(cluster)) if !all.is_empty() => {
                refused(&format!("no backup is of {cluster:?}. There are:"), &all.iter().collect::<Vec<_>>())
            }
            _ => Error::NoChoice("there is no backup in this destination".to_owned()),
        }
    }

    /// Fails if a manifest that cannot be read may be that of the latest state.
    fn check_readable(
        &self,
        branches: &[Branch<'_>],
        choice: &Choice,
        lineage: &Lineage<'_>,
    ) -> Result<(), Error> {
        let is_chosen = |Unreadable { folder, plain, .. }: &Unreadable| {
            choice
                .cluster
                .as_ref()
                .is_none_or(|name| plain.as_ref().is_some_and(|of| of.cluster_name == *name))
                || branches.iter().any(|of| of.head.cluster_id == folder.cluster_id)
        };
        // The name of a cluster without a readable backup is not known. If it has begun since, it may be the successor.
        let end = branches.iter().map(|branch| branch.head.wall_millis).max().unwrap_or(0);
        let is_named = branches.iter().any(|of| Some(&of.head.cluster_name) == choice.cluster.as_ref());
        let mut unknown = BTreeMap::<_, bool>::new();
        for of in self.unreadable.iter().filter(|of| is_named && !lineage.knows(&of.folder.cluster_id)) {
            *unknown.entry(&of.folder.cluster_id).or_insert(true) &= of.modified > end;
        }
        // An older kvctl may have written plain backups in between the encrypted ones.
        let is_outdated = |plain: &Backup| {
            branches.iter().any(|Branch { head, .. }| {
                head.wall_millis > plain.wall_millis
                    && (head.cluster_id == plain.cluster_id
                        || lineage.replaced_by(&head.cluster_id).contains(&plain.cluster_id.as_str()))
            })
        };
        let matters = |of: &&Unreadable| {
            (choice.at, &choice.layer) == (At::Latest, &None)
                && (is_chosen(of) || unknown.get(&of.folder.cluster_id) == Some(&true))
                && !of.plain.as_deref().is_some_and(is_outdated)
        };
        match self.unreadable.iter().find(matters) {
            Some(Unreadable { folder, why, .. }) => Err(Error::Unreadable(format!(
                "{why}. It may be the newest backup: delete its folder, or restore with --at, an id for --cluster, or --without {}",
                folder.layer
            ))),
            None => Ok(()),
        }
    }

    /// Returns the backups for the chosen state, with their manifests.
    ///
    /// # Errors
    /// No state fits, or several do. Or the storage has failed.
    pub async fn choose(&mut self, storage: &Storage, choice: &Choice) -> Result<Chain, Error> {
        self.load_parts_for(storage, choice).await?;
        self.find(choice)?.1.load(storage).await
    }

    /// Returns the branch with the latest state of a cluster, and the backups for that state.
    ///
    /// # Errors
    /// No state fits, or several do.
    pub fn latest(&self, cluster: Option<&str>) -> Result<(Branch<'_>, Chain<&Backup>), Error> {
        self.find(&Choice { at: At::Latest, cluster: cluster.map(str::to_owned), layer: None })
    }

    fn find(&self, choice: &Choice) -> Result<(Branch<'_>, Chain<&Backup>), Error> {
        let branches = self.branches_of(choice.cluster.as_deref());
        if branches.is_empty() {
            return Err(self.lacks(choice.cluster.as_deref()));
        }
        let lineage = Lineage::of(self);
        self.check_readable(&branches, choice, &lineage)?;
        let mut found = Vec::new();
        for branch in &branches {
            let end =
                choice.layer.as_ref().map_or(Some(branch.head.timestamp), |backup| branch.end_of(backup));
            let timestamp = match choice.at {
                At::Latest
                    if choice.layer.is_none()
                        && branches.iter().any(|later| later.succeeds(branch, &lineage)) =>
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
        // Before a fork, all branches have the same backups.
        let id =
            |chain: &Option<Chain<&Backup>>| chain.as_ref().map(|of| (of.last().id.clone(), of.timestamp));
        let all: Vec<_> = branches.iter().collect();
        let is_copy = |branch: &Branch<'_>| branches.iter().any(|source| branch.copies(source, &lineage));
        match &found[..] {
            [] => Err(refused("no backup has that state. These can be restored:", &all)),
            [(branch, _)] if choice.layer.is_none() && is_copy(branch) => Err(refused(
                "only a restored copy has that state, and its source does not. Choose with --cluster or --layer:",
                &all,
            )),
            [(branch, Some(chain)), others @ ..]
                if others.iter().all(|(_, other)| id(other) == id(&found[0].1)) =>
            {
                Ok(((*branch).clone(), chain.clone()))
            }
            [_] => Err(refused("a backup that this state needs is missing. Choose another one:", &all)),
            _ => Err(refused(
                "several clusters, or copies of one, have written to this destination. Choose with --cluster or --layer:",
                &found.iter().map(|(branch, _)| *branch).collect::<Vec<_>>(),
            )),
        }
    }
}

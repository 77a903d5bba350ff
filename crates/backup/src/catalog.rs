//! How the backups of a destination fit together. Each incremental backup names its parent, and a base names the backup
//! that ends at its timestamp. So they form trees, which only branch if a cluster was cloned or set back.

use std::collections::{BTreeMap, BTreeSet};

use crate::chain::Step;
use crate::parts::Points;
use crate::storage::{Flaw, Folder, Storage};
use crate::{Backup, Chain, Error};

/// How far the clock of the storage may be behind the clocks of the cluster, in milliseconds.
const STORAGE_CLOCK_SKEW: u64 = 3_600_000;

/// What a destination holds.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The complete backups, oldest first.
    pub backups: Vec<Backup>,
    /// The backups without a manifest, and when each was last written to, in milliseconds since 1970.
    pub unfinished: Vec<(Folder, u64)>,
    /// The backups whose manifest cannot be used.
    pub unreadable: Vec<Unreadable>,
}

/// A backup whose manifest cannot be used.
#[derive(Clone, Debug)]
pub struct Unreadable {
    /// Its folder.
    pub folder: Folder,
    /// What is wrong with the manifest.
    pub flaw: Flaw,
    /// The same as a sentence, with the name of the object.
    pub why: String,
    /// When it was last written to, in milliseconds since 1970. 0 if that is not known.
    pub(crate) modified: u64,
    /// What it says, if its only flaw is that it is not encrypted. Anybody could have written that.
    pub(crate) plain: Option<Box<Backup>>,
}

/// A base on a [`Branch`].
#[derive(Clone, Copy, Debug)]
pub struct Base<'a> {
    /// The backup.
    pub backup: &'a Backup,
    /// How many steps of the branch lie wholly before it.
    pub(crate) steps_before: usize,
}

/// One history of a cluster: incremental backups without a gap, and the bases along them.
#[derive(Clone, Debug)]
pub struct Branch<'a> {
    /// The newest backup.
    pub head: &'a Backup,
    /// The bases, oldest first. Without any, a backup is missing and nothing can be restored.
    pub bases: Vec<Base<'a>>,
    /// The changes, oldest first.
    pub(crate) steps: Vec<Step<&'a Backup>>,
}

impl Catalog {
    /// Returns the incremental backup that stands for each id. One that was folded stands for its parts.
    fn changes(&self) -> BTreeMap<&str, &Backup> {
        let all = || self.backups.iter().filter(|backup| backup.after.is_some());
        let single =
            all().filter(|backup| backup.parts.is_empty()).map(|backup| (backup.id.as_str(), backup));
        let folded =
            all().flat_map(|backup| backup.parts.iter().map(move |part| (part.layer.as_str(), backup)));
        let ends = all().filter(|backup| !backup.parts.is_empty()).map(|backup| (backup.end_id(), backup));
        let mut changes = BTreeMap::new();
        changes.extend(single.chain(folded).chain(ends));
        changes
    }

    /// Returns the incremental backups for which a folded one stands in, each with that one.
    pub(crate) fn folded(&self) -> Vec<(&Backup, &Backup)> {
        let changes = self.changes();
        let stand_ins =
            self.backups.iter().filter_map(|backup| Some((backup, *changes.get(backup.end_id())?)));
        stand_ins.filter(|(backup, stand_in)| backup.id != stand_in.id).collect()
    }

    /// Returns all branches, in the order in which they end.
    #[must_use]
    pub fn branches(&self) -> Vec<Branch<'_>> {
        let changes = self.changes();
        let used =
            || changes.iter().filter(|(id, backup)| **id == backup.end_id()).map(|(_, backup)| *backup);
        let parents: BTreeSet<&str> = used().map(|backup| backup.parent.as_str()).collect();
        let heads = used().filter(|backup| !parents.contains(backup.end_id()));
        let mut branches: Vec<_> = heads.map(|head| self.branch(head, &changes)).collect();
        let placed = branches.iter().flat_map(|branch| &branch.bases);
        let placed: BTreeSet<&str> = placed.map(|base| base.backup.id.as_str()).collect();
        for backup in self.bases().filter(|base| !placed.contains(base.id.as_str())) {
            let bases = vec![Base { backup, steps_before: 0 }];
            branches.push(Branch { head: backup, bases, steps: Vec::new() });
        }
        branches.sort_by_key(|branch| (branch.head.wall_millis, branch.head.timestamp));
        branches
    }

    pub(crate) fn bases(&self) -> impl DoubleEndedIterator<Item = &Backup> {
        self.backups.iter().filter(|backup| backup.after.is_none())
    }

    fn branch<'a>(&'a self, head: &'a Backup, changes: &BTreeMap<&str, &'a Backup>) -> Branch<'a> {
        let (mut steps, mut next) = (Vec::new(), Some((head, head.timestamp)));
        // The limit ends a cycle, which only a forged manifest could make.
        while let Some((backup, until)) = next.filter(|_| steps.len() < changes.len()) {
            let after = backup.after.unwrap_or(until);
            steps.push(Step { backup, after, until });
            let fits = |parent: &&Backup| {
                parent.cluster_id == head.cluster_id
                    && parent.after <= Some(after)
                    && after <= parent.timestamp
            };
            next = changes.get(backup.parent.as_str()).copied().filter(fits).map(|parent| (parent, after));
        }
        steps.reverse();
        let mut branch = Branch { head, bases: Vec::new(), steps };
        let points = branch.points();
        for backup in self.bases().filter(|base| base.cluster_id == head.cluster_id) {
            let Backup { id, parent, timestamp, .. } = backup;
            let point = [id, parent].into_iter().find_map(|id| points.get(&(id.as_str(), *timestamp)));
            branch.bases.extend(point.map(|steps_before| Base { backup, steps_before: *steps_before }));
        }
        branch
    }

    /// Returns a backup of the same cluster whose manifest cannot be used, and which may be newer than `backup`.
    #[must_use]
    pub fn unreadable_after(&self, backup: &Backup) -> Option<&Unreadable> {
        let is_older = |of: &Unreadable| match &of.plain {
            Some(plain) => plain.timestamp <= backup.timestamp,
            None => {
                self.backups.iter().any(|child| child.parent == of.folder.layer)
                    || of.modified > 0 && of.modified.saturating_add(STORAGE_CLOCK_SKEW) < backup.wall_millis
            }
        };
        self.unreadable.iter().find(|of| of.folder.cluster_id == backup.cluster_id && !is_older(of))
    }

    /// Returns the plain backups that were found while keys were given. They are never restored.
    pub(crate) fn plain_backups(&self) -> impl Iterator<Item = &Backup> {
        self.unreadable.iter().filter_map(|of| of.plain.as_deref())
    }

    /// Returns the catalog without the backups that have lost files, or `None` if none has.
    pub(crate) fn intact(&self) -> Option<Self> {
        let is_intact = |backup: &&Backup| backup.damage.is_none();
        let backups = || self.backups.iter().filter(is_intact);
        (backups().count() < self.backups.len())
            .then(|| Self { backups: backups().cloned().collect(), ..Self::default() })
    }

    /// Returns whether anything of a backup is there.
    pub(crate) fn has(&self, id: &str) -> bool {
        self.backups.iter().any(|backup| backup.id == id || backup.parts.iter().any(|part| part.layer == id))
            || self.unfinished.iter().any(|(folder, _)| folder.layer == id)
            || self.unreadable.iter().any(|of| of.folder.layer == id)
    }

    /// Records why a manifest cannot be used, or returns the error if it is not the fault of the object.
    pub(crate) fn add_unreadable(
        &mut self,
        folder: Folder,
        modified: u64,
        error: Error,
    ) -> Result<(), Error> {
        let Error::Object { flaw, .. } = error else { return Err(error) };
        self.unreadable.push(Unreadable { folder, flaw, why: error.to_string(), modified, plain: None });
        Ok(())
    }

    /// Returns whether the state at the end of a backup can be restored, so that changes may follow it.
    pub(crate) async fn can_restore(
        &mut self,
        storage: &Storage,
        cluster_id: &str,
        backup: &str,
        timestamp: u64,
    ) -> Result<bool, Error> {
        self.load_parts_at(storage, &Points::from([(cluster_id.to_owned(), [timestamp].into())])).await?;
        let is_base = |of: &Backup| {
            of.timestamp == timestamp && (of.id == backup || of.parent == backup) && of.damage.is_none()
        };
        let has_base = |branch: &Branch<'_>| {
            let first = branch.bases.first().filter(|first| first.backup.timestamp <= timestamp);
            first
                .zip(branch.points().get(&(backup, timestamp)))
                .is_some_and(|(first, at)| first.steps_before <= *at)
                && branch.chain(timestamp).is_some_and(|chain| chain.damage().is_none())
        };
        Ok(!backup.is_empty() && (self.bases().any(is_base) || self.branches().iter().any(has_base)))
    }
}

impl<'a> Branch<'a> {
    /// Returns how many steps lie wholly before the end of each backup, by its id and its timestamp.
    fn points(&self) -> BTreeMap<(&'a str, u64), usize> {
        let mut points = BTreeMap::new();
        for (at, step) in self.steps.iter().enumerate() {
            let parts = step.backup.parts.iter().filter(|part| part.timestamp <= step.until);
            points.extend(parts.map(|part| ((part.layer.as_str(), part.timestamp), at)));
            points.insert((step.backup.parent.as_str(), step.after), at);
        }
        points.insert((self.head.end_id(), self.head.timestamp), self.steps.len());
        points
    }

    /// Returns the backups for the state at a timestamp, beginning with the newest base that allows it.
    #[must_use]
    pub fn chain(&self, timestamp: u64) -> Option<Chain<&'a Backup>> {
        self.chain_from(*self.bases.iter().rfind(|base| base.backup.timestamp <= timestamp)?, timestamp)
    }

    /// Returns the backups that lead from a base to the state at a timestamp.
    #[must_use]
    pub fn chain_from(&self, from: Base<'a>, timestamp: u64) -> Option<Chain<&'a Backup>> {
        let base = from.backup;
        let clipped = self.steps[from.steps_before..].iter().map(|step| Step {
            after: step.after.max(base.timestamp),
            until: step.until.min(timestamp),
            ..*step
        });
        let steps = clipped.filter(|step| step.after < step.until).collect();
        (base.timestamp..=self.head.timestamp).contains(&timestamp).then_some(Chain {
            base,
            timestamp,
            steps,
        })
    }

    /// Returns the incremental backups, oldest first.
    pub fn changes(&self) -> impl Iterator<Item = &'a Backup> {
        self.steps.iter().map(|step| step.backup)
    }
}

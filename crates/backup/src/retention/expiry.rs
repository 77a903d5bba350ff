//! Decides which backups of one cluster are no longer needed.

use std::collections::BTreeSet;

use super::{HOUR, UNFINISHED};
use crate::mutant::{Mutant, planted};
use crate::storage::Folder;
use crate::{Backup, Base, Catalog};

/// How long the parts of a folded backup stay after its end, in milliseconds. A restore may be reading them.
const FOLDED: u64 = 3 * HOUR;

/// The times that decide, in milliseconds since 1970.
#[derive(Clone, Copy)]
pub(super) struct Window {
    /// Every state from this time on stays restorable.
    pub(super) cutoff: u64,
    /// The time from which ages count back.
    pub(super) present: u64,
    /// The time on the clock.
    pub(super) now: u64,
}

impl Window {
    /// Returns the backups that are no longer needed, oldest first.
    pub(super) fn expired(self, catalog: &Catalog) -> Vec<Folder> {
        let mut kept = self.needed(catalog);
        // A backup that has lost files stands in for no other.
        let intact = catalog.intact().filter(|_| !planted(Mutant::DamagedBaseCounts));
        kept.extend(intact.iter().flat_map(|intact| self.needed(intact)));
        let backups = catalog.backups.iter().filter(|backup| !kept.contains(&backup.id));
        // Plain backups need each other, and no encrypted one needs them.
        let keeps_plain = catalog.plain_backups().any(|backup| backup.wall_millis >= self.cutoff)
            || catalog.bases().all(|base| base.damage.is_some());
        let plain = catalog.plain_backups().filter(|_| !keeps_plain);
        plain.chain(backups).map(Backup::folder).chain(self.abandoned(catalog)).collect()
    }

    /// Returns the unfinished backups that nobody will complete.
    pub(super) fn abandoned(self, catalog: &Catalog) -> impl Iterator<Item = Folder> {
        let is_old = move |(_, modified): &&(Folder, u64)| modified.saturating_add(UNFINISHED) < self.present;
        catalog.unfinished.iter().filter(is_old).map(|(folder, _)| folder.clone())
    }

    fn needed(self, catalog: &Catalog) -> BTreeSet<&String> {
        let Self { cutoff, now, .. } = self;
        let is_before = |base: &Backup| base.wall_millis <= cutoff;
        let (branches, mut kept) = (catalog.branches(), BTreeSet::new());
        // However long backups have been failing, the last good one stays.
        let newest = branches.iter().rposition(|branch| !branch.bases.is_empty());
        for (_, branch) in branches
            .iter()
            .enumerate()
            .filter(|(at, of)| of.head.wall_millis >= cutoff || Some(*at) >= newest)
        {
            let before = branch.bases.iter().rposition(|base| is_before(base.backup));
            let first = before.map_or(0, |before| before + usize::from(planted(Mutant::NeededBasePruned)));
            let steps_before = before.and(branch.bases.get(first)).map_or(0, |base| base.steps_before);
            kept.extend(branch.bases[first..].iter().map(|Base { backup, .. }| &backup.id));
            kept.extend(branch.changes().skip(steps_before).map(|backup| &backup.id));
        }
        let last_before = catalog.bases().rfind(|base| is_before(base) && !planted(Mutant::NeededBasePruned));
        let verified = catalog.bases().rfind(|base| base.verification.is_some());
        kept.extend(last_before.into_iter().chain(verified).map(|base| &base.id));
        let parts = catalog.folded().into_iter();
        let parts = parts.filter(|(_, whole)| whole.wall_millis + FOLDED > now && kept.contains(&whole.id));
        kept.extend(parts.map(|(part, _)| &part.id).collect::<Vec<_>>());
        kept
    }
}

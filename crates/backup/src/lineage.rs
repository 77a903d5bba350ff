//! How the clusters in a destination descend from each other. A restore or a recovery gives a cluster a new id, and its
//! result may take the place of its source, or be a copy for a drill while the source lives on.

use std::collections::BTreeMap;

use proto::admin::v1::Origin;

use crate::mutant::{Mutant, planted};
use crate::worker::MAX_CLOCK_SKEW;
use crate::{Backup, Catalog};

/// In milliseconds.
const DAY: u64 = 86_400_000;
/// A source that has stored nothing for so long after a restore is taken to be gone.
const SILENCE: u64 = 7 * DAY;
/// The same for a source without a name, which nothing tells apart from its copy. It may take one backup a month.
const UNNAMED_SILENCE: u64 = 35 * DAY;

/// What the backups of one cluster say about it.
#[derive(Clone, Copy, Default)]
struct Life<'a> {
    /// The last name that it was given. Empty if it never had one.
    name: &'a str,
    origin: Option<&'a Origin>,
    /// The time of its newest backup, in milliseconds since 1970.
    last: u64,
}

/// The clusters in a destination, by their id.
pub(crate) struct Lineage<'a>(BTreeMap<&'a str, Life<'a>>);

impl<'a> Lineage<'a> {
    pub(crate) fn of(catalog: &'a Catalog) -> Self {
        let mut lives = BTreeMap::<_, Life<'_>>::new();
        for Backup { cluster_id, cluster_name, origin, wall_millis, .. } in
            catalog.plain_backups().chain(&catalog.backups)
        {
            let life = lives.entry(cluster_id.as_str()).or_default();
            (life.origin, life.last) = (origin.as_deref(), life.last.max(*wall_millis));
            if !cluster_name.is_empty() {
                life.name = cluster_name;
            }
        }
        Self(lives)
    }

    /// Returns whether a cluster has a backup that tells its name.
    pub(crate) fn knows(&self, cluster_id: &str) -> bool {
        self.0.contains_key(cluster_id)
    }

    /// Returns the clusters that an origin leads back to, the latest first. Each comes with the origin that names it.
    fn line(&self, mut next: Option<&'a Origin>) -> Vec<(&'a str, &'a Origin)> {
        let mut line = Vec::new();
        // The limit ends a cycle, which only a forged manifest could make.
        for _ in 0..=self.0.len() {
            let Some(origin) = next.take() else { break };
            for id in [&origin.cluster_id].into_iter().chain(origin.superseded.iter().rev()) {
                line.push((id.as_str(), origin));
                if let Some(life) = self.0.get(id.as_str()) {
                    next = life.origin;
                    break;
                }
            }
        }
        line
    }

    /// Returns the ancestors of a cluster with this origin, whether or not they have backups that can be read.
    pub(crate) fn ancestors_by(&self, origin: Option<&'a Origin>) -> Vec<&'a str> {
        self.line(origin).into_iter().map(|(id, _)| id).collect()
    }

    /// Returns the ancestors of a cluster that has backups.
    pub(crate) fn ancestors(&self, cluster_id: &str) -> Vec<&'a str> {
        self.ancestors_by(self.0.get(cluster_id).and_then(|life| life.origin))
    }

    /// Returns the ancestors of a cluster that have its name, the latest first.
    pub(crate) fn named_alike(&self, cluster_id: &str) -> Vec<&'a str> {
        let name = |id: &str| self.0.get(id).map(|life| life.name);
        self.ancestors(cluster_id).into_iter().filter(|id| name(id) == name(cluster_id)).collect()
    }

    /// Returns the ancestors whose destination a cluster has taken, the latest first. They had its name, and have stored
    /// nothing since they were restored or recovered, which is at least `silence` before its newest backup.
    fn ended(&self, cluster_id: &str, silence: u64) -> Vec<&'a str> {
        let Some(heir) = self.0.get(cluster_id) else { return Vec::new() };
        let line = self.line(heir.origin).into_iter();
        let known = line.filter_map(|(id, origin)| Some((id, self.0.get(id)?, origin)));
        let ended = known.take_while(|(id, life, origin)| {
            let is_recovery = !origin.superseded.is_empty();
            // A recovery follows the last backup within moments, so the clocks matter there.
            let skew = if is_recovery { MAX_CLOCK_SKEW } else { 0 };
            let silence = if heir.name.is_empty() && !is_recovery { UNNAMED_SILENCE } else { silence };
            *id != cluster_id
                && (life.name == heir.name || planted(Mutant::CopyReplacesSource))
                && (life.last <= origin.wall_millis.saturating_add(skew)
                    || planted(Mutant::LivingSourceReplaced))
                && heir.last.saturating_sub(origin.wall_millis) >= silence
        });
        ended.map(|(id, ..)| id).collect()
    }

    /// Returns the ancestors that a restore passes over in favour of this cluster.
    pub(crate) fn replaced_by(&self, cluster_id: &str) -> Vec<&'a str> {
        self.ended(cluster_id, 0)
    }

    /// Returns those of them whose backups now count as its own. Until a source has been silent for long, it may only be
    /// waiting for its next backup.
    pub(crate) fn former_ids(&self, cluster_id: &str) -> Vec<&'a str> {
        self.ended(cluster_id, if planted(Mutant::SourcePrunedAtOnce) { 0 } else { SILENCE })
    }

    /// Returns the cluster with this name that has stored a backup last.
    pub(crate) fn newest_named(&self, name: &str) -> Option<&'a str> {
        self.0
            .iter()
            .filter(|(_, life)| life.name == name)
            .max_by_key(|(_, life)| life.last)
            .map(|(id, _)| *id)
    }
}

impl Catalog {
    /// Returns the cluster whose destination this one has taken after a restore or a recovery, if that has backups here.
    #[must_use]
    pub fn predecessor(&self, cluster_id: &str) -> Option<&str> {
        Lineage::of(self).replaced_by(cluster_id).first().copied()
    }

    /// Returns the ids of the clusters with this name or id, or of all, without those that another of them has replaced.
    #[must_use]
    pub fn current_clusters(&self, cluster: Option<&str>) -> Vec<&str> {
        let mut ids = Vec::from_iter(self.branches_of(cluster).iter().map(|of| of.head.cluster_id.as_str()));
        ids.sort_unstable();
        ids.dedup();
        let lineage = Lineage::of(self);
        let replaced = Vec::from_iter(ids.iter().flat_map(|id| lineage.replaced_by(id)));
        ids.retain(|id| !replaced.contains(id));
        ids
    }
}

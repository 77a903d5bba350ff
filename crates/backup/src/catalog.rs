//! How the layers of a place fit together. Each layer of changes names its parent, and a base names the layer that ends
//! at its timestamp. So they form trees, which only branch if a cluster was cloned or set back.

use std::collections::{BTreeMap, BTreeSet};

use crate::chain::Step;
use crate::parts::Points;
use crate::storage::{Flaw, Folder, Storage};
use crate::{Chain, Error, Layer};

/// How far the clock of the storage may be behind the clocks of the cluster, in milliseconds.
const STORAGE_CLOCK_SKEW: u64 = 3_600_000;

/// What a place holds.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The complete layers, oldest first.
    pub layers: Vec<Layer>,
    /// The layers without a manifest, and when each was last written to, in milliseconds since 1970.
    pub unfinished: Vec<(Folder, u64)>,
    /// The layers whose manifest cannot be used.
    pub unreadable: Vec<Unreadable>,
}

/// A layer whose manifest cannot be used.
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
    pub(crate) plain: Option<Box<Layer>>,
}

/// A base on a [`Branch`].
#[derive(Clone, Copy, Debug)]
pub struct Base<'a> {
    /// The layer.
    pub layer: &'a Layer,
    /// How many steps of the branch lie wholly before it.
    pub(crate) steps_before: usize,
}

/// One history of a cluster: layers of changes without a gap, and the bases along them.
#[derive(Clone, Debug)]
pub struct Branch<'a> {
    /// The newest layer.
    pub head: &'a Layer,
    /// The bases, oldest first. Without any, a layer is missing and nothing can be restored.
    pub bases: Vec<Base<'a>>,
    /// The changes, oldest first.
    pub(crate) steps: Vec<Step<&'a Layer>>,
}

impl Catalog {
    /// Returns the layer of changes that stands for each id. One that was folded stands for its parts.
    fn changes(&self) -> BTreeMap<&str, &Layer> {
        let all = || self.layers.iter().filter(|layer| layer.after.is_some());
        let single = all().filter(|layer| layer.parts.is_empty()).map(|layer| (layer.id.as_str(), layer));
        let folded = all().flat_map(|layer| layer.parts.iter().map(move |part| (part.layer.as_str(), layer)));
        let ends = all().filter(|layer| !layer.parts.is_empty()).map(|layer| (layer.end_id(), layer));
        let mut changes = BTreeMap::new();
        changes.extend(single.chain(folded).chain(ends));
        changes
    }

    /// Returns the layers of changes for which a folded one stands in, each with that one.
    pub(crate) fn folded(&self) -> Vec<(&Layer, &Layer)> {
        let changes = self.changes();
        let stand_ins = self.layers.iter().filter_map(|layer| Some((layer, *changes.get(layer.end_id())?)));
        stand_ins.filter(|(layer, stand_in)| layer.id != stand_in.id).collect()
    }

    /// Returns all branches, in the order in which they end.
    #[must_use]
    pub fn branches(&self) -> Vec<Branch<'_>> {
        let changes = self.changes();
        let used = || changes.iter().filter(|(id, layer)| **id == layer.end_id()).map(|(_, layer)| *layer);
        let parents: BTreeSet<&str> = used().map(|layer| layer.parent.as_str()).collect();
        let heads = used().filter(|layer| !parents.contains(layer.end_id()));
        let mut branches: Vec<_> = heads.map(|head| self.branch(head, &changes)).collect();
        let placed = branches.iter().flat_map(|branch| &branch.bases);
        let placed: BTreeSet<&str> = placed.map(|base| base.layer.id.as_str()).collect();
        for layer in self.bases().filter(|base| !placed.contains(base.id.as_str())) {
            let bases = vec![Base { layer, steps_before: 0 }];
            branches.push(Branch { head: layer, bases, steps: Vec::new() });
        }
        branches.sort_by_key(|branch| (branch.head.wall_millis, branch.head.timestamp));
        branches
    }

    pub(crate) fn bases(&self) -> impl DoubleEndedIterator<Item = &Layer> {
        self.layers.iter().filter(|layer| layer.after.is_none())
    }

    fn branch<'a>(&'a self, head: &'a Layer, changes: &BTreeMap<&str, &'a Layer>) -> Branch<'a> {
        let (mut steps, mut next) = (Vec::new(), Some((head, head.timestamp)));
        // The limit ends a cycle, which only a forged manifest could make.
        while let Some((layer, until)) = next.filter(|_| steps.len() < changes.len()) {
            let after = layer.after.unwrap_or(until);
            steps.push(Step { layer, after, until });
            let fits = |parent: &&Layer| {
                parent.cluster_id == head.cluster_id
                    && parent.after <= Some(after)
                    && after <= parent.timestamp
            };
            next = changes.get(layer.parent.as_str()).copied().filter(fits).map(|parent| (parent, after));
        }
        steps.reverse();
        let mut branch = Branch { head, bases: Vec::new(), steps };
        let points = branch.points();
        for layer in self.bases().filter(|base| base.cluster_id == head.cluster_id) {
            let Layer { id, parent, timestamp, .. } = layer;
            let point = [id, parent].into_iter().find_map(|id| points.get(&(id.as_str(), *timestamp)));
            branch.bases.extend(point.map(|steps_before| Base { layer, steps_before: *steps_before }));
        }
        branch
    }

    /// Returns a backup of the same cluster whose manifest cannot be used, and which may be newer than `layer`.
    #[must_use]
    pub fn unreadable_after(&self, layer: &Layer) -> Option<&Unreadable> {
        let is_older = |of: &Unreadable| match &of.plain {
            Some(plain) => plain.timestamp <= layer.timestamp,
            None => {
                self.layers.iter().any(|child| child.parent == of.folder.layer)
                    || of.modified > 0 && of.modified.saturating_add(STORAGE_CLOCK_SKEW) < layer.wall_millis
            }
        };
        self.unreadable.iter().find(|of| of.folder.cluster_id == layer.cluster_id && !is_older(of))
    }

    /// Returns the plain layers that were found while keys were given. They are never restored.
    pub(crate) fn plain_layers(&self) -> impl Iterator<Item = &Layer> {
        self.unreadable.iter().filter_map(|of| of.plain.as_deref())
    }

    /// Returns the catalog without the layers that have lost files, or `None` if none has.
    pub(crate) fn intact(&self) -> Option<Self> {
        let is_intact = |layer: &&Layer| layer.damage.is_none();
        let layers = || self.layers.iter().filter(is_intact);
        (layers().count() < self.layers.len())
            .then(|| Self { layers: layers().cloned().collect(), ..Self::default() })
    }

    /// Returns whether anything of a layer is there.
    pub(crate) fn has(&self, id: &str) -> bool {
        self.layers.iter().any(|layer| layer.id == id || layer.parts.iter().any(|part| part.layer == id))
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

    /// Returns whether the state at the end of a layer can be restored, so that changes may follow it.
    pub(crate) async fn can_restore(
        &mut self,
        storage: &Storage,
        cluster_id: &str,
        layer: &str,
        timestamp: u64,
    ) -> Result<bool, Error> {
        self.load_parts_at(storage, &Points::from([(cluster_id.to_owned(), [timestamp].into())])).await?;
        let is_base = |of: &Layer| {
            of.timestamp == timestamp && (of.id == layer || of.parent == layer) && of.damage.is_none()
        };
        let has_base = |branch: &Branch<'_>| {
            let first = branch.bases.first().filter(|first| first.layer.timestamp <= timestamp);
            first
                .zip(branch.points().get(&(layer, timestamp)))
                .is_some_and(|(first, at)| first.steps_before <= *at)
                && branch.chain(timestamp).is_some_and(|chain| chain.damage().is_none())
        };
        Ok(!layer.is_empty() && (self.bases().any(is_base) || self.branches().iter().any(has_base)))
    }
}

impl<'a> Branch<'a> {
    /// Returns how many steps lie wholly before the end of each layer, by its id and its timestamp.
    fn points(&self) -> BTreeMap<(&'a str, u64), usize> {
        let mut points = BTreeMap::new();
        for (at, step) in self.steps.iter().enumerate() {
            let parts = step.layer.parts.iter().filter(|part| part.timestamp <= step.until);
            points.extend(parts.map(|part| ((part.layer.as_str(), part.timestamp), at)));
            points.insert((step.layer.parent.as_str(), step.after), at);
        }
        points.insert((self.head.end_id(), self.head.timestamp), self.steps.len());
        points
    }

    /// Returns the layers for the state at a timestamp, beginning with the newest base that allows it.
    #[must_use]
    pub fn chain(&self, timestamp: u64) -> Option<Chain<&'a Layer>> {
        self.chain_from(*self.bases.iter().rfind(|base| base.layer.timestamp <= timestamp)?, timestamp)
    }

    /// Returns the layers that lead from a base to the state at a timestamp.
    #[must_use]
    pub fn chain_from(&self, from: Base<'a>, timestamp: u64) -> Option<Chain<&'a Layer>> {
        let base = from.layer;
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

    /// Returns the layers of changes, oldest first.
    pub fn changes(&self) -> impl Iterator<Item = &'a Layer> {
        self.steps.iter().map(|step| step.layer)
    }
}

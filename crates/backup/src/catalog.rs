//! How the layers of a place fit together. Each layer of changes names its parent, and a base names the layer that ends
//! at its timestamp. So they form trees, which only branch if a cluster was cloned or set back.

use std::collections::{BTreeMap, BTreeSet};

use founding::Keys;
use proto::admin::v1::KeySpan;
use proto::backup::v1::{File, Manifest, Span, Verification};

use crate::Error;
use crate::storage::{Flaw, Folder};

/// A complete layer.
#[derive(Clone, PartialEq, Debug)]
pub struct Layer {
    /// Its manifest.
    pub manifest: Manifest,
    /// Its last verification, if it is a base that has had one.
    pub verification: Option<Verification>,
}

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
}

/// The versions that are taken from a layer: those above `after` and up to `until`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step<'a> {
    pub(crate) layer: &'a Manifest,
    pub(crate) after: u64,
    pub(crate) until: u64,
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
    pub head: &'a Manifest,
    /// The bases, oldest first. Without any, a layer is missing and nothing can be restored.
    pub bases: Vec<Base<'a>>,
    /// The changes, oldest first.
    pub(crate) steps: Vec<Step<'a>>,
}

/// The layers that give the state at one timestamp.
#[derive(Clone, Debug)]
pub struct Chain<'a> {
    /// The base.
    pub base: &'a Manifest,
    /// The timestamp.
    pub timestamp: u64,
    pub(crate) steps: Vec<Step<'a>>,
}

/// The rows that are taken from one file.
#[derive(Clone, Debug)]
pub struct Piece<'a> {
    /// The layer.
    pub layer: &'a Manifest,
    /// Its span with the file.
    pub span: &'a Span,
    /// The file.
    pub file: &'a File,
    pub(crate) keys: KeySpan,
    pub(crate) after: u64,
    pub(crate) until: u64,
}

/// Returns the id under which the layers after this one know it.
pub(crate) fn end_of(layer: &Manifest) -> &str {
    layer.parts.last().map_or(&layer.layer, |last| &last.layer)
}

impl Catalog {
    /// Returns the layer of changes that stands for each id. One that was folded stands for its parts.
    fn changes(&self) -> BTreeMap<&str, &Manifest> {
        let all = || self.layers.iter().map(|layer| &layer.manifest).filter(|layer| layer.after.is_some());
        let single = all().filter(|layer| layer.parts.is_empty()).map(|layer| (layer.layer.as_str(), layer));
        let folded = all().flat_map(|layer| layer.parts.iter().map(move |part| (part.layer.as_str(), layer)));
        let ends = all().filter(|layer| !layer.parts.is_empty()).map(|layer| (end_of(layer), layer));
        let mut changes = BTreeMap::new();
        changes.extend(single.chain(folded).chain(ends));
        changes
    }

    /// Returns the layers of changes for which a folded one stands in, each with that one.
    pub(crate) fn folded(&self) -> Vec<(&Manifest, &Manifest)> {
        let changes = self.changes();
        let layers = self.layers.iter().map(|layer| &layer.manifest);
        let stand_ins = layers.filter_map(|layer| Some((layer, *changes.get(end_of(layer))?)));
        stand_ins.filter(|(layer, stand_in)| layer.layer != stand_in.layer).collect()
    }

    /// Returns all branches, in the order in which they end.
    #[must_use]
    pub fn branches(&self) -> Vec<Branch<'_>> {
        let changes = self.changes();
        let used = || changes.iter().filter(|(id, layer)| **id == end_of(layer)).map(|(_, layer)| *layer);
        let parents: BTreeSet<&str> = used().map(|layer| layer.parent.as_str()).collect();
        let heads = used().filter(|layer| !parents.contains(end_of(layer)));
        let mut branches: Vec<_> = heads.map(|head| self.branch(head, &changes)).collect();
        let placed = branches.iter().flat_map(|branch| &branch.bases);
        let placed: BTreeSet<&str> = placed.map(|base| base.layer.manifest.layer.as_str()).collect();
        for layer in self.bases().filter(|base| !placed.contains(base.manifest.layer.as_str())) {
            let bases = vec![Base { layer, steps_before: 0 }];
            branches.push(Branch { head: &layer.manifest, bases, steps: Vec::new() });
        }
        branches.sort_by_key(|branch| (branch.head.wall_millis, branch.head.timestamp));
        branches
    }

    pub(crate) fn bases(&self) -> impl DoubleEndedIterator<Item = &Layer> {
        self.layers.iter().filter(|layer| layer.manifest.after.is_none())
    }

    fn branch<'a>(&'a self, head: &'a Manifest, changes: &BTreeMap<&str, &'a Manifest>) -> Branch<'a> {
        let (mut steps, mut next) = (Vec::new(), Some((head, head.timestamp)));
        // The limit ends a cycle, which only a forged manifest could make.
        while let Some((layer, until)) = next.filter(|_| steps.len() < changes.len()) {
            let after = layer.after.unwrap_or(until);
            steps.push(Step { layer, after, until });
            let fits = |parent: &&Manifest| {
                parent.cluster_id == head.cluster_id
                    && parent.after <= Some(after)
                    && after <= parent.timestamp
            };
            next = changes.get(layer.parent.as_str()).copied().filter(fits).map(|parent| (parent, after));
        }
        steps.reverse();
        let mut branch = Branch { head, bases: Vec::new(), steps };
        let points = branch.points();
        for layer in self.bases().filter(|base| base.manifest.cluster_id == head.cluster_id) {
            let Manifest { layer: id, parent, timestamp, .. } = &layer.manifest;
            let point = [id, parent].into_iter().find_map(|id| points.get(&(id.as_str(), *timestamp)));
            branch.bases.extend(point.map(|steps_before| Base { layer, steps_before: *steps_before }));
        }
        branch
    }

    /// Fails unless the layers so far were written with the same keys. One forgotten flag would reveal all data.
    pub(crate) fn check_keys(&self) -> Result<(), Error> {
        let differs = |of: &&Unreadable| match of.flaw {
            Flaw::NeedsKey => true,
            Flaw::WrongKey | Flaw::NotEncrypted => self.layers.is_empty(),
            _ => false,
        };
        self.unreadable.iter().find(differs).map_or(Ok(()), |Unreadable { why, .. }| {
            Err(Error::Setting(format!(
                "nothing was written, because {why}. To begin anew, choose another place"
            )))
        })
    }

    /// Returns whether the state at the end of a layer can be restored, so that changes may follow it.
    pub(crate) fn can_restore(&self, layer: &str, timestamp: u64) -> bool {
        let is_base = |of: &Manifest| of.timestamp == timestamp && (of.layer == layer || of.parent == layer);
        let has_base = |branch: &Branch<'_>| {
            let first = branch.bases.first().filter(|first| first.layer.manifest.timestamp <= timestamp);
            first
                .zip(branch.points().get(&(layer, timestamp)))
                .is_some_and(|(first, at)| first.steps_before <= *at)
        };
        !layer.is_empty()
            && (self.bases().any(|base| is_base(&base.manifest)) || self.branches().iter().any(has_base))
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
        points.insert((end_of(self.head), self.head.timestamp), self.steps.len());
        points
    }

    /// Returns the layers for the state at a timestamp, beginning with the newest base that allows it.
    #[must_use]
    pub fn chain(&self, timestamp: u64) -> Option<Chain<'a>> {
        self.chain_from(
            *self.bases.iter().rfind(|base| base.layer.manifest.timestamp <= timestamp)?,
            timestamp,
        )
    }

    /// Returns the layers that lead from a base to the state at a timestamp.
    #[must_use]
    pub fn chain_from(&self, from: Base<'a>, timestamp: u64) -> Option<Chain<'a>> {
        let base = &from.layer.manifest;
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
    pub fn changes(&self) -> impl Iterator<Item = &'a Manifest> {
        self.steps.iter().map(|step| step.layer)
    }
}

impl<'a> Step<'a> {
    pub(crate) fn pieces(self, keys: &KeySpan) -> impl Iterator<Item = Piece<'a>> {
        let Self { layer, after, until } = self;
        let spans = layer.spans.iter().filter(|span| span.overlaps(keys));
        let files = spans.flat_map(|span| span.files.iter().map(move |file| (span, file)));
        files.map(move |(span, file)| Piece { layer, span, file, keys: keys.clone(), after, until })
    }
}

impl<'a> Chain<'a> {
    /// Returns the chain of a base alone.
    #[must_use]
    pub fn of(base: &'a Manifest) -> Self {
        Self { base, timestamp: base.timestamp, steps: Vec::new() }
    }

    /// Returns the id of a layer that leads back to this state, also after the layers were folded.
    #[must_use]
    pub fn end(&self) -> &'a str {
        end_of(self.last())
    }

    /// Returns the newest layer, which has the layout and the policy of that time.
    #[must_use]
    pub fn last(&self) -> &'a Manifest {
        self.steps.last().map_or(self.base, |step| step.layer)
    }

    /// Returns the pieces that have some of these keys. Later ones have later versions of a key.
    #[must_use]
    pub fn pieces(&self, keys: &KeySpan) -> Vec<Piece<'a>> {
        self.all_steps().flat_map(|step| step.pieces(keys)).collect()
    }

    /// Returns the base as a step, and then the changes.
    pub(crate) fn all_steps(&self) -> impl Iterator<Item = Step<'a>> {
        let base = Step { layer: self.base, after: 0, until: self.base.timestamp };
        [base].into_iter().chain(self.steps.iter().copied())
    }
}

//! An ordered map with versions: a small LSM tree.
//!
//! Each change is made at a *mark*, a number that never falls. A read from a mark sees the latest change up to that mark.

mod layers;

use std::collections::BTreeMap;
use std::ops::{Bound, Range};

use bytes::Bytes;
use sql_types::Result;

use crate::mutant::{Mutant, planted};
use crate::{Allowance, Workspace};
use layers::Layers;

/// The memory that a change takes beyond its key and its value, in bytes.
const OVERHEAD: usize = 256;
/// A page ends once its values have this many bytes.
const PAGE_BYTES: usize = 1 << 20;

/// A new value, or `None` for a deletion.
type Change = Option<Bytes>;

/// Changes of keys, with the earlier values that marks can still see.
pub struct Tree {
    workspace: Workspace,
    /// The changes of each key, oldest first, each with its mark. All of them are newer than those in `layers`.
    recent: BTreeMap<Bytes, Vec<(u64, Change)>>,
    /// The key of each of those changes, oldest first.
    log: Vec<(u64, Bytes)>,
    /// The size of those keys with their latest values.
    bytes: usize,
    memory: Allowance,
    layers: Layers,
}

/// The result of [`Tree::page`].
pub struct Changes {
    /// The keys that the mark sees, in the order of the scan, each with its value or with `None` for a deletion.
    pub changes: Vec<(Bytes, Option<Bytes>)>,
    /// The first key that was not looked at, if there is one.
    pub next: Option<Bytes>,
}

fn size(key: &[u8], change: &Change) -> usize {
    key.len() + change.as_ref().map_or(0, Bytes::len)
}

fn seen_from(changes: &[(u64, Change)], from: u64) -> Option<&(u64, Change)> {
    changes[..changes.partition_point(|(mark, _)| *mark <= from)].last()
}

impl Tree {
    /// Returns an empty tree.
    #[must_use]
    pub fn new(workspace: Workspace) -> Self {
        let (recent, log, layers) = Default::default();
        Self { memory: workspace.allowance(), workspace, recent, log, bytes: 0, layers }
    }

    /// Returns whether it has no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.recent.is_empty() && self.layers.is_empty()
    }

    /// Returns the number of its keys, and their size with their latest values. Once it has spilled, both may be too high.
    #[must_use]
    pub fn volume(&self) -> (usize, usize) {
        let (keys, bytes) = self.layers.volume();
        (keys + self.recent.len(), bytes + self.bytes)
    }

    /// Adds a change. After an error, the tree must be rolled back to a mark before `now`, or be dropped.
    pub fn set(&mut self, key: Bytes, change: Option<Bytes>, now: u64) -> Result<()> {
        let fits = self.memory.try_grow(size(&key, &change) + OVERHEAD);
        let changes = self.recent.entry(key.clone()).or_insert_with(|| Vec::with_capacity(1));
        self.bytes = self.bytes - changes.last().map_or(0, |(_, old)| size(&key, old)) + size(&key, &change);
        match changes.pop_if(|(mark, _)| *mark == now) {
            Some((_, unseen)) => self.memory.shrink(size(&key, &unseen) + OVERHEAD),
            None => self.log.push((now, key)),
        }
        changes.push((now, change));
        if fits { Ok(()) } else { self.spill() }
    }

    fn spill(&mut self) -> Result<()> {
        let workspace = &self.workspace;
        workspace.block(|| {
            let kept = if planted(Mutant::SpillDropsVersions) { 1 } else { usize::MAX };
            let entries = self.recent.iter().flat_map(|(key, changes)| {
                changes
                    .iter()
                    .rev()
                    .take(kept)
                    .map(move |(mark, change)| (&key[..], *mark, change.as_deref()))
            });
            self.layers.add(entries, self.recent.len(), workspace)?;
            (self.recent, self.log, self.bytes) = Default::default();
            self.memory.clear();
            self.layers.merge_if_due(workspace)
        })
    }

    fn recent_changes(&self, key: &[u8]) -> Option<&[(u64, Change)]> {
        // Keys often come in ascending order, and the last one is found without a comparison.
        self.recent.last_key_value().filter(|(last, _)| key <= &last[..])?;
        self.recent.get(key).map(Vec::as_slice)
    }

    /// Returns the latest change of a key that a mark sees.
    pub fn get(&mut self, key: &[u8], from: u64) -> Result<Option<Option<Bytes>>> {
        match self.recent_changes(key).and_then(|changes| seen_from(changes, from)) {
            Some((_, change)) => Ok(Some(change.clone())),
            None => self.layers.find(key, 0..=from)?.map(|found| found.value()).transpose(),
        }
    }

    /// Returns whether a key has a change at this mark or later.
    pub fn has_changed_since(&mut self, key: &[u8], mark: u64) -> Result<bool> {
        match self.recent_changes(key).and_then(|changes| changes.last()) {
            Some((latest, _)) => Ok(*latest >= mark),
            None => Ok(self.layers.find(key, mark..=u64::MAX)?.is_some()),
        }
    }

    /// Returns what a mark sees of the first keys in a range, or of the last. It looks at up to `most` keys.
    pub fn page(&mut self, range: Range<&[u8]>, reverse: bool, from: u64, most: usize) -> Result<Changes> {
        let mut page = Changes { changes: Vec::new(), next: None };
        if range.is_empty() {
            return Ok(page);
        }
        if self.layers.volume().0 > 0 {
            // A loop over such pages never waits, and may be long.
            self.workspace.check_interrupt()?;
        }
        let mut merge = self.layers.merge(&range, reverse, from, &self.workspace)?;
        // A statement that only meets its own changes need not walk over them.
        let end =
            if self.log.first().is_some_and(|(oldest, _)| *oldest <= from) { range.end } else { range.start };
        let mut recent = self.recent.range::<[u8], _>((Bound::Included(range.start), Bound::Excluded(end)));
        let mut recent =
            std::iter::from_fn(|| if reverse { recent.next_back() } else { recent.next() }).peekable();
        let (mut examined, mut bytes) = (0, 0);
        loop {
            let spilled = merge.head().and_then(|head| head.key()).filter(|key| range.contains(key));
            let comes_first = |key: &[u8]| {
                spilled.is_none_or(|spilled| if reverse { key >= spilled } else { key <= spilled })
            };
            let (key, change) = match (recent.next_if(|(key, _)| comes_first(key)), spilled) {
                (Some((key, changes)), _) => {
                    (key.clone(), seen_from(changes, from).map(|(_, change)| change.clone()))
                }
                (None, Some(key)) => (Bytes::copy_from_slice(key), None),
                (None, None) => return Ok(page),
            };
            if examined == most || bytes >= PAGE_BYTES {
                return Ok(Changes { next: Some(key), ..page });
            }
            let change = match merge.head().filter(|head| change.is_none() && head.key() == Some(&key[..])) {
                None => change,
                // Going forwards, the first entry of a key is its newest.
                Some(head) if !reverse && self.layers.shows(head.stamp(), from) => Some(head.value()?),
                Some(_) => self.layers.find(&key, 0..=from)?.map(|found| found.value()).transpose()?,
            };
            merge.skip(&key)?;
            examined += 1;
            if let Some(change) = change {
                bytes += size(&key, &change);
                page.changes.push((key, change));
            }
        }
    }

    /// Returns the latest changes in a range, of which there must be few enough for memory.
    pub fn all_in(&mut self, range: Range<&[u8]>) -> Result<Vec<(Bytes, Option<Bytes>)>> {
        let Changes { changes: mut all, mut next } = self.page(range.clone(), false, u64::MAX, usize::MAX)?;
        while let Some(start) = next {
            let page = self.page(&start[..]..range.end, false, u64::MAX, usize::MAX)?;
            all.extend(page.changes);
            next = page.next;
        }
        Ok(all)
    }

    /// Undoes the changes after a mark, up to those at `now`. Later changes must have a higher mark than `now`.
    pub fn roll_back_to(&mut self, mark: u64, now: u64) {
        while let Some((_, key)) = self.log.pop_if(|(made, _)| *made > mark) {
            let Some(changes) = self.recent.get_mut(&key) else { continue };
            let undone = changes.pop().map_or(0, |(_, change)| size(&key, &change));
            self.memory.shrink(undone + OVERHEAD);
            self.bytes = self.bytes - undone + changes.last().map_or(0, |(_, change)| size(&key, change));
            if changes.is_empty() {
                self.recent.remove(&key);
            }
        }
        self.layers.hide(mark + 1..now + 1);
    }
}

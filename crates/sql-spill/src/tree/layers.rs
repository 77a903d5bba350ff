//! The part of a tree that has spilled. The stamp of an entry is its mark, and the newest entry of a key comes first.

use std::ops::{Range, RangeInclusive};

use sql_types::Result;

use crate::filter::{Filter, Hash};
use crate::merge::{Merge, due};
use crate::mutant::{Mutant, planted};
use crate::run::{Access, Writer};
use crate::{Cursor, Run, Workspace};

/// The filters of a tree take at most this fraction of its budget. The largest runs then go without.
const FILTER_SHARE: usize = 8;

#[derive(Default)]
pub(super) struct Layers {
    /// Oldest first.
    layers: Vec<Layer>,
    /// The marks that were rolled back, in ascending order.
    hidden: Vec<Range<u64>>,
}

struct Layer {
    run: Run,
    /// For lookups, which often follow each other closely.
    cursor: Cursor,
    summary: Summary,
    /// How often it has been merged.
    tier: u32,
}

/// What is known about a run without reading it.
struct Summary {
    filter: Option<Filter>,
    /// Keys often come in ascending order. Those above this one need not miss the CPU's cache in the filter.
    last_key: Vec<u8>,
    oldest: u64,
    newest: u64,
    entries: usize,
    bytes: usize,
}

impl Summary {
    fn note(&mut self, key: &[u8], mark: u64, value: Option<&[u8]>) {
        self.filter.iter_mut().for_each(|filter| filter.add(Hash::of(key)));
        key.clone_into(&mut self.last_key);
        (self.oldest, self.newest) = (self.oldest.min(mark), self.newest.max(mark));
        self.entries += 1;
        self.bytes += key.len() + value.map_or(0, <[u8]>::len);
    }
}

fn is_hidden(hidden: &[Range<u64>], mark: u64) -> bool {
    hidden.get(hidden.partition_point(|marks| marks.end <= mark)).is_some_and(|marks| marks.contains(&mark))
}

impl Layers {
    pub fn is_empty(&self) -> bool {
        self.layers.is_empty()
    }

    /// Returns the number of all entries, and their size.
    pub fn volume(&self) -> (usize, usize) {
        let summaries = self.layers.iter().map(|layer| &layer.summary);
        summaries.fold((0, 0), |(entries, bytes), summary| (entries + summary.entries, bytes + summary.bytes))
    }

    /// Returns whether a read from a mark sees an entry with this stamp.
    pub fn shows(&self, stamp: u64, from: u64) -> bool {
        stamp <= from && !is_hidden(&self.hidden, stamp)
    }

    fn new_summary(&self, keys: usize, workspace: &Workspace) -> Summary {
        let filters = self.layers.iter().filter_map(|layer| layer.summary.filter.as_ref());
        let room = (workspace.budget.limit() / FILTER_SHARE).saturating_sub(filters.map(Filter::bytes).sum());
        Summary {
            filter: Filter::new(keys, room / 2, workspace),
            last_key: Vec::new(),
            oldest: u64::MAX,
            newest: 0,
            entries: 0,
            bytes: 0,
        }
    }

    /// Adds a run with the entries of so many keys.
    pub fn add<'a>(
        &mut self,
        entries: impl Iterator<Item = (&'a [u8], u64, Option<&'a [u8]>)>,
        keys: usize,
        workspace: &Workspace,
    ) -> Result<()> {
        let (mut writer, mut summary) =
            (Writer::new(workspace, Access::ByKey)?, self.new_summary(keys, workspace));
        for (key, mark, value) in entries {
            summary.note(key, mark, value);
            writer.add(key, mark, value)?;
        }
        let run = writer.finish()?;
        self.layers.push(Layer { cursor: run.cursor(&workspace.budget), run, summary, tier: 0 });
        Ok(())
    }

    /// Keeps the number of runs low. A merge drops only what was rolled back, because any earlier mark may be in use.
    pub fn merge_if_due(&mut self, workspace: &Workspace) -> Result<()> {
        while let Some(start) = due(self.layers.iter().map(|layer| layer.tier), workspace.limits().fan_in) {
            let inputs = &self.layers[start..];
            let mut merge = Merge::of(inputs.iter().rev().map(|layer| &layer.run), workspace)?;
            let mut summary =
                self.new_summary(inputs.iter().map(|layer| layer.summary.entries).sum(), workspace);
            let mut writer = Writer::new(workspace, Access::ByKey)?;
            while let Some(head) = merge.head() {
                if !is_hidden(&self.hidden, head.stamp()) {
                    let (key, value) = (head.key().unwrap_or_default(), head.value()?);
                    summary.note(key, head.stamp(), value.as_deref());
                    writer.add(key, head.stamp(), value.as_deref())?;
                }
                merge.advance()?;
            }
            let (run, tier) = (writer.finish()?, inputs[0].tier + 1);
            self.layers
                .splice(start.., [Layer { cursor: run.cursor(&workspace.budget), run, summary, tier }]);
        }
        Ok(())
    }

    /// Returns a cursor at the newest entry of a key that has one of these marks.
    pub fn find(&mut self, key: &[u8], marks: RangeInclusive<u64>) -> Result<Option<&Cursor>> {
        if self.layers.is_empty() {
            return Ok(None);
        }
        let hash = Hash::of(key);
        for Layer { cursor, summary, .. } in self.layers.iter_mut().rev() {
            if summary.newest < *marks.start()
                || summary.oldest > *marks.end()
                || *key > *summary.last_key
                || summary.filter.as_ref().is_some_and(|filter| !filter.may_have(hash))
            {
                continue;
            }
            cursor.seek(key)?;
            while cursor.key() == Some(key) && cursor.stamp() >= *marks.start() {
                if cursor.stamp() <= *marks.end() && !is_hidden(&self.hidden, cursor.stamp()) {
                    return Ok(Some(cursor));
                }
                cursor.advance()?;
            }
        }
        Ok(None)
    }

    /// Merges the runs in which a mark may see anything, from the start of a range or from its end.
    pub fn merge(
        &self,
        range: &Range<&[u8]>,
        reverse: bool,
        from: u64,
        workspace: &Workspace,
    ) -> Result<Merge> {
        let layers = self.layers.iter().rev().filter(|layer| layer.summary.oldest <= from);
        let mut cursors = Vec::from_iter(layers.map(|layer| layer.run.cursor(&workspace.budget)));
        for cursor in &mut cursors {
            if reverse { cursor.seek_before(range.end) } else { cursor.seek(range.start) }?;
        }
        Ok(Merge::new(cursors, reverse))
    }

    /// Hides the entries with these marks, beyond which there are none. Runs that have no other entries are freed at once.
    pub fn hide(&mut self, marks: Range<u64>) {
        while self.layers.pop_if(|layer| layer.summary.oldest >= marks.start).is_some() {}
        if self.layers.last().is_some_and(|layer| layer.summary.newest >= marks.start)
            && !planted(Mutant::RollbackMissesRuns)
        {
            while self.hidden.pop_if(|earlier| earlier.start >= marks.start).is_some() {}
            self.hidden.push(marks);
        }
    }
}

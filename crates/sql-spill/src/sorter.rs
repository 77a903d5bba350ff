//! Sorts any number of entries by their keys. Entries with equal keys keep their order.

use bytes::Bytes;
use sql_types::Result;

use crate::merge::{Merge, due};
use crate::run::{Access, Writer};
use crate::{Allowance, Cursor, Run, Workspace};

/// Entries of up to this many bytes in all are sorted so quickly that other sessions need not be told.
const QUICK_BYTES: usize = 256 << 10;
/// A cursor holds a block with at least two keys. A merge may use a quarter of the budget for its cursors.
const KEYS_PER_CURSOR: usize = 8;

/// Collects entries, each with a key, a stamp and perhaps a value.
pub struct Sorter {
    workspace: Workspace,
    entries: Vec<Entry>,
    memory: Allowance,
    /// The runs, oldest first, each with how often it has been merged.
    runs: Vec<(Run, u32)>,
    longest_key: usize,
}

struct Entry {
    /// The key, and then the value.
    bytes: Box<[u8]>,
    key_length: usize,
    /// While they are sorted: the first eight bytes in which the keys can differ.
    head: u64,
    stamp: u64,
    has_value: bool,
}

impl Entry {
    fn key(&self) -> &[u8] {
        &self.bytes[..self.key_length]
    }

    fn value(&self) -> Option<&[u8]> {
        self.has_value.then(|| &self.bytes[self.key_length..])
    }

    fn size(&self) -> usize {
        // The list may be half empty, and sorting it takes another.
        self.bytes.len() + 3 * size_of::<Self>()
    }
}

impl Sorter {
    /// Returns an empty sorter.
    #[must_use]
    pub fn new(workspace: Workspace) -> Self {
        Self {
            memory: workspace.allowance(),
            workspace,
            entries: Vec::new(),
            runs: Vec::new(),
            longest_key: 1,
        }
    }

    /// Adds an entry.
    pub fn push(&mut self, key: &[u8], stamp: u64, value: Option<&[u8]>) -> Result<()> {
        let bytes = [key, value.unwrap_or_default()].concat().into();
        let entry = Entry { bytes, key_length: key.len(), head: 0, stamp, has_value: value.is_some() };
        let fits = self.memory.try_grow(entry.size());
        self.longest_key = self.longest_key.max(key.len());
        self.entries.push(entry);
        if fits { Ok(()) } else { self.spill() }
    }

    fn sort(&mut self) {
        // Reading a key is a miss of the CPU's cache, which most comparisons can do without.
        let first = self.entries.first().map_or(&[][..], Entry::key);
        let shared = self.entries.iter().fold(first.len(), |shared, entry| {
            first[..shared].iter().zip(entry.key()).take_while(|(a, b)| a == b).count()
        });
        for entry in &mut self.entries {
            let mut head = [0; size_of::<u64>()];
            head.iter_mut().zip(&entry.key()[shared..]).for_each(|(place, byte)| *place = *byte);
            entry.head = u64::from_be_bytes(head);
        }
        self.entries.sort_by(|a, b| a.head.cmp(&b.head).then_with(|| a.key().cmp(b.key())));
    }

    fn spill(&mut self) -> Result<()> {
        let workspace = self.workspace.clone();
        workspace.block(|| {
            self.sort();
            let mut writer = Writer::new(&workspace, Access::Sequential)?;
            self.entries.iter().try_for_each(|entry| writer.add(entry.key(), entry.stamp, entry.value()))?;
            self.runs.push((writer.finish()?, 0));
            self.entries = Vec::new();
            self.memory.clear();
            let fan_in = workspace.limits().fan_in.min(self.most_cursors());
            while let Some(start) = due(self.runs.iter().map(|(_, tier)| *tier), fan_in) {
                self.merge_from(start)?;
            }
            Ok(())
        })
    }

    /// Returns how many runs can be read at once.
    fn most_cursors(&self) -> usize {
        (self.workspace.budget.limit() / (KEYS_PER_CURSOR * self.longest_key)).max(2)
    }

    fn merge_from(&mut self, start: usize) -> Result<()> {
        let merge = Merge::of(self.runs[start..].iter().map(|(run, _)| run), &self.workspace)?;
        let run = Sorted(Source::Runs(merge)).write(&self.workspace, Access::Sequential)?;
        let tier = self.runs[start].1 + 1;
        self.runs.splice(start.., [(run, tier)]);
        Ok(())
    }

    /// Returns the entries in order.
    pub fn finish(mut self) -> Result<Sorted> {
        if !self.runs.is_empty() {
            if !self.entries.is_empty() {
                self.spill()?;
            }
            let most = self.most_cursors();
            while self.runs.len() > most {
                self.workspace.clone().block(|| self.merge_from(self.runs.len() - most))?;
            }
            return Ok(Sorted(Source::Runs(Merge::of(
                self.runs.iter().map(|(run, _)| run),
                &self.workspace,
            )?)));
        }
        if self.memory.bytes() <= QUICK_BYTES {
            self.sort();
        } else {
            self.workspace.clone().block(|| {
                self.sort();
                Ok(())
            })?;
        }
        Ok(Sorted(Source::Memory(self.entries.into_iter(), self.memory)))
    }

    /// Returns the entries as one run, in which keys can be looked up.
    pub fn into_run(self) -> Result<Run> {
        let workspace = self.workspace.clone();
        let sorted = self.finish()?;
        workspace.block(|| sorted.write(&workspace, Access::ByKey))
    }
}

/// The entries of a [`Sorter`], of which it shows one at a time.
pub struct Sorted(Source);

enum Source {
    Memory(std::vec::IntoIter<Entry>, Allowance),
    Runs(Merge),
}

impl Sorted {
    /// Returns the key of the next entry, if there is one.
    #[must_use]
    pub fn key(&self) -> Option<&[u8]> {
        match &self.0 {
            Source::Memory(entries, _) => entries.as_slice().first().map(Entry::key),
            Source::Runs(merge) => merge.head()?.key(),
        }
    }

    /// Moves past the next entry, and returns its stamp and its value.
    pub fn pop(&mut self) -> Result<Option<(u64, Option<Bytes>)>> {
        match &mut self.0 {
            Source::Memory(entries, memory) => Ok(entries.next().map(|entry| {
                memory.shrink(entry.bytes.len());
                let mut value = Bytes::from(entry.bytes);
                bytes::Buf::advance(&mut value, entry.key_length);
                (entry.stamp, entry.has_value.then_some(value))
            })),
            Source::Runs(merge) => {
                let entry = merge.head().map(|head| Cursor::value(head).map(|value| (head.stamp(), value)));
                merge.advance().and(entry.transpose())
            }
        }
    }

    fn write(mut self, workspace: &Workspace, access: Access) -> Result<Run> {
        let (mut writer, mut key) = (Writer::new(workspace, access)?, Vec::new());
        loop {
            self.key().unwrap_or_default().clone_into(&mut key);
            let Some((stamp, value)) = self.pop()? else { return writer.finish() };
            writer.add(&key, stamp, value.as_deref())?;
        }
    }
}

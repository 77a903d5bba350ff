//! Items that are read in the order in which they were added. They spill to runs whose keys are their numbers.

use std::collections::VecDeque;

use bytes::Bytes;
use sql_types::{Error, Result, Value, packed};

use crate::run::{Access, Writer};
use crate::{Allowance, Cursor, Run, Workspace};

/// A queue with at most this many slots is not worth shrinking.
const FEW_SLOTS: usize = 256;
/// A reader notices an interrupt within this many spilled items.
const CHECKED_ITEMS: u64 = 4096;

/// Something that a [`Tape`] or a [`Queue`] can hold.
pub trait Item: Sized {
    /// Returns roughly how many bytes of memory it takes, beyond the size of its type.
    fn size(&self) -> usize;

    /// Appends it to a buffer.
    fn pack(&self, out: &mut Vec<u8>);

    /// Reads what [`Item::pack`] has written.
    fn unpack(bytes: Bytes) -> Result<Self>;
}

impl Item for Vec<Value> {
    fn size(&self) -> usize {
        self.iter().map(Value::size).sum()
    }

    fn pack(&self, out: &mut Vec<u8>) {
        packed::write_all(self, out);
    }

    fn unpack(bytes: Bytes) -> Result<Self> {
        packed::read_all(&bytes)
    }
}

impl Item for Bytes {
    fn size(&self) -> usize {
        self.len()
    }

    fn pack(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }

    fn unpack(bytes: Bytes) -> Result<Self> {
        Ok(bytes)
    }
}

fn memory_of<T: Item>(item: &T) -> usize {
    2 * size_of::<T>() + item.size()
}

/// A list that only grows, and that can be read any number of times.
pub struct Tape<T> {
    workspace: Workspace,
    /// The runs, each with the number of its first item. They share one file.
    runs: Vec<(u64, Run)>,
    /// The number of items in the runs. The others are in memory.
    spilled: u64,
    items: VecDeque<T>,
    memory: Allowance,
}

/// The place of a reader of one [`Tape`]. By default, it is at the first item.
#[derive(Default)]
pub struct Position {
    number: u64,
    cursor: Option<Box<Cursor>>,
}

impl Position {
    /// Returns the place of the item with this number, from 0.
    #[must_use]
    pub fn at(number: u64) -> Self {
        Self { number, cursor: None }
    }

    /// Returns the number of the next item.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.number
    }
}

impl Clone for Position {
    fn clone(&self) -> Self {
        Self::at(self.number)
    }
}

impl<T: Item> Tape<T> {
    /// Returns an empty tape.
    #[must_use]
    pub fn new(workspace: Workspace) -> Self {
        Self {
            memory: workspace.allowance(),
            workspace,
            runs: Vec::new(),
            spilled: 0,
            items: VecDeque::new(),
        }
    }

    /// Returns the number of its items.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.spilled + self.items.len() as u64
    }

    /// Returns whether it has no items.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns whether any of its items are in the scratch space.
    #[must_use]
    pub fn has_spilled(&self) -> bool {
        self.spilled > 0
    }

    /// Adds an item. After an error, it has not been added.
    pub fn push(&mut self, item: T) -> Result<()> {
        let fits = self.memory.try_grow(memory_of(&item));
        self.items.push_back(item);
        if fits { Ok(()) } else { self.spill().inspect_err(|_| drop(self.items.pop_back())) }
    }

    fn spill(&mut self) -> Result<()> {
        let run = self.workspace.block(|| {
            let mut writer = match self.runs.first() {
                Some((_, first)) => Writer::appending(&self.workspace, first.spool.clone(), Access::ByKey),
                None => Writer::new(&self.workspace, Access::ByKey)?,
            };
            let mut packed = Vec::new();
            for (number, item) in (self.spilled..).zip(&self.items) {
                packed.clear();
                item.pack(&mut packed);
                writer.add(&number.to_be_bytes(), 0, Some(&packed))?;
            }
            writer.finish()
        })?;
        self.runs.push((self.spilled, run));
        (self.spilled, self.items) = (self.len(), VecDeque::new());
        self.memory.clear();
        Ok(())
    }

    /// Returns the item at a position, if there is one, and moves the position on.
    pub fn read(&self, position: &mut Position) -> Result<Option<T>>
    where
        T: Clone,
    {
        let Some(in_memory) = position.number.checked_sub(self.spilled) else {
            return self.read_spilled(position).map(Some);
        };
        let item = self.items.get(in_memory as usize).cloned();
        *position = Position::at(position.number + u64::from(item.is_some()));
        Ok(item)
    }

    fn read_spilled(&self, position: &mut Position) -> Result<T> {
        if position.number % CHECKED_ITEMS == CHECKED_ITEMS - 1 {
            self.workspace.check_interrupt()?;
        }
        let mut cursor = match position.cursor.take().filter(|cursor| cursor.key().is_some()) {
            Some(cursor) => cursor,
            None => {
                let (_, run) =
                    &self.runs[self.runs.partition_point(|(first, _)| *first <= position.number) - 1];
                let mut cursor = Box::new(run.cursor(&self.workspace.budget));
                cursor.seek(&position.number.to_be_bytes())?;
                cursor
            }
        };
        let item = T::unpack(cursor.value()?.ok_or_else(|| Error::internal("a tape lacks an item"))?)?;
        cursor.advance()?;
        *position = Position { number: position.number + 1, cursor: Some(cursor) };
        Ok(item)
    }
}

/// A list whose items are read once.
pub struct Queue<T> {
    tape: Tape<T>,
    /// The next item among those that have spilled.
    position: Position,
}

impl<T: Item> Queue<T> {
    /// Returns an empty queue.
    #[must_use]
    pub fn new(workspace: Workspace) -> Self {
        Self { tape: Tape::new(workspace), position: Position::default() }
    }

    /// Returns the number of its items.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.tape.len() - self.position.number
    }

    /// Returns whether it has no items.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Adds an item at the end.
    pub fn push(&mut self, item: T) -> Result<()> {
        self.tape.push(item)
    }

    /// Removes the first item.
    pub fn pop(&mut self) -> Result<Option<T>> {
        let tape = &mut self.tape;
        if tape.spilled > 0 {
            let item = tape.read_spilled(&mut self.position)?;
            if self.position.number == tape.spilled {
                (tape.runs, tape.spilled, self.position) = Default::default();
            }
            return Ok(Some(item));
        }
        let item = tape.items.pop_front().inspect(|item| tape.memory.shrink(memory_of(item)));
        if tape.items.capacity() > FEW_SLOTS.max(4 * tape.items.len()) {
            tape.items.shrink_to(2 * tape.items.len());
        }
        Ok(item)
    }
}

//! The values that a transaction draws from counters.
//!
//! A sequence that the transaction has created or restarted counts here, because nobody else can see it. The commit
//! stores its last value.

use std::collections::BTreeMap;
use std::sync::Arc;

use sql_catalog::{Object, Sequence, keys};
use sql_types::{Error, Oid, Reservation, Result, bail, error};

use super::Transaction;
use crate::database::{Series, encode_number};

/// The memory that remembering a value takes, in bytes. Vectors grow by doubling.
const VALUE_BYTES: usize = 16;

/// The values that earlier tries have drawn. The client may have seen them, so the next try gets them again.
pub(super) struct Drawn {
    /// The first of some ids, and their number.
    ids: Tape<(Oid, u32)>,
    /// The values of each sequence, by its storage.
    values: BTreeMap<Oid, Tape<i64>>,
    /// The gateway's number of draws, unless others have drawn since the first of `values`.
    draws: Option<u64>,
    memory: Reservation,
}

#[derive(Default)]
struct Tape<T> {
    values: Vec<T>,
    /// How many of them this try has had.
    used: usize,
}

impl<T: Copy> Tape<T> {
    fn replay(&mut self) -> Option<T> {
        self.values.get(self.used).copied().inspect(|_| self.used += 1)
    }

    fn record(&mut self, value: T) {
        self.values.push(value);
        self.used = self.values.len();
    }
}

impl Drawn {
    pub fn new(memory: Reservation) -> Self {
        Self { ids: Tape::default(), values: BTreeMap::new(), draws: None, memory }
    }

    pub fn rewind(&mut self) {
        self.ids.used = 0;
        self.values.values_mut().for_each(|tape| tape.used = 0);
    }
}

impl Transaction {
    /// Returns the first of `count` consecutive ids that no committed object has ever had.
    pub async fn new_ids(&mut self, count: u32) -> Result<Oid> {
        if let Some((first, _)) = self.drawn.ids.replay().filter(|(_, drawn)| *drawn >= count) {
            return Ok(first);
        }
        self.drawn.memory.grow(VALUE_BYTES)?;
        let first = self.database.new_ids(count).await?;
        self.drawn.ids.record((first, count));
        Ok(first)
    }

    /// Returns a value for `Table::ROW_ID`. These increase within a gateway.
    pub async fn new_row_id(&mut self) -> Result<i64> {
        self.database.new_row_id().await
    }

    /// Returns the next value of a sequence. After starting over, it returns the same values again.
    pub async fn next_value(&mut self, sequence: Oid) -> Result<i64> {
        let sequence = self.catalog().sequence(sequence)?.clone();
        if self.is_new(&sequence) {
            let key = (sequence.id, sequence.storage);
            let next = Series::of(&sequence).after(self.this.new_sequences.get(&key).copied());
            let next = next.ok_or_else(|| ended(&sequence))?;
            self.this.new_sequences.insert(key, next);
            return Ok(next);
        }
        // A load is never repeated, and may have any number of rows.
        if self.is_loading() {
            return self
                .database
                .next_value(&sequence, self.this.base.version())
                .await?
                .ok_or_else(|| ended(&sequence));
        }
        if let Some(again) = self.drawn.values.get_mut(&sequence.storage).and_then(Tape::replay) {
            return Ok(again);
        }
        self.drawn.memory.grow(VALUE_BYTES)?;
        *self.drawn.draws.get_or_insert_with(|| self.database.draws()) += 1;
        let next = self.database.next_value(&sequence, self.this.base.version()).await?;
        let next = next.ok_or_else(|| ended(&sequence))?;
        self.drawn.values.entry(sequence.storage).or_default().record(next);
        Ok(next)
    }

    /// Forgets the values of earlier tries that this one has not had yet, if others may have drawn later ones.
    /// Otherwise they are as good as new, and keeping them avoids a gap.
    pub fn discard_overtaken_values(&mut self) {
        if self.drawn.draws != Some(self.database.draws()) {
            self.drawn.values.values_mut().for_each(|tape| tape.values.truncate(tape.used));
        }
    }

    /// Sets a sequence, as `setval` does. This is a schema change, so that all gateways discard their blocks.
    pub async fn set_value(&mut self, sequence: Oid, value: i64, is_called: bool) -> Result<()> {
        let mut sequence = Sequence::clone(self.catalog().sequence(sequence)?);
        let Sequence { name, min, max, .. } = &sequence;
        if !(*min..=*max).contains(&value) {
            bail!(
                NUMERIC_VALUE_OUT_OF_RANGE,
                "setval: value {value} is out of bounds for sequence \"{name}\" ({min}..{max})"
            );
        }
        if !self.is_new(&sequence) {
            self.delete(keys::sequence(sequence.storage))?;
        }
        (sequence.storage, sequence.first) = (self.new_ids(1).await?, value);
        if is_called {
            self.this.new_sequences.insert((sequence.id, sequence.storage), value);
        }
        self.put_object(Object::Sequence(Arc::new(sequence)))
    }

    /// Returns the last value that a sequence has handed out or reserved, if any.
    pub async fn last_value(&mut self, sequence: Oid) -> Result<Option<i64>> {
        let sequence = self.catalog().sequence(sequence)?.clone();
        if self.is_new(&sequence) {
            return Ok(self.this.new_sequences.get(&(sequence.id, sequence.storage)).copied());
        }
        self.database.last_value(&sequence).await
    }

    fn is_new(&self, sequence: &Sequence) -> bool {
        !self.this.base.sequence(sequence.id).is_ok_and(|committed| committed.storage == sequence.storage)
    }

    pub(super) fn store_new_sequences(&mut self) -> Result<()> {
        for ((id, storage), last) in self.this.new_sequences.clone() {
            if self.catalog().sequence(id).is_ok_and(|sequence| sequence.storage == storage) {
                self.put(keys::sequence(storage), encode_number(last))?;
            }
        }
        Ok(())
    }
}

fn ended(sequence: &Sequence) -> Error {
    let (which, bound) =
        if sequence.increment > 0 { ("maximum", sequence.max) } else { ("minimum", sequence.min) };
    let name = &sequence.name;
    error!(
        SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
        "nextval: reached {which} value of sequence \"{name}\" ({bound})"
    )
}

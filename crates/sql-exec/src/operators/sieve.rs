//! Decides which rows pass `DISTINCT`, `INTERSECT` or `EXCEPT`. `DISTINCT` is an `EXCEPT` with nothing on the right.
//!
//! While the counts of the keys fit into memory, each row is decided at once. After that, the counts and all further rows
//! are sorted by key and decided at the end, and those that pass are sorted back into their order.

use std::collections::BTreeMap;

use sql_ir::Var;
use sql_spill::{Allowance, Sorted, Sorter};
use sql_types::Result;

use super::Next;
use crate::context::{Context, Row, key_of, size_of_row};

/// Which rows on the left pass.
#[derive(Clone, Copy)]
pub(super) struct Rule {
    /// Whether those with a match pass, or those without.
    pub intersect: bool,
    /// Whether a key may pass more than once.
    pub all: bool,
}

impl Rule {
    /// Decides a row whose key can still be matched `count` times, and updates that.
    fn passes(self, count: &mut u64) -> bool {
        let is_matched = *count > 0;
        *count = match (self.all, self.intersect) {
            (true, _) => count.saturating_sub(1),
            // These two keep the key from passing again.
            (false, true) => 0,
            (false, false) => 1,
        };
        is_matched == self.intersect
    }
}

pub(super) struct Sieve {
    rule: Rule,
    counts: BTreeMap<Row, u64>,
    memory: Allowance,
    /// An entry without a value has a count as its stamp. Any other is a row on the left, with its number.
    sorter: Option<Sorter>,
    /// The number of those rows.
    rows: u64,
    has_left_ended: bool,
    passed: Option<Sorted>,
}

impl Sieve {
    pub fn new(rule: Rule, cx: &Context<'_>) -> Self {
        let (counts, sorter, rows, has_left_ended, passed) = Default::default();
        Self { rule, counts, memory: cx.workspace().allowance(), sorter, rows, has_left_ended, passed }
    }

    /// Counts a row on the right. All of them come before the first on the left.
    pub fn add_right(&mut self, key: Row, cx: &Context<'_>) -> Result<()> {
        match (&mut self.sorter, self.counts.get_mut(&key)) {
            (Some(sorter), _) => return sorter.push(&key_of(&key), 1, None),
            (None, Some(count)) => *count += 1,
            (None, None) => self.insert(key, 1, cx)?,
        }
        Ok(())
    }

    /// Returns whether the row on the left that is in the registers passes now. It may also pass at the end.
    pub fn add_left(&mut self, key: Row, columns: &[Var], cx: &Context<'_>) -> Result<bool> {
        if let Some(sorter) = &mut self.sorter {
            self.rows += 1;
            return sorter
                .push(&key_of(&key), self.rows, Some(cx.pack(columns, &mut Vec::new())))
                .map(|()| false);
        }
        if let Some(count) = self.counts.get_mut(&key) {
            return Ok(self.rule.passes(count));
        }
        let mut count = 0;
        let passes = self.rule.passes(&mut count);
        if count > 0 {
            self.insert(key, count, cx)?;
        }
        Ok(passes)
    }

    fn insert(&mut self, key: Row, count: u64, cx: &Context<'_>) -> Result<()> {
        let fits = self.memory.try_grow(size_of_row(&key));
        self.counts.insert(key, count);
        if !fits {
            let (sorter, counts) =
                (self.sorter.insert(Sorter::new(cx.workspace())), std::mem::take(&mut self.counts));
            let mut counts = counts.into_iter();
            cx.workspace()
                .block(|| counts.try_for_each(|(key, count)| sorter.push(&key_of(&key), count, None)))?;
            self.memory.clear();
        }
        Ok(())
    }

    pub fn has_left_ended(&self) -> bool {
        self.has_left_ended
    }

    /// Returns the next of the rows that pass at the end. Before the first, the caller has to [`Sieve::decide`].
    pub fn next_late_row(&mut self, columns: &[Var], cx: &mut Context<'_>) -> Result<Next> {
        self.has_left_ended = true;
        match &mut self.passed {
            Some(passed) => cx.restore_next(columns, passed),
            None => Ok(if self.sorter.is_some() { Next::EndOfBatch } else { Next::Done }),
        }
    }

    /// Decides the rows that have waited for the end.
    pub async fn decide(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let Some(sorter) = self.sorter.take() else { return Ok(()) };
        let (mut sorted, mut passed) = (sorter.finish()?, Sorter::new(cx.workspace()));
        let (mut last, mut count) = (Vec::new(), 0);
        while let Some(key) = sorted.key() {
            if key != last {
                key.clone_into(&mut last);
                count = 0;
            }
            match sorted.pop()? {
                Some((more, None)) => count += more,
                Some((number, row)) if self.rule.passes(&mut count) => {
                    passed.push(&number.to_be_bytes(), 0, row.as_deref())?;
                }
                _ => {}
            }
            cx.tick().await;
        }
        self.passed = Some(passed.finish()?);
        Ok(())
    }
}

//! Keeps rows in memory, by their keys. Under a join, this is a hash join.

use std::collections::BTreeMap;
use std::sync::Arc;

use sql_ir::{Materialize, Plan};
use sql_types::{Reservation, Result, Value};

use super::evaluating::Evaluating;
use super::{Loading, Next, Node, build};
use crate::context::{Context, Row, size_of_row};

/// What a statement keeps for one cache, from one run of its operator to the next.
#[derive(Default)]
pub(crate) struct CacheSlot {
    /// The values of the outer variables in the last run, if there was one.
    outer: Option<Row>,
    contents: Option<Contents>,
}

struct Contents {
    buckets: BTreeMap<Row, Arc<Vec<Row>>>,
    memory: Reservation,
}

pub(super) struct Materializing<'p> {
    plan: &'p Plan,
    cache: &'p Materialize,
    stage: Stage<'p>,
}

enum Stage<'p> {
    New,
    /// It looks for its bucket, once the cache is filled.
    Probing,
    Bucket {
        rows: Arc<Vec<Row>>,
        position: usize,
    },
    /// It reads the input itself, and evaluates the probes once they are needed.
    Through {
        input: Node<'p>,
        probe: Option<Row>,
    },
}

impl<'p> Materializing<'p> {
    pub fn new(plan: &'p Plan, cache: &'p Materialize) -> Self {
        Self { plan, cache, stage: Stage::New }
    }

    /// Empties the cache if an outer variable has changed, and chooses where this run gets its rows.
    fn start(&self, cx: &mut Context<'_>) -> Result<Stage<'p>> {
        let outer = cx.save(&self.cache.depends);
        let slot = &mut cx.shared.caches[self.cache.slot];
        let is_same = |last: &Row| last.iter().zip(&outer).all(|(last, now)| last.is_identical(now));
        if slot.outer.as_ref().is_some_and(is_same) {
            return Ok(Stage::Probing);
        }
        *slot = CacheSlot { outer: Some(outer), contents: None };
        Ok(match self.cache.lazy {
            true => Stage::Through { input: build(self.plan, &self.cache.input)?, probe: None },
            false => Stage::Probing,
        })
    }
}

impl Evaluating for Materializing<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let cache = self.cache;
        loop {
            self.stage = match &mut self.stage {
                Stage::New => self.start(cx)?,
                Stage::Probing => {
                    let Some(contents) = &cx.shared.caches[cache.slot].contents else {
                        return Ok(Next::EndOfBatch);
                    };
                    // Without rows, a condition is never tested, and so cannot fail.
                    if contents.buckets.is_empty() {
                        return Ok(Next::Done);
                    }
                    let probe = cx.eval_all(&cache.probes).await?;
                    let contents = cx.shared.caches[cache.slot].contents.as_ref();
                    match contents.and_then(|contents| contents.buckets.get(&probe)) {
                        Some(rows) => Stage::Bucket { rows: rows.clone(), position: 0 },
                        None => return Ok(Next::Done),
                    }
                }
                Stage::Bucket { rows, position } => {
                    let Some(row) = rows.get(*position) else { return Ok(Next::Done) };
                    cx.restore(&cache.columns, row.iter().cloned());
                    *position += 1;
                    return Ok(Next::Row);
                }
                Stage::Through { input, probe } => {
                    while pull!(*input, cx) {
                        let key = cx.eval_all(&cache.keys).await?;
                        if probe.is_none() {
                            *probe = Some(cx.eval_all(&cache.probes).await?);
                        }
                        if probe.as_ref() == Some(&key) && !key.iter().any(Value::is_null) {
                            return Ok(Next::Row);
                        }
                    }
                    return Ok(Next::Done);
                }
            };
        }
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        match &mut self.stage {
            Stage::Through { input, .. } => input.next_batch(cx),
            _ => Box::pin(fill(self.cache, cx)),
        }
    }

    fn rewind(&mut self) {
        self.stage = Stage::New;
    }
}

async fn fill(cache: &Materialize, cx: &mut Context<'_>) -> Result<()> {
    let mut contents = Contents { buckets: BTreeMap::new(), memory: cx.budget.reserve() };
    let mut input = build(cx.plan, &cache.input)?;
    while cx.next(&mut *input).await? {
        let key = cx.eval_all(&cache.keys).await?;
        if !key.iter().any(Value::is_null) {
            let (row, key_size) = (cx.save(&cache.columns), size_of_row(&key) + 96);
            let rows = Arc::make_mut(contents.buckets.entry(key).or_default());
            contents.memory.grow(size_of_row(&row) + if rows.is_empty() { key_size } else { 0 })?;
            rows.push(row);
        }
    }
    cx.shared.caches[cache.slot].contents = Some(contents);
    Ok(())
}

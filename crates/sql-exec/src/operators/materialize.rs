//! Keeps rows by their keys. Under a join, this is a hash join.

use sql_ir::{Materialize, Plan};
use sql_spill::Run;
use sql_types::{Result, Value};

use super::evaluating::Evaluating;
use super::hash_table::{Bucket, Builder, HashTable};
use super::{Loading, Next, Node, build};
use crate::context::{Context, Row};

/// What a statement keeps for one cache, from one run of its operator to the next.
#[derive(Default)]
pub(crate) struct CacheSlot {
    /// The values of the outer variables in the last run, if there was one.
    outer: Option<Row>,
    table: Option<HashTable>,
    /// The rows for the next run, if the join above has already found them.
    offered: Option<Bucket>,
}

impl CacheSlot {
    /// Returns the run with its rows, if they have spilled.
    pub(super) fn run(&self) -> Option<&Run> {
        self.table.as_ref()?.run()
    }

    pub(super) fn offer(&mut self, bucket: Bucket) {
        self.offered = Some(bucket);
    }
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
    Bucket(Bucket),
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
        if let Some(bucket) = cx.shared.caches[self.cache.slot].offered.take() {
            return Ok(Stage::Bucket(bucket));
        }
        let outer = cx.save(&self.cache.depends);
        let slot = &mut cx.shared.caches[self.cache.slot];
        let is_same = |last: &Row| last.iter().zip(&outer).all(|(last, now)| last.is_identical(now));
        if slot.outer.as_ref().is_some_and(is_same) {
            return Ok(Stage::Probing);
        }
        *slot = CacheSlot { outer: Some(outer), table: None, offered: None };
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
                    match &cx.shared.caches[cache.slot].table {
                        None => return Ok(Next::EndOfBatch),
                        // Without rows, a condition is never tested, and so cannot fail.
                        Some(table) if table.is_empty() => return Ok(Next::Done),
                        Some(_) => {}
                    }
                    let probe = cx.eval_all(&cache.probes).await?;
                    let table = cx.shared.caches[cache.slot].table.as_ref();
                    Stage::Bucket(table.map_or(Ok(Bucket::Empty), |table| table.find(&probe, cx))?)
                }
                Stage::Bucket(bucket) => {
                    return Ok(if bucket.next(&cache.columns, None, cx)? { Next::Row } else { Next::Done });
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
    let (mut table, mut input) = (Builder::new(cx.workspace()), build(cx.plan, &cache.input)?);
    while cx.next(&mut *input).await? {
        table.add(cx.eval_all(&cache.keys).await?, cx.save(&cache.columns))?;
    }
    cx.shared.caches[cache.slot].table = Some(table.finish()?);
    Ok(())
}

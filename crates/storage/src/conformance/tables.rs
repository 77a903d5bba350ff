//! The suite for moving a range between engines: tables are cut from a view, staged and adopted.

use bytes::Bytes;
use keys::Timestamp;

use super::engine::{EngineHarness, Map, content};
use super::{Failure, Rng, expect, unexpected};
use crate::engine::{Batch, Engine, Span, View};
use crate::table::{self, Cut, behind};

/// Moves a span from one engine to another, both created by `make`, `rounds` times.
///
/// # Errors
/// The engines violate their contracts.
pub fn tables<H: EngineHarness>(make: impl Fn() -> H, seed: u64, rounds: usize) -> Result<(), Failure> {
    let mut rng = Rng::new(seed);
    for round in 1..=rounds {
        let done = carry(&mut make(), &mut make(), &mut rng);
        done.map_err(|detail| Failure { suite: "tables", seed, operation: round, detail })?;
    }
    Ok(())
}

fn carry<H: EngineHarness>(from: &mut H, to: &mut H, rng: &mut Rng) -> Result<(), String> {
    let sender = unexpected("opening", from.open())?;
    let span = Span { start: vec![2], end: vec![9] };
    let mut expected = Map::new();
    for _ in 0..1 + rng.below(12) {
        let mut batch = Batch::default();
        for _ in 0..rng.below(80) {
            let key = vec![u8::try_from(rng.below(11)).unwrap_or(0), rng.below(250) as u8];
            let value = Bytes::from(rng.bytes(40));
            if span.contains(&key) {
                expected.insert(Bytes::copy_from_slice(&key), value.clone());
            }
            batch.put(key, value);
        }
        unexpected("a write", sender.write(batch))?;
    }
    let table_bytes = 1 + rng.below(4_000) as u64;
    let view = sender.view();
    unexpected("a removal", sender.remove(std::slice::from_ref(&span)))?;
    let tables = cut_all(&view, &span, table_bytes)?;

    let mut start = span.start.clone();
    for table in &tables {
        let receiver = unexpected("opening", to.open())?;
        let staging = unexpected("opening a staging area", receiver.staging("1-a"))?;
        let next = behind(&table.last);
        let covered = Span { start: std::mem::replace(&mut start, next.clone()), end: next };
        let mut entries = table.content.entries();
        unexpected("staging a table", staging.ingest(&[covered], &mut entries))?;
        drop((staging, receiver));
        if rng.once_in(4) {
            to.crash(&mut |bound| rng.below(bound));
        }
    }
    let receiver = unexpected("opening", to.open())?;
    expect("the contents before the adoption", &content(&receiver.view())?, &Map::new())?;
    let staging = unexpected("opening a staging area", receiver.staging("1-a"))?;
    unexpected("an adoption", receiver.adopt(std::slice::from_ref(&span), &staging))?;
    drop((staging, receiver));
    to.crash(&mut |bound| rng.below(bound));
    let receiver = unexpected("opening", to.open())?;
    expect("the adopted contents after a crash", &content(&receiver.view())?, &expected)?;
    expect("the tables of the copy", &cut_all(&receiver.view(), &span, table_bytes)?, &tables)
}

fn cut_all<V: View>(view: &V, span: &Span, table_bytes: u64) -> Result<Vec<Cut>, String> {
    let (mut rest, mut tables) = (span.clone(), Vec::new());
    while let Some(table) =
        unexpected("cutting a table", table::cut(view, &rest, Timestamp::ZERO, table_bytes))?
    {
        rest.start = behind(&table.last);
        tables.push(table);
    }
    Ok(tables)
}

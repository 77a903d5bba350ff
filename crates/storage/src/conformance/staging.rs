//! Checks of staging areas, which are separate from their engine until it adopts them.

use super::engine::{Map, Model, PREFIX, content, random_spans, walk};
use super::ingest::ingest;
use super::{Rng, expect, unexpected};
use crate::engine::{Engine, EngineError, Span};

const NAMES: [&str; 3] = ["0", "7e-1", "7e-10"];

/// Opens a staging area, ingests into it and adopts it, or discards it.
pub(super) fn stage<E: Engine>(rng: &mut Rng, engine: &E, model: &mut Model) -> Result<(), String> {
    let name = NAMES[rng.below(NAMES.len())];
    if rng.once_in(5) {
        unexpected("discarding a staging area", engine.discard_staging(name))?;
        model.staged.remove(name);
    } else {
        let area = unexpected("opening a staging area", engine.staging(name))?;
        let mut staged = model.staged.remove(name).unwrap_or_default();
        expect(&format!("the contents of staging area {name}"), &content(&area.view())?, staged.last())?;
        let (view, before) = (area.view(), staged.last().clone());
        for _ in 0..rng.below(4) {
            ingest(rng, &area, &mut staged)?;
        }
        walk(rng, &area.view(), staged.last())?;
        expect("the contents of an earlier view of a staging area", &content(&view)?, &before)?;
        if rng.once_in(2) {
            adopt(rng, engine, model, &area, staged.last())?;
            expect("the contents of an adopted staging area", &content(&area.view())?, staged.last())?;
        }
        model.staged.insert(name, staged);
    }
    expect("the contents beside staging areas", &content(&engine.view())?, model.last())?;
    let names: Vec<_> = model.staged.keys().map(ToString::to_string).collect();
    expect("the staging areas", &unexpected("listing the staging areas", engine.stagings())?, &names)?;
    match engine.staging("../7e") {
        Err(EngineError::Refused { .. }) => Ok(()),
        other => Err(format!("a staging area outside of its folder returned {:?}", other.err())),
    }
}

/// Adopts a staging area, whose entries may not fit into the spans.
fn adopt<E: Engine>(
    rng: &mut Rng,
    engine: &E,
    model: &mut Model,
    area: &E,
    staged: &Map,
) -> Result<(), String> {
    let mut spans = vec![Span { start: vec![PREFIX], end: vec![PREFIX + 1] }];
    if rng.once_in(4) {
        spans = random_spans(rng);
    }
    if rng.once_in(2) {
        unexpected("a removal", engine.remove(&spans))?;
        model.remove(&spans);
    }
    if rng.once_in(8) {
        spans.reverse();
    }
    let within = |key: &[u8]| spans.iter().any(|span| span.contains(key));
    let fits = Span::are_ordered(&spans)
        && staged.keys().all(|key| within(key))
        && !model.last().keys().any(|key| within(key));
    match engine.adopt(&spans, area) {
        Ok(()) if fits => {
            let entries: Vec<_> = staged.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
            model.ingest(&entries);
        }
        Err(EngineError::Refused { .. }) if !fits => {}
        other => return Err(format!("adopting {} entries into {spans:?} returned {other:?}", staged.len())),
    }
    expect("the contents after an adoption", &content(&engine.view())?, model.last())
}

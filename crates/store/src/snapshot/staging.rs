//! The staging area of a snapshot that is being received, and the remains of an earlier one.

use std::collections::BTreeSet;

use keys::Timestamp;
use raft::RangeId;
use storage::engine::{Engine, EngineError, Span, View};
use storage::table::{self, Content};

use super::Settings;
use super::head::{Head, staging_prefix};
use crate::mutant::{Mutant, planted};
use crate::range::gc::threshold_in;

/// The maximum amount of own data to compare with a table, as a multiple of the table's size. Between the same keys, an
/// old copy of the range may have far more data.
const COMPARED: u64 = 3;

/// Tables on their way into a staging area.
pub(super) struct Staging<E> {
    area: E,
    /// The area of an earlier snapshot, which may contain some of the same data.
    earlier: Option<E>,
    /// Consecutive tables that are not staged yet.
    pending: Vec<Content>,
    pub(super) pending_bytes: u64,
    /// The keys that `pending` covers.
    span: Option<Span>,
    /// Whether `pending` holds range-local state.
    is_local: bool,
    /// Whether the area had data when it was opened.
    is_resumed: bool,
    /// The GC threshold of this node's copy of the range. The sender leaves out at least the garbage below it.
    threshold: Timestamp,
}

/// What the area already has of a table.
pub(super) enum Staged {
    Nothing,
    Whole,
    /// Something else: the area is damaged.
    Other,
}

impl<E: Engine> Staging<E> {
    /// Opens the area for a snapshot. Of other areas for the same range, the largest is kept as a source of data.
    pub(super) fn open(engine: &E, head: &Head) -> Result<Self, EngineError> {
        let mut own = head.staging();
        let others = names(engine, head.range)?;
        if planted(Mutant::StagingMixed)
            && let Some(other) = others.first()
        {
            own.clone_from(other);
        }
        let mut earlier: Option<(u64, E, String)> = None;
        for name in others.into_iter().filter(|name| *name != own) {
            let area = open(engine, &name)?;
            let bytes = area.estimate(&[everything()])?.stored_bytes;
            let largest = earlier.as_ref().is_none_or(|(largest, ..)| bytes > *largest);
            let smaller =
                if largest { earlier.replace((bytes, area, name)) } else { Some((bytes, area, name)) };
            if let Some((_, area, name)) = smaller {
                drop(area);
                engine.discard_staging(&name)?;
            }
        }
        let area = open(engine, &own)?;
        let is_resumed = match table::read(&area.view().in_passing(), &everything(), Timestamp::ZERO, 1) {
            Ok(first) => first.is_some(),
            Err(EngineError::Corruption { .. }) => true,
            Err(error) => return Err(error),
        };
        Ok(Self {
            area,
            earlier: earlier.map(|(_, area, _)| area),
            pending: Vec::new(),
            pending_bytes: 0,
            span: None,
            is_local: true,
            is_resumed,
            // A damaged copy is a reason for a snapshot, and hashes decide what is used of it.
            threshold: threshold_in(&engine.view(), head.range).unwrap_or_default(),
        })
    }

    /// Returns the size of what has already arrived. It takes up space that is needed for the snapshot anyway.
    pub(super) fn reusable_bytes(&self) -> Result<u64, EngineError> {
        let areas = self.earlier.iter().chain([&self.area]);
        areas.map(|area| Ok(area.estimate(&[everything()])?.stored_bytes)).sum()
    }

    /// Returns what the area already has of the table with this content hash in `span`.
    pub(super) fn find(
        &self,
        span: &Span,
        bytes: u64,
        is_same: impl Fn(&Content) -> bool,
    ) -> Result<Staged, EngineError> {
        if !self.is_resumed {
            return Ok(Staged::Nothing);
        }
        match read(&self.area, span, Timestamp::ZERO, bytes) {
            Ok(None) => Ok(Staged::Nothing),
            Ok(Some(content)) if is_same(&content) || planted(Mutant::StagingMixed) => Ok(Staged::Whole),
            Ok(Some(_)) | Err(EngineError::Corruption { .. }) => Ok(Staged::Other),
            Err(error) => Err(error),
        }
    }

    /// Returns the data that this node already has in `span`, from an earlier transfer and in its copy of the range.
    /// Leaves out damaged data, because the sender has the same data undamaged.
    pub(super) fn own(&self, engine: &E, span: &Span, bytes: u64) -> Result<Vec<Content>, EngineError> {
        let mut own = Vec::new();
        for source in self.earlier.iter().chain([engine]) {
            match read(source, span, self.threshold, bytes) {
                Ok(content) => own.extend(content),
                Err(EngineError::Corruption { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(own)
    }

    /// Adds the next table, which covers `span`. Returns how many bytes were written.
    pub(super) fn add(
        &mut self,
        content: Content,
        span: Span,
        is_local: bool,
        settings: &Settings,
    ) -> Result<u64, EngineError> {
        // No file has both range-local state and user keys, or spans a table that was staged earlier.
        let continues = self.span.as_ref().is_none_or(|pending| pending.end == span.start);
        let mut written = if continues && is_local == self.is_local { 0 } else { self.flush()? };
        self.is_local = is_local;
        self.pending_bytes += content.size();
        self.pending.push(content);
        match &mut self.span {
            Some(pending) => pending.end = span.end,
            none => *none = Some(span),
        }
        if self.pending_bytes >= settings.staged_bytes {
            written += self.flush()?;
        }
        Ok(written)
    }

    /// Makes all added tables durable. Returns how many bytes were written.
    pub(super) fn flush(&mut self) -> Result<u64, EngineError> {
        let Some(span) = self.span.take() else { return Ok(0) };
        let mut entries = self.pending.iter().flat_map(Content::entries);
        let end = span.end.clone();
        self.area.ingest(&[span], &mut entries)?;
        if let Some(earlier) = &self.earlier {
            earlier.release(&end)?;
        }
        self.pending.clear();
        Ok(std::mem::take(&mut self.pending_bytes))
    }
}

fn everything() -> Span {
    Span { start: Vec::new(), end: vec![0xff] }
}

/// Opens an area. One that is damaged is replaced by an empty one, because its data can be fetched again.
fn open<E: Engine>(engine: &E, name: &str) -> Result<E, EngineError> {
    match engine.staging(name) {
        Err(EngineError::Corruption { .. }) => {
            engine.discard_staging(name)?;
            engine.staging(name)
        }
        opened => opened,
    }
}

/// Reads what `engine` has in `span`, without the garbage below `threshold`, up to a multiple of `bytes`.
fn read<E: Engine>(
    engine: &E,
    span: &Span,
    threshold: Timestamp,
    bytes: u64,
) -> Result<Option<Content>, EngineError> {
    table::read(&engine.view().in_passing(), span, threshold, bytes.saturating_mul(COMPARED))
}

/// Returns the names of all staging areas for a range.
pub(super) fn names<E: Engine>(engine: &E, range: RangeId) -> Result<Vec<String>, EngineError> {
    let (prefix, mut names) = (staging_prefix(range), engine.stagings()?);
    names.retain(|name| name.starts_with(&prefix));
    Ok(names)
}

/// Returns the ranges that have staging areas.
///
/// # Errors
/// Any error is fatal: the process must stop.
pub fn staged_ranges<E: Engine>(engine: &E) -> Result<BTreeSet<RangeId>, EngineError> {
    let range = |name: String| u64::from_str_radix(name.split('-').next()?, 16).ok().map(RangeId);
    Ok(engine.stagings()?.into_iter().filter_map(range).collect())
}

//! Staging areas, each with a database of its own in `staged/NAME`. The main database adopts its files by linking them,
//! or else by copying them.
//!
//! RocksDB can only ingest a file that no database has written or rewritten itself, so a staging area never compacts.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rocksdb::Options;
use storage::engine::{Engine, EngineError, Span};

use super::filter::Filtering;
use super::ingest::{Files, refused};
use super::{RocksEngine, RocksView, Shared, is_empty};
use crate::database::Database;
use crate::disk::{Cause, create_folder, free_bytes, sync_folder};
use crate::pieces::{MERGED_FILES, SPARE_FILES};
use crate::tables::{LEVELS, Table};

/// How many files are adopted in one step. All of them may end up in the youngest level.
const AT_ONCE: usize = SPARE_FILES as usize;

/// The extension of an area that is being deleted. No name of an area has one.
const DISCARDED: &str = "discarded";
/// The size of a memtable in bytes: RocksDB's minimum, because everything is ingested.
const MEMTABLE: usize = 64 << 10;
/// The maximum number of files that an area keeps open. The main database keeps all of its files open.
const OPEN_FILES: i32 = 64;

/// Creates the folder for staging areas, and finishes deletions that a crash has interrupted.
pub(super) fn clean_up(staged: &Path) -> io::Result<()> {
    create_folder(staged)?;
    for area in fs::read_dir(staged)? {
        let area = area?.path();
        if area.extension() == Some(OsStr::new(DISCARDED)) {
            fs::remove_dir_all(area)?;
        }
    }
    Ok(())
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'))
}

fn folder(engine: &RocksEngine, name: &str) -> Result<PathBuf, EngineError> {
    if !is_name(name) {
        return Err(refused("the name of a staging area is not allowed"));
    }
    Ok(engine.shared.staged.join(name))
}

/// Implements [`Engine::staging`].
pub(super) fn open(engine: &RocksEngine, name: &str) -> Result<RocksEngine, EngineError> {
    let (folder, shared) = (folder(engine, name)?, &engine.shared);
    shared.failed.check()?;
    // A damaged area can be replaced, so the main database does not stop because of it.
    let opened = Database::open_idle(&folder, options(&shared.options)).and_then(|database| {
        let (options, filtering) = (shared.options.clone(), Filtering::default());
        RocksEngine::new(&folder, &shared.settings, options, database, filtering, |_| shared.has_hard_links)
    });
    opened.map_err(|cause| cause.of_engine("open a staging area"))
}

/// Returns the options of a staging area. It shares the block cache of the main database.
fn options(main: &Options) -> Options {
    let mut options = main.clone();
    options.set_disable_auto_compactions(true);
    options.set_write_buffer_size(MEMTABLE);
    options.set_max_open_files(OPEN_FILES);
    options
}

/// Returns the names of all areas in the folder `staged`, sorted.
pub(super) fn names(staged: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for area in fs::read_dir(staged)? {
        names.extend(area?.file_name().into_string().ok().filter(|name| is_name(name)));
    }
    names.sort();
    Ok(names)
}

/// Implements [`Engine::discard_staging`].
pub(super) fn discard(engine: &RocksEngine, name: &str) -> Result<(), EngineError> {
    let folder = folder(engine, name)?;
    engine.change("discard a staging area", |shared| {
        // After a crash, part of an area would look like a damaged one.
        let discarded = folder.with_extension(DISCARDED);
        match fs::rename(&folder, &discarded) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            renamed => renamed?,
        }
        sync_folder(&shared.staged)?;
        Ok(fs::remove_dir_all(discarded)?)
    })
}

/// Implements [`Engine::release`]. Deletes whole files.
pub(super) fn release(engine: &RocksEngine, end: &[u8]) -> Result<(), EngineError> {
    engine
        .change("delete staged files", |shared| Ok(shared.database.db.delete_file_in_range(&[][..], end)?))
}

/// Implements [`Engine::adopt`]. RocksDB verifies only the metadata and two blocks of each file here. Reads verify the
/// others later, because reading everything now would take seconds per gigabyte.
pub(super) fn adopt(engine: &RocksEngine, spans: &[Span], staging: &RocksEngine) -> Result<(), EngineError> {
    let mut files = Files::new(engine, spans)?;
    let db = &staging.shared.database.db;
    let tables = Table::all_of(db).map_err(|cause| cause.of_engine("list staged files"))?;
    let last = tables.iter().map(|table| &table.last[..]).max().unwrap_or_default();
    if !is_covered(&staging.view(), spans, [last, &[0]].concat())? {
        return Err(refused("a staged entry is outside of the spans"));
    }
    if tables.is_empty() {
        return files.ingest();
    }
    for step in tables.chunks(AT_ONCE) {
        make_room(engine, spans)?;
        engine.change("compact the tables above adopted files", |shared| clear_above(shared, step))?;
        step.iter().try_for_each(|table| files.add(&db.path().join(&table.name)))?;
        files.ingest()?;
    }
    Ok(())
}

/// Compacts the tables that reach across the place of the `incoming` ones, if too much would end up below them. Later, that
/// would rewrite all of it at once, which can take more than the reserve.
fn clear_above(shared: &Shared, incoming: &[Table]) -> Result<(), Cause> {
    // Each round clears one level, but may leave a part of its table in the next.
    for _ in 0..2 * LEVELS {
        let tables = shared.database.tables()?;
        let limit = shared.settings.pieces().compaction() as u64;
        let Some(table) = tables.burdened_by(incoming, limit) else { break };
        if !compaction_fits(shared)? {
            break;
        }
        // A single key is enough to select the table, and selects little in the levels below.
        shared.compact(&[Span { start: table.first.clone(), end: [&table.first[..], &[0]].concat() }])?;
    }
    Ok(())
}

/// Compacts the youngest level if it is filling up. Adopted files end up there if tables of other ranges reach across
/// their span, and the store refuses writes when that level has too many files.
fn make_room(engine: &RocksEngine, spans: &[Span]) -> Result<(), EngineError> {
    if engine.gauge().levels().youngest_files < MERGED_FILES {
        return Ok(());
    }
    engine.change("compact adopted files", |shared| {
        if compaction_fits(shared)? { shared.compact(spans) } else { Ok(()) }
    })
}

/// A compaction that fills the disk would end the process, and the next one too.
fn compaction_fits(shared: &Shared) -> Result<bool, Cause> {
    Ok(free_bytes(&shared.incoming)? >= shared.database.tables()?.largest_compaction())
}

/// Returns whether `spans`, which are in order, contain all entries of a view. These are before `end`.
fn is_covered(view: &RocksView, spans: &[Span], end: Vec<u8>) -> Result<bool, EngineError> {
    let after = Span { start: end.clone(), end };
    let mut start = Vec::new();
    for next in spans.iter().filter(|span| !span.is_empty()).chain([&after]) {
        if !is_empty(view, &Span { start, end: next.start.clone() })? {
            return Ok(false);
        }
        start = next.end.clone();
    }
    Ok(true)
}

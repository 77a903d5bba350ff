//! Rebuilds the index from the segments.
//!
//! Each record is written after the one before it was synced, so a loss of power can only tear the last one. A record
//! that cannot be read is damaged if a later one exists, or if the mark says that it was durable. No segment is changed
//! before all of them have been verified.

use std::io::Read;
use std::os::unix::fs::FileExt;

use super::files::{Folder, Segment};
use super::record::Cursor;
use super::tail::Tail;
use super::{State, change};
use crate::disk::{Cause, Mark, sync_folder};

/// What was found in a segment.
struct Replayed {
    tail: Tail,
    content: Vec<u8>,
    /// Where its last intact record begins.
    last: Cursor,
}

/// Returns the state with all segments but the newest, that segment, and the mark.
pub(super) fn recover(folder: &Folder) -> Result<(State, Tail, Mark), Cause> {
    let lost = |what: &str| Cause::Corruption(format!("{} has lost {what}", folder.path().display()));
    let numbers = if folder.path().try_exists()? { folder.numbers()? } else { Vec::new() };
    // A crash can undo the deletion of a segment, and leave a gap after it. If more is lost, entries are missing below.
    let mut runs = numbers.chunk_by(|one, next| next - one == 1);
    let (first, later) =
        runs.next_back().and_then(<[u32]>::split_first).ok_or_else(|| lost("its segments"))?;
    let (mark, durable) = Mark::open(&folder.mark())?;
    let durable = durable.ok_or_else(|| lost("its mark"))?;

    let mut state = State::default();
    let mut newest = replay(folder, *first, None, &mut state)?;
    for number in later {
        let Tail { file, cursor, .. } = newest.tail;
        state.segments.insert(cursor.segment, Segment { file, bytes: cursor.offset });
        newest = replay(folder, *number, Some(cursor), &mut state)?;
    }
    let Replayed { mut tail, content, last } = newest;
    let end = tail.cursor;
    if end.is_followed(&content) {
        return Err(damaged(folder, end, "a later write follows"));
    }
    if end.position() < durable {
        return Err(damaged(folder, end, "what is missing was durable"));
    }
    if let Some((range, index)) = state.index.missing() {
        return Err(lost(&format!("the segment with entry {index} of range {range}")));
    }

    if end.position() > durable {
        // If its sync has failed, the last record may be in the page cache for good, and only there.
        tail.file.write_all_at(&content[last.offset as usize..end.offset as usize], last.offset.into())?;
    }
    tail.shorten(end.offset as usize)?;
    tail.file.sync_all()?;
    folder.delete_next()?;
    runs.flatten().try_for_each(|number| folder.delete(*number))?;
    sync_folder(folder.path())?;
    mark.set(end.position())?;
    mark.sync()?;
    Ok((state, tail, mark))
}

/// Applies the intact records of a segment. `previous` is the end of the segment before it, unless it is the oldest.
fn replay(
    folder: &Folder,
    number: u32,
    previous: Option<Cursor>,
    state: &mut State,
) -> Result<Replayed, Cause> {
    let (mut file, mut content) = (folder.open(number)?, Vec::new());
    file.read_to_end(&mut content)?;
    let no_checkpoint =
        || Cause::Corruption(format!("{} has no checkpoint", folder.segment(number).display()));
    let mut last = Cursor::first(number, content.first_chunk().ok_or_else(no_checkpoint)?);
    let (checkpoint, mut cursor) = last.decode(&content).ok_or_else(no_checkpoint)?;
    match previous {
        None => state.index.apply(change::decode(last, checkpoint)?)?,
        Some(end) if end.next_segment()?.1 == last => {}
        Some(end) => return Err(damaged(folder, end, "the next segment does not begin there")),
    }
    let checkpoint_bytes = cursor.offset as usize;
    while let Some((body, end)) = cursor.decode(&content) {
        state.index.apply(change::decode(cursor, body)?)?;
        (last, cursor) = (cursor, end);
    }
    Ok(Replayed { tail: Tail { file, cursor, checkpoint_bytes, file_bytes: content.len() }, content, last })
}

fn damaged(folder: &Folder, at: Cursor, why: &str) -> Cause {
    let path = folder.segment(at.segment);
    Cause::Corruption(format!("{} cannot be read from byte {} on, and {why}", path.display(), at.offset))
}

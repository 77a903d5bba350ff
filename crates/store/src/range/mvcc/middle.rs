//! Finds the key that halves the data of a range, by bisecting the engine's estimates.

use bytes::Bytes;
use storage::engine::{Cursor, Engine, Span, View};
use storage::key::{decode_version, version_prefix};

use crate::range::StateError;

/// The maximum number of keys that are tried.
const TRIES: usize = 24;

/// Returns a key near the middle of `span`. `None` if a half would be almost empty.
pub(crate) fn middle_key<E: Engine>(engine: &E, span: &Span) -> Result<Option<Bytes>, StateError> {
    let total = engine.estimate(std::slice::from_ref(span))?.stored_bytes;
    let view = engine.view().in_passing();
    let mut cursor = view.cursor(span);
    cursor.seek(&span.start)?;
    let Some(mut low) = key_at(&cursor)? else { return Ok(None) };
    cursor.seek_before(&span.end)?;
    let mut high = key_at(&cursor)?.unwrap_or_default();
    let (mut best, mut smaller_half) = (None, total / 8);
    for _ in 0..TRIES {
        if low >= high || smaller_half >= total / 5 * 2 {
            break;
        }
        // Both ends are always existing keys, which skips long common prefixes.
        let guess = version_prefix(&between(&low, &high));
        cursor.seek(&guess)?;
        let Some(key) = key_at(&cursor)? else { break };
        let below =
            engine.estimate(&[Span { start: span.start.clone(), end: version_prefix(&key) }])?.stored_bytes;
        let above = total.saturating_sub(below);
        if below.min(above) > smaller_half {
            (best, smaller_half) = (Some(key.clone()), below.min(above));
        }
        if below < above {
            low = key;
        } else {
            cursor.seek_before(&guess)?;
            high = key_at(&cursor)?.unwrap_or_default();
        }
    }
    Ok(best)
}

fn key_at(cursor: &impl Cursor) -> Result<Option<Bytes>, StateError> {
    let Some((key, _)) = cursor.entry() else { return Ok(None) };
    Ok(Some(Bytes::copy_from_slice(decode_version(key, &mut Vec::new())?.0)))
}

/// Returns a key that is above `low`, but not above `high`.
fn between(low: &[u8], high: &[u8]) -> Vec<u8> {
    let common = low.iter().zip(high).take_while(|(low, high)| low == high).count();
    let (from, to) = (low.get(common).copied().unwrap_or(0), high[common]);
    [&high[..common], &[from + (to - from).div_ceil(2)]].concat()
}

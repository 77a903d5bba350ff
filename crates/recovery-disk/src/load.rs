//! Adds the rows of a backup to an engine that no store runs on. So nothing is swept, no version is sought before the next
//! flush, and rows may come in any order.

use keys::Timestamp;
use proto::admin::v1::{FoundingPlan, KeySpan};
use proto::backup::v1::Row;
use recovery::{Digest, plan};
use storage::engine::{Batch, Cursor, Engine, View};
use storage::key::{decode_value, decode_version, encode_value, user_span, version};
use store::range::StateError;

use crate::Error;

/// Adds versions to the ranges of the node `me`. Loading one again changes nothing.
///
/// # Errors
/// The disk has failed, or a row does not fit the plan.
pub fn load<E: Engine>(engine: &E, plan: &FoundingPlan, me: u64, rows: &[Row]) -> Result<(), Error> {
    let mut batch = Batch { changes: Vec::with_capacity(rows.len()) };
    for row in rows {
        if row.key.is_empty() || !plan::voters_at(plan, &row.key).contains(&me) {
            return Err(Error::Row("has a key that belongs to no range of this node"));
        }
        if !(1..plan.opening).contains(&row.version) {
            return Err(Error::Row("has a version that is not below the opening of the cluster"));
        }
        if row.ttl_millis > 0 {
            return Err(Error::Row("has a TTL, but leases are not restored"));
        }
        batch.put(version(&row.key, Timestamp(row.version)), encode_value(row.value.as_deref()));
    }
    Ok(engine.write(batch)?)
}

/// Returns the digest of all versions of some keys.
///
/// # Errors
/// They cannot be read.
pub fn digest<E: Engine>(engine: &E, keys: &KeySpan) -> Result<Digest, StateError> {
    let (view, span) = (engine.view().in_passing(), user_span(&keys.start, &keys.end));
    let (mut cursor, mut digest, mut buffer) = (view.cursor(&span), Digest::default(), Vec::new());
    cursor.seek(&span.start)?;
    while let Some((key, value)) = cursor.entry() {
        let (key, version) = decode_version(key, &mut buffer)?;
        digest += Digest::of(key, version.0, decode_value(value)?);
        cursor.next()?;
    }
    Ok(digest)
}

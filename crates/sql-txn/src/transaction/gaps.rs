//! Finds out with one scan that many new keys are absent. They often lie in one gap between the stored keys, such as that
//! at the end of a table, or in an empty table.

use std::collections::BTreeMap;

use bytes::Bytes;
use sql_catalog::keys;
use sql_types::Result;

use super::{Mark, Transaction};
use crate::span::after;
use crate::{Page, Span};

/// For fewer keys of one index, a scan that may be in vain is not worth its round trip.
const MANY_KEYS: usize = 32;
/// The scan gives up after this many stored keys.
const STORED_KEYS: usize = 4;

impl Transaction {
    /// Notes in `found` whether some of these sorted keys exist, and returns the others.
    pub(super) async fn scan_gaps(
        &mut self,
        keys: Vec<Bytes>,
        found: &mut BTreeMap<Bytes, bool>,
    ) -> Result<Vec<Bytes>> {
        if keys.len() < 2 {
            return Ok(keys);
        }
        let (limits, mut unknown) = (self.database.limits(), Vec::new());
        for mut run in keys.chunk_by(|a, b| keys::storage_prefix_of(a) == keys::storage_prefix_of(b)) {
            if run.len() >= MANY_KEYS.min(limits.operations) {
                let span =
                    Span { start: run[0].clone(), end: after(&run[run.len() - 1]) }.fit(limits.key_bytes);
                let Page { rows, rest } =
                    Box::pin(self.scan_stored(span, false, STORED_KEYS, Mark::LATEST)).await?;
                let covered;
                (covered, run) = run
                    .split_at(run.partition_point(|key| rest.as_ref().is_none_or(|rest| *key < rest.start)));
                found.extend(
                    covered.iter().map(|key| (key.clone(), rows.iter().any(|(stored, _)| stored == key))),
                );
            }
            unknown.extend_from_slice(run);
        }
        Ok(unknown)
    }
}

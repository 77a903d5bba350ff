//! Reads a range of keys: filters, order, limit and count.

use std::cmp::Ordering;
use std::ops::ControlFlow;

use bytes::Bytes;

use super::Failure;
use super::keyspace::{Keyspace, Rows};
use super::tables::Indexed;
use crate::command::etcd::{
    Error, KeyValue, Metadata, Range, RangeResult, Revision, Revisions, Sort, SortTarget,
};
use crate::storage::engine::View;

/// Returns the revision that a read asks for, or `None` for the latest.
pub(super) fn asked_revision(range: &Range, revisions: &Revisions) -> Result<Option<Revision>, Error> {
    match range.revision {
        ..=0 => Ok(None),
        revision if revision > revisions.current => Err(Error::FutureRevision),
        revision if revision < revisions.compacted => Err(Error::Compacted),
        revision => Ok(Some(revision)),
    }
}

fn passes(range: &Range, metadata: &Metadata) -> bool {
    let is_within = |revision, (lowest, highest)| revision >= lowest && (highest == 0 || revision <= highest);
    is_within(metadata.mod_revision, range.mod_revisions)
        && is_within(metadata.create_revision, range.create_revisions)
}

/// Keys that are equal in `sort` stay in their own order.
fn order(sort: Sort, one: &KeyValue, other: &KeyValue) -> Ordering {
    let (mine, theirs) = (&one.metadata, &other.metadata);
    let ascending = match sort.target {
        SortTarget::Key => one.key.cmp(&other.key),
        SortTarget::Version => mine.version.cmp(&theirs.version),
        SortTarget::Create => mine.create_revision.cmp(&theirs.create_revision),
        SortTarget::Mod => mine.mod_revision.cmp(&theirs.mod_revision),
        SortTarget::Value => one.value.cmp(&other.value),
    };
    if sort.is_descending == Some(true) { ascending.reverse() } else { ascending }
}

impl<V: View> Keyspace<'_, V> {
    /// Reads at a revision. With a `known_count`, it does not have to go beyond its limit.
    pub(super) fn select(
        &mut self,
        range: &Range,
        at: Revision,
        known_count: Option<i64>,
    ) -> Result<RangeResult, Failure> {
        let limit = usize::try_from(range.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let needs_all = range.sort.is_descending.is_some() && !range.is_plain()
            || range.has_filters() && range.sort.target != SortTarget::Key;
        let wanted = match range.count_only {
            true => 0,
            false if needs_all => usize::MAX,
            false => limit.saturating_add(1),
        };
        let (mut rows, mut count) = (Rows::new(self.room()), 0);
        self.scan(&range.keys, at, |key, put| {
            count += 1;
            match rows.found.len() < wanted {
                true if passes(range, &put.metadata) => rows.push(key, put),
                false if known_count.is_some() => ControlFlow::Break(()),
                _ => ControlFlow::Continue(()),
            }
        })?;
        self.keep(rows.key_bytes)?;
        let more = rows.found.len() > limit;
        let kvs = self.first_in_order(range, rows.found, limit)?;
        Ok(RangeResult { kvs, more, count: known_count.unwrap_or(count) })
    }

    /// Sorts keys, and returns the first ones. It only reads the values that it has to.
    fn first_in_order(
        &mut self,
        range: &Range,
        found: Vec<(Bytes, Indexed)>,
        limit: usize,
    ) -> Result<Vec<KeyValue>, Failure> {
        let by_value = range.sort.target == SortTarget::Value;
        let mut rows = Vec::with_capacity(found.len());
        for (key, put) in found {
            let kv = match by_value {
                true => self.load(key, put)?,
                false => KeyValue { key, value: Bytes::new(), metadata: put.metadata },
            };
            rows.push((kv, put));
        }
        rows.sort_by(|(one, _), (other, _)| order(range.sort, one, other));
        let first = rows.into_iter().take(limit).map(|(kv, put)| match range.keys_only {
            true => Ok(KeyValue { value: Bytes::new(), ..kv }),
            false if by_value => Ok(kv),
            false => self.load(kv.key, put),
        });
        first.collect()
    }
}

//! Reads a range of keys: filters, order, limit and count.

use std::cmp::Ordering;
use std::ops::ControlFlow;

use bytes::Bytes;
use storage::engine::View;

use super::Failure;
use super::keyspace::{Keyspace, Row, Rows};
use crate::command::etcd::{
    Error, KeyValue, Metadata, Range, RangeResult, Revision, Revisions, Sort, SortTarget,
};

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

/// Compares two keys, by `values` if that is what they are sorted by.
fn order(sort: Sort, (key, put): &Row, (other_key, other): &Row, values: Ordering) -> Ordering {
    let (mine, theirs) = (&put.metadata, &other.metadata);
    let ascending = match sort.target {
        SortTarget::Key => key.cmp(other_key),
        SortTarget::Version => mine.version.cmp(&theirs.version),
        SortTarget::Create => mine.create_revision.cmp(&theirs.create_revision),
        SortTarget::Mod => mine.mod_revision.cmp(&theirs.mod_revision),
        SortTarget::Value => values,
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
        let Range { sort, count_only, .. } = *range;
        let needs_all = match sort.target {
            SortTarget::Key => sort.is_descending == Some(true),
            _ => sort.is_descending.is_some() || range.has_filters(),
        };
        let (kept, is_by_value) = (limit.saturating_add(1), sort.target == SortTarget::Value);
        let wanted = match count_only {
            true => 0,
            false if needs_all => usize::MAX,
            false => kept,
        };
        let (mut rows, mut count) = (Rows::new(self.memory_budget()), 0);
        self.scan(&range.keys, at, |key, put| {
            count += 1;
            if rows.found.len() / 2 >= kept && !is_by_value {
                rows.keep_first(kept, |one, other| order(sort, one, other, Ordering::Equal));
            }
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
        found: Vec<Row>,
        limit: usize,
    ) -> Result<Vec<KeyValue>, Failure> {
        let mut rows = Vec::with_capacity(found.len());
        for (key, put) in found {
            let kv =
                (range.sort.target == SortTarget::Value).then(|| self.load(key.clone(), put)).transpose()?;
            rows.push(((key, put), kv.map(|kv| kv.value)));
        }
        // The sort is stable, so equal keys stay in their own order.
        rows.sort_by(|one, other| order(range.sort, &one.0, &other.0, one.1.cmp(&other.1)));
        let first = rows.into_iter().take(limit).map(|((key, put), value)| {
            match if range.keys_only { Some(Bytes::new()) } else { value } {
                Some(value) => Ok(KeyValue { key, value, metadata: put.metadata }),
                None => self.load(key, put),
            }
        });
        first.collect()
    }
}

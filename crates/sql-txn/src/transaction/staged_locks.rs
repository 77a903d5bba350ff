//! The locks that a transaction stages before its commit: its row locks once they are too many for the memory of the store,
//! and the spans of the tables that it locks against writers. They last until the transaction ends.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_catalog::{IfLocked, RowMode};
use sql_types::Result;

use super::Transaction;
use super::reading::AT_ONCE;
use crate::locks::Wish;
use crate::{Check, Intent, LockedRow, Locks, Moment, Span, Staged, Takes};

impl Transaction {
    /// Like [`Transaction::take_locks`]. It also locks the keys that the wish would pass over.
    pub(super) async fn stage_locks(
        &mut self,
        keys: &[Bytes],
        wish: Wish,
    ) -> Result<Option<(Vec<LockedRow>, Moment)>> {
        let intent = match wish.mode {
            RowMode::KeyShare => Intent::KeyShare,
            RowMode::Share => Intent::Share,
            RowMode::NoKeyUpdate => Intent::NoKeyUpdate,
            RowMode::Update => Intent::Update,
        };
        // Unless a check fails, it tells all that the caller wants to know.
        let (check, written) = match (wish.takes, wish.since) {
            (Takes::Absent, _) => (Check::Absent, None),
            (Takes::Present, u64::MAX) => (Check::Exists, Some(0)),
            (Takes::Present | Takes::Unchanged, 1..) => (Check::Unchanged, Some(0)),
            _ => (Check::None, None),
        };
        let mut keys = &keys[..keys.len().min(wish.most)];
        let (timestamp, has_conflict) = loop {
            let mut staged = Vec::from_iter(keys.iter().map(|key| (key.clone(), check, intent.clone())));
            staged.sort_unstable_by(|a, b| a.0.cmp(&b.0));
            staged.dedup_by(|a, b| a.0 == b.0);
            match self.stage_early(Locks::Keys(staged), wish.since, wish.if_locked == IfLocked::Wait).await? {
                Staged::Done { timestamp, has_conflict } => break (timestamp, has_conflict),
                Staged::Locked(_) if keys.len() == 1 => return Ok(None),
                Staged::Locked(_) => keys = &keys[..1],
            }
        };
        // Such a lock has no grant of its own: the record of the transaction vouches for it.
        let (grant, moment) = (Some(0), Moment { timestamp, barrier: 0 });
        if !has_conflict && (check != Check::None || wish.since == u64::MAX) {
            return Ok(Some((vec![LockedRow { grant, written, value: None }; keys.len()], moment)));
        }
        let store = self.database.store();
        let reads = stream::iter(keys.to_vec()).map(|key| store.get(key, Some(timestamp))).buffered(AT_ONCE);
        let rows = reads.map_ok(|read| LockedRow {
            grant,
            written: read.written,
            value: read.value.filter(|_| read.written > Some(wish.since)),
        });
        Ok(Some((rows.boxed().try_collect().await?, moment)))
    }

    /// Keeps all other transactions from writing in a span, whatever their level. Returns false if a staged commit is in the
    /// way, and this one is not to wait.
    pub(super) async fn lock_span(&mut self, span: Span, waits: bool) -> Result<bool> {
        Ok(matches!(self.stage_early(Locks::Spans(vec![span]), 0, waits).await?, Staged::Done { .. }))
    }
}

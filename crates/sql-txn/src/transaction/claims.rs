//! Claims give a transaction its turn at keys. They only prevent conflicts: the commit tests what was read anyway. So a
//! claim that fails is no error.

use std::collections::BTreeMap;
use std::mem::take;

use bytes::Bytes;
use futures_util::future::join_all;
use sql_catalog::keys;

use super::Transaction;
use crate::{Priority, Span};

/// The most claims of a transaction, beside that on the version of the catalog. Each is a call of the store.
pub(super) const MAX_CLAIMS: usize = 256;

/// The claims of all tries by their first key, each with its end and with whether it is shared.
pub(super) type Claims = BTreeMap<Bytes, (Bytes, bool)>;

impl Transaction {
    /// Notes a claim and returns it, unless there are too many. It covers any earlier one with the same start.
    pub(super) fn want(&mut self, Span { start, end }: Span, shared: bool) -> Option<(Span, bool)> {
        if self.claims.len() >= MAX_CLAIMS && !self.claims.contains_key(&start) && start != keys::VERSION {
            return None;
        }
        let claim = self.claims.entry(start.clone()).or_insert((end.clone(), shared));
        *claim = (end.max(claim.0.clone()), shared && claim.1);
        Some((Span { start, end: claim.0.clone() }, claim.1))
    }

    /// Waits for claims. If any is granted, it returns a fresh timestamp at which all those are held.
    pub(super) async fn acquire(&mut self, priority: Priority, mut claims: Vec<(Span, bool)>) -> Option<u64> {
        let mut timestamp = None;
        while !claims.is_empty() {
            let store = self.database.store();
            let calls = claims.iter().map(|(span, shared)| store.claim(priority, span.clone(), *shared));
            let responses = join_all(Vec::from_iter(calls)).await;
            for (response, (_, shared)) in responses.into_iter().zip(take(&mut claims)) {
                let Ok((granted, rest)) = response else { continue };
                timestamp = timestamp.max(Some(granted));
                claims.extend(rest.and_then(|rest| self.want(rest, shared)));
            }
        }
        timestamp
    }

    pub(super) fn release_claims(&mut self) {
        if let Some(priority) = self.priority
            && !self.claims.is_empty()
        {
            self.database.store().release(priority, take(&mut self.claims).into_keys().collect());
        }
    }
}

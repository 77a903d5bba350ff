//! The row locks of the model store.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use sql_catalog::RowMode;
use sql_txn::{Condition, LockRequest, Locked, LockedRow, Moment, OnLocked, Renewal, Takes, Write};

use super::data::Data;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    Queued {
        is_fair: bool,
    },
    /// It is the turn of its request, which has not asked again yet.
    Offered,
    Held {
        is_durable: bool,
    },
}

struct Entry {
    session: u64,
    number: u64,
    mode: RowMode,
    grant: u64,
    standing: Standing,
    expires: Duration,
}

impl Entry {
    fn is_queued(&self) -> bool {
        matches!(self.standing, Standing::Queued { .. })
    }

    fn is_held(&self) -> bool {
        matches!(self.standing, Standing::Held { .. })
    }

    fn meets(&self, session: u64, mode: RowMode) -> bool {
        self.session != session && conflicts(self.mode, mode)
    }
}

pub fn conflicts(a: RowMode, b: RowMode) -> bool {
    let (weaker, stronger) = (a.min(b), a.max(b));
    stronger == RowMode::Update || stronger == RowMode::NoKeyUpdate && weaker > RowMode::KeyShare
}

/// Returns the sessions that hold a key against a request, or else those that a fair one has to wait behind.
fn in_the_way(
    entries: &[Entry],
    (session, number): (u64, u64),
    mode: RowMode,
    is_fair: bool,
) -> (Vec<u64>, bool) {
    let holders = entries.iter().filter(|entry| !entry.is_queued() && entry.meets(session, mode));
    let holders = Vec::from_iter(holders.map(|entry| entry.session));
    if !holders.is_empty()
        || !is_fair
        || entries.iter().any(|entry| entry.session == session && entry.is_held())
    {
        return (holders, false);
    }
    let earlier = entries.iter().take_while(|entry| (entry.session, entry.number) != (session, number));
    (earlier.filter(|entry| entry.meets(session, mode)).map(|entry| entry.session).collect(), true)
}

#[derive(Default)]
pub struct RowLocks {
    /// The entries of each key, in the order of their arrival.
    by_key: BTreeMap<Bytes, Vec<Entry>>,
    last_grant: u64,
}

impl RowLocks {
    /// Locks the first `count` keys of a request, as far as it can. A place in a queue is kept for the whole `lifetime`.
    pub fn take(&mut self, request: &LockRequest, count: usize, data: &Data, expires: Duration) -> Locked {
        let LockRequest { session, number, takes, is_fair, is_durable, .. } = *request;
        let moment = Moment { timestamp: data.latest, barrier: data.barrier };
        let mut locked = Locked {
            rows: Vec::new(),
            blockers: Vec::new(),
            is_only_behind: false,
            is_deadlock: false,
            moment,
        };
        for (key, mode) in request.keys.iter().take(count) {
            if locked.rows.iter().filter(|row| row.grant.is_some()).count() == request.most {
                break;
            }
            let (read, entries) = (data.get(key, data.latest), self.by_key.entry(key.clone()).or_default());
            let is_wanted = match takes {
                Takes::All => true,
                Takes::Present => read.value.is_some(),
                Takes::Absent => read.value.is_none(),
                Takes::Unchanged => read.value.is_some() && read.written <= Some(request.since),
            };
            let own = entries
                .iter()
                .position(|own| (own.session, own.number, own.mode) == (session, number, *mode));
            let is_deleted =
                || !in_the_way(entries, (session, number), RowMode::KeyShare, false).0.is_empty();
            let may_wait = own.is_none_or(|own| entries[own].is_queued())
                && (is_wanted || takes == Takes::Absent && is_deleted());
            let (blockers, is_only_behind) = if may_wait {
                in_the_way(entries, (session, number), *mode, is_fair)
            } else {
                Default::default()
            };
            let is_mutual = |other: &&u64| {
                let mut waiting =
                    entries.iter().filter(|entry| entry.session == **other && entry.is_queued());
                let own = entries.iter().filter(|own| own.session == session && own.is_held());
                waiting.any(|entry| own.clone().any(|own| conflicts(own.mode, entry.mode)))
            };
            if let Some(other) = blockers.iter().find(is_mutual).filter(|_| is_fair)
                && request.on_locked != OnLocked::Skip
            {
                (locked.blockers, locked.is_deadlock) = (vec![*other], true);
                break;
            }
            let standing = match request.on_locked {
                _ if blockers.is_empty() => is_wanted.then_some(Standing::Held { is_durable }),
                OnLocked::Wait(_) if locked.rows.is_empty() => Some(Standing::Queued { is_fair }),
                _ => None,
            };
            self.last_grant += 1;
            let grant = own.map_or(self.last_grant, |own| entries[own].grant);
            let entry =
                standing.map(|standing| Entry { session, number, mode: *mode, grant, standing, expires });
            match (own, entry) {
                (Some(own), Some(entry)) => entries[own] = entry,
                (None, entry) => entries.extend(entry),
                (Some(_), None) => self.remove(|_, entry| entry.grant == grant && !entry.is_held()),
            }
            if !blockers.is_empty() && request.on_locked != OnLocked::Skip {
                (locked.blockers, locked.is_only_behind) = (blockers, is_only_behind);
                break;
            }
            let value = read.value.filter(|_| blockers.is_empty() && read.written > Some(request.since));
            locked.rows.push(LockedRow { grant: standing.map(|_| grant), written: read.written, value });
        }
        self.by_key.retain(|_, entries| !entries.is_empty());
        locked
    }

    fn remove(&mut self, is_meant: impl Fn(&Bytes, &Entry) -> bool) {
        self.by_key.retain(|key, entries| {
            if entries.extract_if(.., |entry| is_meant(key, entry)).count() > 0 {
                for at in 0..entries.len() {
                    let Entry { session, number, mode, standing: Standing::Queued { is_fair }, .. } =
                        entries[at]
                    else {
                        continue;
                    };
                    if in_the_way(entries, (session, number), mode, is_fair).0.is_empty() {
                        entries[at].standing = Standing::Offered;
                    }
                }
            }
            !entries.is_empty()
        });
    }

    pub fn renew(&mut self, key: &Bytes, grant: u64, expires: Duration) -> Renewal {
        let Some(entries) = self.by_key.get_mut(key) else { return Renewal::Lost };
        let Some(own) = entries.iter_mut().find(|own| own.grant == grant && own.is_held()) else {
            return Renewal::Lost;
        };
        own.expires = expires;
        let (session, mode) = (own.session, own.mode);
        if entries.iter().any(|entry| entry.is_queued() && entry.meets(session, mode)) {
            Renewal::Wanted
        } else {
            Renewal::Held
        }
    }

    /// Ends the locks of a session in some keys, and its places in their queues.
    pub fn unlock(&mut self, session: u64, numbers: &Range<u64>, is_here: impl Fn(&Bytes) -> bool) {
        self.remove(|key, entry| entry.session == session && numbers.contains(&entry.number) && is_here(key));
    }

    pub fn expire(&mut self, now: Duration) {
        self.remove(|_, entry| entry.expires <= now);
    }

    /// Forgets what a leader only has in its memory about the keys with a prefix.
    pub fn crash(&mut self, prefix: &[u8]) {
        self.remove(|key, entry| {
            key.starts_with(prefix) && entry.standing != Standing::Held { is_durable: true }
        });
    }

    /// Returns the keys that are locked or waited for.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &Bytes> {
        self.by_key.keys()
    }

    /// Returns whether a lock of another session keeps one from having a key in a mode.
    pub fn stops(&self, key: &Bytes, mode: RowMode, session: u64) -> bool {
        self.by_key
            .get(key)
            .into_iter()
            .flatten()
            .any(|entry| !entry.is_queued() && entry.meets(session, mode))
    }

    fn held(&self, condition: &Condition) -> Option<&Entry> {
        let Condition::Held(key, held) = condition else { return None };
        self.by_key.get(key)?.iter().find(|entry| entry.grant == held.grant && entry.is_held())
    }

    /// Returns whether a write tests a lock that has ended.
    pub fn has_lost_any(&self, write: &Write) -> bool {
        write
            .conditions
            .iter()
            .any(|condition| matches!(condition, Condition::Held(..)) && self.held(condition).is_none())
    }

    /// Returns a key whose lock is in the way of a write, with the mode in which that needs it.
    pub fn blocker(&self, write: &Write) -> Option<(Bytes, RowMode)> {
        let session = write
            .conditions
            .iter()
            .find_map(|condition| self.held(condition))
            .map_or(0, |entry| entry.session);
        let tested = write.conditions.iter().filter_map(|condition| match condition {
            Condition::Exists(key) => Some((key.clone(), RowMode::KeyShare)),
            _ => None,
        });
        let mode =
            |value: &Option<Bytes>| if value.is_some() { RowMode::NoKeyUpdate } else { RowMode::Update };
        let changed = write.changes.iter().map(|(key, value)| (key.clone(), mode(value)));
        tested.chain(changed).find(|(key, mode)| self.stops(key, *mode, session))
    }

    /// Ends the locks that a write which was applied has committed under.
    pub fn commit(&mut self, write: &Write) {
        let ended = Vec::from_iter(write.conditions.iter().filter_map(|condition| match condition {
            Condition::Held(_, held) if !held.stays => Some(held.grant),
            _ => None,
        }));
        self.remove(|_, entry| ended.contains(&entry.grant));
    }
}

//! Finds cycles among the waits of all gateways.
//!
//! A session that has waited for a while publishes who is in its way, as a lease. It then follows the entries of those.
//! Entries may be out of date, so a cycle counts only once each of its members has seen its blockers again.
//!
//! An entry consists of numbers of 8 bytes: the id of the wait, its round, when its `deadlock_timeout` passed or else 0,
//! whether it is only behind others in a queue, and then the sessions of its blockers.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use sql_catalog::keys;
use sql_types::{Error, Result, error};

use super::wait::Blocked;
use super::{Chore, Locker};
use crate::mutant::{Mutant, planted};
use crate::{Database, Write};

/// The most sessions that one search visits.
const MAX_VISITED: usize = 4_096;
/// A member has seen its blockers again once it has begun a round, and published the result.
const CONFIRMING_ROUNDS: u64 = 2;

#[derive(Clone, PartialEq, Eq, Default)]
struct Entry {
    id: u64,
    round: u64,
    due: u64,
    is_only_behind: bool,
    blockers: Vec<u64>,
}

impl Entry {
    fn encode(&self) -> Bytes {
        let head = [self.id, self.round, self.due, self.is_only_behind.into()];
        head.iter().chain(&self.blockers).flat_map(|number| number.to_be_bytes()).collect()
    }

    fn decode(value: &[u8]) -> Option<Self> {
        let numbers = Vec::from_iter(value.as_chunks().0.iter().copied().map(u64::from_be_bytes));
        let (&[id, round, due, is_only_behind], blockers) = numbers.split_first_chunk()?;
        Some(Self { id, round, due, is_only_behind: is_only_behind == 1, blockers: blockers.to_vec() })
    }
}

/// The sessions of a cycle in its order, with their entries.
type Cycle = Vec<(u64, Entry)>;

pub(super) enum Verdict {
    Wait,
    /// The cycle ends if the session stops waiting behind others.
    Overtake,
    /// The session has to fail.
    Victim(Error),
}

/// Looks for deadlocks during one wait.
pub(super) struct Detector {
    database: Database,
    session: u64,
    own: Entry,
    /// The timestamp of its entry, and how long it had waited then.
    published: Option<(u64, Duration)>,
    /// The cycle through this session, as it was first seen.
    suspect: Option<Cycle>,
}

impl Detector {
    pub fn new(locker: &Locker) -> Self {
        let own = Entry { id: locker.single_number(), ..Entry::default() };
        Self {
            database: locker.0.database.clone(),
            session: locker.session(),
            own,
            published: None,
            suspect: None,
        }
    }

    pub fn suspects(&self) -> bool {
        self.suspect.is_some()
    }

    /// Takes the result of a round. `due` is its timestamp if the session's `deadlock_timeout` has passed.
    pub async fn look(&mut self, blocked: &Blocked, due: Option<u64>, waited: Duration) -> Result<Verdict> {
        let due = if self.own.due > 0 { self.own.due } else { due.map_or(0, |timestamp| timestamp.max(1)) };
        let own = Entry {
            due,
            is_only_behind: blocked.is_only_behind,
            blockers: blocked.sessions.clone(),
            ..self.own
        };
        let silence = self.database.limits().silence;
        if own != self.own
            || self.suspects()
            || self.published.is_none_or(|(_, then)| waited >= then + silence / 2)
        {
            let own = Entry { round: own.round + 1, ..own };
            let changes = vec![(keys::wait(self.session), Some(own.encode()))];
            self.own.round = own.round;
            let write = Write { lease: Some(2 * silence), ..Write::freeing_space(Vec::new(), changes) };
            (self.published, self.own) = (Some((self.database.store().commit(write).await?, waited)), own);
        }
        let Some(cycle) = self.find_cycle().await? else {
            self.suspect = None;
            return Ok(Verdict::Wait);
        };
        let ids = |cycle: &Cycle| Vec::from_iter(cycle.iter().map(|(session, entry)| (*session, entry.id)));
        self.suspect.take_if(|first| ids(first) != ids(&cycle));
        let first = self.suspect.get_or_insert_with(|| cycle.clone());
        let is_confirmed =
            cycle.iter().zip(first).all(|((_, now), (_, then))| now.round >= then.round + CONFIRMING_ROUNDS);
        let newest = cycle.iter().map(|(session, entry)| (entry.due, *session)).max();
        Ok(if self.own.is_only_behind {
            Verdict::Overtake
        } else if (is_confirmed || planted(Mutant::PhantomDeadlock))
            && due > 0
            && (newest == Some((due, self.session)) || planted(Mutant::AllAreVictims))
            && !cycle.iter().any(|(_, entry)| entry.is_only_behind)
        {
            Verdict::Victim(deadlock(cycle.iter().map(|(session, _)| *session)))
        } else {
            Verdict::Wait
        })
    }

    /// Returns the shortest cycle through this session.
    async fn find_cycle(&self) -> Result<Option<Cycle>> {
        // The entry of each session that was reached, and the session that waits for it.
        let mut reached = BTreeMap::from([(self.session, (Some(self.own.clone()), self.session))]);
        let mut level = vec![self.session];
        while !level.is_empty() && reached.len() < MAX_VISITED {
            let mut next = BTreeMap::new();
            for waiter in level {
                let blockers = reached[&waiter].0.iter().flat_map(|entry| &entry.blockers);
                if blockers.clone().any(|blocker| *blocker == self.session) {
                    let path = std::iter::successors(Some(waiter), |at| {
                        (*at != self.session).then(|| reached[at].1)
                    });
                    let mut cycle = Vec::from_iter(path.filter_map(|at| Some((at, reached[&at].0.clone()?))));
                    cycle.reverse();
                    return Ok(Some(cycle));
                }
                next.extend(
                    blockers
                        .filter(|blocker| !reached.contains_key(blocker))
                        .map(|blocker| (*blocker, waiter)),
                );
            }
            let reads = next.keys().map(|session| self.database.store().get(keys::wait(*session), None));
            let reads = try_join_all(Vec::from_iter(reads)).await?;
            level = next.keys().copied().collect();
            for ((session, waiter), read) in next.into_iter().zip(reads) {
                reached.insert(session, (read.value.and_then(|value| Entry::decode(&value)), waiter));
            }
        }
        Ok(None)
    }
}

impl Drop for Detector {
    fn drop(&mut self) {
        if let Some((written, _)) = self.published {
            self.database.locks().later(Chore::Unpublish(keys::wait(self.session), written));
        }
    }
}

/// Returns the error `40P01` for the sessions of a cycle.
pub(super) fn deadlock(cycle: impl Iterator<Item = u64> + Clone) -> Error {
    let pairs = cycle.clone().zip(cycle.cycle().skip(1));
    let lines = pairs
        .map(|(waiter, blocker)| format!("Process {} waits for process {}.", waiter >> 32, blocker >> 32));
    error!(DEADLOCK_DETECTED, "deadlock detected").with_detail(Vec::from_iter(lines).join("\n"))
}

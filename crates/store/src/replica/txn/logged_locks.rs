//! Logs row locks for the next leader, and ends them: with their commit, on request, or when they expire.

use bytes::Bytes;
use keys::Timestamp;
use raft::Time;
use storage::engine::Engine;

use crate::command::intent::Mode;
use crate::command::request::Write;
use crate::command::row_lock::{Grant, LoggedLocks, RowLock};
use crate::command::transaction::Lock;
use crate::mutant::{Mutant, planted};
use crate::range::Standing;
use crate::replica::requests::Refused;
use crate::replica::{Context, Replica, StoreFault};

/// The most that a lock takes in an entry beyond its key, and that an entry takes beyond its locks, in bytes.
const OVERHEAD: usize = 64;

/// The locks that end if a write commits.
#[derive(Default)]
pub(in crate::replica) struct Ending {
    locks: Vec<(Bytes, Grant)>,
    /// Whether the next holder of one of them could not tell from its key that the write has to come first.
    leaves_no_trace: bool,
}

impl From<&Write> for Ending {
    fn from(write: &Write) -> Self {
        let mut ending = Self::default();
        for (key, held) in write.held() {
            ending.locks.extend((!held.stays).then(|| (key.clone(), held.grant)));
            // The next holder of a key that is locked in the weakest mode waits for the whole log anyway.
            ending.leaves_no_trace = ending.leaves_no_trace
                || held.mode > Mode::KeyShare
                    && (write.operations.len() > 64 || !write.puts().any(|(put, _)| put == key));
        }
        ending
    }
}

impl Replica {
    /// Logs the locks whose time of granting is `due`, and that the log does not have as they are now.
    pub(in crate::replica) fn log_row_locks<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        is_due: impl Fn(Option<Time>) -> bool,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let entries = self.row_locks().into_iter().flat_map(|table| table.entries_mut());
        let due = entries.filter(|entry| {
            !entry.is_saved && matches!(entry.standing, Standing::Held(since) if is_due(since))
        });
        let mut due = Vec::from_iter(due.map(|entry| entry.lock.clone()));
        while !due.is_empty() {
            let mut room = context.settings.limits.entry_bytes.saturating_sub(OVERHEAD);
            let fits = |lock: &&RowLock| {
                room.checked_sub(lock.key.len() + OVERHEAD).map(|left| room = left).is_some()
            };
            let count = due.iter().rev().take_while(fits).count().max(1);
            let held = due.split_off(due.len() - count);
            if let Err(refused) =
                self.propose_locks(context, LoggedLocks { held: held.clone(), ended: Vec::new() })?
            {
                return Ok(Err(refused));
            }
            for lock in held {
                if let Some(entry) = self.row_locks().and_then(|table| table.held_mut(&lock.key, lock.grant))
                {
                    (entry.is_logged, entry.is_saved) = (true, true);
                }
            }
        }
        Ok(Ok(()))
    }

    fn propose_locks<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        logged: LoggedLocks,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let proposal = self.evaluate(context, |evaluator, _| Ok(evaluator.log_row_locks(logged)))?;
        Ok(proposal.and_then(|proposal| self.propose(context, Some(proposal), None)))
    }

    /// Ends locks. A logged one ends only through the log, or else the next leader would revive it after others have held its
    /// key. If the log refuses that, the lock stays until a later round.
    pub(super) fn end_row_locks<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        locks: Vec<(Bytes, Grant)>,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let (Some(table), mut logged) = (self.row_locks(), Vec::new()) else { return Ok(Ok(())) };
        for (key, grant) in locks {
            match table.held_mut(&key, grant).filter(|entry| entry.is_logged) {
                Some(entry) if !planted(Mutant::LoggedLockEndsInMemory) => {
                    entry.expires = Some(context.now.time);
                    logged.push((key, grant));
                }
                _ => table.remove(&key, grant),
            }
        }
        for page in logged.chunks((context.settings.limits.entry_bytes / OVERHEAD).max(1)) {
            let ended = page.iter().map(|(_, grant)| *grant).collect();
            if let Err(refused) = self.propose_locks(context, LoggedLocks { held: Vec::new(), ended })? {
                return Ok(Err(refused));
            }
            if let Some(table) = self.row_locks() {
                page.iter().for_each(|(key, grant)| table.remove(key, *grant));
            }
        }
        Ok(Ok(()))
    }

    /// Ends the locks of a write whose commit has just been proposed.
    pub(in crate::replica) fn end_with_commit<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        Ending { locks, leaves_no_trace }: Ending,
    ) -> Result<(), StoreFault> {
        let overlay = self.leadership.as_mut().and_then(|leadership| leadership.overlay.as_mut());
        if let Some(overlay) = overlay.filter(|_| leaves_no_trace) {
            overlay.row_locks.handed_on = (overlay.last(), overlay.timestamp());
        }
        self.end_row_locks(context, locks).map(drop)
    }

    /// Notes which locks end if a transaction commits that has just prepared a part here. If it is aborted, they stay.
    pub(super) fn end_with_transaction(&mut self, transaction: Timestamp, part: &Write) {
        let Some(table) = self.row_locks() else { return };
        for (key, held) in part.held().filter(|(_, held)| !held.stays) {
            if let Some(entry) = table.held_mut(key, held.grant) {
                (entry.lock.ends_with, entry.is_saved) = (Some(transaction), false);
            }
        }
    }

    /// Returns the row locks that end with the commit of a prepared part.
    pub(super) fn ending_with(&self, part: &Lock) -> Ending {
        let Some(overlay) = self.overlay() else { return Ending::default() };
        let locks = part
            .accesses
            .iter()
            .flat_map(|access| overlay.row_locks.blockers(&access.keys, Mode::Update, None));
        let locks = locks.filter(|lock| lock.ends_with == Some(part.transaction));
        Ending { locks: locks.map(|lock| (lock.key.clone(), lock.grant)).collect(), leaves_no_trace: false }
    }

    /// Does a round: ends what has expired, and logs the locks that are a heartbeat old.
    pub(super) fn tend_row_locks<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<u64, StoreFault> {
        let (now, settings) = (context.now.time, context.settings);
        let (mut expired, mut held) = (Vec::new(), 0);
        for entry in self.row_locks().into_iter().flat_map(|table| table.entries_mut()) {
            if *entry.expires.get_or_insert(now + settings.lock_lifetime) <= now {
                held += u64::from(entry.is_held());
                expired.push((entry.lock.key.clone(), entry.lock.grant));
            }
        }
        // The next round repeats what the log refuses now.
        let has_ended = self.end_row_locks(context, expired)?.is_ok();
        let _ = self.log_row_locks(context, |since| {
            since.is_none_or(|since| since + settings.raft.heartbeat <= now)
        })?;
        Ok(if has_ended { held } else { 0 })
    }
}

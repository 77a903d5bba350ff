//! Serves the requests for [row locks](crate::command::row_lock), and keeps writes from passing them.

use std::collections::BTreeSet;

use bytes::Bytes;
use keys::Timestamp;
use raft::LogIndex;
use storage::engine::Engine;

use super::waiting::Obstacle;
use crate::command::intent::Mode;
use crate::command::request::{Call, Request, RequestError, Response, Token};
use crate::command::row_lock::{Grant, IfLocked, LockRows, LockedRow, LockedRows, Takes, UnlockRows};
use crate::mutant::{Mutant, planted};
use crate::range::{Candidate, RowLocks, Turn};
use crate::replica::requests::{HeldResponse, Refused, Waiting};
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// The most blockers that a response names.
const MAX_BLOCKERS: usize = 1_024;
/// The least and the most that one range may use of the node's memory for row locks, as fractions. With the least, full
/// ranges cannot keep the locks of tables out of another range.
const RANGE_SHARE: (usize, usize) = (512, 2);
/// How many heartbeats a place in a queue is kept for the next request.
const PLACE_HEARTBEATS: u32 = 10;

const FULL: RequestError = RequestError::Busy { what: "too many rows are locked", delay_millis: 500 };
const HANDING_OVER: RequestError =
    RequestError::Busy { what: "the leadership is being transferred", delay_millis: SHORT_MILLIS };

/// What a range has done for a request.
struct Taken {
    rows: Vec<LockedRow>,
    /// Whether the next key is locked by others.
    is_blocked: bool,
    /// The last entry that the response has to wait for, and its timestamp.
    after: (LogIndex, Timestamp),
}

impl Replica {
    pub(super) fn row_locks(&mut self) -> Option<&mut RowLocks> {
        Some(&mut self.leadership.as_mut()?.overlay.as_mut()?.row_locks)
    }

    pub(in crate::replica) fn has_row_locks(&self) -> bool {
        self.overlay().is_some_and(|overlay| !overlay.row_locks.is_empty())
    }

    /// Refuses a write or a stage that meets a row lock. The holder may keep that for long, and may itself wait for the
    /// sender, so the sender has to queue with a request for the lock.
    pub(in crate::replica) fn pass_row_locks<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        out: &mut Outbox,
    ) -> Result<Option<Call>, StoreFault> {
        if !self.has_row_locks() {
            return Ok(Some(call));
        }
        let refusal = self.evaluate(context, |evaluator, _| Ok(evaluator.locked_row(&call.request)))?;
        let (Ok(Some(error)), Some(own)) = (refusal, self.transactions()) else { return Ok(Some(call)) };
        out.transactions.locked_out += 1;
        own.give_up(&call, error, out);
        Ok(None)
    }

    /// Serves a request for locks whose first key no commit is in the way of.
    pub(in crate::replica) fn lock_rows<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        mut call: Call,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let Request::LockRows(request) = &call.request else { return Ok(Ok(())) };
        self.limit_row_locks(context);
        let Taken { rows, is_blocked, mut after } = match self.take_rows(context, request)? {
            Ok(taken) => taken,
            Err(refused) => return Ok(Err(refused)),
        };
        let (Some(table), now) = (self.row_locks(), context.now.time) else {
            return Ok(Err(self.not_ready().into()));
        };
        let (mut blockers, mut is_only_behind) = (BTreeSet::new(), false);
        let blocked = request.keys.get(rows.len()).filter(|_| is_blocked);
        let mutual = blocked
            .filter(|_| request.is_fair)
            .and_then(|(key, mode)| table.mutual_blocker(key, request.locker.session, *mode));
        blockers.extend(mutual);
        if let Some((key, mode)) = blocked.filter(|_| mutual.is_none()) {
            if let IfLocked::Wait(patience) = request.if_locked
                && rows.is_empty()
            {
                let longest = context.settings.raft.election_timeout;
                let until = call.until.unwrap_or(now + longest).min(now + patience);
                let kept_until = until.max(now) + PLACE_HEARTBEATS * context.settings.raft.heartbeat;
                let Some(place) = table.queue(request, kept_until) else {
                    return Ok(Err(FULL.into()));
                };
                if now < until {
                    call.until = Some(until);
                    if let Some(own) = self.transactions() {
                        own.wait(context, Obstacle::Row(place), call, out);
                    }
                    return Ok(Ok(()));
                }
            }
            let keys = mode.access(key).keys;
            let locks = table.blockers(&keys, *mode, Some(request.locker.session));
            blockers.extend(locks.map(|lock| lock.locker.session).take(MAX_BLOCKERS));
            is_only_behind = blockers.is_empty();
            if is_only_behind {
                blockers.extend(table.sessions_ahead(key, request.locker, *mode).take(MAX_BLOCKERS));
            }
        }
        out.transactions.rows_locked += rows.iter().filter(|row| row.grant.is_some()).count() as u64;
        if request.is_durable && !planted(Mutant::DurableLockUnlogged) {
            if let Err(refused) = self.log_row_locks(context, |_| true)? {
                return Ok(Err(refused));
            }
            after.0 = self.group.raft().last_position().index;
        }
        let granted = self.leadership.as_ref().and_then(|leadership| leadership.timestamps.granted());
        let (timestamp, blockers) = (granted.unwrap_or(after.1), Vec::from_iter(blockers));
        Ok(self.respond_as_leader(
            context,
            call.token,
            Response::Locked(LockedRows {
                timestamp,
                rows,
                blockers,
                is_only_behind,
                is_deadlock: mutual.is_some(),
            }),
            after.0,
        ))
    }

    /// Lets the table grow by what is left of the node's memory for row locks.
    fn limit_row_locks<L, E>(&mut self, context: &Context<'_, L, E>) {
        let whole = context.settings.limits.row_lock_bytes;
        if let Some(table) = self.row_locks() {
            table.limit = (table.bytes() + whole.saturating_sub(context.row_lock_bytes))
                .clamp(whole / RANGE_SHARE.0, whole / RANGE_SHARE.1);
        }
    }

    /// Locks the keys at the front of a request, as far as it can go without waiting.
    fn take_rows<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        request: &LockRows,
    ) -> Result<Result<Taken, Refused>, StoreFault> {
        // The locks were logged when the transfer or the removal began, and no more can be.
        if self.group.raft().is_transferring() || !self.group.raft().is_voter() {
            return Ok(Err(HANDING_OVER.into()));
        }
        let (now, limits) = (context.now.time, &context.settings.limits);
        let expires = now + context.settings.lock_lifetime;
        let after = (LogIndex::ZERO, self.state.applied().timestamp);
        let mut taken = Taken { rows: Vec::new(), is_blocked: false, after };
        let (mut granted, mut bytes) = (0, 0);
        for (at, (key, mode)) in request.keys.iter().enumerate().take(limits.page_keys) {
            if granted == request.most || bytes >= limits.page_bytes {
                break;
            }
            let Candidate { found, after } =
                match self.evaluate(context, |of, _| of.candidate(request, at))? {
                    Ok(Some(candidate)) => candidate,
                    Ok(None) => break,
                    Err(refused) => return Ok(Err(refused)),
                };
            let Some(table) = self.row_locks() else { break };
            let is_wanted = match request.takes {
                Takes::All => true,
                Takes::Present => found.is_some(),
                Takes::Absent => found.is_none(),
                Takes::Unchanged => found.as_ref().is_some_and(|found| found.version <= request.since),
            };
            let turn = if is_wanted {
                Some(table.take(request, at, now, expires))
            } else if request.takes == Takes::Absent
                && table
                    .blockers(&mode.access(key).keys, Mode::KeyShare, Some(request.locker.session))
                    .next()
                    .is_some()
            {
                Some(Turn::Blocked)
            } else {
                table.withdraw(key, request.locker, *mode);
                None
            };
            let grant = match turn {
                Some(Turn::Granted(grant)) => Some(grant),
                Some(Turn::Full) if at == 0 => return Ok(Err(FULL.into())),
                Some(Turn::Full) => break,
                Some(Turn::Blocked) if request.if_locked != IfLocked::Skip => {
                    taken.is_blocked = true;
                    break;
                }
                Some(Turn::Blocked) | None => None,
            };
            granted += usize::from(grant.is_some());
            bytes += found.as_ref().map_or(0, |found| found.value.len());
            taken.after = (taken.after.0.max(after.0), taken.after.1.max(after.1));
            let version = found.as_ref().map_or(Timestamp::ZERO, |found| found.version);
            let value = found
                .filter(|_| (grant.is_some() || !is_wanted) && version > request.since)
                .map(|found| found.value);
            taken.rows.push(LockedRow { grant, version, value });
        }
        Ok(Ok(taken))
    }

    /// Gives the first of some locks their full time again, as far as they lie in this range.
    pub(in crate::replica) fn renew_locks<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        locks: &[(Bytes, Grant)],
        out: &mut Outbox,
    ) -> Result<(), Refused> {
        let (bounds, expires) =
            (self.state.descriptor().bounds(), context.now.time + context.settings.lock_lifetime);
        let Some(table) = self.row_locks() else { return Err(self.not_ready().into()) };
        let here = locks.iter().take_while(|(key, _)| bounds.contains(key));
        let response =
            Response::Renewed(here.map(|(key, grant)| table.renew(key, *grant, expires)).collect());
        if planted(Mutant::RenewsUnconfirmed) {
            out.respond(token, response);
            return Ok(());
        }
        // An earlier holder's lock must have ended for good.
        self.respond_as_leader(context, token, response, self.group.raft().last_position().index)
    }

    /// Ends some locks of a session, and its requests that wait for them.
    pub(in crate::replica) fn unlock_rows<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        UnlockRows { session, numbers, .. }: UnlockRows,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let (Some(table), numbers) = (self.row_locks(), &numbers) else {
            return Ok(Err(self.not_ready().into()));
        };
        let (mut locks, mut were_logged) = (Vec::new(), false);
        for entry in table.of(session, numbers.clone()) {
            locks.push((entry.lock.key.clone(), entry.lock.grant));
            were_logged |= entry.is_logged;
        }
        // A request that stayed would take the lock again once it is woken.
        let is_own = |call: &Call| matches!(&call.request, Request::LockRows(of) if of.locker.session == session && numbers.contains(&of.locker.number));
        for call in self.transactions().map(|own| own.waiters.remove(is_own)).unwrap_or_default() {
            out.refuse(
                call.token,
                RequestError::Invalid { what: "the lock was released while it waited".into() },
            );
        }
        let end = self.state.descriptor().end.clone();
        Ok(self.end_row_locks(context, locks)?.and_then(|()| {
            let on = if were_logged { self.group.raft().last_position().index } else { LogIndex::ZERO };
            self.respond_as_leader(
                context,
                token,
                Response::Unlocked { resume: (!end.is_empty()).then_some(end) },
                on,
            )
        }))
    }

    /// Responds once the leadership is confirmed, and the log is applied up to `on`.
    fn respond_as_leader<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        response: Response,
        on: LogIndex,
    ) -> Result<(), Refused> {
        Ok(self.confirm(context, Waiting::Response(HeldResponse { token, response: Ok(response), on }))?)
    }
}

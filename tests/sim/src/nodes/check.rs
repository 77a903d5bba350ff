//! Checks client histories by replaying them on the model, in timestamp order.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::Timestamp;
use store::command::effects::{Body, Effects};
use store::command::request::{
    Consistency, Limits, Operation, Page, Query, Read, Request, RequestError, Response, Scan, Test, Write,
    WriteOutcome,
};

use super::history::{Done, Observations, Outcome, earlier, timestamp};
use super::model::{Changes, Model, is_invalid, within};
use crate::kit::Violation;

/// A history, and the state to check it against.
pub struct Check<'a> {
    /// Whether all nodes record each failed condition of a session. The first release recorded only repeated
    /// ones.
    pub failures_recorded: bool,
    /// All requests, including those without an answer.
    pub history: &'a [Done],
    /// The committed changes.
    pub model: &'a Model,
    /// The request limits, which also bound pages.
    pub limits: &'a Limits,
}

/// Reports a violation of `rule` unless it `holds`.
pub fn ensure(holds: bool, rule: &str, detail: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation::new(rule, detail())) }
}

impl Check<'_> {
    /// Runs all checks and returns the number of answers checked.
    ///
    /// # Errors
    /// The first invariant that is violated.
    pub fn run(&self) -> Result<u64, Violation> {
        let seen = Observations::new(self.history);
        let mut written = BTreeSet::new();
        let mut checked = 0;
        for done in self.history {
            match &done.outcome {
                Outcome::Answered(response) => {
                    self.answer(done, response, &seen, &mut written)?;
                    checked += 1;
                }
                // Only a leader gives this answer, and it has everything that any client has seen.
                Outcome::Refused(RequestError::InTheFuture { timestamp, latest }) => {
                    let before = seen.before(done.invoked);
                    let ahead = before <= *latest && latest < timestamp;
                    ensure(ahead, "in the future for a reason", || format!("{done:?}, {before:?} was seen"))?;
                }
                Outcome::Refused(_) | Outcome::Unknown => {}
            }
        }
        self.log()?;
        Ok(checked)
    }

    fn answer(
        &self,
        done: &Done,
        response: &Response,
        seen: &Observations,
        written: &mut BTreeSet<Timestamp>,
    ) -> Result<(), Violation> {
        let before = seen.before(done.invoked);
        match (&done.request, response) {
            (Request::Write(write), Response::Write(outcome))
                if self.model.local.allow(write, done.invoked_at) =>
            {
                // It follows all that its own keys have shown, and everything else after a while.
                let at = timestamp(response).unwrap_or_default();
                let mut tested =
                    write.conditions.iter().map(|condition| Query::Get { key: condition.key.clone() });
                let is_in_order = tested.all(|key| self.misses_nothing_shown(done, &key, at, seen));
                ensure(is_in_order, "a local key is linearizable", || format!("{done:?}"))?;
                self.outcome(write, outcome, seen.until(done.invoked_at, self.model.local.lifetime), written)
            }
            (Request::Write(write), Response::Write(outcome)) => {
                self.outcome(write, outcome, before, written)
            }
            (Request::Read(read), response) => self.read(done, read, response, before, seen),
            (Request::OpenSession | Request::Hold { .. }, Response::Session(_) | Response::Hold { .. }) => {
                let at = timestamp(response).unwrap_or_default();
                ensure(at > before && written.insert(at), "real-time order", || format!("{done:?}"))?;
                ensure(self.model.commands.contains_key(&at), "acknowledged writes are in the log", || {
                    format!("{done:?}")
                })
            }
            (Request::Begin, Response::Begun(at))
            | (Request::Claim { .. }, Response::Claimed { timestamp: at, .. }) => {
                ensure(*at >= before, "real-time order", || format!("{done:?} follows {before:?}"))
            }
            (
                Request::ReleaseHold { .. }
                | Request::ReleaseClaims { .. }
                | Request::CloseSession { .. }
                | Request::RaiseBarrier(_),
                Response::Done,
            ) => Ok(()),
            _ => Err(Violation::new("an answer fits its request", format!("{done:?}"))),
        }
    }

    fn read(
        &self,
        done: &Done,
        read: &Read,
        response: &Response,
        before: Timestamp,
        seen: &Observations,
    ) -> Result<(), Violation> {
        let at = timestamp(response).unwrap_or_default();
        let in_time = match read.consistency {
            Consistency::Linearizable => at >= before,
            Consistency::Snapshot(wanted) => at == wanted,
            Consistency::Latest if matches!(&read.query, Query::Get { key } if self.model.local.have_covered(key)) => {
                at >= self.in_every_range(before) && self.misses_nothing_shown(done, &read.query, at, seen)
            }
            Consistency::Latest => {
                at >= self.in_every_range(before) && self.missed(&read.query, at).all(|write| write > before)
            }
            Consistency::Stale(bound) => {
                let time = earlier(done.invoked_at, bound);
                at >= self.in_every_range(seen.until(done.invoked_at, bound))
                    && !self.missed(&read.query, at).any(|write| seen.was_shown(write, time))
            }
        };
        ensure(in_time, "a read shows what was there before it", || format!("{done:?} after {before:?}"))?;
        match (&read.query, response) {
            (Query::Get { key }, Response::Value { found, .. }) => {
                let found = found.as_ref().map(|found| (found.version, &found.value, found.ttl));
                let expected = self
                    .model
                    .get(key, at)
                    .map(|(version, value)| (version, value, self.model.ttl(key, version)));
                ensure(found == expected, "a read shows the state at its timestamp", || {
                    format!("expected {expected:?}: {done:?}")
                })
            }
            (Query::Scan(scan), Response::Page { page, .. }) => self.page(scan, page, at),
            _ => Err(Violation::new("an answer fits its request", format!("{done:?}"))),
        }
    }

    /// Returns what every range must have applied once `seen` was answered. After a split, the last timestamp of an idle
    /// range falls behind those of the others.
    fn in_every_range(&self, seen: Timestamp) -> Timestamp {
        self.model.split_at.map_or(seen, |split| split.min(seen))
    }

    /// Returns, for each key of a query, the timestamp of the first write that a read at `at` does not show.
    fn missed(&self, query: &Query, at: Timestamp) -> impl Iterator<Item = Timestamp> {
        let (start, end) = match query {
            Query::Get { key } => (key.clone(), [&key[..], &[0]].concat().into()),
            Query::Scan(scan) => (scan.start.clone(), scan.end.clone()),
            Query::Changes(changes) => (changes.keys.start.clone(), changes.keys.end.clone()),
        };
        self.model.next_versions(start, end, at)
    }

    /// Returns whether the state at `at` has all versions of some keys that clients had seen before a request.
    fn misses_nothing_shown(&self, done: &Done, query: &Query, at: Timestamp, seen: &Observations) -> bool {
        !self.missed(query, at).any(|write| seen.was_shown(write, done.invoked_at.saturating_sub(1)))
    }

    /// Returns whether a page ends where a range does, or before an intent. That must be within the scan, and exactly
    /// between its rows and the `rest`.
    fn ends_early(&self, scan: &Scan, page: &Page, rest: &[Bytes]) -> bool {
        page.resume.as_ref().is_some_and(|resume| {
            let follows = |key: &Bytes| (key >= resume) != scan.reverse;
            let next = if scan.reverse { resume.strip_suffix(&[0]) } else { Some(&resume[..]) };
            (self.model.boundaries.contains(resume)
                || next.is_some_and(|key| self.model.staged_keys.contains(key)))
                && *resume != scan.start
                && within(resume, &scan.start, &scan.end)
                && rest.iter().all(follows)
                && !page.rows.iter().any(|row| follows(&row.key))
        })
    }

    fn page(&self, scan: &Scan, page: &Page, at: Timestamp) -> Result<(), Violation> {
        let rule = "a scan shows the state at its timestamp";
        let mut expected = self.model.live(&scan.start, &scan.end, at);
        if scan.reverse {
            expected.reverse();
        }
        let detail = || format!("{scan:?} at {at:?} returned {page:?}, expected {expected:?}");
        let most = if scan.limit == 0 { usize::MAX } else { scan.limit }.min(self.limits.page_keys);
        let fits = page.rows.len() <= expected.len().min(most)
            && page.rows.iter().zip(&expected).all(|(row, key)| row.key == key);
        ensure(fits, rule, detail)?;
        let mut bytes = 0;
        for row in &page.rows {
            let value = if scan.keys_only { None } else { Some(&row.value) };
            let found = self
                .model
                .get(&row.key, at)
                .map(|(version, found)| (version, if scan.keys_only { None } else { Some(found) }));
            ensure(
                found == Some((row.version, value)) && row.ttl == self.model.ttl(&row.key, row.version),
                rule,
                detail,
            )?;
            bytes += row.key.len() + row.value.len();
        }
        let rest = &expected[page.rows.len()..];
        match (&page.resume, page.rows.last()) {
            (None, _) => ensure(rest.is_empty(), rule, detail),
            _ if self.ends_early(scan, page, rest) => Ok(()),
            (Some(resume), Some(last)) => {
                let behind =
                    if scan.reverse { last.key.clone() } else { [&last.key[..], &[0]].concat().into() };
                let next = rest.first().and_then(|key| Some((key, self.model.get(key, at)?.1)));
                let next =
                    next.map_or(0, |(key, value)| key.len() + if scan.keys_only { 0 } else { value.len() });
                let full = page.rows.len() == most || bytes + next > self.limits.page_bytes;
                ensure(*resume == behind && (full || rest.is_empty()), "a page is full", detail)
            }
            (Some(_), None) => ensure(false, "a page has a row", detail),
        }
    }

    fn outcome(
        &self,
        write: &Write,
        outcome: &WriteOutcome,
        before: Timestamp,
        written: &mut BTreeSet<Timestamp>,
    ) -> Result<(), Violation> {
        match outcome {
            WriteOutcome::Conflict { timestamp, index, key, version } => {
                let detail = || format!("{write:?}: {outcome:?}");
                let was_read_before = write.conditions.get(*index as usize).is_some_and(|condition| {
                    condition.keys().contains(key)
                        && matches!(condition.test, Test::Unchanged { since, .. } if since < *version)
                });
                let is_true =
                    was_read_before && version <= timestamp && self.model.has_version(key, *version);
                ensure(is_true, "a conflict is true", detail)?;
                let recorded = self.model.commands.get(timestamp).and_then(Effects::outcome);
                ensure(
                    write.attempt.is_none() || recorded.as_ref() == Some(outcome),
                    "a failure in a session is recorded",
                    detail,
                )
            }
            WriteOutcome::Written { timestamp, deleted } => {
                ensure(*timestamp > before, "real-time order", || {
                    format!("{write:?} at {timestamp:?} follows {before:?}")
                })?;
                ensure(written.insert(*timestamp), "a timestamp has one command", || format!("{write:?}"))?;
                let Some(effects) = self.model.commands.get(timestamp) else {
                    let detail = format!("{write:?} at {timestamp:?}");
                    return Err(Violation::new("acknowledged writes are in the log", detail));
                };
                let changes = self.model.changes_of(effects);
                self.executed(write, *timestamp, &changes)?;
                let removed = changes.values().filter(|value| value.is_none()).count() as u64;
                ensure(removed == *deleted, "removed keys are counted", || format!("{write:?}: {outcome:?}"))
            }
            WriteOutcome::ConditionFailed { timestamp, index, version, value } => {
                if self.model.is_barred(write, *index) {
                    return Ok(());
                }
                // The result must hold at the timestamp it names, and also at some moment between the request
                // and the answer.
                for at in [*timestamp, before.max(*timestamp)] {
                    let detail = || format!("{write:?}: {outcome:?}, evaluated at {at:?}");
                    let failed = self.model.first_failed(&write.conditions, at);
                    let rule = "a failed condition was false";
                    ensure(failed == Some(*index as usize), rule, detail)?;
                    let found = self.model.get(&write.conditions[*index as usize].key, at);
                    ensure(found == value.as_ref().map(|value| (*version, value)), rule, detail)?;
                }
                let command = self.model.commands.get(timestamp);
                let is_recorded =
                    command.is_some_and(|effects| matches!(effects.body, Body::ConditionFailed(_)));
                let needed = self.failures_recorded && write.attempt.is_some();
                ensure(!needed || is_recorded, "a failure in a session is recorded", || {
                    format!("{write:?}: {outcome:?}")
                })
            }
        }
    }

    /// Checks a write that was executed.
    fn executed(&self, write: &Write, at: Timestamp, found: &Changes) -> Result<(), Violation> {
        ensure(!is_invalid(write), "what contradicts itself is refused", || format!("{write:?} at {at:?}"))?;
        let just_before = Timestamp(at.0 - 1);
        let failed = self.model.first_failed(&write.conditions, just_before);
        ensure(failed.is_none(), "an executed write met its conditions", || {
            format!("condition {failed:?} of {write:?} at {at:?}")
        })?;
        let expected = self.model.changes(&write.operations, at);
        ensure(*found == expected, "a write does all that it says", || {
            format!("{write:?} at {at:?} changed {found:?}")
        })
    }

    /// Checks that every command in the log belongs to a request, which was executed once and was not
    /// refused.
    fn log(&self) -> Result<(), Violation> {
        let (mut by_value, mut by_number) = (BTreeMap::new(), BTreeMap::new());
        for (at, done) in self.history.iter().enumerate() {
            let Request::Write(write) = &done.request else { continue };
            for operation in &write.operations {
                if let Operation::Put { value, .. } | Operation::PutWithTtl { value, .. } = operation {
                    by_value.insert(value.clone(), at);
                }
            }
            if let Some(attempt) = write.attempt {
                by_number.insert((attempt.session, attempt.number), at);
            }
        }
        let mut executed = BTreeSet::new();
        for (timestamp, effects) in &self.model.commands {
            let changes = self.model.changes_of(effects);
            let value: Option<&Bytes> = changes.values().flatten().next();
            let of_record =
                effects.record().map(|record| by_number.get(&(record.session, record.number)).copied());
            let Some(at) = of_record.or_else(|| value.map(|value| by_value.get(value).copied())) else {
                continue;
            };
            let Some(done) = at.map(|at| &self.history[at]) else {
                return Err(Violation::new("every command has a request", format!("{effects:?}")));
            };
            let Request::Write(write) = &done.request else { continue };
            ensure(executed.insert(at), "a write is executed once", || format!("{done:?}"))?;
            match &effects.body {
                Body::Written(_) | Body::Commit(..) => self.executed(write, *timestamp, &changes)?,
                Body::Conflict(conflict) => {
                    let condition = write.conditions.get(conflict.index as usize).cloned();
                    let found = self.model.first_failed(condition.as_slice(), *timestamp);
                    ensure(found.is_some(), "a conflict is true", || format!("{effects:?} of {done:?}"))?;
                }
                Body::ConditionFailed(failed) if !self.model.is_barred(write, failed.index) => {
                    let found = self.model.first_failed(&write.conditions, *timestamp);
                    ensure(found == Some(failed.index as usize), "a failed condition was false", || {
                        format!("{effects:?} of {done:?}")
                    })?;
                }
                _ => {}
            }
            let told = match &done.outcome {
                outcome if matches!(effects.body, Body::GivenUp(_)) => {
                    matches!(outcome, Outcome::Refused(RequestError::GivenUp { .. }) | Outcome::Unknown)
                }
                Outcome::Answered(Response::Write(WriteOutcome::Written { timestamp: told, .. })) => {
                    told == timestamp
                }
                Outcome::Answered(Response::Write(WriteOutcome::ConditionFailed {
                    timestamp: told, ..
                })) => told == timestamp && matches!(effects.body, Body::ConditionFailed(_)),
                Outcome::Answered(Response::Write(conflict)) => effects.outcome().as_ref() == Some(conflict),
                Outcome::Unknown => true,
                Outcome::Answered(_) | Outcome::Refused(_) => false,
            };
            ensure(told, "what is told is what was done", || format!("{effects:?} of {done:?}"))?;
        }
        Ok(())
    }
}

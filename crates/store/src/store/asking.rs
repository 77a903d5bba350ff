//! Asks the clock for the timestamps of all ranges that this node leads, one question at a time.

use std::collections::BTreeSet;

use raft::{RangeId, Target, Time};

use super::Store;
use super::work::{Alone, Duty, Workers};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::note::{Grant, Note, Question, QuestionId};
use crate::replica::{Now, SHORT_MILLIS};
use crate::request::{Reply, RequestError, Token};
use crate::timestamp::Timestamp;

/// The questions of this boot.
#[derive(Debug, Default)]
pub(super) struct Asking {
    /// The ranges that wait for the next question.
    waiting: BTreeSet<RangeId>,
    /// The clients that wait for it to begin a transaction. They share one timestamp.
    begins: Vec<Token>,
    open: Option<Open>,
    last_number: u64,
    issued: Timestamp,
}

#[derive(Debug)]
struct Open {
    question: Question,
    /// The ranges that have asked, each with the part of the question before its own.
    ranges: Vec<(RangeId, Question)>,
    begins: Vec<Token>,
    since: Time,
    /// `None` if the question has to be sent, or sent again.
    sent_to: Option<Target>,
    grant: Option<Grant>,
}

impl Asking {
    /// Returns the last timestamp that was used.
    pub(super) fn issued(&self) -> Timestamp {
        self.issued
    }

    fn is_question_due(&self) -> bool {
        self.open.is_none() && !(self.waiting.is_empty() && self.begins.is_empty())
    }

    /// Takes a grant, unless its question is over.
    pub(super) fn granted(&mut self, grant: Grant) {
        if let Some(open) = &mut self.open
            && (open.question.id == grant.id || planted(Canary::LateGrantCounts))
        {
            open.grant.get_or_insert(grant);
        }
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Answers [`Request::Begin`](crate::request::Request::Begin) with a timestamp from the next question.
    pub(super) fn begin(&mut self, token: Token) {
        if planted(Canary::BeginsInThePast) {
            self.gathered.reply(token, Reply::Begun(self.asking.issued));
        } else if self.asking.begins.len() < self.settings.waiting {
            self.asking.begins.push(token);
        } else {
            let what = "too many transactions are waiting to begin";
            self.gathered.refuse(token, RequestError::Busy { what, delay_millis: SHORT_MILLIS });
        }
    }

    /// Uses a grant that has arrived, and asks the next question. If this node has the clock and a lease, the answer
    /// comes at once.
    pub(super) fn consult_clock(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        self.use_grant(now, workers);
        self.asking.waiting.extend(self.gathered.asking.drain(..));
        if self.asking.is_question_due() {
            self.open_question(now);
        }
        let clock = self.system_leader();
        if let Some(open) = &mut self.asking.open
            && open.grant.is_none()
            && std::mem::replace(&mut open.sent_to, clock) != clock
        {
            let note = Note::Question(open.question);
            self.tell_system_leader(now, note);
            self.serve_first(now);
            self.use_grant(now, workers);
        }
    }

    /// Returns whether [`Store::consult_clock`] has more to do.
    pub(super) fn is_clock_due(&mut self) -> bool {
        self.asking.waiting.extend(self.gathered.asking.drain(..));
        self.asking.is_question_due() || self.usable_grant().is_some()
    }

    /// Has a question repeated that may have been lost, or gives it up after an election timeout.
    pub(super) fn look_at_question(&mut self, now: Now) {
        let Some(open) = &mut self.asking.open else { return };
        let waited = now.time.since(open.since);
        if waited >= self.settings.raft.election_timeout {
            self.counters.clock_timeouts += 1;
            self.close_question(now, None, &mut Alone);
        } else if waited >= self.settings.raft.heartbeat / 2 {
            open.sent_to = None;
        }
    }

    fn open_question(&mut self, now: Now) {
        self.asking.last_number += 1;
        let id = QuestionId { boot: self.boot, number: self.asking.last_number };
        let begins = std::mem::take(&mut self.asking.begins);
        let (mut question, mut ranges) = (Question { id, timestamps: 0, ranges: 0 }, Vec::new());
        for range in std::mem::take(&mut self.asking.waiting) {
            ranges.push((range, question));
            self.visit(now, range, |replica, _, _| replica.ask(&mut question));
        }
        question.timestamps += u32::from(!begins.is_empty());
        if question.timestamps > 0 {
            self.counters.clock_questions += 1;
            self.asking.open =
                Some(Open { question, ranges, begins, since: now.time, sent_to: None, grant: None });
        }
    }

    /// Returns the grant once the copy of the system range is as new. Jobs read sessions and members from it.
    fn usable_grant(&self) -> Option<Grant> {
        let grant = self.asking.open.as_ref()?.grant?;
        let applied = self.replicas.first()?.state().applied().position.index;
        (applied >= grant.applied || planted(Canary::GrantBeforeSystemCopy)).then_some(grant)
    }

    fn use_grant(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        if let Some(grant) = self.usable_grant() {
            self.close_question(now, Some(grant), workers);
        }
    }

    /// Gives each range its own part of the grant. Transactions begin at its last timestamp.
    fn close_question(&mut self, now: Now, grant: Option<Grant>, workers: &mut dyn Workers<L, E>) {
        let Some(open) = self.asking.open.take() else { return };
        let part =
            |before| grant.map(|all| if planted(Canary::GrantNotDivided) { all } else { all.after(before) });
        let duties = open.ranges.iter().map(|(range, before)| (*range, Duty::UseGrant(part(before))));
        for done in self.work(now, duties, workers) {
            self.note_result(&done);
        }
        let last = grant.map(|grant| Timestamp(grant.after(&open.question).timestamp.0.saturating_sub(1)));
        let begun = last.map(Reply::Begun).ok_or(RequestError::NoLeader);
        self.gathered.replies.extend(open.begins.iter().map(|token| (*token, begun.clone())));
        self.asking.issued = self.asking.issued.max(last.unwrap_or_default());
    }
}

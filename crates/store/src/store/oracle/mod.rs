//! Gets timestamps from the timestamp oracle, which is the leader of the system range.

mod client;

pub(super) use client::OracleClient;

use super::Store;
use super::scheduler::{Alone, Duty, Workers};
use crate::canary::{Canary, planted};
use crate::command::control::{Grant, Note};
use crate::command::request::{Reply, RequestError, Token};
use crate::replica::{Now, SHORT_MILLIS};
use crate::storage::engine::Engine;
use crate::storage::log_store::LogReader;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Answers [`Request::Begin`](crate::command::request::Request::Begin) with a timestamp from the next request.
    pub(super) fn begin(&mut self, token: Token) {
        if planted(Canary::BeginsInThePast) {
            self.gathered.reply(token, Reply::Begun(self.oracle.issued()));
        } else if !self.oracle.add_begin(token, self.settings.waiting) {
            let what = "too many transactions are waiting to begin";
            self.gathered.refuse(token, RequestError::Busy { what, delay_millis: SHORT_MILLIS });
        }
    }

    /// Uses a grant that has arrived, and sends the next request. If this node is the oracle and has a lease, the answer
    /// comes at once.
    pub(super) fn poll_oracle(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        self.use_grant(now, workers);
        self.oracle.add_ranges(self.gathered.asking.drain(..));
        if self.oracle.is_request_due() {
            let is_open = self.oracle.open(now.time, self.membership.boot(), |range, request| {
                if let Some((replica, ..)) = self.replicas.enter(range) {
                    replica.ask(request);
                }
            });
            self.counters.clock_questions += u64::from(is_open);
        }
        if let Some(request) = self.oracle.send_to(self.replicas.system_leader()) {
            self.tell_system_leader(now, Note::Question(request));
            self.serve_first(now);
            self.use_grant(now, workers);
        }
    }

    /// Returns whether [`Store::poll_oracle`] has more to do.
    pub(super) fn is_oracle_due(&mut self) -> bool {
        self.oracle.add_ranges(self.gathered.asking.drain(..));
        self.oracle.is_request_due() || self.usable_grant().is_some()
    }

    /// Has a request repeated that may have been lost, or gives it up.
    pub(super) fn check_timestamp_request(&mut self, now: Now) {
        if self.oracle.check_timeout(now.time, &self.settings) {
            self.counters.clock_timeouts += 1;
            self.close_request(now, None, &mut Alone);
        }
    }

    /// Returns the grant once the copy of the system range is as new. Jobs read sessions and members from it.
    fn usable_grant(&self) -> Option<Grant> {
        let grant = self.oracle.grant()?;
        let applied = self.replicas.first()?.state().applied().position.index;
        (applied >= grant.applied || planted(Canary::GrantBeforeSystemCopy)).then_some(grant)
    }

    fn use_grant(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        if let Some(grant) = self.usable_grant() {
            self.close_request(now, Some(grant), workers);
        }
    }

    /// Gives each range its own part of the grant, or tells it that there is none.
    fn close_request(&mut self, now: Now, grant: Option<Grant>, workers: &mut dyn Workers<L, E>) {
        let Some(request) = self.oracle.close() else { return };
        let duties = request.shares(grant).map(|(range, share)| (range, Duty::UseGrant(share)));
        for done in self.work(now, duties, workers) {
            self.note_result(&done);
        }
        self.gathered.replies.extend(self.oracle.finish(request, grant));
    }
}

//! Takes each request to the replica that has its keys.

mod admission;
mod internal;
mod steps;
mod throttle;

pub(super) use admission::Admission;
pub(super) use internal::InternalRequests;
pub(super) use throttle::Throttle;
pub use throttle::{OVERRUN_PERCENT, STOPPED_PERCENT};

use bytes::Bytes;
use keys::KeyPosition;
use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::{SetBack, Store};
use crate::command::etcd::Command;
use crate::command::request::{
    Attempt, Call, Consistency, Query, Read, Request, RequestError, Requester, Token,
};
use crate::mutant::{Mutant, planted};
use crate::range::SkippingView;
use crate::range::etcd::Reader;
use crate::range::{RangeKind, RangeState};
use crate::replica::{Now, Replica, SHORT_MILLIS};

/// The most delayed writes that go on at once, so that heartbeats do not wait for a long queue.
const DELAYED_PER_CALL: usize = 128;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Takes a client request. The response carries the same `token`.
    pub fn request(&mut self, now: Now, token: Token, request: Request) {
        self.request_by(now, token, Requester::default(), request);
    }

    /// Like [`Store::request`], for a caller that may own sessions and holds.
    pub fn request_by(&mut self, now: Now, token: Token, by: Requester, request: Request) {
        self.advance(now);
        let call = Call { by, ..Call::new(token, request) };
        if !may_be_delayed(&call.request) {
            self.route(now, call);
        } else if !self.throttle.is_slowing() {
            self.throttle.pass(now.time, &call, &self.settings);
            self.route(now, call);
        } else if let Err(error) = self.throttle.delay(now.time, call, &self.settings) {
            self.outbox.refuse(token, error);
        }
    }

    pub(super) fn route_delayed(&mut self, now: Now) {
        for _ in 0..DELAYED_PER_CALL {
            let Some(delayed) = self.throttle.pop(now.time, &self.settings) else { return };
            match delayed {
                Ok(call) => self.route(now, call),
                Err((token, error)) => self.outbox.refuse(token, error),
            }
        }
    }

    pub(super) fn route_returned(&mut self, now: Now) {
        for call in std::mem::take(&mut self.outbox.router.returned) {
            self.route(now, call);
        }
    }

    /// Returns a reader of this node's copy of the etcd keyspace, which any thread can use. After the response to a
    /// [`Request::CatchUp`], it is linearizable for the reads that arrived before that request.
    ///
    /// # Errors
    /// The node has no complete copy at the moment.
    pub fn etcd_reader(&self) -> Result<Reader<SkippingView<E::View>>, RequestError> {
        self.check_serving()?;
        let first = self.replicas.first().filter(|_| self.fault.is_none());
        first.ok_or(RequestError::NoLeader)?.etcd_reader(self.disk.engine())
    }

    fn check_serving(&self) -> Result<(), RequestError> {
        if self.membership.is_removed() {
            return Err(RequestError::Removed);
        }
        // Reads at a timestamp need no leader, but would be torn as well.
        if self.set_back() == Some(SetBack::Torn) { Err(RequestError::NoLeader) } else { Ok(()) }
    }

    fn route(&mut self, now: Now, call: Call) {
        let token = call.token;
        if self.fault.is_some() {
            return;
        }
        if let Err(error) = self.check_serving() {
            return self.outbox.refuse(token, error);
        }
        if matches!(call.request, Request::Begin) && self.replicas.is_split() {
            return self.begin(token);
        }
        if let Some(leader) = self.reads_instead(&call.request) {
            return self.outbox.refuse(token, RequestError::NotLeader { leader: Some(leader) });
        }
        let place = self.replicas.system().and_then(|_| call.request.position());
        let Some(range) = place.map_or(Some(FIRST_RANGE), |place| self.replicas.key_owners().find(place))
        else {
            let near =
                self.copy_in_region(&call.request).map(|node| RequestError::NotLeader { leader: Some(node) });
            let error = near.unwrap_or_else(|| self.not_here(place));
            return self.outbox.refuse(token, error);
        };
        if self.settles_in_wrong_range(&call, range) {
            let what = "the write was done in another range than that of this key: set the key to the lowest one \
                        that the write changes, or else to the lowest one that it tests";
            return self.outbox.refuse(token, RequestError::Invalid { what: what.into() });
        }
        let shares_budget = match RangeKind::initial(range) {
            RangeKind::User => true,
            RangeKind::Unsplit | RangeKind::System => false,
        };
        if shares_budget
            && token < Token::FIRST_OWN
            && needs_admission(&call.request)
            && !self.admission.enter(token, range, call.request.size(), &self.settings)
        {
            let what = "too many requests for this range are in progress";
            return self.outbox.refuse(token, RequestError::Busy { what, delay_millis: SHORT_MILLIS });
        }
        if may_be_delayed(&call.request) {
            self.throttle.set_has_uncounted(true);
        }
        match self.with(now, range, |replica, context, out| replica.request(context, call, out)) {
            Some(result) => self.fail(result),
            None => self.outbox.refuse(token, RequestError::NotLeader { leader: None }),
        }
    }

    /// Returns the leader if a read would wait in vain here, because this node takes no commands from it now. Followers of
    /// a split cluster send such reads to the leader anyway.
    fn reads_instead(&self, request: &Request) -> Option<NodeId> {
        if !self.throttle.is_stopped() || self.replicas.is_split() || planted(Mutant::CongestedKeepsReads) {
            return None;
        }
        let first = self.replicas.first()?;
        let waits = match request {
            Request::Read(Read { query: Query::Changes(_), .. }) => false,
            Request::Read(read) => match read.consistency {
                Consistency::Linearizable | Consistency::Latest => true,
                Consistency::Snapshot(at) => at > first.state().applied().timestamp,
                Consistency::Stale(_) => false,
            },
            request => matches!(request, Request::Begin),
        };
        first.leader().filter(|_| waits && !first.leads())
    }

    /// Returns whether a `Settle` has gone to `range` although its write was done in another one, so that the answer
    /// would be "not done". Only the replicas on this node can show that mistake.
    fn settles_in_wrong_range(&self, call: &Call, range: RangeId) -> bool {
        let Request::Settle { attempt: Attempt { session, number, .. }, .. } = call.request else {
            return false;
        };
        let Some((system, asked)) = self.replicas.system().zip(self.replicas.get(range)) else {
            return false;
        };
        let is_own = system.state().sessions().get(&session).is_some_and(|of| of.owner == call.by.owner);
        if asked.state().kind().holds_cluster_state() || call.by.confined && !is_own {
            return false;
        }
        let view = self.disk.engine().view();
        let anchor_in = |replica: &Replica| {
            let state = replica.state();
            state.sessions().get(&session).filter(|of| of.writes.contains(&number))?;
            // The record is missing while a snapshot replaces the data.
            let recorded = RangeState::recorded_in(&view, state.range(), session, number).ok()?;
            recorded.outcome.and(recorded.anchor)
        };
        let anchors: Vec<_> = self.replicas.user_ranges().filter_map(anchor_in).collect();
        let is_asked = |anchor: &Bytes| asked.state().descriptor().contains(KeyPosition::at(anchor));
        !anchors.is_empty() && !anchors.iter().any(is_asked)
    }

    /// Returns another node in the region of this one that can serve a stale read.
    fn copy_in_region(&self, request: &Request) -> Option<NodeId> {
        let Request::Read(Read { query, consistency: Consistency::Stale(_) }) = request else { return None };
        let (regions, me) = (&self.replicas.system()?.state().layout().regions, self.membership.node());
        // Two members that both wait for their copy must not name each other.
        let of = self.replicas.directory().nearest(query.position()).filter(|of| of.seat(me).is_none())?;
        let own = regions.members().get(&me)?;
        let copies = of.seats.iter().filter(|seat| seat.is_voter || of.are_learners_fed);
        copies
            .map(|seat| seat.node)
            .find(|node| regions.of(*node) == own && self.peers.liveness.is_caught_up(*node))
    }

    /// Returns the error for keys that have no replica here. It names a node that knows more.
    fn not_here(&self, place: Option<KeyPosition<'_>>) -> RequestError {
        let oracle = self
            .replicas
            .first()
            .and_then(Replica::leader)
            .filter(|leader| *leader != self.membership.node());
        match place
            .and_then(|place| self.holder_of(place))
            .or(oracle.filter(|_| self.replicas.directory().len() == 0))
        {
            Some(node) => RequestError::NotLeader { leader: Some(node) },
            None => RequestError::NoLeader,
        }
    }

    /// Returns another node that has a place according to the directory: the leader if it is alive, or else a voter.
    fn holder_of(&self, place: KeyPosition<'_>) -> Option<NodeId> {
        let of = self.replicas.directory().nearest(place)?;
        [of.leader].into_iter().chain(of.nodes(true)).find(|node| self.peers.liveness.is_alive(*node))
    }
}

/// Returns whether a request waits while the disk is behind.
fn may_be_delayed(request: &Request) -> bool {
    match request {
        Request::Etcd(command) => matches!(**command, Command::Txn(_) | Command::Import(..)),
        _ => matches!(request, Request::Write(_) | Request::Stage(_) | Request::Resolve { .. }),
    }
}

/// Returns whether a request counts against the budget of the node. Overload must neither end leases and locks nor
/// prolong them, and long polls would use it up while they wait. Each range has its own limits for these.
fn needs_admission(request: &Request) -> bool {
    match request {
        Request::KeepAlive(_) | Request::RenewLocks(_) | Request::UnlockRows(_) => false,
        Request::Read(Read { query: Query::Changes(changes), consistency: Consistency::Latest }) => {
            changes.wait.is_zero()
        }
        _ => true,
    }
}

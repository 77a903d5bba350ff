//! Takes each request to the replica that has its keys.

use raft::NodeId;

use super::{FIRST_RANGE, Store};
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::replica::{Now, Replica, SHORT_MILLIS};
use crate::request::{Call, Place, Request, RequestError, Requester, Token};

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Takes a client request. The reply carries the same `token`.
    pub fn request(&mut self, now: Now, token: Token, request: Request) {
        self.request_by(now, token, Requester::default(), request);
    }

    /// Like [`Store::request`], for a caller that may own sessions and holds.
    pub fn request_by(&mut self, now: Now, token: Token, by: Requester, request: Request) {
        self.advance(now);
        self.route(now, Call { by, ..Call::new(token, request) });
    }

    pub(super) fn route_returned(&mut self, now: Now) {
        for call in std::mem::take(&mut self.gathered.returned) {
            self.route(now, call);
        }
    }

    fn route(&mut self, now: Now, call: Call) {
        let token = call.token;
        if self.fault.is_some() {
            return;
        }
        if self.belonging.is_removed() {
            return self.gathered.refuse(token, RequestError::Removed);
        }
        if matches!(call.request, Request::Begin) && self.replicas.system().is_some() {
            return self.begin(token);
        }
        let place = self.replicas.system().and_then(|_| call.request.place());
        let Some(range) = place.map_or(Some(FIRST_RANGE), |place| self.holdings.find(place)) else {
            let error = self.not_here(place);
            return self.gathered.refuse(token, error);
        };
        if range != FIRST_RANGE
            && token < Token::FIRST_OWN
            && !self.admission.enter(token, range, call.request.size(), &self.settings)
        {
            let what = "too many requests for this range are in progress";
            return self.gathered.refuse(token, RequestError::Busy { what, delay_millis: SHORT_MILLIS });
        }
        match self.with(now, range, |replica, host, out| replica.request(host, call, out)) {
            Some(result) => self.fail(result),
            None => self.gathered.refuse(token, RequestError::NotLeader { leader: None }),
        }
    }

    /// Returns the error for keys that have no replica here. It names a node that knows more.
    fn not_here(&self, place: Option<Place<'_>>) -> RequestError {
        let clock =
            self.replicas.first().and_then(Replica::leader).filter(|leader| *leader != self.peer().node);
        match place
            .and_then(|place| self.holder_of(place))
            .or(clock.filter(|_| self.directory().iter().len() == 0))
        {
            Some(node) => RequestError::NotLeader { leader: Some(node) },
            None => RequestError::NoLeader,
        }
    }

    /// Returns another node that has a place according to the directory: the leader if it is alive, or else a voter.
    pub(super) fn holder_of(&self, place: Place<'_>) -> Option<NodeId> {
        let of = self.directory().nearest(place)?;
        [of.leader].into_iter().chain(of.nodes(true)).find(|node| self.peers.presence.is_alive(*node))
    }
}

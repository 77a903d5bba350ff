//! A call that was admitted.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use access::{Audience, Caller, Check, Gate, Missing, Origin, Port, Refusal};
use proto::v1::batch_item::Request;
use tokio::sync::watch;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderMap, HeaderValue};
use tonic::{Extensions, Status};

use super::{Guard, Pass};
use crate::errors::not_admitted;
use crate::store_loop::uptime;

/// The header with which a member relays an administrative call from its socket file.
pub(crate) const RELAYED: &str = "kvcluster-relayed";
/// How long an admission holds while the rules stay the same.
const HOLDS_FOR: Duration = Duration::from_secs(1);

/// Who makes a call, and by which gate it was admitted. Services find it in the extensions of their request.
#[derive(Clone)]
pub struct Call {
    pass: Arc<Pass>,
    audience: Audience,
    authorization: Option<HeaderValue>,
    is_relayed: bool,
    gate: Arc<Gate>,
    caller: Caller,
    /// When the gate was taken.
    decided: Duration,
}

/// Counts a watch on its connection until it is dropped.
pub(crate) struct WatchSlot {
    _share: Arc<()>,
}

impl Call {
    /// Admits a call of the method at `path`.
    pub(crate) fn admit(
        pass: &Arc<Pass>,
        path: &str,
        audience: Audience,
        headers: &HeaderMap,
    ) -> Result<Self, Refusal> {
        let is_administrative = matches!(audience, Audience::Administrators | Audience::Observers);
        let mut call = Self {
            pass: Arc::clone(pass),
            audience,
            authorization: headers.get(AUTHORIZATION).cloned(),
            is_relayed: is_administrative && headers.contains_key(RELAYED),
            gate: pass.guard.gate(),
            caller: pass.origin.caller(),
            decided: uptime(),
        };
        let admitted = call.decide();
        if is_administrative && call.gate.rules.policy().audit {
            call.audit(path, admitted.as_ref().err());
        }
        admitted.map(|()| call)
    }

    /// Returns the call of a member without TLS, for services that run without the rest of a node.
    #[must_use]
    pub fn unguarded() -> Self {
        let pass = Arc::new(Pass::new(&Guard::default(), Origin::Plain(Port::Peer), Port::Peer));
        let (audience, caller) = (Audience::Members, Caller::Anonymous);
        Self {
            gate: pass.guard.gate(),
            pass,
            audience,
            authorization: None,
            is_relayed: false,
            caller,
            decided: uptime(),
        }
    }

    /// Takes the call out of the extensions of a request. A caller can hold back its message after the headers, so the
    /// call is admitted again if that took long, or if the rules have changed since.
    pub(crate) fn of(extensions: &mut Extensions) -> Result<Self, Status> {
        let mut call = Self::take(extensions)?;
        call.refresh().map_err(not_admitted)?;
        Ok(call)
    }

    /// Like [`Call::of`], for a service that [refreshes](Call::refresh) the call by itself.
    pub(crate) fn take(extensions: &mut Extensions) -> Result<Self, Status> {
        let unchecked = || Status::internal("the call was not admitted: this is a bug, please report it");
        extensions.remove().ok_or_else(unchecked)
    }

    /// Admits the call again, unless that was just done by the same rules.
    pub(crate) fn refresh(&mut self) -> Result<(), Refusal> {
        if self.has_newer_rules() || uptime() > self.decided + HOLDS_FOR { self.renew() } else { Ok(()) }
    }

    pub(crate) fn has_newer_rules(&self) -> bool {
        self.pass.guard.has_newer_rules(self.gate.rules.version())
    }

    /// Returns the message of a request whose call is still admitted.
    pub(crate) fn message<T>(mut request: tonic::Request<T>) -> Result<T, Status> {
        Self::of(request.extensions_mut()).map(|_| request.into_inner())
    }

    /// Admits the call again, by what is in effect now.
    pub(crate) fn renew(&mut self) -> Result<(), Refusal> {
        (self.gate, self.decided) = (self.pass.guard.gate(), uptime());
        self.decide()
    }

    fn decide(&mut self) -> Result<(), Refusal> {
        let Self { pass, gate, caller, .. } = self;
        let mut verdict = || {
            if let Some(authorization) = &self.authorization {
                let mut last = pass.last_token.lock().unwrap_or_else(PoisonError::into_inner);
                *caller =
                    gate.identify(&pass.origin, authorization.as_bytes(), &mut last, pass.guard.now())?;
            }
            if self.is_relayed && gate.may_relay(caller) {
                *caller = Caller::Local;
            }
            gate.admit(&pass.origin, caller, self.audience, self.decided)
        };
        pass.guard.tally().count(verdict())
    }

    /// Logs the call before it is executed, so that a caller cannot avoid that by going away.
    fn audit(&self, method: &str, refusal: Option<&Refusal>) {
        let is_routine = matches!(self.caller, Caller::Member(_) | Caller::Operator)
            && (self.audience == Audience::Observers || method.contains("/Get") || method.contains("/List"));
        if !is_routine || refusal.is_some() {
            let (caller, address) =
                (self.caller.to_string(), self.pass.address.map(|address| address.to_string()));
            let refused = refusal.map(Refusal::reason);
            tracing::info!(target: "audit", caller, address, method, refused, "an administrative call");
        }
    }

    /// Checks a request of this call, and returns whose it is. `forwarded_for` is the name that a member has sent.
    pub(crate) fn check(&self, request: &Request, forwarded_for: &str) -> Result<Caller, Refusal> {
        let tally = self.pass.guard.tally();
        if self.is_between_members() {
            let checked = self.gate.check_forwarded(forwarded_for, request, self.decided);
            return checked.inspect_err(|refusal| tally.refused(refusal));
        }
        tally.count(self.gate.check(&self.caller, request)).map(|()| self.caller.clone())
    }

    /// Checks the rights that `needs` names. `caller` is that of this call, or the one that a member has named.
    pub(crate) fn check_needs(
        &self,
        caller: &Caller,
        needs: impl FnOnce(Check<'_>) -> Result<(), Missing>,
    ) -> Result<(), Refusal> {
        self.pass.guard.tally().count(self.gate.check_needs(caller, needs))
    }

    /// Returns whether the method is one that only members may call.
    pub(crate) fn is_between_members(&self) -> bool {
        self.audience == Audience::Members
    }

    /// Returns whether the connection has TLS.
    pub(crate) fn is_secure(&self) -> bool {
        matches!(self.pass.origin, Origin::Secure(_))
    }

    /// Checks that the watch of this call may send another response. `request` reads the same keys.
    pub(crate) fn check_response(&self, request: &Request) -> Result<(), Refusal> {
        let checked = self.gate.check_response(&self.caller, request);
        checked.inspect_err(|refusal| self.pass.guard.tally().refused(refusal))
    }

    /// Counts a watch on the connection of this call, unless that has `limit` of them already.
    pub(crate) fn watch_slot(&self, limit: usize) -> Option<WatchSlot> {
        let slot = WatchSlot { _share: Arc::clone(&self.pass.watches) };
        // The connection has a share of its own.
        (Arc::strong_count(&self.pass.watches) <= limit + 1).then_some(slot)
    }

    /// Checks that a member does not speak for another node than its certificate names.
    pub(crate) fn speaks_for(&self, node: u64) -> Result<(), Refusal> {
        match self.caller {
            Caller::Member(certified) if certified != node => {
                self.pass.guard.tally().count(Err(Refusal::NotMember(self.caller.clone())))
            }
            _ => Ok(()),
        }
    }

    /// Returns whether the caller has shown the certificate of a member.
    pub(crate) fn is_by_member(&self) -> bool {
        matches!(self.caller, Caller::Member(_))
    }

    pub(crate) fn caller(&self) -> &Caller {
        &self.caller
    }

    pub(crate) fn gate(&self) -> &Gate {
        &self.gate
    }

    /// Returns a receiver that becomes true when a stream should end.
    pub(crate) fn closing(&self) -> watch::Receiver<bool> {
        self.pass.closing.subscribe()
    }
}

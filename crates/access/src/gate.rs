//! The one place that decides about connections, calls and requests.

use std::sync::Arc;
use std::time::Duration;

use proto::admin::v1::{AccessMode, MemberTls, Policy, StoredPolicy, TlsMode};
use proto::v1::batch_item::Request;

use crate::caller::Caller;
use crate::method::Audience;
use crate::mutant::{Mutant, planted};
use crate::need::{self, Need};
use crate::refusal::{Missing, Refusal};
use crate::rules::Rules;
use crate::standing::{CONFIRMED_FOR, Presets, Standing};
use crate::token::{LastToken, TokenError};

/// Where a connection arrives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Port {
    /// The port for clients.
    Client,
    /// The port for members and administration.
    Peer,
}

/// What a connection proves about its caller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Origin {
    /// Nothing, and others can read along.
    Plain(Port),
    /// The connection is private, and belongs to this caller.
    Secure(Caller),
}

/// A call is refused, or may proceed. In the mode Report, it may proceed although a right is missing.
pub type Verdict = Result<Option<Missing>, Refusal>;

/// Fails if a caller lacks a right.
pub type Check<'a> = &'a dyn Fn(Need<'_>) -> Result<(), Missing>;

/// What is in effect on one node at one time.
#[derive(Clone, Debug, Default)]
pub struct Gate {
    /// The latest rules that the node has applied.
    pub rules: Arc<Rules>,
    /// Everything else that it knows.
    pub standing: Standing,
}

impl Gate {
    /// Returns the presets, as long as they count.
    fn presets(&self) -> Presets {
        if self.has_known_policy() { Presets::default() } else { self.standing.presets }
    }

    /// Returns the value of [`Standing::has_known_policy`] for all later gates.
    #[must_use]
    pub fn has_known_policy(&self) -> bool {
        self.standing.has_known_policy || self.standing.confirmed.is_some() && self.rules.is_in_effect()
    }

    /// Returns how this node connects to members, and what it accepts from them.
    #[must_use]
    pub fn member_tls(&self) -> MemberTls {
        let Standing { is_certified, requires_tls, called_with_tls, .. } = self.standing;
        let is_unclaimed =
            self.standing.started_unclaimed && !self.has_known_policy() && !planted(Mutant::StrangerClaims);
        if is_certified && (requires_tls || is_unclaimed) || self.presets() != Presets::default() {
            return MemberTls::Only;
        }
        // Only a cluster that has turned TLS off can feed a node without a certificate. The stages in its log are past.
        if !is_certified && !self.standing.started_closed {
            return MemberTls::Unused;
        }
        // A node that is behind answers as it was called. Otherwise it might never catch up.
        let mine = self.rules.version();
        let follows = called_with_tls.is_some_and(|theirs| theirs > mine || mine == 0);
        self.rules.member_tls().max(if follows { MemberTls::Used } else { MemberTls::Unused })
    }

    /// Returns whether clients have to use TLS.
    #[must_use]
    pub fn requires_tls(&self) -> bool {
        self.standing.requires_tls
            || self.presets().tls_required
            || self.rules.policy().tls() == TlsMode::Required && self.rules.is_in_effect()
    }

    /// Returns whether calls that are not granted are refused.
    #[must_use]
    pub fn enforces(&self) -> bool {
        self.presets().access_enforced
            || self.rules.policy().access() == AccessMode::Enforced && self.rules.is_in_effect()
    }

    /// Returns whether a port accepts connections without TLS.
    #[must_use]
    pub fn accepts_plain(&self, port: Port) -> bool {
        match port {
            Port::Client => !self.requires_tls(),
            Port::Peer => self.member_tls() != MemberTls::Only,
        }
    }

    /// Returns whether the rules are recent enough to decide by. `now` is on the clock of [`Standing::confirmed`].
    #[must_use]
    pub fn knows_rules(&self, now: Duration) -> bool {
        match self.standing.confirmed {
            _ if self.presets().access_enforced && !self.rules.is_set() => false,
            None => !(self.standing.is_certified || self.enforces()) || planted(Mutant::UnconfirmedRulesUsed),
            Some(at) => !self.enforces() || now < at + CONFIRMED_FOR || planted(Mutant::OldRulesStayInUse),
        }
    }

    /// Returns who makes a call with an `authorization` header. `now` is in seconds since 1970.
    ///
    /// # Errors
    /// The token is not accepted.
    pub fn identify(
        &self,
        origin: &Origin,
        authorization: &[u8],
        last: &mut LastToken,
        now: i64,
    ) -> Result<Caller, Refusal> {
        let holder = match origin {
            Origin::Plain(_) if !planted(Mutant::PlainTokenAccepted) => Err(TokenError::Plain),
            _ => last.holder(&self.rules, authorization, now),
        };
        // Clusters that never had an access mode keep accepting calls with a header that is meant for a proxy.
        let is_ignored = self.rules.policy().access() == AccessMode::Unspecified && !self.enforces();
        holder.or_else(|error| if is_ignored { Ok(origin.caller()) } else { Err(error.into()) })
    }

    /// Decides whether a caller may call a method. Requests on keys also have to pass [`Gate::check`].
    ///
    /// # Errors
    /// The call is refused.
    pub fn admit(&self, origin: &Origin, caller: &Caller, audience: Audience, now: Duration) -> Verdict {
        let is_plain = match origin {
            Origin::Plain(port) if !self.accepts_plain(*port) => return Err(Refusal::Plain),
            Origin::Plain(_) => true,
            Origin::Secure(_) => false,
        };
        match (audience, caller) {
            // A removed member finds that out from the status of the others.
            (Audience::Everybody, _) | (Audience::Observers, Caller::Member(_)) => Ok(None),
            (Audience::Clients, _) if self.knows_rules(now) => Ok(None),
            (Audience::Clients, _) => Err(Refusal::RulesUnknown),
            (Audience::Members, _) if is_plain => Ok(None),
            (Audience::Members, _) => self.admit_member(caller).map(|()| None),
            // Until members use TLS, they ask each other for their status without it.
            (Audience::Observers, _) if self.accepts_plain(Port::Peer) => self.admit_by_mode(caller),
            (Audience::Observers | Audience::Administrators, _) => self.admit_administrator(caller, now),
        }
    }

    /// Returns whether a caller may pass on administrative calls from its socket file. A node that has not caught up
    /// may have missed its removal.
    #[must_use]
    pub fn may_relay(&self, caller: &Caller) -> bool {
        self.standing.confirmed.is_some() && self.admit_member(caller).is_ok()
    }

    fn admit_member(&self, caller: &Caller) -> Result<(), Refusal> {
        let Caller::Member(node) = caller else { return Err(Refusal::NotMember(caller.clone())) };
        let is_removed = self.standing.roster.has_removed(*node) && !planted(Mutant::RemovedMemberAccepted);
        if is_removed { Err(Refusal::Removed(*node)) } else { Ok(()) }
    }

    /// The modes are about keys. A node that can tell its callers apart lets no stranger administer in any mode.
    fn admit_administrator(&self, caller: &Caller, now: Duration) -> Verdict {
        let is_guarded = self.standing.is_certified && !planted(Mutant::StrangerAdministers);
        match caller {
            _ if !is_guarded && self.accepts_plain(Port::Peer) => self.admit_by_mode(caller),
            Caller::Client(_) if !self.knows_rules(now) => Err(Refusal::RulesUnknown),
            _ => self.require(caller, Need::ADMIN).map(|()| None).map_err(Refusal::Missing),
        }
    }

    fn admit_by_mode(&self, caller: &Caller) -> Verdict {
        self.by_mode(|| self.require(caller, Need::ADMIN))
    }

    /// Decides whether a caller may make a request on keys.
    ///
    /// # Errors
    /// The request is refused.
    pub fn check(&self, caller: &Caller, request: &Request) -> Verdict {
        self.check_needs(caller, |check| need::each(request, check))
    }

    /// Decides whether a caller has all rights that `needs` passes to its argument.
    ///
    /// # Errors
    /// One is missing.
    pub fn check_needs(
        &self,
        caller: &Caller,
        needs: impl FnOnce(Check<'_>) -> Result<(), Missing>,
    ) -> Verdict {
        self.by_mode(|| needs(&|need| self.require(caller, need)))
    }

    /// Decides whether a watch that was allowed may send another response. `request` reads the same keys.
    ///
    /// # Errors
    /// The caller has lost the right.
    pub fn check_response(&self, caller: &Caller, request: &Request) -> Result<(), Refusal> {
        if planted(Mutant::WatchOutlivesGrant) { Ok(()) } else { self.check(caller, request).map(drop) }
    }

    /// Checks a request that a member has forwarded for the caller `name`, and returns that caller. The member has
    /// checked it too, but its rules may be older.
    ///
    /// # Errors
    /// The request is refused.
    pub fn check_forwarded(&self, name: &str, request: &Request, now: Duration) -> Result<Caller, Refusal> {
        if !self.knows_rules(now) {
            return Err(Refusal::RulesUnknown);
        }
        let caller = match Caller::named(name) {
            Some(caller) => caller,
            None if self.enforces() && !planted(Mutant::NamelessIsAnonymous) => {
                return Err(Refusal::Nameless);
            }
            None => Caller::Anonymous,
        };
        if !planted(Mutant::ForwardedUnchecked) {
            self.check(&caller, request)?;
        }
        Ok(caller)
    }

    /// Returns the lowest key at or above `from` that a caller may read. It can be shown in place of a split key.
    #[must_use]
    pub fn first_readable<'a>(&'a self, caller: &Caller, from: &'a [u8]) -> Option<&'a [u8]> {
        if !self.enforces() || caller.may_do_everything() {
            return Some(from);
        }
        self.rules.first_readable(caller, from)
    }

    fn require(&self, caller: &Caller, need: Need<'_>) -> Result<(), Missing> {
        if self.rules.allow(caller, need) { Ok(()) } else { Err(Missing::new(caller, need)) }
    }

    fn by_mode(&self, check: impl FnOnce() -> Result<(), Missing>) -> Verdict {
        if self.enforces() {
            return check().map(|()| None).map_err(Refusal::Missing);
        }
        let reports = matches!(self.rules.policy().access(), AccessMode::Report | AccessMode::Enforced);
        Ok(if reports { check().err() } else { None })
    }
}

/// Returns whether a caller could not take back a policy, in a cluster whose members have certificates.
#[must_use]
pub fn locks_out(policy: &Policy, caller: &Caller) -> bool {
    let stored = StoredPolicy { policy: Some(policy.clone()), ..StoredPolicy::default() };
    !Rules::new(1, stored).allow(caller, Need::ADMIN)
}

impl Origin {
    /// Returns who makes the calls that have no token.
    #[must_use]
    pub fn caller(&self) -> Caller {
        match self {
            Self::Plain(_) => Caller::Anonymous,
            Self::Secure(caller) => caller.clone(),
        }
    }
}

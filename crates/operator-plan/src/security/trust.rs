//! When certificates are renewed, and how one authority replaces another. Times are seconds since 1970.
//!
//! ```text
//!   Introduce   everybody gets the new authority beside the old one, which still signs
//!   Promote     every member has reported it, and clients had time to get it: it signs new certificates for all
//!   Retire      every member has reported its new certificate: the old authority is no longer trusted
//! ```

use std::collections::BTreeMap;

use crate::conditions::join;
use crate::ids::{Fingerprint, NodeId};
use crate::mutant::{Mutant, planted};

/// The longest lifetime of an administrator's certificate.
const ADMINISTRATOR_SECONDS: i64 = 8 * 3_600;
/// What a replacement waits for if only the user can begin it.
const NO_SUCCESSOR: &str = "waiting for a new authority in the Secret of spec.tls.secrets.authority";

/// How long new certificates are valid, in seconds.
#[derive(Clone, Copy, Debug)]
pub struct Lifetimes {
    /// Those of members.
    pub certificate: i64,
    /// Those of authorities.
    pub authority: i64,
}

impl Lifetimes {
    /// Returns how long clients have to get a new authority. Unlike members, they cannot report it.
    #[must_use]
    pub fn notice(self) -> i64 {
        self.certificate / 3
    }

    /// Returns the lifetime of an administrator's certificate.
    #[must_use]
    pub fn administrator(self) -> i64 {
        self.notice().min(ADMINISTRATOR_SECONDS)
    }
}

/// The life of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// When it was made.
    pub issued: i64,
    /// When it expires.
    pub expires: i64,
}

impl Validity {
    /// Whether two thirds of its life are over, or of `wanted` if that is shorter.
    fn is_due(self, now: i64, wanted: i64) -> bool {
        (now - self.issued) * 3 >= wanted.min(self.expires - self.issued) * 2
    }

    /// Whether only a quarter of its life is left, so that its successor cannot wait any longer.
    fn is_urgent(self, now: i64) -> bool {
        (self.expires - now) * 4 <= self.expires - self.issued
    }

    /// Whether only a sixth of its life is left, which does not happen while renewal works.
    #[must_use]
    pub fn expires_soon(self, now: i64) -> bool {
        (self.expires - now) * 6 <= self.expires - self.issued
    }
}

/// An authority whose key the operator has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authority {
    /// Identifies it.
    pub id: Fingerprint,
    /// Its life.
    pub validity: Validity,
}

/// Where new authorities come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// The operator makes them.
    Operator,
    /// The user supplies this one. `None` while it is missing or invalid.
    User(Option<Fingerprint>),
}

/// The certificate of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// Identifies it.
    pub id: Fingerprint,
    /// The authority that signed it.
    pub issuer: Fingerprint,
    /// Its life.
    pub validity: Validity,
    /// Whether it has the names that a new one would get.
    pub has_names: bool,
}

/// The files that a node reports to use.
#[derive(Clone, Debug)]
pub enum Loaded {
    /// The node does not answer.
    Unknown,
    /// It uses none, for example because its version has no TLS.
    Nothing,
    /// It uses these.
    Files {
        /// The authorities that it trusts.
        trusts: Vec<Fingerprint>,
        /// Its certificate.
        certificate: Fingerprint,
    },
}

/// A member whose pod gets files.
#[derive(Clone, Debug)]
pub struct Holder {
    /// The authorities in its Secret.
    pub trusts: Vec<Fingerprint>,
    /// The certificate in its Secret. `None` if there is no valid one.
    pub certificate: Option<Certificate>,
    /// What its node uses. This lags behind the Secret by an unknown time.
    pub loaded: Loaded,
}

impl Holder {
    fn trusts(&self, authority: &Fingerprint) -> bool {
        self.trusts.contains(authority)
            && match &self.loaded {
                Loaded::Unknown => planted(Mutant::SilentMemberTrusts),
                Loaded::Nothing => true,
                Loaded::Files { trusts, .. } => trusts.contains(authority) || planted(Mutant::TrustAssumed),
            }
    }

    fn is_certified_by(&self, authority: &Fingerprint) -> bool {
        let Some(stored) = self.certificate.as_ref().filter(|stored| stored.issuer == *authority) else {
            return false;
        };
        match &self.loaded {
            Loaded::Unknown => false,
            Loaded::Nothing => true,
            Loaded::Files { certificate, .. } => *certificate == stored.id || planted(Mutant::RetiredEarly),
        }
    }
}

/// What happens next to the authorities.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rotation {
    /// Nothing.
    Rest,
    /// An authority from the [`Source`] signs at once, and there is no next one.
    Create,
    /// An authority from the [`Source`] becomes the next one.
    Introduce,
    /// The next authority becomes the one that signs. The key of the old one is erased.
    Promote,
    /// Stop trusting the former authorities.
    Retire,
    /// A replacement waits for this.
    Wait(String),
}

/// The authorities of a cluster, and who knows of them.
#[derive(Clone, Debug)]
pub struct Trust {
    /// The current time.
    pub now: i64,
    /// The lifetimes in the spec.
    pub lifetimes: Lifetimes,
    /// Where new authorities come from.
    pub source: Source,
    /// The authority that signs. `None` if there was none yet, or if its key is lost.
    pub current: Option<Authority>,
    /// The authority that will replace it.
    pub next: Option<Authority>,
    /// Authorities without a key that are still trusted.
    pub former: Vec<Fingerprint>,
    /// When an authority was last introduced or promoted.
    pub changed: i64,
    /// The authorities that clients can get.
    pub published: Vec<Fingerprint>,
    /// An authority that the user wants replaced.
    pub replace: Option<Fingerprint>,
    /// An authority that the user wants replaced without waiting for clients.
    pub retire: Option<Fingerprint>,
    /// The members.
    pub holders: BTreeMap<NodeId, Holder>,
}

impl Trust {
    /// Returns what happens next to the authorities.
    #[must_use]
    pub fn rotation(&self) -> Rotation {
        match &self.source {
            Source::User(Some(supplied)) => self.towards(supplied),
            // Applications trust only the user's authority, so none is made in its place.
            Source::User(None) if !planted(Mutant::SuppliedAuthorityBypassed) => match self.by_operator() {
                Rotation::Create | Rotation::Introduce => Rotation::Wait(NO_SUCCESSOR.to_owned()),
                step => step,
            },
            _ => self.by_operator(),
        }
    }

    /// Returns the next step towards the authority that the user supplies.
    fn towards(&self, supplied: &Fingerprint) -> Rotation {
        let is_supplied = |authority: &&Authority| authority.id == *supplied;
        if let Some(next) = self.next.as_ref().filter(is_supplied) {
            return self.promotion(next);
        }
        let has_signed =
            |holder: &Holder| holder.certificate.as_ref().is_some_and(|own| own.issuer == *supplied);
        match self.current.as_ref().filter(is_supplied) {
            // The user has taken a successor back.
            Some(_) if self.next.is_some() => Rotation::Create,
            Some(current) if !self.former.is_empty() => self.retirement(current),
            Some(current) if self.is_to_be_replaced(current) => Rotation::Wait(NO_SUCCESSOR.to_owned()),
            Some(_) => Rotation::Rest,
            // The key is back after it was lost.
            None if self.current.is_none() && self.holders.values().any(has_signed) => Rotation::Create,
            None if self.signer().is_none() && self.former.is_empty() => Rotation::Create,
            None if planted(Mutant::SuppliedAuthoritySignsAtOnce) => Rotation::Create,
            None => Rotation::Introduce,
        }
    }

    fn by_operator(&self) -> Rotation {
        if let Some(next) = self.valid(&self.next) {
            return self.promotion(next);
        }
        match &self.current {
            None if self.former.is_empty() || planted(Mutant::LostAuthorityReplacedAtOnce) => {
                Rotation::Create
            }
            None => Rotation::Introduce,
            Some(current) if self.is_to_be_replaced(current) => Rotation::Introduce,
            Some(_) if self.former.is_empty() => Rotation::Rest,
            Some(current) => self.retirement(current),
        }
    }

    /// Returns the authority that signs whatever is needed right now, such as the operator's certificate.
    #[must_use]
    pub fn signer(&self) -> Option<&Authority> {
        let (current, next) = (self.valid(&self.current), self.valid(&self.next));
        if planted(Mutant::NextAuthoritySigns) { next.or(current) } else { current.or(next) }
    }

    /// Whether a member gets a new certificate from the [signer](Self::signer).
    #[must_use]
    pub fn renews(&self, holder: &Holder) -> bool {
        let Some(Certificate { issuer, validity, has_names, .. }) = &holder.certificate else { return true };
        match self.valid(&self.current) {
            Some(current) => {
                let is_due = validity.is_due(self.now, self.lifetimes.certificate);
                *issuer != current.id || !has_names || (is_due && !planted(Mutant::NeverRenewed))
            }
            None => !self.outlasts_key(*validity),
        }
    }

    /// Whether a certificate stays because the key of the authority is lost. Not everybody may trust the next authority
    /// yet, but nobody accepts an expired certificate.
    #[must_use]
    pub fn outlasts_key(&self, certificate: Validity) -> bool {
        self.valid(&self.current).is_none()
            && (!certificate.is_urgent(self.now) || planted(Mutant::ExpiresWithoutKey))
    }

    /// Whether the key of the authority is lost, and no other has taken its place yet.
    #[must_use]
    pub fn has_lost_key(&self) -> bool {
        self.current.is_none() && !self.former.is_empty()
    }

    fn valid<'a>(&self, authority: &'a Option<Authority>) -> Option<&'a Authority> {
        authority.as_ref().filter(|authority| authority.validity.expires > self.now)
    }

    fn is_to_be_replaced(&self, current: &Authority) -> bool {
        current.validity.is_due(self.now, self.lifetimes.authority)
            || self.replace.iter().chain(&self.retire).any(|id| *id == current.id)
    }

    fn is_hurried(&self) -> bool {
        let with_key = self.current.iter().chain(&self.next).map(|authority| &authority.id);
        with_key.chain(&self.former).any(|id| Some(id) == self.retire.as_ref())
    }

    fn lacking(&self, has: impl Fn(&Holder) -> bool) -> Option<String> {
        let lacking = self.holders.iter().filter(|(_, holder)| !has(holder));
        let nodes: Vec<NodeId> = lacking.map(|(node, _)| *node).collect();
        (!nodes.is_empty()).then(|| join(&nodes))
    }

    fn promotion(&self, next: &Authority) -> Rotation {
        let current = self.current.as_ref().map(|current| current.validity);
        let is_late = current.is_some_and(|current| current.expires_soon(self.now));
        // Clients refuse an expired authority. A silent member gets the current files when its pod starts.
        let is_last_chance =
            current.is_some_and(|current| current.expires - self.now <= self.lifetimes.notice());
        let is_passed_over = |holder: &Holder| is_last_chance && matches!(holder.loaded, Loaded::Unknown);
        if let Some(nodes) = self.lacking(|holder| holder.trusts(&next.id) || is_passed_over(holder)) {
            return Rotation::Wait(format!("waiting for member {nodes} to trust the new authority"));
        }
        let is_known =
            self.published.contains(&next.id) && self.now >= self.changed + self.lifetimes.notice();
        if is_known || is_late || is_last_chance || self.is_hurried() || planted(Mutant::ClientsNotNotified) {
            return Rotation::Promote;
        }
        Rotation::Wait("giving clients time to get the new authority".to_owned())
    }

    fn retirement(&self, current: &Authority) -> Rotation {
        if let Some(nodes) = self.lacking(|holder| holder.is_certified_by(&current.id)) {
            return Rotation::Wait(format!("waiting for member {nodes} to use its new certificate"));
        }
        if self.now >= self.changed + self.lifetimes.administrator() || self.is_hurried() {
            return Rotation::Retire;
        }
        Rotation::Wait("waiting for the old authority's certificates of administrators to expire".to_owned())
    }
}

//! A policy, prepared for fast checks.

use std::collections::BTreeMap;

use proto::admin::v1::{AccessMode, MemberTls, Policy, StoredPolicy, Verb};

use crate::caller::{ANONYMOUS, Caller};
use crate::mutant::{Mutant, planted};
use crate::need::Need;
use crate::spans::Spans;
use crate::stage;
use crate::token::Issuers;

/// One version of the policy. The default is that of a new cluster.
#[derive(Debug, Default)]
pub struct Rules {
    version: u64,
    policy: Policy,
    is_set: bool,
    member_tls: MemberTls,
    /// The keys of each grant, in the order of the policy.
    spans: Vec<Spans>,
    /// The positions of each subject's grants.
    by_subject: BTreeMap<String, Vec<usize>>,
    pub(crate) issuers: Issuers,
}

impl Rules {
    /// Prepares a policy.
    #[must_use]
    pub fn new(version: u64, stored: StoredPolicy) -> Self {
        let (member_tls, is_set) = (stored.member_tls(), stored.policy.is_some());
        let policy = stored.policy.unwrap_or_default();
        let spans = policy.grants.iter().map(|grant| Spans::new(&grant.prefixes)).collect();
        let mut by_subject = BTreeMap::<String, Vec<usize>>::new();
        for (at, grant) in policy.grants.iter().enumerate() {
            for subject in &grant.subjects {
                by_subject.entry(subject.clone()).or_default().push(at);
            }
        }
        let issuers = Issuers::new(&policy);
        Self { version, policy, is_set, member_tls, spans, by_subject, issuers }
    }

    /// Returns rules that grant nothing, in place of a policy that cannot be decoded.
    #[must_use]
    pub fn closed(version: u64) -> Self {
        let policy = Policy { access: AccessMode::Enforced.into(), ..Policy::default() };
        Self::new(version, StoredPolicy { policy: Some(policy), member_tls: MemberTls::Only.into() })
    }

    /// Returns the version, which is 0 in a new cluster.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the policy.
    #[must_use]
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Returns the stage that the leader has reached.
    #[must_use]
    pub fn member_tls(&self) -> MemberTls {
        self.member_tls
    }

    /// Returns the same policy at another stage.
    #[must_use]
    pub fn at_stage(&self, stage: MemberTls) -> StoredPolicy {
        StoredPolicy { policy: self.is_set.then(|| self.policy.clone()), member_tls: stage.into() }
    }

    /// Returns whether an administrator has ever set a policy.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.is_set
    }

    /// Returns whether an administrator has set a policy, and its modes have taken effect.
    pub(crate) fn is_in_effect(&self) -> bool {
        let needed = match stage::wanted(&self.policy) {
            MemberTls::Only if !stage::is_closed(&self.policy) => MemberTls::Used,
            wanted => wanted,
        };
        self.is_set && self.member_tls >= needed
    }

    /// Returns whether a caller has a right, regardless of the mode.
    #[must_use]
    pub fn allow(&self, caller: &Caller, need: Need<'_>) -> bool {
        caller.may_do_everything()
            || *caller == Caller::Operator && need == Need::ADMIN
            || self.grant(caller, need).is_some()
    }

    /// Returns the name of a grant that gives a right. A range may need several; this is the one for its end.
    #[must_use]
    pub fn grant(&self, caller: &Caller, need: Need<'_>) -> Option<&str> {
        let around = |verb, key: &[u8]| {
            self.grants(caller, verb).find_map(|at| Some((at, self.spans[at].around(key)?)))
        };
        let at = match need {
            Need::AnyOf(verbs) => verbs.iter().find_map(|verb| self.grants(caller, *verb).next())?,
            Need::Key(verb, key) => around(verb, key)?.0,
            Need::Range(verb, mut start, end) => loop {
                let (at, span) = around(verb, start)?;
                match span.end.as_deref().filter(|_| !planted(Mutant::RangeEndsOutside)) {
                    Some(next) if next > start && (end.is_empty() || next < end) => start = next,
                    _ => break at,
                }
            },
        };
        Some(&self.policy.grants[at].name)
    }

    /// Returns the lowest key at or above `from` that a grant allows a caller to read.
    pub(crate) fn first_readable<'a>(&'a self, caller: &Caller, from: &'a [u8]) -> Option<&'a [u8]> {
        self.grants(caller, Verb::Read).filter_map(|at| self.spans[at].first_from(from)).min()
    }

    /// Returns the positions of a caller's grants that have a verb.
    fn grants(&self, caller: &Caller, verb: Verb) -> impl Iterator<Item = usize> {
        let everybody = || self.by_subject.get(ANONYMOUS);
        let lists = match caller {
            // A client could get what anonymous callers have by leaving out its credential.
            Caller::Client(subject) => [self.by_subject.get(&**subject), everybody()],
            Caller::Anonymous => [everybody(), None],
            Caller::Administrator(_) | Caller::Operator | Caller::Member(_) | Caller::Local => [None, None],
        };
        let all = lists.into_iter().flatten().flatten().copied();
        all.filter(move |at| self.policy.grants[*at].verbs.contains(&verb.into()))
    }
}

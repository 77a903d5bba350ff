//! Which modes the operator requests, how it connects, and what a node assumes until it knows the policy.

use std::collections::BTreeMap;

use crate::conditions::join;
use crate::ids::NodeId;
use crate::mutant::{Mutant, planted};

/// Which connections are encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tls {
    /// Not those of members. The operator never leaves a policy in this mode, because anybody could pose as a member.
    Off,
    /// Those of members and the operator.
    Permissive,
    /// All.
    Required,
}

/// Whether grants count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// They do not.
    Open,
    /// Calls without one are counted.
    Report,
    /// Calls without one are refused.
    Enforced,
}

/// The modes in a spec, a request or a policy. A mode that is not set stays as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Modes {
    /// Which connections are encrypted.
    pub tls: Option<Tls>,
    /// Whether grants count.
    pub access: Option<Access>,
}

impl Modes {
    /// Returns the modes that result if these are requested of a cluster that has `stored`.
    #[must_use]
    pub fn over(self, stored: Self) -> Self {
        Self { tls: self.tls.or(stored.tls), access: self.access.or(stored.access) }
    }

    fn requires(self) -> bool {
        self.tls == Some(Tls::Required)
    }

    fn enforces(self) -> bool {
        self.access == Some(Access::Enforced)
    }
}

/// What the operator keeps between passes, and across its restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// The operator connects only with TLS.
    pub uses_tls: bool,
    /// Nodes require TLS from their start.
    pub tls_required: bool,
    /// Nodes enforce access from their start.
    pub access_enforced: bool,
}

/// What is in effect on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberModes {
    /// It connects to other members with TLS.
    pub uses_tls: bool,
    /// It accepts only TLS from members and administrators, and only administrators with the right.
    pub peers_closed: bool,
    /// It requires TLS of clients.
    pub tls_required: bool,
    /// It refuses calls that are not granted.
    pub access_enforced: bool,
}

/// The modes to request of the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// The modes.
    pub modes: Modes,
    /// Why they are not those of the spec.
    pub held: Option<&'static str>,
}

/// Everything that the modes depend on.
#[derive(Clone, Debug)]
pub struct Situation {
    /// The modes in the spec.
    pub wanted: Modes,
    /// Whether the cluster was bootstrapped.
    pub bootstrapped: bool,
    /// Whether the operator leaves the modes of the policy alone.
    pub paused: bool,
    /// What was kept when the nodes were asked.
    pub kept: Kept,
    /// The modes in the leader's policy, and what is in effect on the leader. `None` if that is unknown.
    pub leader: Option<(Modes, MemberModes)>,
    /// What is in effect on each member. `None` if it does not answer.
    pub members: BTreeMap<NodeId, Option<MemberModes>>,
}

impl Situation {
    /// Returns what to keep from now on. A mode that the spec does not set is closed in a new cluster, which includes
    /// one that is being restored, and stays as it is in any other.
    #[must_use]
    pub fn keep(&self) -> Kept {
        let Self { wanted, kept, .. } = *self;
        let (stored, effect) = self.leader.unwrap_or_default();
        // A node that starts closed cannot talk to members that do not use TLS yet.
        let closed = |is_set: bool, is_wanted: bool, is_in_effect: bool| {
            if !self.bootstrapped {
                return is_wanted || !is_set && !planted(Mutant::NewClusterOpen);
            }
            let is_early = planted(Mutant::MarkedEarly) && is_wanted;
            is_early || is_in_effect && (is_wanted || !is_set)
        };
        let required = kept.tls_required || (stored.requires() && effect.tls_required);
        let enforced = kept.access_enforced || (stored.enforces() && effect.access_enforced);
        let tls_required = closed(wanted.tls.is_some(), wanted.requires(), required);
        let access_enforced = closed(wanted.access.is_some(), wanted.enforces(), enforced);

        // Silence proves nothing, or whoever can drop packets could make the operator connect without TLS.
        let stays = !self.bootstrapped || kept.uses_tls && !planted(Mutant::SilenceEndsTls);
        let is_used = self.members.values().flatten().any(|member| member.uses_tls);
        Kept { uses_tls: tls_required || access_enforced || is_used || stays, tls_required, access_enforced }
    }

    /// Returns the modes to request. `has_grants`: whether the request has the current grants, and what is needed to
    /// recognize their subjects.
    #[must_use]
    pub fn request(&self, has_grants: bool) -> Request {
        let (stored, keep) = (self.leader.unwrap_or_default().0, self.keep());
        let (mut modes, mut held) = (self.wanted, None);
        let uses_tls = (self.kept.uses_tls && keep.uses_tls) || planted(Mutant::ClosedBeforeOperator);
        let first_tls = "waiting for all members and the operator to use TLS";
        // The first policy ends what nodes assume from their start, so it has to say the same.
        if keep.tls_required {
            modes.tls = Some(Tls::Required);
        } else if modes.requires() && !stored.requires() && !uses_tls {
            (modes.tls, held) = (Some(Tls::Permissive), Some(first_tls));
        }
        if modes.over(stored).tls == Some(Tls::Off) && !planted(Mutant::MembersStayPlain) {
            modes.tls = Some(Tls::Permissive);
        }
        if keep.access_enforced && !planted(Mutant::FirstPolicyOpens) {
            modes.access = Some(Access::Enforced);
        } else if modes.enforces() && !stored.enforces() {
            if !uses_tls {
                (modes.access, held) = (None, Some(first_tls));
            } else if !has_grants && !planted(Mutant::EnforcedWithoutGrants) {
                (modes.access, held) = (None, Some("access is enforced once all grants can be applied"));
            }
        }
        Request { modes: if self.paused { stored.over(modes) } else { modes }, held }
    }

    /// Returns what is in effect on all members that answer. `None` if none does.
    #[must_use]
    pub fn weakest(&self) -> Option<MemberModes> {
        self.members.values().flatten().copied().reduce(|one, other| MemberModes {
            uses_tls: one.uses_tls && other.uses_tls,
            peers_closed: one.peers_closed && other.peers_closed,
            tls_required: one.tls_required && other.tls_required,
            access_enforced: one.access_enforced && other.access_enforced,
        })
    }

    /// Returns why the modes of the spec are not in effect everywhere yet. Silent members are reported elsewhere.
    #[must_use]
    pub fn pending(&self) -> Option<String> {
        let wanted = self.wanted;
        let differs = |member: MemberModes| {
            (wanted.tls.is_some() && (!member.uses_tls || wanted.requires() != member.tls_required))
                || (wanted.access.is_some() && wanted.enforces() != member.access_enforced)
        };
        let behind = self.members.iter().filter(|(_, member)| member.is_some_and(differs));
        let nodes: Vec<NodeId> = behind.map(|(node, _)| *node).collect();
        (!nodes.is_empty()).then(|| {
            format!("waiting for spec.tls and spec.access to take effect on member {}", join(&nodes))
        })
    }
}

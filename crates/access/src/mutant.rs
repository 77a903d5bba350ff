//! Known bugs that the tests have to catch.

mutants::mutants! {
    /// The leader trusts that a forwarded request was checked.
    ForwardedUnchecked,
    /// A forwarded request without a name counts as anonymous although access is enforced.
    NamelessIsAnonymous,
    /// Keys and prefixes are compared as text, in which all invalid bytes are equal.
    PrefixAsText,
    /// Only the start of a range is checked.
    RangeEndsOutside,
    /// Conditions need no right, although they reveal values.
    ConditionUnchecked,
    /// The rights for a watch are only checked when it begins.
    WatchOutlivesGrant,
    /// A token that was valid once stays valid on its connection.
    ExpiredTokenCached,
    /// A token stays valid on its connection after its key was withdrawn.
    WithdrawnKeyCached,
    /// The tokens of a replaced issuer are accepted for ever.
    FormerIssuerStays,
    /// A withdrawn key stays valid under the issuer's former name.
    WithdrawnKeyInherited,
    /// A token for any audience is accepted.
    AudienceIgnored,
    /// A token is accepted without TLS.
    PlainTokenAccepted,
    /// A node that is cut off keeps using its grants.
    OldRulesStayInUse,
    /// A node that has just started trusts the rules that it has, or their absence.
    UnconfirmedRulesUsed,
    /// A removed member is still a member.
    RemovedMemberAccepted,
    /// The leader moves to the next stage of TLS without waiting for the members.
    StageWithoutMembers,
    /// Anybody may administer a cluster that is open to clients.
    StrangerAdministers,
    /// An empty node with a certificate takes anybody for a member.
    StrangerClaims,
}

mutants::planting!();

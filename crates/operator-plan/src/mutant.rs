//! Planted bugs, enabled one at a time, that the tests must catch. They are compiled in only with the feature `mutant`.

mutants::mutants! {
    /// A paused cluster is changed.
    PauseIgnored,
    /// A paused cluster is reported as settled.
    PausedIsSettled,
    /// A cluster that serves is reported as ready, whatever is missing.
    ReadyWhileServing,
    /// Plans rely on a member list that is uncommitted or that no majority backs.
    UncommittedBelieved,
    /// Plans rely on a member list older than the latest one seen.
    OlderListBelieved,
    /// The cluster is bootstrapped on a disk that the status does not record.
    BeginsUnrecorded,
    /// A new cluster starts beside the volumes of an earlier one without being told to.
    BeginsBesideVolumes,
    /// A new cluster starts while an earlier one of the same name still runs.
    BeginsBesideRunning,
    /// A member whose StatefulSet was scaled up keeps all the pods.
    SeveralPods,
    /// A StatefulSet that somebody edited is repaired only once its pod may be restarted, even though the pod stays.
    EditedSetWaits,
    /// Clients are admitted as soon as the first voter is ready.
    AvailableEarly,
    /// An action that is refused repeatedly blocks all others.
    RefusalStarves,
    /// A report from another node, at the address of an earlier pod, is attributed to the member.
    ForeignReportBelieved,
    /// Silence alone counts as the loss of a volume.
    SilenceIsLoss,
    /// Members that are certainly lost are never removed.
    LossUnrepaired,
    /// Changes are requested even if they leave no responsive majority.
    QuorumUnguarded,
    /// A volume that a node was told to use still counts as unused.
    UsedUnmarked,
    /// A member is replaced for its silence under a template that has been corrected since.
    EarlierTemplateBlamed,
    /// A learner is promoted before it has caught up.
    PromotedEarly,
    /// Voters are added one at a time.
    EvenVoters,
    /// New members are added no matter how many are still catching up.
    CatchUpUnbounded,
    /// The objects of a member are deleted before the member is removed.
    ObjectsBeforeRemoval,
    /// The volumes of removed members are deleted, whatever the spec says.
    RetentionIgnored,
    /// An id whose reservation was abandoned is used for the next member.
    ReservationReused,
    /// A live member is removed before its replacement has caught up.
    RemovedBeforeReplaced,
    /// One call requests more changes than the leader accepts.
    ListUnbounded,
    /// Scaling down keeps members that are due for replacement.
    ShrinkKeepsLeaving,
    /// Leadership is transferred to a voter that is due for replacement.
    TransferToLeaving,
    /// A member that answers its leader is considered down because Kubernetes reports its pod as not ready.
    AnsweringIsDown,
    /// An unhealthy voter is restarted only after all others are healthy.
    SickWait,
    /// A voter is restarted while another one is down.
    SecondVoterRestarted,
    /// The leader is restarted without a transfer of leadership.
    LeaderRestarted,
    /// A member whose volume would be deleted with its pod is restarted.
    DoomedRestarted,
    /// Without a leader, all members that did not vote when one was last seen are restarted at once.
    RestartedUnseen,
    /// The disruption budget disappears while there is no leader.
    BudgetForgotten,
    /// An outdated member list is used.
    OldMemberList,
    /// The status is written based on a cached version, and over any newer one.
    WritesBlindly,
    /// The status is written even if nothing has changed.
    WritesAtRest,
    /// The status reports a change as complete while something is still pending.
    SettledTooSoon,
    /// A failed pass is never retried.
    GivesUp,
    /// A refused volume size is never requested again, even if the quota has been raised.
    RefusedSizeDropped,
    /// A request for a larger volume stays although the spec was corrected before the volume was expanded.
    MistakenSizeKept,
    /// The pod of a member is stopped before the member is removed.
    StopsBeforeRemoval,
    /// The volumes of removed members are treated as marked without being marked.
    ForgetsRemoved,
    /// All members are considered healthy while one is restarting.
    RestartsSeveral,
    /// An empty disk is mistaken for the disk of a cluster that has not been bootstrapped.
    BeginsAgain,
    /// A member counts as trusting an authority as soon as that is in its Secret.
    TrustAssumed,
    /// A member that does not answer counts as trusting a new authority.
    SilentMemberTrusts,
    /// A new authority signs before everybody trusts it.
    NextAuthoritySigns,
    /// Clients get no time to learn of a new authority.
    ClientsNotNotified,
    /// An authority is retired while a member still uses a certificate of it.
    RetiredEarly,
    /// An authority whose key is lost is replaced without an overlap.
    LostAuthorityReplacedAtOnce,
    /// Certificates are not renewed before they expire.
    NeverRenewed,
    /// Certificates expire while the successor of a lost authority waits for a member.
    ExpiresWithoutKey,
    /// Nodes start with TLS only although the other members do not use it yet.
    MarkedEarly,
    /// The operator connects without TLS after no member has answered with it.
    SilenceEndsTls,
    /// Connections without TLS are forbidden while the operator still uses them.
    ClosedBeforeOperator,
    /// The first policy of a cluster that was created with enforced access opens it.
    FirstPolicyOpens,
    /// Access is enforced although the grants could not be read.
    EnforcedWithoutGrants,
    /// A new cluster whose spec sets no modes is open.
    NewClusterOpen,
    /// Members go on without TLS if the spec or the policy turns it off.
    MembersStayPlain,
    /// The operator makes an authority of its own while that of the user cannot be read.
    SuppliedAuthorityBypassed,
    /// An authority of the user signs as soon as it is supplied.
    SuppliedAuthoritySignsAtOnce,
    /// Voters share a zone although a learner runs in another one.
    VotersStayCrowded,
    /// A zone that holds a majority is not reported.
    ZoneUnreported,
    /// A new member waits for a machine in a region that the spec no longer has.
    StrandedMemberAwaited,
    /// Voters are chosen whatever their regions.
    VotersIgnoreRegions,
    /// A rule that is not met is not reported.
    UnmetRuleUnreported,
}

mutants::planting!();

#[cfg(feature = "mutant")]
mod mistake;
#[cfg(feature = "mutant")]
pub(crate) use mistake::{age, mistaken, premature};

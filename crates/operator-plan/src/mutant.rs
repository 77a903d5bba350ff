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
    /// A place that cannot be read counts as one without a backup.
    FailedProbeFindsNothing,
    /// A cluster starts empty because the place of an earlier spec had no backup.
    OutdatedProbeBelieved,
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
    /// The disk that bootstraps the cluster is recorded while its claim can still be discarded.
    DiscardedVolumeIsFirst,
    /// A member is replaced for its silence under a template that has been corrected since.
    EarlierTemplateBlamed,
    /// A learner is promoted before it has caught up.
    PromotedEarly,
    /// Voters are added one at a time.
    EvenVoters,
    /// New members are added no matter how many are still catching up.
    CatchUpUnbounded,
    /// Learners that are down count as catching up, so that two of them keep any member from being added.
    DownMemberCatchesUp,
    /// So do learners that are to be replaced because only the operator can reach them.
    CutOffMemberCatchesUp,
    /// A member is restarted because the cache still shows an unused claim of its name that was being deleted.
    MemberReleasesOldClaim,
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
    /// An answer is attributed to the member that had the address earlier.
    AnyAnswerCounts,
    /// A leader that answers at the earlier address of another member is ignored.
    MisaddressedLeaderIgnored,
    /// Of two nodes that claim to lead, the deposed one is believed.
    DeposedLeaderBelieved,
    /// An outdated member list is used.
    OldMemberList,
    /// A member whose node answers counts as having lost its volume because its machine seems to be gone.
    UsedVolumeIsLost,
    /// The silence of a member counts only from the start of the current leader's term.
    SilenceForgotten,
    /// The time without a leader restarts with every look.
    LeaderlessForgotten,
    /// A long wait that has ended still counts for the next one.
    WaitOutlivesRest,
    /// Deletion of a claim is retried forever although the operator lacks the permission.
    DeletionRetried,
    /// Refused actions are forgotten at once.
    RefusalForgotten,
    /// Claims are not looked up again before an action that depends on them.
    ListedClaimsBelieved,
    /// Pods are not looked up again before an action that depends on them.
    ListedPodsBelieved,
    /// A pod is deleted without asking the leader again.
    LeaderNotAskedAgain,
    /// A recreated object is mistaken for the one that the plan was based on.
    AnyIncarnation,
    /// An uncommitted member list is recorded in the status.
    UncommittedRecorded,
    /// A learner is promoted before the status records it as a voter.
    PromotionUnrecorded,
    /// Clients are cut off when a running cluster gets its KvCluster back.
    AdoptionCutsClientsOff,
    /// An object is always repaired at once, however often somebody changes it back.
    ContestEndless,
    /// Status updates that only change figures are written as often as all others.
    FiguresHurry,
    /// The lease is taken from a process that still renews it.
    LeaseIgnored,
    /// The status is written based on a cached version, and over any newer one.
    WritesBlindly,
    /// The status is written even if nothing has changed.
    WritesAtRest,
    /// The status reports a change as complete while something is still pending.
    SettledTooSoon,
    /// A failed pass is never retried.
    GivesUp,
    /// Without a leader, pods lose the labels by which clients find them.
    UnknownRolesRemoved,
    /// Clients are sent to nodes that are not members.
    FormerMemberServes,
    /// A refused volume size is requested again in every pass.
    RefusedSizeRepeated,
    /// A refused volume size is never requested again, even if the quota has been raised.
    RefusedSizeDropped,
    /// Every refusal of the same volume size is reported.
    RefusedSizeRetold,
    /// A request for a larger volume stays although the spec was corrected before the volume was expanded.
    MistakenSizeKept,
    /// A volume size that a person requested is lowered.
    ForeignRequestLowered,
    /// The volume of a member is expanded although it must not be used again.
    RemovedVolumeResized,
    /// Volumes are deleted with their KvCluster although the spec now says to retain them.
    RetainedVolumeOwned,
    /// A KvCluster that is being deleted becomes the owner of volumes, which are then deleted as well.
    DeletedBecomesOwner,
    /// After a change of the spec, a change counts as complete before the owners of all volumes are confirmed.
    OwnersConfirmedOnce,
    /// The operator keeps trying to own volumes although the API server forbids it.
    ForbiddenOwnerRetried,
    /// A volume stays owned by its KvCluster, against the spec, because the API server forbids the change.
    ForbiddenReleaseIgnored,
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
    /// A member is replaced for a silence that certificates have caused.
    CertificateTroubleIsDeath,
    /// An authority of clients that the user has only taken away stays trusted as if it had been replaced.
    RevokedClientAuthorityStays,
    /// A member counts as caught up although it reports replicas that are behind.
    JudgedBySystemRange,
    /// The removal of a member that still has ranges is repeated in every pass, so that no volume is expanded.
    RemovalStarves,
    /// Copying one range after the other counts as making no progress.
    CopyingIsNoProgress,
    /// A cluster with seven voters gets five copies when it is upgraded.
    UpgradeDropsCopies,
    /// The number of copies follows the members that are left.
    LossLowersReplication,
    /// Scaling down removes members before it has lowered the number of copies.
    RemovedBeforeLayout,
    /// A change of the layout that keeps failing blocks all other actions.
    LayoutStarves,
    /// A member whose removal has begun counts as one that stays.
    DecommissionForgotten,
    /// A removal goes on although the member is needed again.
    DecommissionNeverCancelled,
    /// A member that is being replaced is drained before its replacement has joined.
    DrainedBeforeReplaced,
    /// Scaling down keeps members that an administrator has drained.
    DrainedMemberKept,
    /// A member that is only silent is removed as if its disk were lost.
    SilenceIsGone,
    /// Learners are restarted at will although they vote in ranges.
    LearnersDisposable,
    /// The disruption budget leaves out learners that vote in ranges.
    BudgetOmitsLearners,
    /// Ranges that are short of copies hold up nothing.
    ShortageIgnored,
    /// A replica that is behind for a moment makes the cluster not ready.
    MovesUnsettle,
    /// Clients are admitted while the ranges of a new cluster have a single copy.
    AvailableBeforeCopies,
    /// The volume of a removed member is deleted although it may have the last copy of a range.
    LastCopyDeleted,
    /// A member that a range needs for its majority is restarted, or may be evicted.
    NeededMemberStopped,
    /// A member whose disk is lost is removed at once although a range has no majority without it.
    NeededMemberGone,
    /// Voters share a zone although a learner runs in another one.
    VotersStayCrowded,
    /// Learners are promoted whatever their zones.
    PromotedAnywhere,
    /// Scaling down removes and demotes members whatever their zones.
    RemovedAnywhere,
    /// The vote of a member that is being replaced goes to a learner in any zone.
    ReplacedAnywhere,
    /// The pod of a member that is being replaced keeps its successor out of its zone.
    OutgoingPodsCount,
    /// A zone that holds a majority is not reported.
    ZoneUnreported,
    /// Every new member is assigned to the first region.
    AssignedAnywhere,
    /// A member that is being replaced keeps its successor out of its region.
    LeavingMemberFillsRegion,
    /// A new member waits for a machine in a region that the spec no longer has.
    StrandedMemberAwaited,
    /// A member is taken out of its region while its machine is not known.
    RegionForgotten,
    /// Voters are chosen whatever their regions.
    VotersIgnoreRegions,
    /// A rule stays although the spec does not have it.
    ForeignRuleStays,
    /// Leadership is transferred to a voter in any region.
    SuccessorAnywhere,
    /// Leadership is transferred although the cluster gives it back.
    LeaderReturnFought,
    /// A rule that is not met is not reported.
    UnmetRuleUnreported,
}

mutants::planting!();

#[cfg(feature = "mutant")]
mod mistake;
#[cfg(feature = "mutant")]
pub(crate) use mistake::{age, mistaken, premature};

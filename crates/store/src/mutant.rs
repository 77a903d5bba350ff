//! Planted bugs that the simulator must catch, one at a time. They exist only in builds with the feature `mutant`.

use storage::engine::Batch;

mutants::mutants! {
    /// A failed condition is reported at once, although the effects that it depends on may be lost.
    ConditionOnUncommitted,
    /// A failed condition is reported before the effects that it depends on are applied, but after the leadership is
    /// confirmed.
    ConditionBeforeApplied,
    /// A failed condition is reported without confirming the leadership.
    ConditionWithoutConfirmation,
    /// A failed condition of a session's write is not recorded.
    FailureNotRecorded,
    /// The effects in flight outlive the leadership.
    OverlaySurvives,
    /// A new leader evaluates requests before its first entry is applied.
    EvaluatesBeforeNoop,
    /// A leader serves writes before it has raised the cluster version to the oldest supported one.
    ServesBelowMinimum,
    /// A cluster only reaches the oldest supported version once all members have reported.
    MinimumAwaitsAllMembers,
    /// A node takes the envelopes of a program that does not know the oldest supported version.
    OldPeerAccepted,
    /// A DeleteRange misses effects in flight.
    DeleteRangeMissesInFlight,
    /// A prescan misses changes that are applied between its steps.
    PrescanMissesApplied,
    /// A write may delete a range and set a key in it.
    ContradictionExecuted,
    /// The applied position is written separately from the changes.
    AppliedOutsideBatch,
    /// The changes of some entries are written in two batches.
    TornBatch,
    /// Timestamps start over under a new leader.
    TimestampsGoBack,
    /// A leader reads at a timestamp ahead of the log without waiting for it to be applied.
    ReadAhead,
    /// A follower reads at a timestamp that it has not applied.
    FollowerReadsAhead,
    /// A follower refuses a timestamp that it has not applied as being in the future.
    FollowerTellsFuture,
    /// Reads are served while a snapshot is being installed.
    ReadDuringInstall,
    /// The staleness of a replica is measured from the leader's response instead of from the question.
    StaleFromAnswer,
    /// A snapshot contains the sessions, but not the records of their writes.
    RecordsLostInSnapshot,
    /// A retry misses its first attempt in flight.
    RetryMissesInFlight,
    /// An expired session is opened again.
    ExpiredSessionExecutes,
    /// A write that was acknowledged is executed again.
    AcknowledgedExecutes,
    /// A write is reported as not done without a record that keeps it from being done later.
    SettledWithoutRecord,
    /// A write gets the outcome of another write with the same number.
    NumberUsedTwice,
    /// A write does not notice that its session is being closed.
    CloseMissedInFlight,
    /// The log is cut beyond the flushed position.
    LogCutBeyondFlushed,
    /// The log is kept for a snapshot until it is installed, but not until the entries after it have arrived.
    LogCutUnderTail,
    /// A snapshot is installed without a durable intent.
    TornInstall,
    /// The staging area of another snapshot counts as that of the current one.
    StagingMixed,
    /// A replica keeps its own data without comparing them with the hashes of the snapshot.
    OwnDataBelieved,
    /// A snapshot is ingested over data that are still there.
    RemovalSkipped,
    /// The staging area is deleted before the log that replaces the old one is durable.
    StagingDiscardedEarly,
    /// A tombstone is dropped while versions that it shadows still exist.
    GarbageResurrects,
    /// A snapshot leaves out old versions that are above the GC threshold.
    SnapshotSkipsRetained,
    /// Compactions use a GC threshold that is not durable.
    DropsBeforeFlush,
    /// The GC threshold ignores holds.
    HoldIgnored,
    /// Holds end after a fraction of their duration.
    HoldEndsEarly,
    /// Versions are kept for only a fraction of the retention time.
    RetentionIgnored,
    /// A node that does not report its free space counts as full.
    SilenceIsFull,
    /// Checksums of entries are ignored.
    ChecksumIgnored,
    /// Damaged entries are appended to the log, and detected only when they are applied.
    AppendsDamaged,
    /// A cluster is bootstrapped a second time, with other voters.
    BeginsTwice,
    /// A removed node continues to serve requests.
    RemovedServes,
    /// A write overtakes those that are being delayed.
    DelayedOvertaken,
    /// A follower takes commands although its engine is too far behind.
    CongestedTakesCommands,
    /// A congested follower refuses the commands of earlier terms, too.
    CongestedRefusesOldTerms,
    /// A congested follower keeps reads waiting for commands that it refuses.
    CongestedKeepsReads,
    /// A congested node takes the locks of new transactions.
    CongestedTakesLocks,
    /// A follower of the system range takes etcd's commands however far its engine is behind.
    OverrunTakesEtcd,
    /// Writes go on while flushes are behind.
    WritesOutrunFlushes,
    /// A write that waits for flushes is never refused.
    WaitsForFlushesForever,
    /// Any number of writes go on between two syncs of the log.
    WritesOutrunLog,
    /// Writes wait for a sync although the log has nothing to write.
    AwaitsSyncOfNothing,
    /// Any number of writes go on while earlier ones wait for timestamps.
    BurstGathersAtOracle,
    /// Any number of writes go on while earlier ones are parked.
    BurstGathersWhileParked,
    /// More writes go on between the release of parked ones and their arrival at the log.
    BurstGathersOnRelease,
    /// Writes wait for a sync of an idle log as long as a range has other work.
    ReadsHoldUpWrites,
    /// A write waits for any number of syncs.
    WaitsForSyncsForever,
    /// After each sync as many writes go on as usual, however many are still on their way to the log.
    BacklogIgnored,
    /// The time that a write is queued behind another sync counts as a stall of the disk.
    BusyDiskSeemsStalled,
    /// The oracle issues timestamps without confirming its leadership.
    OracleUnconfirmed,
    /// The oracle issues timestamps before a ceiling above them is applied.
    OracleAboveCeiling,
    /// A new leader of the system range does not begin above the ceiling.
    OracleForgetsCeiling,
    /// A block of timestamps is used before the local copy of the system range has caught up with it.
    BlockBeforeSystemCopy,
    /// A request gets a timestamp that was asked for before it arrived.
    AskedBeforeArrival,
    /// The block of timestamps for an earlier request is taken for the current one.
    LateBlockCounts,
    /// All ranges of a node take their timestamps from the beginning of a block.
    BlockNotDivided,
    /// The leader of a user range reads without confirming its leadership.
    ReadWithoutLeadership,
    /// A read does not wait for effects in flight on its keys.
    ReadMissesInFlight,
    /// A plain get does not wait for writes that have asked for a timestamp.
    GetMissesAsked,
    /// A leader reads at a timestamp that it has not seen, without asking the oracle.
    SnapshotWithoutOracle,
    /// A linearizable read names the applied timestamp of its range instead of a fresh one.
    ReadNotFresh,
    /// A leader goes on proposing while its split is in flight.
    ProposesAfterSplit,
    /// The bounds of a range are not checked again when a read is answered.
    BoundsOnlyOnArrival,
    /// A page goes on beyond the end of its range.
    PageBeyondRange,
    /// A range executes a write with keys of another range.
    SpanningWriteExecuted,
    /// A child begins without the outcomes of its parent.
    ChildForgetsOutcomes,
    /// A child begins without the GC threshold of its parent.
    ChildForgetsThreshold,
    /// A start does not apply a split again that the data engine lost.
    SplitNotReplayed,
    /// A start does not create the log of a child that only the data engine has.
    ChildNotLogged,
    /// A child takes a snapshot before its parent on this node is past the split.
    FedBeforeParent,
    /// An install begins before the children of the range are flushed.
    InstallBeforeFlush,
    /// A snapshot replaces a log that holds a committed split which is not applied yet.
    InstallSkipsSplit,
    /// A range is split while its members change.
    SplitDuringChange,
    /// The size of a range still counts what a sweep has removed.
    SizeKeepsGarbage,
    /// A stall during background work is followed by a pause of many times its length.
    PauseUnbounded,
    /// The size of a range still counts what a compaction has dropped.
    SizeKeepsDropped,
    /// Each half of a split inherits the size of the other one.
    SizesSwapped,
    /// A node leaves the cluster while it still votes in a user range.
    RemovedWhileVoting,
    /// A user range raises its GC threshold beyond that of the system range.
    RangeIgnoresHolds,
    /// A range forgets outcomes that the client has not acknowledged.
    SessionForgottenEarly,
    /// A replica stays quiesced although the node of its leader is silent.
    QuiescentWithoutLeader,
    /// Only the replica that finds a disk rolled back stops.
    LostDiskOfOneRange,
    /// A node votes in user ranges before the system range has accepted its boot.
    VotesBeforeAccepted,
    /// A commit misses a change in flight to what was read.
    ChangeMissedInFlight,
    /// A commit misses that a key which was read has been deleted.
    DeletionIsNoChange,
    /// A commit misses a change to a span that is applied while the span is examined.
    PrescanMissesPhantom,
    /// Reads from below the GC threshold count as unchanged.
    OldSnapshotCommits,
    /// A transaction begins at the last timestamp that its node knows.
    BeginsInThePast,
    /// A lock leaves out the keys that were only read.
    ReadsNotLocked,
    /// A lock leaves out spans.
    SpansNotLocked,
    /// The keys of a failed condition may change before the failure gets its timestamp.
    FailureNotLocked,
    /// The anchor is not told that a part waits for another transaction.
    BlockedPartUnreported,
    /// A transaction that has outlasted its claims gets no more time with the next ones.
    ClaimNotExtended,
    /// A write does not wait for locks.
    WriteIgnoresLocks,
    /// A read at a timestamp ignores locks.
    ReadIgnoresLocks,
    /// A read without a timestamp ignores locks.
    GetIgnoresLocks,
    /// After one answer that a transaction is undecided, reads at all timestamps pass its lock.
    UndecidedForGood,
    /// A range answers another one before the entries that the answer depends on are applied.
    AnswersBeforeApplied,
    /// A transaction is decided before all votes are in.
    CommitsOnFirstVote,
    /// The reads in the range of the anchor are only tested before the other ranges vote.
    AnchorTestedOnce,
    /// A decision misses that the write has been given up by now.
    DecidesWithoutOutcome,
    /// A transaction goes on although the range of its anchor was split.
    DecidesAfterSplit,
    /// A transaction goes on after an older one was told that it is aborted.
    AbortedCommits,
    /// A transaction counts as aborted while its commit is in flight.
    CommitMissedInFlight,
    /// A leader calls an unknown transaction aborted without proving that it still leads.
    AbortedByDeposed,
    /// A leader reports that it has no lock without proving that its log is complete.
    ResolvedByDeposed,
    /// A write misses the changes of a lock that is being resolved.
    ResolveMissedInFlight,
    /// The changes of a lock get its own timestamp instead of that of the commit.
    ResolvedAtLock,
    /// A lock that a duplicate writes after the commit is committed, too.
    LateLockCommits,
    /// A commit is forgotten before all of its locks are resolved.
    CommitForgottenEarly,
    /// The lower half of a split answers for the locks of both halves.
    ResolvedBeyondSplit,
    /// A child begins without the locks on its keys.
    ChildForgetsLocks,
    /// A child begins without the commits that are anchored in it.
    ChildForgetsCommits,
    /// A range does not ask about locks that nobody resolves.
    LeftLocksStay,
    /// Nothing is sent around a cut link.
    NoDetour,
    /// A link counts as working if it does in one direction.
    OneWayLinkCounts,
    /// A description from before a replica was added counts as proof of its removal.
    RemovedByOldDescription,
    /// A description that arrives late replaces a newer one.
    OldDescriptionWins,
    /// A range that was merged gets back into the directory.
    MergedRangeReturns,
    /// A replica that was removed is created again under its old id.
    RemovedReplicaReturns,
    /// A replica is created before its addition is committed.
    CreatedBeforeCommit,
    /// A new replica begins with a snapshot from before its addition.
    SnapshotBeforeAddition,
    /// The log of a replica is removed before the data engine is flushed.
    MarkedBeforeFlush,
    /// The keys of a replica are cleared while a crash could still bring it back.
    KeysFreedBeforeMark,
    /// Keys are cleared although a replica has them.
    HeldKeysCleared,
    /// A range takes a step that was planned on other bounds or members.
    OrderUnfenced,
    /// A range changes its members before a majority of its child is initialized.
    MovesBeforeChildIsInitialized,
    /// A range is split again before the directory shows its last split or merge.
    SplitsBeforeDescribed,
    /// A node leaves the cluster while the directory has holes.
    LeavesWithHoles,
    /// A node that drains keeps its replicas.
    DrainIgnored,
    /// A half of a merge changes its members.
    MovesDuringMerge,
    /// The left half of a merge is split.
    SplitsDuringMerge,
    /// A range that a command has cut is merged again.
    PinIgnored,
    /// A range with locks or commits is frozen.
    FreezesWithLocks,
    /// A frozen range serves requests.
    FrozenServes,
    /// A frozen range thaws before the left half has given up.
    ThawsUnasked,
    /// A merge is committed before the right half is frozen on all nodes.
    MergesBeforeAllFrozen,
    /// A node reports the right half as frozen before that is flushed.
    MergesBeforeFlush,
    /// The right half is removed while the left one on its node has yet to apply the merge.
    RightHalfRemovedEarly,
    /// A merge drops the outcomes of the right half.
    MergeForgetsOutcomes,
    /// A merge keeps the GC threshold of the left half.
    MergeForgetsThreshold,
    /// Compactions use the GC threshold of the left half for the right one, although a crash can undo their merge.
    DropsBeforeMergeFlushed,
    /// Compactions use a GC threshold above a lock, whose commit then takes a version away from older views.
    DropsBelowLock,
    /// After a merge, the lock for one part of a transaction counts for another part, too.
    PartsShareLock,
    /// A single voter that lacks a committed entry counts as proof that disks were set back.
    LagTakenForSetBack,
    /// A leader closes a timestamp without confirming its leadership.
    ClosesUnconfirmed,
    /// A leader closes a timestamp although writes have asked for a lower one.
    ClosesOverAsked,
    /// A timestamp is closed although a lock may still resolve below it.
    ClosesOverLock,
    /// A page of changes names keys that have left the range.
    ClosesBeyondBounds,
    /// The list of recent changes keeps its floor when a snapshot is installed.
    FloorSurvivesSnapshot,
    /// The list of recent changes keeps its floor when the range takes over another one.
    FloorSurvivesMerge,
    /// Changes are read from below the GC threshold.
    ChangesBelowThreshold,
    /// A watch joins the feeds without reading what they have already passed.
    JoinsAhead,
    /// A watch takes events that it has already sent.
    RepeatsPage,
    /// A watch drops events without reading them again.
    DropKeepsFrontier,
    /// A checkpoint is sent before the last event of its timestamp.
    CheckpointTooEarly,
    /// A put loses its TTL.
    TtlDropped,
    /// A keep-alive that the leader has to refuse does not reset the timer.
    RefusalNotCounted,
    /// Leases expire right after an election or a stall.
    NoGrace,
    /// Keep-alives are refused when disk space is low.
    KeepAliveShed,
    /// The leases that end are chosen before their entry has a timestamp.
    ExpiryJudgedEarly,
    /// A keep-alive misses a change of its key that is in flight.
    AliveAfterExpiry,
    /// A keep-alive does not wait for a lock that holds the put of its lease.
    KeepAliveIgnoresLocks,
    /// A replica keeps its timers when a snapshot is installed.
    TimersSurviveSnapshot,
    /// A new leader resets all timers.
    ElectionRenews,
    /// A replica that has restarted does not ask the others for their timers.
    RestartRenews,
    /// A replica asks for the timers of the others only once, even if it has not caught up with them yet.
    TimersAskedBeforeCatchUp,
    /// A replica takes over the timer of another that has not applied the last keep-alive.
    TakesOutdatedTimer,
    /// A leader takes over the timer of a follower, although a keep-alive has reset its own.
    LeaderTakesTimer,
    /// A replica stores no timers, so a restart of all voters renews every lease.
    RestartOfAllRenews,
    /// The stored timers wait for a flush that something else causes.
    CheckpointIsNotFlushed,
    /// The stored timer of a lease stays when the lease is renewed.
    CheckpointSurvivesRenewal,
    /// The stored timers stay valid when a snapshot is installed.
    CheckpointSurvivesSnapshot,
    /// The stored timers stay valid when their leases go to another range and come back.
    CheckpointSurvivesMerge,
    /// A start uses the stored timers although they belong to another applied entry.
    CheckpointOfOtherState,
    /// Stored timers that are no longer valid become part of the next checkpoint.
    StaleCheckpointIsRevived,
    /// A lease expires although a transaction has locked its key.
    ExpiryIgnoresLocks,
    /// The holder of a lock writes without the condition on its version. Planted in the simulator's clients.
    WritesUnfenced,
    /// The holder of a lock counts the TTL from the answer to its request. Planted in the simulator's clients.
    CountsFromAnswer,
    /// Bookmarks stay although a member is short of space.
    BookmarksFillDisks,
    /// Writes that claim to free space may use all of the disk reserve.
    OverdraftUnlimited,
    /// What such writes have used is forgiven although the disk has lost it.
    OverdraftIgnoresLoss,
    /// The parts of a write that frees space are refused like any others.
    PartCannotFreeSpace,
    /// The anchor of a write over several ranges does not test the barrier when it decides.
    DecidesWithoutBarrier,
    /// The raising of the barrier is answered before its entry is applied.
    BarrierAnsweredEarly,
    /// A block of timestamps also serves the jobs of later requests.
    GrantServesLater,
    /// A block is used although the node has used a higher timestamp.
    OldGrantUsed,
    /// A plain get only waits for the writes of the oldest request for timestamps.
    GetWaitsForOldest,
    /// Ranges get fewer copies if the regions of a rule lack nodes.
    RuleLowersCopies,
    /// Leaders are balanced over all regions, whatever their rule.
    SpreadIgnoresRule,
    /// A leadership returns to its region as soon as a node there is fit.
    ReturnsAtOnce,
    /// Prefetched timestamps stay after a later block was used.
    PrefetchedBelowRead,
    /// A leader takes prefetched timestamps that were asked for before its leadership.
    PrefetchedBeforeOffice,
    /// The steps of transactions take prefetched timestamps.
    StepTakesPrefetched,
    /// Prefetched timestamps never expire.
    PrefetchedStays,
    /// A range has local writes although some of its keys lie under another rule.
    LocalBeyondRule,
    /// A write takes a prefetched timestamp although this node does not know its session yet.
    PrefetchedMissesSession,
    /// A watch responds while local writes can still get a timestamp before its start.
    WatchStartsOpen,
    /// A tombstone span still covers a key after it was written.
    TombstoneSpanHidesWrite,
    /// A scan skips a tombstone span whose keys were deleted after its timestamp.
    TombstoneSpanHidesOlderValue,
    /// A replica keeps its tombstone spans when a snapshot is installed.
    TombstoneSpansSurviveSnapshot,
    /// A replica keeps its tombstone spans when keys leave the range and return.
    TombstoneSpansSurviveMerge,
    /// An etcd transaction that changes nothing reports the applied revision, although it saw effects in flight.
    HeaderBehind,
    /// An etcd transaction that changes nothing is answered at once.
    HeaderUncommitted,
    /// A view of the etcd keyspace is handed out while a snapshot is being installed.
    ViewDuringInstall,
    /// The sweep of the etcd keyspace also takes the revision after the threshold.
    SweepsCompactRevision,
    /// A compaction cancels the etcd watches that have not reached it.
    CancelsSyncedWatch,
    /// An etcd event is sent although the put before it has been swept since the event was found.
    PreviousFromLaterView,
    /// A new etcd watch reports a revision that its node has not reached.
    CreatedAhead,
    /// Requested progress is reported before all watches of the stream have sent their events.
    ProgressBeforeEvents,
    /// Progress is reported below the start of an etcd watch.
    ProgressBeforeStart,
    /// The revocation of an etcd lease misses keys that are attached or detached in flight.
    RevokeMissesInFlight,
    /// An etcd lease gets more keys than one entry can delete.
    LeaseTooLarge,
    /// A stream of etcd watches that requires a leader goes on without one.
    WatchWithoutLeader,
    /// An etcd lease expires although an entry in flight grants it anew or renews it.
    ExpiryIgnoresRenewal,
    /// An etcd watch is canceled as compacted although it starts after the compaction.
    CancelsFutureWatch,
    /// The leader's lease confirms a read of the etcd keyspace.
    CatchesUpByLease,
    /// The leader's lease confirms the outcome of an etcd command that changes nothing.
    EtcdResponseByLease,
    /// Gets and scans do not look for intents.
    ReadIgnoresIntents,
    /// A page of changes closes a timestamp over intents.
    ClosesOverIntents,
    /// A long poll moves past intents while other keys change.
    PollPassesIntents,
    /// An owner that was found open counts as open at every timestamp.
    OwnerOpenForGood,
    /// The record of an owner is read by a leader that may be deposed.
    RecordReadUnconfirmed,
    /// A copy of the record's range from before the owner was opened shows that it is missing.
    OldAnswerEndsOwner,
    /// A timer ends the intents of an open owner.
    IntentsExpire,
    /// Leaders do not resolve intents unless a request needs that.
    LeftIntentsStay,
    /// A resolved intent gets the timestamp at which it was staged.
    ResolvedAtStaging,
    /// Intents are resolved with a timestamp that was granted before the decision.
    ResolvedBeforeDecision,
    /// The intents of all attempts are committed.
    EveryAttemptCommits,
    /// An intent that was staged after the decision is committed.
    LateIntentCommits,
    /// A span without intents is reported as resolved without an entry.
    ResolvedWithoutProof,
    /// A decision takes a prefetched timestamp.
    DecisionTakesPrefetched,
    /// Puts and deletes ignore intents.
    WritePassesIntents,
    /// Conditions ignore staged changes.
    ConditionPassesIntents,
    /// The expiry of a lease ignores intents.
    ExpiryIgnoresIntents,
    /// A keep-alive ignores a staged change of its key.
    KeepAliveIgnoresIntents,
    /// Staging ignores the intents of other owners.
    StagePassesIntents,
    /// Staging ignores the locks of two-phase commit.
    StagePassesLocks,
    /// Staging replaces an intent of the same or a higher attempt.
    StageReplacesAnyAttempt,
    /// A repeated stage does not report the conflict that the first one found.
    ConflictForgotten,
    /// Keys without a change are checked, but not locked.
    LocksNotStaged,
    /// Staged spans do not keep writers out.
    StagedSpansIgnored,
    /// Evaluation misses the intents in flight.
    IntentMissedInFlight,
    /// Staged puts may fill the disk reserve.
    StageIgnoresReserve,
    /// Compactions may drop versions although an intent can still become an older one.
    DropsBelowIntents,
    /// The child of a split has no holders of intents.
    ChildForgetsIntents,
    /// A range with intents is frozen for a merge.
    FreezesWithIntents,
    /// Snapshots leave out the intents.
    SnapshotOmitsIntents,
    /// Intents do not count towards the size of a range.
    IntentsNotCounted,
    /// A watch keeps all events of a commit in memory, however many they are.
    LargeCommitBuffered,
    /// A commit does not test that its row locks are still held.
    LostLockCommits,
    /// A row lock that is lost and taken again has the same grant.
    GrantNamesItsLocker,
    /// A leader vouches for row locks without confirming that it still leads.
    RenewsUnconfirmed,
    /// A grant returns a value whose write is still in flight, and may be lost.
    GrantShowsWriteInFlight,
    /// A prepared part only shares the keys that it has locked and does not change.
    PreparedLockIsShared,
    /// A row lock is granted although a prepared part has its key.
    GrantPassesPrepared,
    /// A row lock is granted although an intent is in the way.
    GrantPassesIntents,
    /// The timestamp of a grant may precede the commit of the key's last holder.
    GrantMissesCommit,
    /// A logged row lock ends without an entry.
    LoggedLockEndsInMemory,
    /// Writes and stages ignore row locks.
    WritePassesRowLocks,
    /// The test that a key exists ignores a row lock for its deletion.
    ExistsPassesRowLocks,
    /// The row locks of a prepared part end even if its transaction is aborted.
    AbortEndsRowLocks,
    /// A durable row lock is granted before it is logged.
    DurableLockUnlogged,
    /// Row locks are not logged before a handover.
    HandoverLosesRowLocks,
    /// Row locks are not logged before a split.
    SplitLosesRowLocks,
    /// The child of a split has no row locks.
    ChildForgetsRowLocks,
    /// A range with row locks is frozen for a merge.
    FreezesWithRowLocks,
}

mutants::planting!();

/// Calls `call` without any planted bug.
#[cfg(feature = "mutant")]
pub fn without<T>(call: impl FnOnce() -> T) -> T {
    let _none = Planted::new(None);
    call()
}

/// Splits off the part of a batch that a planted bug writes first. Otherwise returns the whole batch.
#[cfg(feature = "mutant")]
pub(crate) fn tear(mut batch: Batch) -> (Option<Batch>, Batch) {
    // The applied position is the last change.
    let last = batch.changes.len().saturating_sub(1);
    let rest = if planted(Mutant::AppliedOutsideBatch) {
        batch.changes.split_off(last)
    } else if planted(Mutant::TornBatch) && last > 1 {
        batch.changes.rotate_right(1);
        batch.changes.split_off(last / 2 + 1)
    } else {
        return (None, batch);
    };
    (Some(batch), Batch { changes: rest })
}

/// Returns the whole batch.
#[cfg(not(feature = "mutant"))]
pub(crate) const fn tear(batch: Batch) -> (Option<Batch>, Batch) {
    (None, batch)
}

#[cfg(test)]
mod tests {
    use super::Mutant;

    #[test]
    fn names_are_unique() {
        let names: std::collections::BTreeSet<_> = Mutant::ALL.iter().map(|mutant| mutant.name()).collect();
        assert_eq!(names.len(), Mutant::ALL.len());
    }
}

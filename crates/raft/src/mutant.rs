//! Bugs that can be planted, one at a time, for the simulator to catch. Without the feature `mutant`, none of
//! them exists in the binary.

mutants::mutants! {
    /// A candidate becomes leader before its own term and vote are durable.
    LeadsBeforeDurability,
    /// A vote is granted before it is durable.
    VoteBeforeSync,
    /// A heartbeat is acked before its term is durable.
    HeartbeatAckBeforeSync,
    /// A promise is acked before it is durable.
    PromiseBeforeSync,
    /// Entries are acked before they are durable.
    AppendAckBeforeSync,
    /// Appends are answered while a snapshot is being installed.
    AppendDuringInstall,
    /// A snapshot is acked before the install is complete.
    SnapshotAckEarly,
    /// The leader counts its own entries before they are durable.
    LeaderAckBeforeSync,
    /// Entries are applied before they are locally durable.
    ApplyBeforeDurable,
    /// A client is answered before its entry is applied. This bug is in the caller, not in the core.
    ReplyBeforeApply,
    /// A membership change is made before an entry of the leader's own term is committed.
    ChangeBeforeNoop,
    /// Two membership changes are uncommitted at the same time.
    TwoChanges,
    /// A membership change relies on acks from before it was requested.
    ChangeOnOldAnswers,
    /// A learner's ack counts for the commit index, and its vote counts in elections.
    LearnerCounts,
    /// A truncated configuration entry stays in force.
    NoConfigurationRollback,
    /// A heartbeat commits entries beyond those that were shown to match in this term.
    CommitBeyondMatch,
    /// Entries of earlier terms are committed by counting replicas (figure 8).
    CommitOldTerm,
    /// The completion of an overwritten write counts for the entries that replaced it.
    AppendAba,
    /// A snapshot that the log already covers resets the log.
    SnapshotErasesTail,
    /// The lease counts from the receipt of the ack instead of the sending of the heartbeat.
    LeaseFromAck,
    /// The lease does not depend on promises: any ack extends it by a duration that the leader picks itself.
    LeaseWithoutPromises,
    /// The lease continues after `TimeoutNow`.
    LeaseAfterTransfer,
    /// A leader relies on its lease before it has applied an entry of its own term.
    LeaseBeforeNoop,
    /// A forced vote also applies to later campaigns.
    ForcedVoteOutlivesTerm,
    /// A follower that suspects its leader forgets its promises.
    SuspicionEndsPromise,
    /// A restarted voter forgets its promises.
    VoteAfterRestart,
    /// Disks are not checked, so that an empty one may answer under an old id.
    EmptyDiskAnswers,
    /// A rolled-back disk is not noticed.
    RolledBackDisk,
    /// A leader that replaced committed entries is not noticed, and is followed.
    OtherHistoryIgnored,
    /// A read is confirmed by acks of rounds that began before it arrived.
    StaleReadIndex,
    /// A read index is given before the no-op is committed.
    ReadBeforeNoop,
    /// A replica votes twice in the same term.
    VoteTwice,
    /// A vote is granted without comparing the candidate's log.
    VoteForShorterLog,
}

#[cfg(test)]
mod tests {
    use super::Mutant;

    #[test]
    fn names_are_unique() {
        let names: std::collections::BTreeSet<_> = Mutant::ALL.iter().map(|c| c.name()).collect();
        assert_eq!(names.len(), Mutant::ALL.len());
    }
}

//! The models to explore, and the planted bugs that each must find. Each model is as large as fits into half
//! a minute; what one has to leave out, another covers.

use raft::mutant::Mutant;
use raft::{Change, NodeId};

use super::model::{Cost, Model, Start};

impl Model {
    /// Returns all models. Each of them is explored completely.
    #[must_use]
    pub fn all() -> Vec<Model> {
        let mut models = elections_and_logs();
        models.extend(changes_transfers_reads());
        models
    }

    /// Planted bugs, each with the model that must find it.
    pub const MUTANTS: &[(Mutant, &str)] = &[
        (Mutant::VoteBeforeSync, "elections"),
        (Mutant::VoteTwice, "elections"),
        (Mutant::LeadsBeforeDurability, "two-nodes"),
        (Mutant::AppendAckBeforeSync, "replication"),
        (Mutant::LeaderAckBeforeSync, "replication"),
        (Mutant::ApplyBeforeDurable, "replication"),
        (Mutant::VoteForShorterLog, "replication"),
        (Mutant::CommitOldTerm, "overwriting"),
        (Mutant::AppendAba, "overwriting"),
        (Mutant::TwoChanges, "demotions"),
        (Mutant::NoConfigurationRollback, "roll-back"),
        (Mutant::LearnerCounts, "roll-back"),
        (Mutant::StaleReadIndex, "reads"),
        (Mutant::ReadBeforeNoop, "reads"),
    ];
}

fn model(
    name: &'static str,
    about: &'static str,
    (voters, learners): (u8, u8),
    limits: &[(Cost, u8)],
) -> Model {
    Model {
        name,
        about,
        voters,
        learners,
        start: Start::Fresh,
        limits: limits.to_vec(),
        changes: Vec::new(),
        pre_vote: false,
        heartbeats: false,
        writes_under_way: 1,
        short_appends: false,
        follower_reads: false,
    }
}

fn elections_and_logs() -> Vec<Model> {
    use Cost::{Campaign, Crash, Proposal};
    vec![
        model("elections", "two terms, a crash", (3, 0), &[(Campaign, 2), (Crash, 1)]),
        Model {
            pre_vote: true,
            ..model("pre-votes", "two campaigns with pre-votes", (3, 0), &[(Campaign, 2)])
        },
        model("replication", "two terms, a command", (3, 0), &[(Campaign, 2), (Proposal, 1)]),
        model("restarts", "a command, a crash", (3, 0), &[(Campaign, 1), (Proposal, 1), (Crash, 1)]),
        Model {
            writes_under_way: 2,
            ..model(
                "two-nodes",
                "two terms, a command, a crash, deep write queues",
                (2, 0),
                &[(Campaign, 2), (Proposal, 1), (Crash, 1)],
            )
        },
        model(
            "two-commands",
            "two nodes: two terms, two commands, a crash",
            (2, 0),
            &[(Campaign, 2), (Proposal, 2), (Crash, 1)],
        ),
        Model {
            start: Start::Figure8,
            ..model("figure-8", "two more terms after figure 8 (b)", (3, 0), &[(Campaign, 2)])
        },
        Model {
            start: Start::Figure8,
            writes_under_way: 2,
            short_appends: true,
            ..model(
                "overwriting",
                "like figure-8, with short appends and deep write queues",
                (3, 0),
                &[(Campaign, 2)],
            )
        },
    ]
}

fn changes_transfers_reads() -> Vec<Model> {
    use Cost::{Campaign, Crash, Proposal, Read, Silence, Transfer};
    let demote = |n| Change::Demote { node: NodeId(n) };
    vec![
        Model {
            changes: vec![demote(2), demote(3)],
            ..model("demotions", "two demotions", (3, 0), &[(Campaign, 1), (Cost::Change, 2)])
        },
        Model {
            changes: vec![demote(3)],
            writes_under_way: 0,
            ..model("roll-back", "two terms, a demotion", (3, 0), &[(Campaign, 2), (Cost::Change, 1)])
        },
        Model {
            changes: vec![demote(3)],
            ..model(
                "demotion",
                "a demotion, perhaps of the leader, a crash",
                (3, 0),
                &[(Campaign, 1), (Cost::Change, 1), (Crash, 1)],
            )
        },
        Model {
            changes: vec![Change::Promote { node: NodeId(3) }],
            writes_under_way: 0,
            ..model(
                "promotion",
                "two terms, a learner promoted, a crash",
                (2, 1),
                &[(Campaign, 2), (Cost::Change, 1), (Silence, 1), (Crash, 1)],
            )
        },
        Model {
            changes: vec![Change::Remove { node: NodeId(1) }],
            ..model(
                "removal",
                "a member, perhaps the leader, removed, a crash",
                (3, 0),
                &[(Campaign, 1), (Cost::Change, 1), (Crash, 1)],
            )
        },
        Model {
            writes_under_way: 0,
            ..model("transfer", "a transfer, a crash", (3, 0), &[(Campaign, 1), (Transfer, 1), (Crash, 1)])
        },
        Model {
            heartbeats: true,
            writes_under_way: 0,
            ..model("reads", "two terms, a read by a leader", (3, 0), &[(Campaign, 2), (Read, 1)])
        },
        Model {
            heartbeats: true,
            follower_reads: true,
            ..model(
                "follower-reads",
                "two nodes: a command, a read by either",
                (2, 0),
                &[(Campaign, 1), (Proposal, 1), (Read, 1)],
            )
        },
    ]
}

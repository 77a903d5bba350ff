//! Schedules that once broke a guarantee of the core. Each test says what went wrong, and drives one or a few
//! replicas by hand through the public interface.

mod rig;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::{
    Append, AppendAck, AppendReject, Body, BootStart, CampaignId, Change, ChangeError, Configuration, DiskId,
    Entry, HardState, Heartbeat, HeartbeatAck, LogIndex, LogRead, LostDisk, NodeId, Output, Payload,
    ReadError, ReadMode, ReadReply, RoleKind, Round, Settings, SnapshotId, SnapshotMeta, SnapshotOffer, Term,
    Time, VoteReply, VoteRequest,
};

use crate::regressions::rig::{Group, Node, SECOND, at, entry, first_entry, hard_state, members, meta, peer};

// ---- commit and reads ---------------------------------------------------------------------------------

/// A follower acks an entry, misses its commit, asks for pre-votes, is refused and follows the same leader
/// again. It must still know that its log matches the leader's. Otherwise it does not learn of the commit
/// until there is another write, and its reads hang until then.
#[test]
fn followers_learn_the_commit_index_after_refused_pre_votes() {
    let mut group = Group::new(&Settings::default());
    group.elect(1);
    group.pass(SECOND);
    group.loses = |to, body| to == 3 && matches!(body, Body::Commit(_) | Body::Heartbeat(_));
    group.propose(1);
    group.settle();
    let leader = group.applied(1);
    assert!(group.applied(3) < leader, "the commit was lost");
    group.pass(SECOND * 4);
    assert_eq!(group.node(3).role(), RoleKind::PreCandidate);
    assert_eq!(group.node(1).role(), RoleKind::Leader);

    group.loses = |_, _| false;
    group.pass(SECOND);
    let now = group.node(3).now;
    group.node(3).raft.read_index(now, 9).unwrap();
    group.pass(SECOND);
    assert_eq!(group.applied(3), leader);
    assert!(group.reads.contains(&(3, 9)));
}

/// A leader with a hung disk must step down even if reads keep it busy: their rounds of heartbeats must not
/// postpone the tick that checks the disk (and the quorum, and that repeats `TimeoutNow`).
#[test]
fn reads_do_not_postpone_the_disk_check() {
    let mut group = Group::new(&Settings { read_mode: ReadMode::ReadIndex, ..Settings::default() });
    group.elect(1);
    group.node(1).hung = true;
    group.propose(1);
    for token in 0..60 {
        group.pass(Duration::from_millis(50));
        let node = group.node(1);
        if node.role() != RoleKind::Leader {
            return;
        }
        node.raft.read_index(node.now, token).unwrap();
        group.settle();
    }
    panic!("a leader with a hung disk led for three seconds");
}

/// A follower that is sent no entries, for example because it is short of disk space, still gets heartbeats
/// and does not campaign. Reads that wait for entries must fail nevertheless.
#[test]
fn reads_do_not_wait_forever_for_entries() {
    let (mut node, _) = lagging();
    let reply = node.ask_to_read(9, 20);
    node.from(peer(2, 1), 2, reply);
    node.pass(SECOND / 2);
    let nothing = Append { prev: at(10, 1), entries: Vec::new(), commit: LogIndex(10) };
    node.from(peer(2, 1), 2, Body::Append(nothing));
    assert!(node.output().failed_reads.is_empty());
    assert_eq!(node.raft.next_deadline(), Time::ZERO + SECOND);
    node.pass(SECOND / 2);
    assert_eq!(node.output().failed_reads, [(9, ReadError::NotHere)]);
}

/// A replica that learns that its disk lost data gets no more messages and has no deadlines.
#[test]
fn reads_do_not_wait_on_a_lost_disk() {
    let (mut node, _) = lagging();
    let reply = node.ask_to_read(9, 20);
    node.from(peer(2, 1), 2, reply);
    assert!(node.output().failed_reads.is_empty());
    node.from(peer(2, 1), 2, Body::LostDisk(LostDisk { disk: node.me.disk, boot: node.me.boot }));
    assert_eq!(node.output().failed_reads, [(9, ReadError::NotHere)]);
}

// ---- identity -----------------------------------------------------------------------------------------

/// According to the log, node 2 had boot 5 when it was added. Boot 4 means that its disk was rolled back, so
/// its vote is void.
#[test]
fn votes_of_boots_below_the_recorded_one_do_not_count() {
    let mut node = Node::new(1, members(&[1, 2, 3], &[], 5));
    node.raft.campaign(node.now);
    let asked = node.output().messages;
    let Some(Body::PreVote(request)) = asked.first().map(|outgoing| outgoing.message.body.clone()) else {
        panic!("no pre-vote");
    };
    let reply = VoteReply { to_boot: node.me.boot, campaign: request.campaign, granted: true };
    node.from(peer(2, 4), 2, Body::PreVoteReply(reply));
    assert_eq!(node.role(), RoleKind::PreCandidate);
    assert_eq!(node.raft.counters().identity_drops, 1);
    node.from(peer(2, 5), 2, Body::PreVoteReply(reply));
    assert_eq!(node.role(), RoleKind::Candidate);
}

/// A leader added node 7, and the change was lost. Before it was repeated, the disk of node 7 was replaced.
/// Now node 7 leads. A follower with the lost change in its log must still listen to it, or it keeps that log
/// for as long as node 7 leads.
#[test]
fn uncommitted_configurations_do_not_lock_out_the_leader() {
    let mut stale = members(&[1, 2, 3], &[7], 0);
    stale.members.get_mut(&NodeId(7)).unwrap().disk = DiskId(1);
    let payload = Payload::Configuration(Arc::new(stale));
    let log =
        vec![first_entry(members(&[1, 2, 3], &[], 0)), Entry { index: LogIndex(2), term: Term(2), payload }];
    let mut node = Node::start(1, 1, Settings::default(), (hard_state(2, 1), SnapshotMeta::empty(), log), 1);
    // It has campaigned in the meantime.
    node.pass(SECOND * 3);
    assert_eq!(node.role(), RoleKind::PreCandidate);
    let entries = vec![entry(2, 3)];
    node.from(peer(7, 1), 3, Body::Append(Append { prev: at(1, 1), entries, commit: LogIndex(1) }));
    node.output();
    assert_eq!(node.raft.last_position(), at(2, 3));
}

/// A snapshot ack counts like an append ack: a disk that loses the snapshot afterwards has lost data.
#[test]
fn losing_an_installed_snapshot_is_a_lost_disk() {
    let mut node = Node::new(1, members(&[1, 2, 3], &[], 0));
    let term = node.elect(&[2]);
    let to_boot = node.me.boot;
    node.from(peer(2, 1), term, Body::AppendAck(AppendAck { to_boot, matched: LogIndex(2) }));
    node.output();
    node.raft.compact(LogIndex(2)).unwrap();
    // Node 3 has nothing and gets a snapshot.
    let reject = AppendReject { to_boot, rejected: LogIndex(1), hint: at(0, 0) };
    node.from(peer(3, 1), term, Body::AppendReject(reject));
    assert_eq!(node.output().snapshots_wanted, [NodeId(3)]);
    let id = SnapshotId(1);
    let offer = node.raft.snapshot_meta(LogIndex(2)).unwrap();
    node.raft.offer_snapshot(node.now, NodeId(3), id, offer);
    node.output();
    let reply = raft::SnapshotReply { to_boot, id, index: LogIndex(2), installed: true };
    node.from(peer(3, 1), term, Body::SnapshotReply(reply));
    assert!(node.raft.status(node.now).followers.iter().all(|follower| follower.matched == LogIndex(2)));

    // Its next boot starts with an empty log, but with the current term.
    let start = BootStart { term: Term(term), last: at(0, 0) };
    let output = node.ack_heartbeat(peer(3, 2), term, Duration::ZERO, Some(start));
    assert!(output.messages.iter().any(|outgoing| matches!(outgoing.message.body, Body::LostDisk(_))));
}

/// A disk that lost acknowledged data has lost its promise, too: the lease no longer counts on it.
#[test]
fn promises_of_lost_disks_do_not_count() {
    let mut node = Node::new(1, members(&[1, 2, 3], &[], 0));
    let term = node.elect(&[2]);
    let to_boot = node.me.boot;
    node.from(peer(2, 1), term, Body::AppendAck(AppendAck { to_boot, matched: LogIndex(2) }));
    node.ack_heartbeat(peer(2, 1), term, SECOND, None);
    assert!(node.raft.status(node.now).lease);
    let start = BootStart { term: Term(term), last: at(1, 1) };
    node.ack_heartbeat(peer(2, 2), term, SECOND, Some(start));
    assert_eq!(node.raft.counters().lost_disks, 1);
    assert!(!node.raft.status(node.now).lease);
}

/// The verdict applies to the disk. The next boot may have got the lost data back from the leader, but the
/// disk still counts as lost, because nobody knows what else it forgot.
#[test]
fn lost_disks_stay_lost() {
    let mut node = Node::new(1, members(&[1, 2, 3], &[], 0));
    let term = node.elect(&[2]);
    let to_boot = node.me.boot;
    node.from(peer(2, 1), term, Body::AppendAck(AppendAck { to_boot, matched: LogIndex(2) }));
    node.ack_heartbeat(peer(2, 1), term, SECOND, None);
    let short = BootStart { term: Term(term), last: at(1, 1) };
    node.ack_heartbeat(peer(2, 2), term, SECOND, Some(short));
    let refilled = BootStart { term: Term(term), last: at(2, term) };
    let output = node.ack_heartbeat(peer(2, 3), term, SECOND, Some(refilled));
    assert!(output.messages.iter().any(|outgoing| matches!(outgoing.message.body, Body::LostDisk(_))));
}

// ---- snapshots ----------------------------------------------------------------------------------------

/// Returns a follower with ten entries, of which the last nine are neither applied nor in memory. Its leader
/// is node 2 in term 2.
fn lagging() -> (Node, Output) {
    let mut log = vec![first_entry(members(&[1, 2, 3], &[], 0))];
    log.extend((2..=10).map(|index| entry(index, 2)));
    let mut node = Node::start(1, 1, Settings::default(), (hard_state(2, 10), SnapshotMeta::empty(), log), 1);
    let append = Append { prev: at(10, 2), entries: Vec::new(), commit: LogIndex(10) };
    node.from(peer(2, 1), 2, Body::Append(append));
    let output = node.output();
    (node, output)
}

fn offer(id: u64, index: u64, term: u64) -> Body {
    let meta = meta(index, term, members(&[1, 2, 3], &[], 0));
    Body::SnapshotOffer(SnapshotOffer { id: SnapshotId(id), meta })
}

/// While the state machine is being replaced, entries that come back from the disk must not be applied to it.
#[test]
fn no_entries_are_applied_during_an_install() {
    let (mut node, output) = lagging();
    let read: LogRead = output.log_reads[0];
    node.from(peer(2, 1), 2, offer(1, 20, 2));
    assert!(node.output().fetch.is_some());
    node.raft.snapshot_received(node.now, SnapshotId(1));
    assert!(node.output().install.is_some());
    let entries = node.log[1..].to_vec();
    node.raft.log_read(node.now, read, entries);
    assert!(node.output().apply.is_empty());
    node.raft.snapshot_ingested(node.now);
    assert!(node.output().apply.is_empty());
    assert_eq!(node.raft.status(node.now).applied, LogIndex(20));
}

/// From the intent to the end of an install, the replica serves no reads, not even one that it could have
/// served before.
#[test]
fn no_reads_are_served_during_an_install() {
    let (mut node, _) = lagging();
    let reply = node.ask_to_read(9, 1);
    node.from(peer(2, 1), 2, offer(1, 20, 2));
    node.raft.snapshot_received(node.now, SnapshotId(1));
    assert!(node.output().install.is_some());
    node.from(peer(2, 1), 2, reply);
    assert!(node.output().reads.is_empty());
    node.hung = true;
    node.raft.snapshot_ingested(node.now);
    assert!(node.output().reads.is_empty());
    node.hung = false;
    for write in std::mem::take(&mut node.pending) {
        node.write(write);
    }
    assert_eq!(node.output().reads.len(), 1);
}

/// A replica is elected while it is fetching a snapshot, then follows again. Ids are unique only to their
/// sender, and the caller was never told to stop the first transfer. So the end of that transfer must not be
/// taken for the end of another one with the same id.
#[test]
fn snapshot_transfers_survive_an_election() {
    let (mut node, _) = lagging();
    node.from(peer(2, 1), 2, offer(1, 20, 2));
    assert!(node.output().fetch.is_some());
    // The next leader's log reaches back far enough for it.
    let entries = (11..=20).map(|index| entry(index, 2)).collect();
    node.from(peer(3, 1), 3, Body::Append(Append { prev: at(10, 2), entries, commit: LogIndex(10) }));
    node.pass(SECOND * 3);
    let term = node.elect(&[2]);
    // Node 3 leads again and offers a snapshot of its own.
    node.from(peer(3, 1), term + 1, offer(1, 40, term + 1));
    assert!(node.output().fetch.is_none(), "one transfer at a time");
    node.raft.snapshot_received(node.now, SnapshotId(1));
    assert!(node.output().install.is_none(), "the first snapshot was received, not this one");
    node.from(peer(3, 1), term + 1, offer(1, 40, term + 1));
    assert!(node.output().fetch.is_some(), "the first transfer has ended");
}

// ---- membership ---------------------------------------------------------------------------------------

/// A learner was caught up, then silent while the log grew. Its first answer is a reject. It is no longer
/// caught up, whatever it was before.
#[test]
fn learners_that_fell_behind_while_silent_are_not_promoted() {
    let mut node = Node::new(1, members(&[1], &[2], 0));
    let term = node.elect(&[]);
    let to_boot = node.me.boot;
    node.from(peer(2, 1), term, Body::AppendAck(AppendAck { to_boot, matched: LogIndex(2) }));
    for _ in 0..3_000 {
        node.raft.propose(node.now, Bytes::from_static(b"x")).unwrap();
        node.output();
    }
    node.pass(SECOND * 5);
    let reject = AppendReject { to_boot, rejected: LogIndex(2_000), hint: at(2, term) };
    node.from(peer(2, 1), term, Body::AppendReject(reject));
    let promoted = node.raft.propose_change(node.now, at(1, 1), vec![Change::Promote { node: NodeId(2) }], 1);
    let window = SECOND;
    assert_eq!(promoted, Err(ChangeError::NotCaughtUp { node: NodeId(2), window }));
}

/// The log is shorter than a learner may be behind, but no longer begins at its start. The learner needs a snapshot,
/// and a voter without the data would count towards the quorum for as long as it takes to copy them.
#[test]
fn learners_that_need_a_snapshot_are_not_promoted() {
    let mut node = Node::new(1, members(&[1], &[2], 0));
    let term = node.elect(&[]);
    let to_boot = node.me.boot;
    for _ in 0..100 {
        node.raft.propose(node.now, Bytes::from_static(b"x")).unwrap();
        node.output();
    }
    node.raft.compact(LogIndex(50)).unwrap();
    node.pass(SECOND);
    let is_behind = node.output().messages.into_iter().find_map(|outgoing| match outgoing.message.body {
        Body::Heartbeat(heartbeat) => Some(heartbeat.behind),
        _ => None,
    });
    assert_eq!(is_behind, Some(true), "it would report that it is ready");
    let mut promote = |matched| {
        let ack = |node: &mut Node| {
            node.from(peer(2, 1), term, Body::AppendAck(AppendAck { to_boot, matched: LogIndex(matched) }));
            node.output();
        };
        ack(&mut node);
        node.pass(SECOND);
        ack(&mut node);
        node.raft.propose_change(node.now, at(1, 1), vec![Change::Promote { node: NodeId(2) }], 1)
    };
    assert_eq!(promote(0), Err(ChangeError::NotCaughtUp { node: NodeId(2), window: SECOND }));
    assert_eq!(promote(49), Err(ChangeError::NotCaughtUp { node: NodeId(2), window: SECOND }));
    promote(50).unwrap();
}

// ---- limits -------------------------------------------------------------------------------------------

/// A slow state machine is not handed the whole log: the memory that waits for it in the caller is bounded.
#[test]
fn slow_state_machines_are_not_handed_the_whole_log() {
    let mut node = Node::new(1, members(&[1], &[], 0));
    node.elect(&[]);
    let mut handed = 0;
    let command = Bytes::from(vec![0; 1 << 20]);
    for _ in 0..64 {
        node.raft.propose(node.now, command.clone()).unwrap();
        let output = node.raft.take_output(node.now);
        if let Some(write) = output.write {
            node.write(write);
        }
        handed += output.apply.iter().map(Entry::size).sum::<usize>();
    }
    assert!(handed <= 2 * Settings::default().apply_bytes, "{handed} bytes wait to be applied");
}

/// Remote input never panics, however wrong it is.
#[test]
fn absurd_messages_are_dropped() {
    // A promise that never ends.
    let mut node = Node::new(1, members(&[1, 2, 3], &[], 0));
    let term = node.elect(&[2]);
    node.ack_heartbeat(peer(2, 1), term, Duration::MAX, None);
    node.pass(SECOND * 5);
    assert!(!node.raft.status(node.now).lease);

    // Entries that conflict with the base of the log and extend beyond it.
    let base = meta(10, 5, members(&[1, 2, 3], &[], 0));
    let mut node = Node::start(1, 1, Settings::default(), (hard_state(5, 10), base, Vec::new()), 10);
    let entries = (6..=12).map(|index| entry(index, 1)).collect();
    node.from(peer(2, 1), 6, Body::Append(Append { prev: at(5, 1), entries, commit: LogIndex(12) }));
    assert_eq!(node.raft.last_position(), at(10, 5));

    // A configuration that leaves no ids to allocate.
    let mut node = Node::new(1, members(&[1, 2], &[], 0));
    let last = Configuration { next_node: NodeId(u64::MAX), ..members(&[1, 2], &[], 0) };
    let payload = Payload::Configuration(Arc::new(last));
    let entries = vec![Entry { index: LogIndex(2), term: Term(2), payload }];
    node.from(peer(2, 1), 2, Body::Append(Append { prev: at(1, 1), entries, commit: LogIndex(1) }));
    assert_eq!(node.raft.last_position(), at(1, 1));
}

/// The ids of reads and campaigns start again with each boot. A late reply to the previous boot must not
/// answer a request of this one: its index may predate what is committed now.
#[test]
fn replies_to_earlier_boots_are_ignored() {
    let log = vec![first_entry(members(&[1, 2, 3], &[], 0)), entry(2, 2)];
    let disk = (hard_state(2, 2), SnapshotMeta::empty(), log);
    let mut node = Node::start(1, 2, Settings::default(), disk, 1);
    let heartbeat = Heartbeat {
        round: Round(1),
        commit: LogIndex(1),
        promise: Duration::ZERO,
        ask_start: false,
        behind: false,
    };
    node.from(peer(2, 1), 2, Body::Heartbeat(heartbeat));
    node.raft.read_index(node.now, 9).unwrap();
    let id = node.output().messages.into_iter().find_map(|outgoing| match outgoing.message.body {
        Body::ReadRequest(request) => Some(request.id),
        _ => None,
    });
    let reply = |boot| {
        let to_boot = peer(1, boot).boot;
        Body::ReadReply(ReadReply { to_boot, id: id.unwrap(), index: Some(LogIndex(1)) })
    };
    node.from(peer(2, 1), 2, reply(1));
    assert!(node.output().reads.is_empty(), "answered by a reply to the previous boot");
    node.from(peer(2, 1), 2, reply(2));
    assert_eq!(node.output().reads.len(), 1);
}

/// A promise that an earlier boot may have made stays on disk until it has expired. The node may restart
/// again before that, and has no other way to know about it.
#[test]
fn promises_stay_on_disk_until_they_expire() {
    let first = vec![first_entry(members(&[1, 2, 3], &[], 0))];
    let promised = HardState { promise: SECOND, ..hard_state(2, 1) };
    let mut node = Node::start(1, 2, Settings::default(), (promised, SnapshotMeta::empty(), first), 1);
    node.pass(SECOND - Duration::from_millis(1));
    node.output();
    assert_eq!(node.hard_state.promise, SECOND);
    node.pass(Duration::from_millis(1));
    node.output();
    assert_eq!(node.hard_state.promise, Duration::ZERO);
}

/// That the log matched the last leader's says nothing about the next one. A heartbeat of another leader
/// commits nothing before one of its own appends has shown that the logs match.
#[test]
fn matches_with_earlier_leaders_are_forgotten() {
    let mut node = Node::new(1, members(&[1, 2, 3], &[], 0));
    let append = Append { prev: at(1, 1), entries: vec![entry(2, 2)], commit: LogIndex(1) };
    node.from(peer(2, 1), 2, Body::Append(append));
    let heartbeat = Heartbeat {
        round: Round(1),
        commit: LogIndex(2),
        promise: Duration::ZERO,
        ask_start: false,
        behind: false,
    };
    node.from(peer(3, 1), 3, Body::Heartbeat(heartbeat));
    node.output();
    assert_eq!(node.applied, LogIndex(1));
}

/// A learner that led briefly has handed over what only it held, and no longer has a reason to campaign.
#[test]
fn learners_lead_only_once() {
    let configuration = members(&[1, 2, 3], &[4], 0);
    let mut node = Node::new(4, configuration);
    let append = Append { prev: at(1, 1), entries: vec![entry(2, 2)], commit: LogIndex(1) };
    node.from(peer(2, 1), 2, Body::Append(append));
    node.output();
    node.pass(SECOND * 3);
    node.output();
    let request = VoteRequest { campaign: CampaignId(1), last: at(1, 1), forced: false };
    node.from(peer(1, 1), 3, Body::PreVote(request));
    node.output();
    let term = node.elect(&[1, 3]);
    for voter in [1, 3] {
        let ack = AppendAck { to_boot: node.me.boot, matched: LogIndex(3) };
        node.from(peer(voter, 1), term, Body::AppendAck(ack));
    }
    let told = node.output().messages.iter().any(|o| matches!(o.message.body, Body::TimeoutNow(_)));
    assert!(told && node.role() == RoleKind::Follower);
    node.pass(SECOND * 10);
    let asks = node.output().messages.iter().any(|o| matches!(o.message.body, Body::PreVote(_)));
    assert!(!asks, "it campaigns again, although the others hold the same entries by now");
}

/// A leader's read index is never below its own first entry. If this replica knows an entry of another term
/// to be committed there, the leader lacks committed entries, and reads must not be served from either
/// history.
#[test]
fn read_indexes_of_another_history_serve_no_reads() {
    let mut log = vec![first_entry(members(&[1, 2, 3], &[], 0))];
    log.extend((2..=10).map(|index| entry(index, 2)));
    let mut node =
        Node::start(1, 1, Settings::default(), (hard_state(4, 10), SnapshotMeta::empty(), log), 10);
    let heartbeat = Heartbeat {
        round: Round(1),
        commit: LogIndex(1),
        promise: Duration::ZERO,
        ask_start: false,
        behind: false,
    };
    node.from(peer(2, 1), 4, Body::Heartbeat(heartbeat));
    let reply = node.ask_to_read(9, 6);
    node.from(peer(2, 1), 4, reply);
    let output = node.output();
    assert!(output.reads.is_empty());
    assert_eq!(output.failed_reads, [(9, ReadError::Aborted)]);
    assert_eq!(node.raft.counters().disputes, 1);
}

/// Returns a leader with entries of an earlier term up to index 4, of which it knows only the first to be committed.
fn unsure_leader() -> (Node, u64) {
    let mut log = vec![first_entry(members(&[1, 2, 3], &[], 0))];
    log.extend((2..=4).map(|index| entry(index, 2)));
    let mut node = Node::start(1, 1, Settings::default(), (hard_state(3, 1), SnapshotMeta::empty(), log), 1);
    node.pass(SECOND * 10);
    node.output();
    let term = node.elect(&[2]);
    (node, term)
}

/// A leader that gets no majority for an entry of its own never learned that an earlier one was committed.
#[test]
fn a_leader_commits_what_another_has_applied_but_serves_no_reads_from_it() {
    let (mut node, term) = unsure_leader();
    node.raft.read_index(node.now, 9).unwrap();
    let start = Some(BootStart::default());
    for (applied, commit) in [(at(3, 3), 1), (at(9, 2), 1), (at(5, term), 1), (at(3, 2), 3), (at(2, 2), 3)] {
        node.raft.told_applied(applied);
        assert!(node.ack_heartbeat(peer(2, 1), term, Duration::ZERO, start).reads.is_empty());
        assert_eq!((node.raft.commit_index().0, node.applied.0), (commit, commit), "after {applied:?}");
    }
}

/// A deposed leader believed in a commit from a later term, and then disputed a leader from before that.
#[test]
fn a_leader_confirms_that_it_leads_before_it_believes_what_another_has_applied() {
    let (mut node, term) = unsure_leader();
    node.ack_heartbeat(peer(2, 1), term, Duration::ZERO, Some(BootStart::default()));
    node.raft.told_applied(at(3, 2));
    let late = HeartbeatAck { to_boot: node.me.boot, round: Round(2), promised: Duration::ZERO, start: None };
    node.from(peer(2, 1), term, Body::HeartbeatAck(late));
    node.pass(SECOND / 10);
    node.output();
    assert_eq!(node.raft.commit_index(), LogIndex(1));
}

//! Tests of the worker's limits.

use std::time::Duration;

use raft::{LogIndex, NodeId, RangeId, SnapshotId};
use storage::engine::Engine;

use super::fixture::{Side, TICK, carry, round, settings, wanted, wanted_of};
use crate::replica::SnapshotEvent;
use crate::snapshot::pace::{Load, Urgency};
use crate::snapshot::tests::fixture::{RANGE, fetch_of, meta};
use crate::snapshot::{ChunkRequest, ChunkResponse, Failure, Piece};
use crate::snapshot_worker::{ChunkMessage, Settings};
use crate::store::StoreCall;

const FREE: u64 = 1 << 40;

fn writes(millis: u64) -> Load {
    Load::Writes { took: Duration::from_millis(millis), bytes_per_second: 0 }
}

#[test]
fn transfers_are_throttled_on_either_side() {
    for slow_sender in [false, true] {
        let slow = Settings { bytes_per_second: Some(10_000), ..settings() };
        let (of_sender, of_receiver) = if slow_sender { (slow, settings()) } else { (settings(), slow) };
        let mut sender = Side::new(1, 150, of_sender, FREE);
        let offer = sender.offer(NodeId(3));
        let mut receiver = Side::new(3, 0, of_receiver, FREE);
        receiver.fetch(sender.node.id, &offer);
        let (call, ticks) = carry(&mut sender, &mut receiver);
        assert!(matches!(call, StoreCall::Received { .. }), "{call:?}");
        let bytes = receiver.worker.counters().received_bytes;
        // 100 bytes per tick, plus an initial burst of a quarter of a second.
        let fewest = u32::try_from((bytes - 2_500) / 100).unwrap();
        assert!(bytes > 5_000 && ticks >= fewest / 2, "{bytes} bytes in {ticks} ticks");
    }
}

#[test]
fn a_follower_that_the_log_has_outgrown_is_served_faster_than_clients_like() {
    for urgency in [Urgency::Optional, Urgency::Needed, Urgency::Overdue] {
        let mut side = Side::new(1, 150, Settings { bytes_per_second: None, ..settings() }, FREE);
        let to = NodeId(3);
        side.event(wanted_of(RANGE, to, urgency));
        side.worker.adapt_pace(writes(1));
        side.worker.tick(Duration::from_secs(1)).unwrap();
        assert_eq!(side.worker.allowance.left() > 100 << 20, urgency == Urgency::Overdue);
        side.event(SnapshotEvent::Unwanted { range: RANGE, to });
        side.worker.adapt_pace(writes(1));
        assert!(side.worker.allowance.left() < 100 << 20, "only as long as it needs the snapshot");
    }
}

#[test]
fn only_copies_for_balancing_are_held_to_the_gentle_rate() {
    for urgency in [Urgency::Optional, Urgency::Needed] {
        let mut sender = Side::new(1, 150, Settings { gentle_bytes_per_second: 10_000, ..settings() }, FREE);
        let mut receiver = Side::new(3, 0, settings(), FREE);
        let offer = sender.offer_with(receiver.node.id, urgency);
        receiver.fetch(sender.node.id, &offer);
        let (call, ticks) = carry(&mut sender, &mut receiver);
        assert!(matches!(call, StoreCall::Received { .. }), "{call:?}");
        assert_eq!(ticks > 20, urgency == Urgency::Optional, "{urgency:?} took {ticks} ticks");
    }
}

#[test]
fn a_copy_for_balancing_is_no_faster_beside_a_needed_one() {
    let mut side = Side::new(1, 150, Settings { gentle_bytes_per_second: 400, ..settings() }, FREE);
    let (to, other) = (NodeId(3), RangeId(8));
    side.offer_with(to, Urgency::Optional);
    side.event(SnapshotEvent::Fetch { range: other, fetch: fetch_of(to, SnapshotId(1), meta(LogIndex(1))) });
    side.worker.adapt_pace(writes(1));
    side.worker.tick(Duration::from_secs(1)).unwrap();
    assert_eq!([RANGE, other].map(|range| side.worker.allowed(range)), [100, 8 << 20]);
}

#[test]
fn throttled_copies_take_turns() {
    let mut sender = Side::new(1, 150, Settings { gentle_bytes_per_second: 10_000, ..settings() }, FREE);
    let mut receiver = Side::new(3, 0, settings(), FREE);
    let (to, range) = (receiver.node.id, RangeId(8));
    sender.event(wanted_of(range, to, Urgency::Optional));
    assert_eq!(sender.calls(), [StoreCall::Cover { range, index: LogIndex::ZERO }]);
    let offer = sender.offer_with(to, Urgency::Optional);
    receiver.fetch(sender.node.id, &offer);
    // One copy gets going, and then always has requests waiting.
    while receiver.worker.counters().received_bytes < 3_500 {
        sender.worker.tick(TICK / 10).unwrap();
        round(&mut sender, &mut receiver);
    }
    round(&mut sender, &mut receiver);
    assert_eq!(sender.worker.allowed(range), 0);
    let request = ChunkRequest { range, id: SnapshotId(1), piece: Piece::List { offset: 0 } };
    sender.worker.receive(to, ChunkMessage::Request(request.clone())).unwrap();
    let answer = (to, ChunkMessage::Response(ChunkResponse::gone(request)));
    let mut sent = Vec::new();
    while !sent.contains(&answer) {
        assert!(sent.len() <= 1, "one copy had {} turns in a row", sent.len());
        sender.worker.tick(TICK / 10).unwrap();
        sent.extend(sender.run().messages);
    }
}

#[test]
fn the_most_urgent_copy_decides_how_far_the_rate_falls_even_while_it_waits() {
    let mut side = Side::new(1, 150, Settings { bytes_per_second: None, exports: 1, ..settings() }, FREE);
    let (to, other) = (NodeId(3), RangeId(8));
    let optional = |range| wanted_of(range, to, Urgency::Optional);
    side.worker.adapt_pace(writes(1));
    let bursts =
        [optional(RANGE), optional(other), SnapshotEvent::Needed { range: other, to }].map(|event| {
            side.event(event);
            (0..20).for_each(|_| side.worker.adapt_pace(writes(50)));
            side.worker.tick(Duration::from_secs(1)).unwrap();
            side.worker.allowed(RANGE)
        });
    assert_eq!(bursts, [512 << 10, 512 << 10, 2 << 20]);
}

#[test]
fn snapshots_that_do_not_fit_are_not_fetched_and_fail_after_a_pause() {
    let mut sender = Side::new(1, 150, settings(), FREE);
    let mut receiver = Side::new(3, 40, settings(), 2_000);
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    let StoreCall::Offer { id, .. } = offer.clone() else { panic!() };
    let (call, ticks) = carry(&mut sender, &mut receiver);
    assert_eq!(call, StoreCall::Failed { range: RANGE, id });
    assert!(ticks >= settings().retry_ticks, "{ticks}");
    assert_eq!(receiver.node.engine.stagings(), Ok(Vec::new()));
    let status = &receiver.worker.status()[0];
    assert!(matches!(status.last_failure, Some(Failure::NoSpace { free: 1_000, .. })), "{status:?}");
    assert_eq!(receiver.worker.counters().no_space, 1);
    receiver.worker.set_free_bytes(FREE);
    receiver.fetch(sender.node.id, &offer);
    assert!(matches!(carry(&mut sender, &mut receiver).0, StoreCall::Received { .. }));
    assert_eq!(receiver.worker.status()[0].last_failure, None);
}

#[test]
fn snapshots_for_others_end_when_space_runs_out() {
    let mut side = Side::new(1, 150, settings(), settings().reserve_bytes);
    let (range, to, index) = (RANGE, NodeId(3), side.node.applied());
    let next = |side: &mut Side| {
        let calls = (0..1_000).map(|_| {
            side.worker.tick(TICK).unwrap();
            side.calls()
        });
        calls.flatten().next().unwrap()
    };
    side.event(wanted(to, LogIndex::ZERO));
    assert_eq!(next(&mut side), StoreCall::NoSpace { range });

    side.worker.set_free_bytes(FREE);
    assert_eq!(next(&mut side), StoreCall::Cover { range, index });
    side.event(SnapshotEvent::Covers { range, index, meta: Some(meta(index)), bytes: None });
    assert!(matches!(next(&mut side), StoreCall::Offer { .. }));
    assert!(side.worker.status()[0].exporting);
    side.worker.set_free_bytes(settings().reserve_bytes);
    assert_eq!(next(&mut side), StoreCall::NoSpace { range });
    let status = &side.worker.status()[0];
    assert!(!status.exporting && status.last_failure == Some(Failure::Reserve), "{status:?}");

    side.worker.set_free_bytes(FREE);
    side.event(wanted(to, LogIndex::ZERO));
    assert_eq!(next(&mut side), StoreCall::Cover { range, index });
}

#[test]
fn waiting_requests_are_bounded_and_unknown_nodes_cause_no_work() {
    let mut side = Side::new(1, 150, Settings { requests: 3, ..settings() }, FREE);
    let request =
        |range, number| ChunkRequest { range, id: SnapshotId(number), piece: Piece::List { offset: 0 } };
    let unknown = request(RangeId(99), 1);
    side.worker.receive(NodeId(9), ChunkMessage::Request(unknown.clone())).unwrap();
    let gone = ChunkMessage::Response(ChunkResponse::gone(unknown));
    assert_eq!(side.run().messages, [(NodeId(9), gone)]);
    assert!(side.worker.status().is_empty(), "an unknown range creates no state");
    side.offer(NodeId(3));
    for number in [1, 1, 2, 3, 4, 5] {
        side.worker.receive(NodeId(9), ChunkMessage::Request(request(RANGE, number))).unwrap();
    }
    assert_eq!(side.worker.counters().dropped_requests, 2);
    let output = side.run();
    assert_eq!(output.messages.len(), 3);
    assert!(output.calls.is_empty(), "no snapshot is made for an unknown node");
}

#[test]
fn concurrent_exports_are_limited() {
    let mut side = Side::new(1, 150, Settings { exports: 1, ..settings() }, FREE);
    let (other, to, index) = (RangeId(8), NodeId(3), side.node.applied());
    side.event(wanted(to, LogIndex::ZERO));
    side.event(wanted_of(other, to, Urgency::Needed));
    assert_eq!(side.calls(), [StoreCall::Cover { range: RANGE, index }]);
    side.event(SnapshotEvent::Covers { range: RANGE, index, meta: None, bytes: None });
    side.worker.tick(TICK).unwrap();
    assert_eq!(side.calls(), [StoreCall::Cover { range: other, index: LogIndex::ZERO }]);
}

#[test]
fn ranges_take_turns_at_exporting_even_if_nobody_fetches() {
    let mut side = Side::new(1, 0, Settings { exports: 1, ..settings() }, FREE);
    for range in [2, 3, 4].map(RangeId) {
        side.event(wanted_of(range, NodeId(3), Urgency::Needed));
    }
    for range in [2, 3, 4, 2].map(RangeId) {
        assert_eq!(side.calls(), [StoreCall::Cover { range, index: LogIndex::ZERO }]);
        for _ in 0..=settings().snapshots.give_up_ticks {
            side.worker.tick(TICK).unwrap();
        }
    }
}

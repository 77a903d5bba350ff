//! Tests of cutting, offering and serving snapshots.

use bytes::Bytes;
use raft::{LogIndex, NodeId, RangeId, SnapshotId};
use storage::engine::{Engine, EngineError};

use super::fixture::{ENOUGH, Log, Node, RANGE, Random, SETTINGS, SUPPORTED, carry, fetch_of, meta};
use crate::range::StateError;
use crate::snapshot::{ChunkContent, ChunkRequest, ChunkResponse, Piece, Receiving};

const OTHER: NodeId = NodeId(2);

fn serve(node: &mut Node, id: SnapshotId, piece: Piece) -> ChunkContent {
    let response = node.serve(OTHER, ChunkRequest { range: RANGE, id, piece: piece.clone() });
    let ChunkResponse { range, id: of, piece: also, content } = response;
    assert_eq!((range, of, also), (RANGE, id, piece));
    content
}

fn is_gone(node: &mut Node, id: SnapshotId) -> bool {
    serve(node, id, Piece::Outline { table: 0 }) == ChunkContent::Gone
}

#[test]
fn snapshots_are_unaffected_by_later_writes() {
    let (mut log, mut random) = (Log::with(150, 1), Random(2));
    let (mut node, mut receiver) = (Node::at(1, &log), Node::new(3));
    let before = node.hash();
    let (id, covered) = node.offer(receiver.id);
    assert_eq!(covered, meta(LogIndex(150)));
    for _ in 0..80 {
        log.grow(&mut random);
    }
    node.apply(&log, log.last());
    receiver.snapshots.fetch(fetch_of(node.id, id, covered));
    assert_eq!(carry(&mut node, &mut receiver).0, Receiving::Received(id));
    receiver.install();
    assert_eq!((receiver.hash(), receiver.applied()), (before, LogIndex(150)));
}

#[test]
fn tables_are_only_read_a_little_ahead_of_the_receiver() {
    let mut node = Node::at(1, &Log::with(400, 1));
    node.offer(OTHER);
    let mut steps = 0;
    while node.snapshots.is_export_due() {
        node.snapshots.export_step(1).unwrap();
        steps += 1;
    }
    assert_eq!(steps, 16);
}

#[test]
fn a_view_at_another_index_is_rejected() {
    let mut node = Node::at(1, &Log::with(20, 1));
    let wrong = node.snapshots.export(node.engine.view(), meta(LogIndex(19)), None, SUPPORTED);
    assert!(matches!(wrong, Err(StateError::Engine(EngineError::Refused { .. }))), "{wrong:?}");
}

#[test]
fn snapshots_are_gone_after_a_restart_and_get_new_ids() {
    let mut node = Node::at(1, &Log::with(60, 3));
    node.engine.flush().unwrap();
    let (id, _) = node.offer(OTHER);
    assert!(!is_gone(&mut node, id));
    let (second, _) = node.offer(OTHER);
    assert_ne!(id, second);
    node.restart();
    assert!(is_gone(&mut node, id));
    assert!(![id, second].contains(&node.offer(OTHER).0));
}

#[test]
fn a_snapshot_is_reused_while_the_log_follows_it() {
    let mut node = Node::at(1, &Log::with(60, 3));
    let reusable = |node: &Node, base| node.snapshots.reusable(LogIndex(base));
    assert_eq!(reusable(&node, 0), None);
    let offer = node.offer(OTHER);
    assert_eq!(reusable(&node, 60), Some(offer));
    assert_eq!(reusable(&node, 61), None);
}

#[test]
fn offered_snapshots_are_kept_up_to_a_limit() {
    let mut node = Node::at(1, &Log::with(60, 3));
    let (first, _) = node.offer(OTHER);
    let (second, _) = node.offer(NodeId(3));
    assert!(!is_gone(&mut node, first) && !is_gone(&mut node, second));
    let (third, _) = node.offer(NodeId(4));
    assert!(is_gone(&mut node, first) && !is_gone(&mut node, third));
    node.snapshots.withdraw(NodeId(3));
    node.snapshots.withdraw(NodeId(4));
    assert!(!is_gone(&mut node, third), "the last request counts as an offer");
    assert!(is_gone(&mut node, second));
    node.snapshots.withdraw(OTHER);
    assert!(!node.snapshots.is_exporting());
}

#[test]
fn offers_end_without_requests() {
    let mut node = Node::at(1, &Log::with(60, 3));
    let (id, _) = node.offer(OTHER);
    for _ in 0..3 {
        for _ in 0..SETTINGS.offer_ticks - 1 {
            node.snapshots.tick();
        }
        assert!(!is_gone(&mut node, id), "a request in time renews the offer");
    }
    for _ in 0..SETTINGS.offer_ticks {
        node.snapshots.tick();
    }
    assert!(is_gone(&mut node, id) && !node.snapshots.is_exporting());
}

#[test]
fn requests_for_missing_pieces_find_them_gone() {
    let mut node = Node::at(1, &Log::with(60, 3));
    let (id, _) = node.offer(OTHER);
    let end = ChunkRequest { range: RANGE, id, piece: Piece::Block { table: u32::MAX, block: 0 } };
    assert_eq!(node.snapshots.serve(OTHER, &end), Ok(None), "there may be more tables");
    let mut offset = 0;
    while let Some(ChunkResponse { content: ChunkContent::Chunk { data, .. }, .. }) = {
        let piece = Piece::List { offset };
        node.snapshots.export_step(ENOUGH).unwrap();
        node.snapshots.serve(OTHER, &ChunkRequest { range: RANGE, id, piece }).unwrap()
    } {
        if data.is_empty() {
            break;
        }
        offset += data.len() as u64;
    }
    for piece in [
        Piece::Block { table: 0, block: u32::MAX },
        Piece::Block { table: u32::MAX, block: 0 },
        Piece::Outline { table: u32::MAX },
        Piece::Parts { table: u32::MAX, wanted: Bytes::new() },
    ] {
        assert_eq!(serve(&mut node, id, piece.clone()), ChunkContent::Gone, "{piece:?}");
    }
    let elsewhere =
        ChunkRequest { range: RangeId(8), id: SnapshotId(id.0 ^ 1), piece: Piece::Outline { table: 0 } };
    assert_eq!(node.serve(OTHER, elsewhere).content, ChunkContent::Gone);
}

//! Tests of cutting, offering and serving snapshots.

use bytes::Bytes;
use raft::{LogIndex, NodeId, RangeId, SnapshotId};
use storage::engine::{Engine, EngineError};

use super::fixture::{ENOUGH, Log, Node, RANGE, Random, SETTINGS, SUPPORTED, carry, fetch_of, meta};
use crate::range::StateError;
use crate::snapshot::manifest::snapshot_id;
use crate::snapshot::{ChunkContent, ChunkRequest, ChunkResponse, Format, Manifest, Piece, Receiving};

const OTHER: NodeId = NodeId(2);

fn serve(node: &mut Node, id: SnapshotId, piece: Piece) -> ChunkContent {
    let response = node.serve(OTHER, ChunkRequest { range: RANGE, id, piece: piece.clone() });
    let ChunkResponse { range, id: of, piece: also, content } = response;
    assert_eq!((range, of, also), (RANGE, id, piece));
    content
}

/// Fetches the manifest for version 0.1.0 in pieces.
fn manifest(node: &mut Node, id: SnapshotId) -> Manifest {
    let mut bytes = Vec::new();
    loop {
        let offset = bytes.len() as u64;
        match serve(node, id, Piece::List { offset }) {
            ChunkContent::Chunk { data, crc, total } => {
                assert_eq!(crc32fast::hash(&data), crc);
                assert!(data.len() <= SETTINGS.block_bytes as usize);
                bytes.extend_from_slice(&data);
                if bytes.len() as u64 == total {
                    assert_eq!(snapshot_id(&bytes), id);
                    return Manifest::decode(&bytes.into()).unwrap();
                }
            }
            ChunkContent::Gone => panic!("the snapshot is gone"),
        }
    }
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
fn manifests_describe_the_snapshot_to_version_0_1_0() {
    let mut node = Node::at(1, &Log::with(150, 1));
    let (id, covered) = node.offer_as(Format::Manifest, OTHER);
    let manifest = manifest(&mut node, id);
    assert_eq!((manifest.range, &manifest.meta, manifest.epoch), (RANGE, &covered, 1));
    assert_eq!(manifest.timestamp, node.state.applied().timestamp);
    assert!(manifest.local.len() > 1 && manifest.user.len() > 5);
    let blocks: Vec<_> = manifest.tables().map(|of| of.blocks.len()).collect();
    assert!(blocks.iter().any(|blocks| *blocks > 3), "{blocks:?}");
    for (table, of) in (0..).zip(manifest.tables()) {
        for (block, expected) in (0..).zip(&of.blocks) {
            let content = serve(&mut node, id, Piece::Block { table, block });
            assert!(matches!(content, ChunkContent::Chunk { crc, total, .. }
                if (crc, total) == (*expected, of.table.bytes)));
        }
    }
    assert_eq!(node.snapshots.reusable(LogIndex(0), Format::Listing), None);
}

#[test]
fn a_view_at_another_index_is_rejected() {
    let mut node = Node::at(1, &Log::with(20, 1));
    let wrong =
        node.snapshots.export(node.engine.view(), meta(LogIndex(19)), None, Format::Listing, SUPPORTED);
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
    let reusable = |node: &Node, base| node.snapshots.reusable(LogIndex(base), Format::Listing);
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

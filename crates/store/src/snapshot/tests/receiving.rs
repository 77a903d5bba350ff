//! Tests of receiving: which pieces are requested, which existing data are reused, and how transfers end.

use bytes::Bytes;
use keys::Timestamp;
use raft::{LogIndex, NodeId, SnapshotId};
use storage::engine::{Engine, Span};
use storage::key::{encode_value, user_span, version};

use super::fixture::{ENOUGH, Log, Node, RANGE, Random, SETTINGS, carry, data_bytes, fetch_of, meta};
use crate::snapshot::FormatError;
use crate::snapshot::{ChunkContent, ChunkRequest, ChunkResponse, Failure, Piece, Receiving};
use crate::types::codec::Malformed;

/// Creates a sender and an empty receiver that has accepted its offer.
fn pair(seed: u64) -> (Node, Node, SnapshotId) {
    let mut sender = Node::at(1, &Log::with(150, seed));
    let mut receiver = Node::new(3);
    let id = fetch(&mut sender, &mut receiver);
    (sender, receiver, id)
}

fn fetch(sender: &mut Node, receiver: &mut Node) -> SnapshotId {
    let (id, meta) = sender.offer(receiver.id);
    receiver.snapshots.fetch(fetch_of(sender.id, id, meta));
    id
}

fn step(node: &mut Node) -> Receiving {
    node.snapshots.receive_step(ENOUGH, ENOUGH).unwrap()
}

/// Returns the size of the range.
fn size(node: &Node) -> usize {
    let spans = [storage::key::local_span(RANGE), user_span(b"", b"")];
    usize::try_from(node.engine.estimate(&spans).unwrap().stored_bytes).unwrap()
}

/// Exchanges this many rounds of requests and responses. Returns the number of bytes sent.
fn rounds(sender: &mut Node, receiver: &mut Node, rounds: usize) -> usize {
    let mut sent = 0;
    for _ in 0..rounds {
        assert_eq!(step(receiver), Receiving::Waiting);
        for (_, request) in receiver.snapshots.take_requests() {
            let response = sender.serve(receiver.id, request);
            sent += data_bytes(&response);
            receiver.snapshots.on_response(sender.id, response);
        }
    }
    sent
}

#[test]
fn every_byte_is_sent_once() {
    let (mut sender, mut receiver) = (Node::at(1, &Log::with(150, 1)), Node::new(3));
    let (id, meta) = sender.offer(receiver.id);
    receiver.snapshots.fetch(fetch_of(sender.id, id, meta));
    let (receiving, sent) = carry(&mut sender, &mut receiver);
    assert_eq!(receiving, Receiving::Received(id));
    // Garbage is not sent.
    sender.engine.flush().unwrap();
    sender.engine.set_gc_threshold(user_span(b"", b""), sender.state.gc_threshold()).unwrap();
    sender.engine.compact(|| true);
    // Each entry has eight more bytes, and so has each table.
    let all = size(&sender);
    assert!((all..2 * all).contains(&sent), "sent {sent} bytes of {all}");
    receiver.install();
    assert_eq!((receiver.hash(), &receiver.state), (sender.hash(), &sender.state));
    assert_eq!(receiver.engine.stagings(), Ok(Vec::new()));
}

#[test]
fn restarts_of_either_side_keep_what_is_staged() {
    let (mut sender, mut receiver, _) = pair(1);
    let (mut needed, mut all) = (0, 0);
    while step(&mut receiver) == Receiving::Waiting {
        all += rounds(&mut sender, &mut receiver, 1);
        needed += 1;
    }
    for seed in 0..60 {
        let (mut sender, mut receiver, mut id) = pair(1);
        let mut random = Random(seed);
        let before = random.below(needed);
        let sent = rounds(&mut sender, &mut receiver, before);
        receiver.restart();
        if seed % 2 == 0 {
            // The sender makes another snapshot of the same data.
            sender.engine.flush().unwrap();
            sender.restart();
            id = sender.offer(receiver.id).0;
        }
        receiver.snapshots.fetch(fetch_of(sender.id, id, meta(LogIndex(150))));
        let (receiving, again) = carry(&mut sender, &mut receiver);
        assert_eq!(receiving, Receiving::Received(id));
        // What was in flight or not staged yet is sent again.
        let lost = SETTINGS.staged_bytes as usize + 2 * SETTINGS.table_bytes as usize * SETTINGS.window;
        assert!(again <= all.saturating_sub(sent) + lost, "seed {seed}: {sent} and {again} bytes of {all}");
        receiver.install();
        assert_eq!(receiver.hash(), sender.hash());
    }
}

#[test]
fn what_the_receiver_has_is_not_sent() {
    let (mut log, mut random) = (Log::with(2_000, 1), Random(7));
    let mut receiver = Node::at(3, &log);
    let mut sender = Node::at(1, &log);
    let whole = carry_new(&mut sender, &mut Node::new(4));
    assert_eq!(carry_new(&mut sender, &mut receiver), 0, "both have the same data");
    for _ in 0..5 {
        log.grow(&mut random);
    }
    sender.apply(&log, log.last());
    let sent = carry_new(&mut sender, &mut receiver);
    assert!(sent > 0 && sent < whole / 2, "sent {sent} of {whole} bytes after five writes");
}

/// Transfers a new snapshot and installs it. Returns the number of bytes sent.
fn carry_new(sender: &mut Node, receiver: &mut Node) -> usize {
    let id = fetch(sender, receiver);
    let (receiving, sent) = carry(sender, receiver);
    assert_eq!(receiving, Receiving::Received(id));
    receiver.install();
    assert_eq!((receiver.hash(), &receiver.state), (sender.hash(), &sender.state));
    sent
}

#[test]
fn only_differing_parts_of_a_table_are_sent() {
    let put = |node: &Node, key: u32, value: u8| {
        let mut batch = storage::engine::Batch::default();
        batch.put(version(&key.to_be_bytes(), Timestamp(5)), encode_value(Some(&[value; 700])));
        node.engine.write(batch).unwrap();
    };
    let log = Log::with(20, 1);
    let (mut sender, mut receiver) = (Node::at(1, &log), Node::at(3, &log));
    for key in 0..1_000 {
        put(&sender, key, key as u8);
        put(&receiver, key, key as u8);
    }
    put(&sender, 500, 77);
    let settings = crate::snapshot::Settings {
        table_bytes: 100_000,
        block_bytes: 20_000,
        part_bytes: 2_000,
        ..SETTINGS
    };
    for node in [&mut sender, &mut receiver] {
        node.snapshots = crate::snapshot::Snapshots::new(RANGE, node.engine.clone(), settings, 9);
    }
    let sent = carry_new(&mut sender, &mut receiver);
    // An outline, and at most a part of twice its target size and one entry.
    assert!((700..6_000).contains(&sent), "{sent}");
}

#[test]
fn damaged_data_of_the_receiver_are_replaced() {
    let log = Log::with(150, 1);
    let (mut sender, mut receiver) = (Node::at(1, &log), Node::at(3, &log));
    receiver.engine.flush().unwrap();
    let span = user_span(b"", b"");
    let table =
        storage::table::read(&receiver.engine.view(), &span, Timestamp::ZERO, ENOUGH).unwrap().unwrap();
    let (key, _) = table.entries().nth(7).unwrap().unwrap();
    assert!(receiver.engine.damage(&key));
    let id = fetch(&mut sender, &mut receiver);
    let (receiving, sent) = carry(&mut sender, &mut receiver);
    assert_eq!(receiving, Receiving::Received(id));
    assert!(sent > 0);
    receiver.install();
    assert_eq!(receiver.hash(), sender.hash());
}

#[test]
fn a_damaged_staging_area_is_deleted() {
    let (mut sender, mut receiver, id) = pair(1);
    rounds(&mut sender, &mut receiver, 30);
    receiver.restart();
    let name = receiver.engine.stagings().unwrap().pop().unwrap();
    let staging = receiver.engine.staging(&name).unwrap();
    let everything = Span { start: vec![0], end: vec![0xff] };
    let table = storage::table::read(&staging.view(), &everything, Timestamp::ZERO, ENOUGH).unwrap().unwrap();
    let (key, _) = table.entries().next().unwrap().unwrap();
    assert!(staging.damage(&key));
    receiver.snapshots.fetch(fetch_of(sender.id, id, meta(LogIndex(150))));
    assert_eq!(carry(&mut sender, &mut receiver).0, Receiving::Failed(id, Failure::Staging));
    assert_eq!(receiver.engine.stagings(), Ok(Vec::new()));
    receiver.snapshots.fetch(fetch_of(sender.id, id, meta(LogIndex(150))));
    assert_eq!(carry(&mut sender, &mut receiver).0, Receiving::Received(id));
}

#[test]
fn requests_in_flight_are_bounded_and_repeated_when_late() {
    let (mut sender, mut receiver, _) = pair(1);
    let mut pieces = Vec::new();
    let is_list = |request: &(NodeId, ChunkRequest)| matches!(request.1.piece, Piece::List { .. });
    while pieces.len() < SETTINGS.window {
        assert_eq!(step(&mut receiver), Receiving::Waiting);
        let (lists, others) = receiver.snapshots.take_requests().into_iter().partition::<Vec<_>, _>(is_list);
        pieces.extend(others);
        for (_, request) in lists {
            let response = sender.serve(receiver.id, request);
            receiver.snapshots.on_response(sender.id, response);
        }
    }
    assert_eq!(pieces.len(), SETTINGS.window);
    let others = |receiver: &mut Node| {
        assert_eq!(step(receiver), Receiving::Waiting);
        let mut requests = receiver.snapshots.take_requests();
        requests.retain(|request| !is_list(request));
        requests
    };
    assert_eq!(others(&mut receiver), []);
    for _ in 1..SETTINGS.resend_ticks {
        receiver.snapshots.tick();
    }
    assert_eq!(others(&mut receiver), []);
    receiver.snapshots.tick();
    assert_eq!(others(&mut receiver), pieces);
    // The link may just be slow, so the next timeout is twice as long.
    for _ in 1..2 * SETTINGS.resend_ticks {
        receiver.snapshots.tick();
    }
    assert_eq!(others(&mut receiver), []);
    receiver.snapshots.tick();
    assert_eq!(others(&mut receiver), pieces);
}

#[test]
fn transfers_from_a_silent_sender_time_out() {
    for talks in [0, 1, 20] {
        let (mut sender, mut receiver, id) = pair(1);
        rounds(&mut sender, &mut receiver, talks);
        assert_eq!(step(&mut receiver), Receiving::Waiting);
        for _ in 1..SETTINGS.give_up_ticks {
            receiver.snapshots.tick();
            assert_eq!(step(&mut receiver), Receiving::Waiting);
        }
        receiver.snapshots.tick();
        assert_eq!(step(&mut receiver), Receiving::Failed(id, Failure::TimedOut));
        assert_eq!(step(&mut receiver), Receiving::Waiting);
        assert_eq!(receiver.snapshots.take_requests(), vec![]);
    }
}

#[test]
fn a_missing_snapshot_ends_the_transfer_and_keeps_its_data() {
    let (mut sender, mut receiver, id) = pair(1);
    rounds(&mut sender, &mut receiver, 20);
    sender.snapshots.abandon_exports();
    assert_eq!(carry(&mut sender, &mut receiver).0, Receiving::Failed(id, Failure::Gone));
    assert_eq!(receiver.engine.stagings().unwrap().len(), 1);
    receiver.snapshots.clear_leftovers().unwrap();
    assert_eq!(receiver.engine.stagings(), Ok(Vec::new()));
}

#[test]
fn snapshots_that_do_not_fit_are_refused_and_leave_nothing() {
    let (mut sender, _, _) = pair(1);
    let needed = size(&sender) as u64;
    let mut fits = |free| {
        let mut receiver = Node::new(3);
        fetch(&mut sender, &mut receiver);
        loop {
            match receiver.snapshots.receive_step(ENOUGH, free).unwrap() {
                Receiving::Waiting => {}
                Receiving::Failed(_, failure) => {
                    assert_eq!(receiver.engine.stagings(), Ok(Vec::new()));
                    return Some(failure);
                }
                other => panic!("{other:?}"),
            }
            for (_, request) in receiver.snapshots.take_requests() {
                if matches!(request.piece, Piece::Block { .. }) {
                    return None;
                }
                let response = sender.serve(receiver.id, request);
                receiver.snapshots.on_response(sender.id, response);
            }
        }
    };
    assert_eq!(fits(needed - 1), Some(Failure::NoSpace { needed, free: needed - 1 }));
    assert_eq!(fits(needed), None);
}

#[test]
fn a_transfer_ends_when_the_space_runs_out() {
    let (mut sender, mut receiver, id) = pair(1);
    rounds(&mut sender, &mut receiver, 20);
    let failure = loop {
        match receiver.snapshots.receive_step(ENOUGH, 10).unwrap() {
            Receiving::Waiting => {}
            Receiving::Failed(of, failure) if of == id => break failure,
            other => panic!("{other:?}"),
        }
        for (_, request) in receiver.snapshots.take_requests() {
            let response = sender.serve(receiver.id, request);
            receiver.snapshots.on_response(sender.id, response);
        }
    };
    assert!(matches!(failure, Failure::NoSpace { free: 10, .. }), "{failure:?}");
    assert_eq!(receiver.engine.stagings(), Ok(Vec::new()));
}

/// Responds to the first request with `bytes`.
fn receive_list(receiver: &mut Node, id: SnapshotId, bytes: &Bytes) -> Receiving {
    receiver.snapshots.fetch(fetch_of(NodeId(1), id, meta(LogIndex(150))));
    let content =
        ChunkContent::Chunk { data: bytes.clone(), crc: crc32fast::hash(bytes), total: bytes.len() as u64 };
    let piece = Piece::List { offset: 0 };
    receiver.snapshots.on_response(NodeId(1), ChunkResponse { range: RANGE, id, piece, content });
    step(receiver)
}

#[test]
fn a_wrong_list_ends_the_transfer() {
    let (mut sender, mut receiver, id) = pair(1);
    let mut list = Vec::new();
    while list.len() < 600 {
        let piece = Piece::List { offset: list.len() as u64 };
        let response = sender.serve(receiver.id, ChunkRequest { range: RANGE, id, piece });
        let ChunkContent::Chunk { data, .. } = response.content else { panic!("the snapshot exists") };
        list.extend_from_slice(&data);
    }
    let whole = Bytes::from(list);
    assert_eq!(receive_list(&mut receiver, id, &whole), Receiving::Waiting);
    let not_offered = |id| Receiving::Failed(id, Failure::NotAsOffered);
    let honest = SnapshotId(id.0 ^ 1);
    assert_eq!(receive_list(&mut receiver, honest, &whole), not_offered(honest));
    assert_eq!(receive_list(&mut receiver, id, &Bytes::new()), not_offered(id));
    assert_eq!(receive_list(&mut receiver, id, &Bytes::from_static(&[0xff; 64])), not_offered(id));
    for at in [10, 200, 500] {
        let mut torn = whole.to_vec();
        torn[at] ^= 1;
        let failed = receive_list(&mut receiver, id, &torn.into());
        assert!(matches!(failed, Receiving::Failed(_, Failure::Format(_))), "{at}: {failed:?}");
    }
    let unknown = Failure::Format(FormatError::Malformed(Malformed::UnknownFlag { found: 9 }));
    let frame = crate::snapshot::checksum::seal(vec![9]);
    let head = 4 + u32::from_be_bytes(*whole.first_chunk().unwrap()) as usize;
    let length = (frame.len() as u32).to_be_bytes();
    let list = [&whole[..head], &length, &frame[..]].concat();
    assert_eq!(receive_list(&mut receiver, id, &list.into()), Receiving::Failed(id, unknown));
}

#[test]
fn damaged_duplicate_and_unrelated_responses_are_dropped() {
    let (mut sender, mut receiver, id) = pair(1);
    let mut random = Random(4);
    let receiving = loop {
        let receiving = step(&mut receiver);
        if receiving != Receiving::Waiting {
            break receiving;
        }
        let mut requests = receiver.snapshots.take_requests();
        requests.reverse();
        for (_, request) in requests {
            let response = sender.serve(receiver.id, request);
            let ChunkContent::Chunk { data, crc, total } = &response.content else {
                panic!("the snapshot exists")
            };
            let mut other = data.to_vec();
            let at = random.below(other.len());
            other[at] ^= 1 << random.below(8);
            let content = ChunkContent::Chunk { data: other.into(), crc: *crc, total: *total };
            receiver.snapshots.on_response(sender.id, ChunkResponse { content, ..response.clone() });
            receiver
                .snapshots
                .on_response(NodeId(9), ChunkResponse { content: ChunkContent::Gone, ..response.clone() });
            let (of, content) = (SnapshotId(id.0 ^ 1), ChunkContent::Gone);
            receiver.snapshots.on_response(sender.id, ChunkResponse { id: of, content, ..response.clone() });
            receiver.snapshots.on_response(sender.id, response.clone());
            receiver.snapshots.on_response(sender.id, response);
        }
    };
    assert_eq!(receiving, Receiving::Received(id));
    receiver.install();
    assert_eq!(receiver.hash(), sender.hash());
}

#[test]
fn tables_that_are_wrong_twice_end_the_transfer() {
    let (mut sender, mut receiver, id) = pair(1);
    let mut wrong = 0;
    let failure = loop {
        for (_, request) in receiver.snapshots.take_requests() {
            let mut response = sender.serve(receiver.id, request.clone());
            if let (Piece::Block { table: 3, block: 0 }, ChunkContent::Chunk { data, crc, .. }) =
                (request.piece, &mut response.content)
            {
                let mut forged = data.to_vec();
                forged[20] ^= 1;
                (*data, *crc) = (forged.clone().into(), crc32fast::hash(&forged));
                wrong += 1;
            }
            receiver.snapshots.on_response(sender.id, response);
        }
        match step(&mut receiver) {
            Receiving::Failed(of, failure) if of == id => break failure,
            other => assert_eq!(other, Receiving::Waiting),
        }
    };
    assert_eq!((failure, wrong), (Failure::Damaged { table: 3 }, 2));
}

#[test]
fn steps_respect_their_budget() {
    let log = Log::with(150, 1);
    let (mut sender, mut receiver) = (Node::at(1, &log), Node::at(3, &log));
    fetch(&mut sender, &mut receiver);
    let mut steps = 0;
    loop {
        match receiver.snapshots.receive_step(1, ENOUGH).unwrap() {
            Receiving::Busy => steps += 1,
            Receiving::Waiting => {
                for (_, request) in receiver.snapshots.take_requests() {
                    let response = sender.serve(receiver.id, request);
                    receiver.snapshots.on_response(sender.id, response);
                }
            }
            Receiving::Received(_) => {
                assert!(steps > 20, "each step reads or stages one table: {steps}");
                return;
            }
            failed @ Receiving::Failed(..) => panic!("{failed:?}"),
        }
    }
}

//! Random transfers between two senders with growing logs and one receiver. The network loses, duplicates, delays and
//! damages messages, and every node may crash at any step.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::Timestamp;
use raft::{LogIndex, NodeId};
use storage::engine::{Engine, Span};
use storage::key::user_span;
use storage::table;

use super::fixture::{ENOUGH, Log, Node, RANGE, Random, SUPPORTED, fetch_of, meta};
use crate::range::gc::{flushed_threshold, gc_batch};
use crate::range::{RangeState, state_hash};
use crate::snapshot::{
    ChunkContent, ChunkRequest, ChunkResponse, Failure, Install, Piece, Receiving, Stage, finish_intent,
};

/// The cases that the runs must cover.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Mark {
    Installed,
    InstalledAgain,
    CrashBeforeIntent,
    CrashAfterIntent,
    CrashBetweenRemovalAndAdoption,
    CrashBeforeReset,
    CrashBeforeCleanUp,
    CrashDuringFinish,
    ReceiverCrash,
    SenderCrash,
    StagingRot,
    StagingDamaged,
    Resumed,
    OtherSender,
    Parts,
    TimedOut,
    Gone,
    NotNeeded,
    OwnWrites,
}

const MARKS: usize = Mark::OwnWrites as usize + 1;

enum Message {
    Request(NodeId, ChunkRequest),
    Response(NodeId, ChunkResponse),
}

struct World {
    random: Random,
    log: Log,
    senders: [Node; 2],
    receiver: Node,
    network: Vec<Message>,
    /// The state and hash of each exported snapshot.
    exported: BTreeMap<LogIndex, (RangeState, [u8; 32])>,
    /// The durable install intent of the receiver.
    intent: Option<Bytes>,
    base: LogIndex,
    /// The sender that the Raft core is fetching from, if any.
    fetching: Option<NodeId>,
    last_sender: Option<NodeId>,
    marks: BTreeMap<Mark, usize>,
}

impl World {
    fn new(seed: u64) -> Self {
        let log = Log::with(60, seed);
        let mut receiver = Node::new(3);
        receiver.apply(&log, LogIndex(seed % 30));
        Self {
            random: Random(seed),
            senders: [Node::at(1, &log), Node::at(2, &log)],
            receiver,
            log,
            network: Vec::new(),
            exported: BTreeMap::new(),
            intent: None,
            base: LogIndex::ZERO,
            fetching: None,
            last_sender: None,
            marks: BTreeMap::new(),
        }
    }

    fn mark(&mut self, mark: Mark) {
        *self.marks.entry(mark).or_default() += 1;
    }

    fn step(&mut self) {
        match self.random.below(100) {
            0..30 => self.deliver(),
            30..60 => self.receive(),
            60..66 if self.random.one_in(10) => self.write(),
            66..76 => self.export(),
            76..80 => self.offer(),
            80..83 => self.tick(),
            83..94 => self.install(),
            94 => self.collect_garbage(),
            95 => self.own_writes(),
            96 if self.random.one_in(16) => self.crash_receiver(),
            97 if self.random.one_in(16) => self.crash_sender(),
            _ => {}
        }
    }

    fn write(&mut self) {
        self.log.grow(&mut self.random);
        for sender in &mut self.senders {
            sender.apply(&self.log, self.log.last());
        }
        if self.random.one_in(3) {
            let flushed = self.random.below(4);
            self.senders[flushed % 2].engine.flush_oldest(flushed);
        }
    }

    fn collect_garbage(&mut self) {
        let node = &self.senders[self.random.below(2)];
        node.engine.flush().unwrap();
        let (threshold, span) = (flushed_threshold(&node.engine, RANGE).unwrap(), user_span(b"", b""));
        let swept = gc_batch(&node.engine.view(), &span, &span.start, threshold, 1_000).unwrap();
        node.engine.write(swept.batch).unwrap();
    }

    // ---- sending ------------------------------------------------------------------------------------

    /// Makes a new snapshot now and then, and reads what will be sent next.
    fn export(&mut self) {
        let at = self.random.below(2);
        let sender = &mut self.senders[at];
        if !self.random.one_in(12) {
            sender.snapshots.export_step(1_500).unwrap();
            return;
        }
        let index = sender.applied();
        sender.snapshots.export(sender.engine.view(), meta(index), None, SUPPORTED).unwrap();
        self.exported.insert(index, (sender.state.clone(), sender.hash()));
    }

    /// Offers the newest snapshot, as a leader does with every heartbeat. The core accepts it if no transfer is in
    /// progress.
    fn offer(&mut self) {
        let at = self.random.below(2);
        let Some((id, meta)) = self.senders[at].snapshots.reusable(LogIndex::ZERO) else { return };
        let to = self.receiver.id;
        self.senders[at].snapshots.offered(to, id);
        let installs = self.receiver.snapshots.install().is_some();
        if self.fetching.is_some() || installs || meta.last.index <= self.receiver.applied() {
            return;
        }
        let from = self.senders[at].id;
        if !self.receiver.engine.stagings().unwrap().is_empty() {
            self.mark(Mark::Resumed);
        }
        if self.last_sender.is_some_and(|last| last != from) {
            self.mark(Mark::OtherSender);
        }
        self.receiver.snapshots.fetch(fetch_of(from, id, meta));
        (self.fetching, self.last_sender) = (Some(from), Some(from));
    }

    fn crash_sender(&mut self) {
        let at = self.random.below(2);
        let Self { senders, random, log, .. } = self;
        senders[at].crash(&mut |bound| random.below(bound));
        senders[at].apply(log, log.last());
        self.mark(Mark::SenderCrash);
    }

    // ---- the network --------------------------------------------------------------------------------

    fn deliver(&mut self) {
        if self.network.is_empty() {
            return;
        }
        // Delivers mostly in order.
        let among = if self.random.one_in(3) { self.network.len() } else { 1 };
        let at = self.random.below(among);
        match self.network.remove(at) {
            _ if self.random.one_in(40) => {}
            Message::Request(to, request) => {
                if self.random.one_in(40) {
                    self.network.push(Message::Request(to, request.clone()));
                }
                let sender = &mut self.senders[usize::from(to == NodeId(2))];
                match sender.snapshots.serve(self.receiver.id, &request).unwrap() {
                    Some(response) => self.network.push(Message::Response(to, response)),
                    None => self.network.push(Message::Request(to, request)),
                }
            }
            Message::Response(from, response) => {
                if self.random.one_in(40) {
                    self.network.push(Message::Response(from, response.clone()));
                }
                let damages = self.random.one_in(40);
                let response = if damages { self.damaged(response) } else { response };
                self.receiver.snapshots.on_response(from, response);
            }
        }
    }

    /// Flips a bit of the data. Except for the list, the checksum is sometimes updated to match, which must be detected
    /// as well.
    fn damaged(&mut self, mut response: ChunkResponse) -> ChunkResponse {
        if let ChunkContent::Chunk { data, crc, .. } = &mut response.content
            && !data.is_empty()
        {
            let mut bytes = data.to_vec();
            let at = self.random.below(bytes.len());
            bytes[at] ^= 1 << self.random.below(8);
            *data = bytes.into();
            if !matches!(response.piece, Piece::List { .. }) && self.random.one_in(2) {
                *crc = crc32fast::hash(data);
            }
        }
        response
    }

    // ---- receiving ----------------------------------------------------------------------------------

    fn tick(&mut self) {
        self.receiver.snapshots.tick();
        for sender in &mut self.senders {
            sender.snapshots.tick();
        }
    }

    fn receive(&mut self) {
        let budget = self.random.below(1_500) as u64;
        match self.receiver.snapshots.receive_step(budget, ENOUGH).unwrap() {
            Receiving::Waiting | Receiving::Busy => {}
            Receiving::Received(_) => {
                self.fetching = None;
                let install = self.receiver.snapshots.install().unwrap();
                if install.head().meta.last.index <= self.receiver.state.applied().position.index {
                    self.receiver.snapshots.end_install().unwrap();
                    self.mark(Mark::NotNeeded);
                }
            }
            Receiving::Failed(_, failure) => {
                self.fetching = None;
                self.mark(match failure {
                    Failure::Gone => Mark::Gone,
                    Failure::TimedOut => Mark::TimedOut,
                    // A piece was damaged so that its checksum still matched, twice in a row.
                    Failure::Damaged { .. } => return,
                    Failure::Staging => Mark::StagingDamaged,
                    other => panic!("{other}"),
                });
            }
        }
        let requests = self.receiver.snapshots.take_requests();
        if requests.iter().any(|(_, request)| matches!(request.piece, Piece::Parts { .. })) {
            self.mark(Mark::Parts);
        }
        self.network.extend(requests.into_iter().map(|(to, request)| Message::Request(to, request)));
    }

    /// Applies more entries from the log, as the receiver may do while it waits for the rest of a snapshot.
    fn own_writes(&mut self) {
        let installs = self.receiver.snapshots.install().is_some();
        if !installs && self.random.one_in(10) {
            let all = self.random.one_in(20);
            let to = if all { self.log.last() } else { self.receiver.applied().next().min(self.log.last()) };
            self.receiver.apply(&self.log, to);
            self.mark(Mark::OwnWrites);
        }
    }

    fn install(&mut self) {
        let crashes = self.random.one_in(12);
        let Node { engine, snapshots, state, .. } = &mut self.receiver;
        let Some(install) = snapshots.install() else { return };
        let (stage, last) = (install.stage(), install.head().meta.last.index);
        match stage {
            Stage::Received if crashes => {}
            Stage::Received => {
                self.intent = Some(install.intent());
                install.intent_persisted();
            }
            Stage::Remove | Stage::Adopt if crashes => {}
            Stage::Remove | Stage::Adopt => {
                if let Some(installed) = install.step(engine, SUPPORTED).unwrap() {
                    *state = installed;
                }
            }
            Stage::ResetLog if crashes => {}
            Stage::ResetLog => {
                install.log_reset_persisted();
                self.log_is_reset(last);
            }
            Stage::Done if crashes => {}
            Stage::Done => snapshots.end_install().unwrap(),
        }
        if crashes {
            self.mark(match stage {
                Stage::Received => Mark::CrashBeforeIntent,
                Stage::Remove => Mark::CrashAfterIntent,
                Stage::Adopt => Mark::CrashBetweenRemovalAndAdoption,
                Stage::ResetLog => Mark::CrashBeforeReset,
                Stage::Done => Mark::CrashBeforeCleanUp,
            });
            self.crash_receiver();
        }
    }

    /// Marks the log batch with the reset as durable. From here on, the leader relies on it.
    fn log_is_reset(&mut self, last: LogIndex) {
        (self.intent, self.base) = (None, last);
        self.check_installed(last);
        let again = self.marks.contains_key(&Mark::Installed);
        self.mark(if again { Mark::InstalledAgain } else { Mark::Installed });
    }

    fn check_installed(&self, last: LogIndex) {
        let (state, hash) = &self.exported[&last];
        assert_eq!(&self.receiver.state, state, "the state of the range at {last:?}");
        let engine = &self.receiver.engine;
        assert_eq!(state_hash(&engine.view(), RANGE).as_ref(), Ok(hash), "the contents at {last:?}");
        assert_eq!(RangeState::load(&engine.view(), RANGE, SUPPORTED).as_ref(), Ok(state));
    }

    fn crash_receiver(&mut self) {
        self.mark(Mark::ReceiverCrash);
        self.fetching = None;
        let applied = self.receiver.applied();
        self.lose_unsynced();
        // Staged data may be damaged until the intent is durable.
        if self.intent.is_none() && self.random.one_in(4) && damage_any(&self.receiver, &mut self.random) {
            self.mark(Mark::StagingRot);
        }
        let mut finished = None;
        while let Some(intent) = self.intent.clone() {
            let engine = &self.receiver.engine;
            if self.random.one_in(3) {
                let mut install = Install::resume(&intent).unwrap();
                for _ in 0..self.random.below(3) {
                    install.step(engine, SUPPORTED).unwrap();
                }
                self.lose_unsynced();
                self.mark(Mark::CrashDuringFinish);
                continue;
            }
            let (head, state) = finish_intent(engine, &intent, SUPPORTED).unwrap();
            self.receiver.state = state;
            let last = head.meta.last.index;
            if self.random.one_in(3) {
                self.check_installed(last);
                self.lose_unsynced();
                continue;
            }
            self.log_is_reset(last);
            finished = Some(last);
        }
        self.receiver.restart();
        assert!(self.receiver.applied() >= self.base, "the engine has lost data that its log no longer has");
        if let Some(last) = finished {
            self.check_installed(last);
            self.receiver.snapshots.clear_leftovers().unwrap();
        } else {
            self.receiver.apply(&self.log, applied);
        }
    }

    fn lose_unsynced(&mut self) {
        let Self { receiver, random, .. } = self;
        receiver.engine.crash(&mut |bound| random.below(bound));
    }
}

/// Damages a random entry in a staging area. Returns whether there was one.
fn damage_any(node: &Node, random: &mut Random) -> bool {
    let Some(name) = node.engine.stagings().unwrap().pop() else { return false };
    let staging = node.engine.staging(&name).unwrap();
    let everything = Span { start: vec![0], end: vec![0xff] };
    let Ok(Some(content)) = table::read(&staging.view(), &everything, Timestamp::ZERO, ENOUGH) else {
        return false;
    };
    let entries: Vec<_> = content.entries().map(Result::unwrap).collect();
    staging.damage(&entries[random.below(entries.len())].0)
}

#[test]
fn installed_snapshots_match_the_sender() {
    let mut marks: BTreeMap<Mark, usize> = BTreeMap::new();
    for seed in 0..40 {
        let mut world = World::new(seed);
        for _ in 0..25_000 {
            world.step();
        }
        for (mark, times) in world.marks {
            *marks.entry(mark).or_default() += times;
        }
    }
    assert_eq!(marks.len(), MARKS, "some cases never occurred: {marks:?}");
    assert!(marks[&Mark::Installed] > 20 && marks[&Mark::InstalledAgain] > 20, "too few installs: {marks:?}");
}

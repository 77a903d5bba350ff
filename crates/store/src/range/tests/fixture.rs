//! A leader with a single replica, whose log commits only when the test says so.

use bytes::Bytes;
use keys::Timestamp;
use raft::{Entry, LogIndex, LogPosition, Payload, RangeId, Term};
use storage::engine::Engine;
use storage::memory::MemoryEngine;

use crate::command::effects::{Body, ConditionFailed, Effects, Written, encode};
use crate::command::request::{
    Attempt, Condition, Limits, Operation, RequestError, Test, Versioned, Write, WriteOutcome,
};
use crate::range::{
    AppliedCommand, Evaluated, Evaluator, Overlay, Proposal, RangeError, RangeState, StateError,
    TombstoneSpans, apply, read,
};
use crate::types::{ClusterVersion, MedianClock};

pub(super) const RANGE: RangeId = storage::FIRST_RANGE;
pub(super) const SUPPORTED: ClusterVersion = ClusterVersion::NEWEST;

pub(super) struct Leader {
    pub(super) engine: MemoryEngine,
    pub(super) state: RangeState,
    pub(super) overlay: Overlay,
    pub(super) log: Vec<Entry>,
    pub(super) term: Term,
    pub(super) clock: MedianClock,
    pub(super) limits: Limits,
}

pub(super) fn load(engine: &MemoryEngine) -> Result<RangeState, StateError> {
    RangeState::load(&engine.view(), RANGE, SUPPORTED)
}

/// Applies entries, and writes the batch to the engine.
pub(super) fn write(engine: &MemoryEngine, state: &mut RangeState, entries: &[Entry]) -> Vec<AppliedCommand> {
    let applied = apply(state, entries).unwrap();
    engine.write(applied.batch).unwrap();
    applied.commands
}

impl Leader {
    pub(super) fn new() -> Self {
        let engine = MemoryEngine::default();
        let mut state = load(&engine).unwrap();
        let term = Term(1);
        let log = vec![Entry { index: LogIndex(1), term, payload: Payload::Noop }];
        write(&engine, &mut state, &log);
        let overlay = Overlay::begin(term, &state).unwrap();
        let (clock, limits) = (MedianClock::default(), Limits::default());
        let mut leader = Self { engine, state, overlay, log, term, clock, limits };
        leader.physical(1_000);
        leader
    }

    pub(super) fn physical(&mut self, millis: u64) {
        self.clock.observe(&mut [millis]);
    }

    pub(super) fn evaluate<T>(
        &mut self,
        call: impl FnOnce(&Evaluator<'_, MemoryEngine>, &mut MedianClock) -> T,
    ) -> T {
        let Self { state, overlay, engine, limits, clock, .. } = self;
        call(
            &Evaluator {
                state,
                overlay,
                engine,
                tombstone_spans: &TombstoneSpans::new(1),
                limits,
                system: None,
            },
            clock,
        )
    }

    /// Appends a proposal to the log.
    pub(super) fn accept(&mut self, proposal: Proposal) -> LogPosition {
        let position = LogPosition::new(LogIndex(self.log.len() as u64 + 1), self.term);
        let payload = Payload::Command(proposal.entry);
        self.log.push(Entry { index: position.index, term: self.term, payload });
        self.overlay.accept(&self.state, position, proposal.effects);
        position
    }

    /// Proposes effects without evaluating a request.
    pub(super) fn accept_body(&mut self, body: Body) -> Timestamp {
        let timestamp = self.overlay.timestamp().next();
        let effects = Effects { epoch: 1, timestamp, body, anchor: None };
        self.accept(Proposal { entry: encode(&effects), effects });
        timestamp
    }

    /// Commits and applies the whole log.
    pub(super) fn commit(&mut self) -> Vec<AppliedCommand> {
        let from = self.state.applied().position.index.0 as usize;
        let responses = write(&self.engine, &mut self.state, &self.log[from..]);
        self.overlay.applied(self.state.applied().position.index);
        responses
    }

    pub(super) fn try_write(&mut self, write: Write) -> Result<Evaluated, RangeError> {
        self.evaluate(|evaluator, clock| evaluator.write(write, clock))
    }

    /// Evaluates a write that must be refused.
    pub(super) fn refused(&mut self, write: Write) -> RequestError {
        match self.try_write(write) {
            Err(RangeError::Refused(error)) => error,
            other => panic!("not refused: {other:?}"),
        }
    }

    /// Evaluates a write that must be proposed. It stays in flight.
    pub(super) fn propose(&mut self, write: Write) -> LogIndex {
        match self.try_write(write).unwrap() {
            Evaluated::Propose(proposal) => self.accept(proposal).index,
            response => panic!("not proposed: {response:?}"),
        }
    }

    /// Evaluates a write that must need no entry. Returns the outcome, and the index that it depends on.
    pub(super) fn answer(&mut self, write: Write) -> (WriteOutcome, LogIndex) {
        match self.try_write(write).unwrap() {
            Evaluated::Response { outcome, depends } => (outcome, depends.on),
            proposal => panic!("proposed: {proposal:?}"),
        }
    }

    /// Proposes and commits a write.
    pub(super) fn done(&mut self, write: Write) -> WriteOutcome {
        self.propose(write);
        self.commit().pop().unwrap().outcome.unwrap()
    }

    /// The same, but with the entry that the first release wrote: its record has no fingerprint of the request.
    pub(super) fn done_by_first_release(&mut self, write: Write) {
        let Evaluated::Propose(Proposal { mut effects, .. }) = self.try_write(write).unwrap() else {
            panic!("not proposed")
        };
        match &mut effects.body {
            Body::Written(Written { record: Some(record), .. })
            | Body::ConditionFailed(ConditionFailed { record, .. }) => record.request = None,
            body => panic!("no record: {body:?}"),
        }
        self.accept(Proposal { entry: encode(&effects), effects });
        self.commit();
    }

    pub(super) fn put(&mut self, key: &str, value: &str) -> Timestamp {
        timestamp(&self.done(Write { operations: vec![put(key, value)], ..Write::default() }))
    }

    pub(super) fn open_session(&mut self) -> Timestamp {
        let proposal = self.evaluate(|evaluator, clock| evaluator.open_session(None, clock)).unwrap();
        self.accept(proposal);
        self.commit().pop().unwrap().timestamp
    }

    /// Raises the cluster version to the newest one.
    pub(super) fn upgrade(&mut self) {
        let proposal =
            self.evaluate(|evaluator, clock| evaluator.set_cluster_version(SUPPORTED, clock)).unwrap();
        self.accept(proposal.expect("an upgrade"));
        self.commit();
    }

    /// Settles a write. If the result is a proposal, it is appended to the log.
    pub(super) fn settle(
        &mut self,
        session: Timestamp,
        number: u64,
    ) -> Result<Evaluated<Option<WriteOutcome>>, RangeError> {
        let attempt = Attempt { session, number, acknowledged_below: 0 };
        let evaluated = self.evaluate(|evaluator, clock| evaluator.settle(&attempt, b"", clock))?;
        if let Evaluated::Propose(proposal) = &evaluated {
            self.accept(proposal.clone());
        }
        Ok(evaluated)
    }

    /// Closes a session. Returns false if it was not open.
    pub(super) fn close_session(&mut self, session: Timestamp) -> bool {
        let proposal = self.evaluate(|evaluator, clock| evaluator.close_session(session, clock)).unwrap();
        let closes = proposal.is_some();
        proposal.map(|proposal| self.accept(proposal));
        closes
    }

    pub(super) fn expire_sessions(&mut self, floor: Timestamp) {
        let proposal = self.evaluate(|evaluator, clock| evaluator.expire_sessions(floor, clock)).unwrap();
        self.accept(proposal.expect("something to expire"));
    }

    pub(super) fn raise_gc_threshold(&mut self, wanted: Timestamp) -> bool {
        let proposal = self.evaluate(|evaluator, clock| evaluator.raise_gc_threshold(wanted, clock)).unwrap();
        let proposed = proposal.is_some();
        if let Some(proposal) = proposal {
            self.accept(proposal);
        }
        proposed
    }

    /// Returns the applied value of a key.
    pub(super) fn get(&self, key: &str) -> Option<Versioned> {
        let view = self.engine.view();
        let threshold = || self.state.gc_threshold();
        read::Reader::new(&view, self.state.applied().timestamp, threshold).get(key.as_bytes()).unwrap()
    }

    pub(super) fn value(&self, key: &str) -> Option<Bytes> {
        self.get(key).map(|found| found.value)
    }
}

pub(super) fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

pub(super) fn put(key: &str, value: &str) -> Operation {
    Operation::Put { key: bytes(key), value: bytes(value) }
}

pub(super) fn delete(key: &str) -> Operation {
    Operation::Delete { key: bytes(key) }
}

pub(super) fn delete_range(start: &str, end: &str) -> Operation {
    Operation::DeleteRange { start: bytes(start), end: bytes(end) }
}

pub(super) fn operations(operations: impl Into<Vec<Operation>>) -> Write {
    Write { operations: operations.into(), ..Write::default() }
}

pub(super) fn condition(key: &str, test: Test) -> Condition {
    Condition { key: bytes(key), test }
}

/// Returns a write that sets a key under conditions.
pub(super) fn put_if(conditions: impl Into<Vec<Condition>>, key: &str, value: &str) -> Write {
    Write { conditions: conditions.into(), operations: vec![put(key, value)], ..Write::default() }
}

pub(super) fn numbered(write: Write, session: Timestamp, number: u64, acknowledged_below: u64) -> Write {
    Write { attempt: Some(Attempt { session, number, acknowledged_below }), ..write }
}

pub(super) fn timestamp(outcome: &WriteOutcome) -> Timestamp {
    match outcome {
        WriteOutcome::Written { timestamp, .. }
        | WriteOutcome::ConditionFailed { timestamp, .. }
        | WriteOutcome::Conflict { timestamp, .. } => *timestamp,
    }
}

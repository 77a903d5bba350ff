//! Random histories of two replicas and a leader, compared with a model after every step.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use raft::{Entry, LogIndex, LogPosition, Payload, Term};
use storage::engine::{Cursor, Engine, View};
use storage::key::{decode_value, split_version, user_span};
use storage::memory::MemoryEngine;

use super::fixture::{RANGE, load};
use super::model::{Expected, Kept, Model, ModelSession, Refusal, Unmet, check_page};
use super::random::Random;
use crate::command::effects::{Body, decode};
use crate::command::request::{Limits, RequestError, Write, WriteOutcome};
use crate::range::gc::{flushed_threshold, gc_batch};
use crate::range::read::Reader;
use crate::range::{
    Evaluated, Evaluator, Overlay, Proposal, RangeError, RangeState, Tick, TombstoneSpans, apply, state_hash,
};
use crate::types::{ClusterVersion, MedianClock};

struct Replica {
    engine: MemoryEngine,
    state: RangeState,
    /// Where the next step of its sweep starts.
    sweep: Vec<u8>,
}

impl Replica {
    fn applied(&self) -> usize {
        self.state.applied().position.index.0 as usize
    }
}

struct History {
    random: Random,
    limits: Limits,
    clock: MedianClock,
    replicas: [Replica; 2],
    log: Vec<Entry>,
    /// The state before the first entry of the log, and after each entry.
    models: Vec<Model>,
    committed: usize,
    leader: usize,
    term: Term,
    overlay: Overlay,
    /// Every numbered write that a client has sent.
    sent: Vec<Write>,
}

impl History {
    fn new(seed: u64) -> Self {
        let replica = || {
            let engine = MemoryEngine::default();
            let state = load(&engine).unwrap();
            Replica { engine, state, sweep: user_span(b"", b"").start }
        };
        let mut replicas = [replica(), replica()];
        let term = Term(1);
        let log = vec![Entry { index: LogIndex(1), term, payload: Payload::Noop }];
        super::fixture::write(&replicas[0].engine, &mut replicas[0].state, &log);
        let overlay = Overlay::begin(term, &replicas[0].state).unwrap();
        let limits = Limits {
            batch_operations: 3,
            delete_range_keys: 3,
            page_keys: 3,
            page_bytes: 12,
            session_writes: 3,
            sessions: 3,
            holds: 2,
            ..Limits::default()
        };
        Self {
            random: Random::new(seed),
            limits,
            clock: MedianClock::default(),
            replicas,
            log,
            models: vec![Model::default(), Model::default()],
            committed: 1,
            leader: 0,
            term,
            overlay,
            sent: Vec::new(),
        }
    }

    fn run(&mut self, steps: usize) {
        for _ in 0..steps {
            match self.random.below(100) {
                0..35 => self.write(),
                35..45 => self.system(),
                45..60 => self.committed += self.random.below(self.log.len() - self.committed + 1),
                60..75 => {
                    let (replica, most) = (self.random.below(2), self.random.below(6));
                    self.apply(replica, most);
                }
                75..85 => self.read(),
                85..90 => self.collect(),
                90..93 => {
                    let replica = self.random.below(2);
                    self.replicas[replica].engine.flush().unwrap();
                }
                93..95 => self.crash(),
                95..97 => self.change_leader(),
                _ => {
                    let millis = self.random.below(50) as u64;
                    self.clock.observe(&mut [millis]);
                }
            }
            if self.replicas[0].applied() == self.replicas[1].applied() {
                self.compare_hashes();
            }
        }
        self.finish();
    }

    fn tail(&self) -> &Model {
        &self.models[self.log.len()]
    }

    fn evaluate<T>(&mut self, call: impl FnOnce(&Evaluator<'_, MemoryEngine>, &mut MedianClock) -> T) -> T {
        let Replica { engine, state, .. } = &self.replicas[self.leader];
        call(
            &Evaluator {
                state,
                overlay: &self.overlay,
                engine,
                tombstone_spans: &TombstoneSpans::new(1),
                limits: &self.limits,
                system: None,
            },
            &mut self.clock,
        )
    }

    /// Appends a proposal to the log, unless the log is full. `next` returns the state after the entry.
    fn propose(&mut self, proposal: Proposal, next: impl FnOnce(&Model, Timestamp) -> Model) {
        if self.random.one_in(10) {
            return;
        }
        let timestamp = proposal.effects.timestamp;
        self.models.push(next(self.tail(), timestamp));
        let index = LogIndex(self.log.len() as u64 + 1);
        self.log.push(Entry { index, term: self.term, payload: Payload::Command(proposal.entry) });
        let position = LogPosition::new(index, self.term);
        self.overlay.accept(&self.replicas[self.leader].state, position, proposal.effects);
    }

    fn write(&mut self) {
        let write = self.random_write();
        if write.attempt.is_some() {
            self.sent.push(write.clone());
        }
        let expected = self.tail().expect(&write, &self.limits);
        let evaluated = self.evaluate(|evaluator, clock| evaluator.write(write.clone(), clock));
        let is_numbered = write.attempt.is_some();
        match (expected, evaluated) {
            (Expected::Refused(refusal), Err(RangeError::Refused(error))) => {
                assert_eq!(refusal, Refusal::from(&error), "{write:?}");
            }
            (Expected::Stored(outcome), Ok(Evaluated::Response { outcome: answer, depends })) => {
                assert_eq!(outcome, answer);
                let attempt = write.attempt.unwrap();
                let session = &self.models[depends.on.0 as usize].sessions[&attempt.session];
                let kept = session.writes.get(&attempt.number).and_then(|kept| kept.outcome.as_ref());
                assert_eq!(kept, Some(&outcome), "the outcome may still be lost");
            }
            (Expected::Unmet(unmet), Ok(Evaluated::Response { outcome, depends })) if !is_numbered => {
                self.check_failure(&write, &unmet, outcome, depends.on.0 as usize);
            }
            (Expected::Unmet(unmet), Ok(Evaluated::Propose(proposal))) if is_numbered => {
                self.propose(proposal, |model, at| model.written(&write, Some(unmet), at));
            }
            (Expected::Executed, Ok(Evaluated::Propose(proposal))) => {
                self.propose(proposal, |model, at| model.written(&write, None, at));
            }
            (expected, evaluated) => panic!("{write:?}: {evaluated:?} instead of {expected:?}"),
        }
    }

    /// Checks that the response is correct in every state from the one that it waits for, whatever is lost after that.
    fn check_failure(&self, write: &Write, unmet: &Unmet, outcome: WriteOutcome, on: usize) {
        let Unmet { index, version, value } = unmet.clone();
        let timestamp = self.models[on].timestamp;
        assert_eq!(outcome, WriteOutcome::ConditionFailed { timestamp, index, version, value });
        for model in &self.models[on..] {
            assert_eq!(model.unmet(&write.conditions).as_ref(), Some(unmet), "{write:?} depends on {on}");
        }
    }

    fn random_write(&mut self) -> Write {
        if !self.sent.is_empty() && self.random.one_in(4) {
            let at = self.random.below(self.sent.len());
            return self.sent[at].clone();
        }
        let model = &self.models[self.log.len()];
        self.random.write(model)
    }

    fn system(&mut self) {
        let wanted = self.random_timestamp();
        match self.random.below(12) {
            8 => self.settle(),
            9 => self.close_session(),
            10 => self.make_room(),
            11 => {
                let version = ClusterVersion::NEWEST;
                let raise = self.evaluate(|evaluator, clock| evaluator.set_cluster_version(version, clock));
                if let Some(proposal) = raise.unwrap() {
                    self.propose(proposal, Model::then);
                }
            }
            0 => match self.evaluate(|evaluator, clock| evaluator.open_session(None, clock)) {
                Ok(proposal) => self.propose(proposal, |model, timestamp| {
                    let mut next = model.then(timestamp);
                    next.sessions.entry(timestamp).or_default().active = timestamp;
                    next
                }),
                Err(error) => {
                    assert!(matches!(error, RangeError::Refused(RequestError::Busy { .. })));
                    assert_eq!(self.tail().sessions.len(), self.limits.sessions);
                }
            },
            1 => {
                let idle = self.tail().sessions.values().any(|session| session.active < wanted);
                let expiry =
                    self.evaluate(|evaluator, clock| evaluator.expire_sessions(wanted, clock)).unwrap();
                assert_eq!(expiry.is_some(), idle && wanted > self.tail().session_floor);
                if let Some(proposal) = expiry {
                    self.propose(proposal, |model, timestamp| model.expired(wanted, timestamp));
                }
            }
            2 | 3 => self.raise_threshold(wanted),
            4 => {
                let duration = Duration::from_millis(self.random.below(20) as u64);
                let hold = self.evaluate(|evaluator, clock| evaluator.hold(wanted, duration, None, clock));
                if let Ok(proposal) = hold {
                    self.propose(proposal, |model, timestamp| {
                        let mut next = model.then(timestamp);
                        let millis = duration.as_millis() as u64;
                        let expires = Timestamp(timestamp.0 + Timestamp::from_millis(millis).0);
                        next.holds.insert(timestamp.0, (wanted, expires));
                        next
                    });
                }
            }
            5 | 6 => {
                let Some(id) = self.tail().holds.keys().next().copied() else { return };
                let release = self.evaluate(|evaluator, clock| evaluator.release_hold(id, clock)).unwrap();
                self.propose(release.unwrap(), |model, timestamp| {
                    let mut next = model.then(timestamp);
                    next.holds.remove(&id);
                    next
                });
            }
            _ => {
                let wanted = Timestamp(wanted.0 + self.random.below(3) as u64);
                match self.evaluate(|evaluator, clock| evaluator.tick(wanted, clock)).unwrap() {
                    Tick::Propose(proposal) => {
                        assert!(proposal.effects.timestamp >= wanted);
                        self.propose(proposal, Model::then);
                    }
                    Tick::InFlight(depends) => {
                        assert!(self.models[depends.on.0 as usize].timestamp >= wanted);
                    }
                }
            }
        }
    }

    fn settle(&mut self) {
        let tail = &self.models[self.log.len()];
        let Some(attempt) = self.random.attempt(tail) else { return };
        let expected = self.tail().known(&attempt, &self.limits).map(Option::<&Kept>::cloned);
        let settled = self.evaluate(|evaluator, clock| evaluator.settle(&attempt, b"", clock));
        match (expected, settled) {
            (Err(refusal), Err(RangeError::Refused(error))) => assert_eq!(refusal, Refusal::from(&error)),
            (Ok(Some(kept)), Ok(Evaluated::Response { outcome, depends })) => {
                assert_eq!(outcome, kept.outcome);
                let session = &self.models[depends.on.0 as usize].sessions[&attempt.session];
                assert_eq!(session.writes.get(&attempt.number), Some(&kept), "the outcome may still be lost");
            }
            (Ok(None), Ok(Evaluated::Propose(proposal))) => {
                self.propose(proposal, |model, timestamp| model.given_up(&attempt, timestamp));
            }
            (expected, settled) => panic!("{attempt:?}: {settled:?} instead of {expected:?}"),
        }
    }

    fn close_session(&mut self) {
        let sessions: Vec<Timestamp> = self.tail().sessions.keys().copied().collect();
        let Some(session) = sessions.get(self.random.below(self.limits.sessions + 2)).copied() else {
            return;
        };
        let proposal = self.evaluate(|evaluator, clock| evaluator.close_session(session, clock)).unwrap();
        self.propose(proposal.unwrap(), |model, timestamp| model.closed(session, timestamp));
        let unknown = session.next();
        if !self.tail().sessions.contains_key(&unknown) {
            assert_eq!(self.evaluate(|evaluator, clock| evaluator.close_session(unknown, clock)), Ok(None));
        }
    }

    /// Ends one session if the limit is reached.
    fn make_room(&mut self) {
        let room = self.evaluate(|evaluator, clock| evaluator.make_room_for_session(clock)).unwrap();
        assert_eq!(room.is_some(), self.tail().sessions.len() == self.limits.sessions);
        let Some(proposal) = room else { return };
        match proposal.effects.body {
            Body::CloseSession { session } => {
                self.propose(proposal, |model, timestamp| model.closed(session, timestamp));
            }
            body => panic!("{body:?}"),
        }
    }

    fn raise_threshold(&mut self, wanted: Timestamp) {
        let raise = self.evaluate(|evaluator, clock| evaluator.raise_gc_threshold(wanted, clock)).unwrap();
        let applied = self.replicas[self.leader].state.applied().timestamp;
        let allowed = self.tail().allowed_threshold(wanted.min(applied));
        let idle = self.tail().threshold >= self.replicas[self.leader].state.applied().last_write;
        match raise {
            Some(proposal) => {
                assert!(allowed > self.tail().threshold && !idle);
                assert_eq!(proposal.effects.body, Body::GcThreshold { threshold: allowed });
                self.propose(proposal, |model, timestamp| model.collected(allowed, timestamp));
            }
            None => assert!(allowed <= self.tail().threshold || idle),
        }
    }

    /// Returns the timestamp of some entry, or one just below it.
    fn random_timestamp(&mut self) -> Timestamp {
        let at = self.random.below(self.models.len());
        Timestamp(self.models[at].timestamp.0.saturating_sub(self.random.below(2) as u64))
    }

    fn apply(&mut self, at: usize, most: usize) {
        let replica = &mut self.replicas[at];
        let from = replica.applied();
        let to = self.committed.min(from + most);
        let applied = apply(&mut replica.state, &self.log[from.min(to)..to]).unwrap();
        replica.engine.write(applied.batch).unwrap();
        for response in applied.commands {
            let model = &self.models[response.position.index.0 as usize];
            assert_eq!((response.timestamp, &response.outcome), (model.timestamp, &model.outcome));
        }
        if at == self.leader {
            self.overlay.applied(replica.state.applied().position.index);
        }
        self.check_state(at);
    }

    /// Checks that the state of a replica matches the model.
    fn check_state(&self, at: usize) {
        let Replica { engine, state, .. } = &self.replicas[at];
        let model = &self.models[state.applied().position.index.0 as usize];
        assert_eq!(state.applied().timestamp, model.timestamp);
        assert_eq!(state.gc_threshold(), model.threshold);
        assert_eq!(state.session_floor(), model.session_floor);
        let holds: Vec<_> =
            state.holds().iter().map(|(id, hold)| (*id, (hold.timestamp, hold.expires))).collect();
        assert_eq!(holds, model.holds.clone().into_iter().collect::<Vec<_>>());
        assert!(state.sessions().keys().eq(model.sessions.keys()));
        let view = engine.view();
        for ((id, session), expected) in state.sessions().iter().zip(model.sessions.values()) {
            assert_eq!((session.last_active, session.acknowledged_below), (expected.active, expected.floor));
            assert!(session.writes.iter().eq(expected.writes.keys()));
            for (number, kept) in &expected.writes {
                assert_eq!(
                    RangeState::recorded_in(&view, state.range(), *id, *number).unwrap().outcome,
                    kept.outcome
                );
            }
        }
    }

    fn read(&mut self) {
        let replica = self.random.below(2);
        let at = self.random_timestamp();
        if at > self.replicas[replica].state.applied().timestamp {
            return;
        }
        let view = self.replicas[replica].engine.view();
        let threshold = self.replicas[replica].state.gc_threshold();
        let reader = Reader::new(&view, at, || threshold);
        // Timestamps rise along the log, except that a no-op has the timestamp of the entry before it.
        let model = &self.models[self.models.partition_point(|model| model.timestamp <= at) - 1];
        let key = self.random.key();
        match reader.get(&key) {
            Ok(found) => {
                assert!(at >= threshold);
                assert_eq!(found.as_ref(), model.keys.get(&key), "{key:?} at {at:?}");
            }
            Err(error) => {
                assert!(at < threshold, "{error}");
                return;
            }
        }
        let mut scan = self.random.scan();
        let mut rows = model.scan(&scan);
        loop {
            let page = match reader.scan(&scan, &self.limits, &mut 0) {
                Ok(page) => page,
                Err(RangeError::Refused(RequestError::Invalid { .. })) => {
                    assert!(scan.start > scan.end && !scan.end.is_empty());
                    break;
                }
                Err(error) => panic!("{error}"),
            };
            check_page(&page, &rows, &scan, &self.limits);
            rows.drain(..page.rows.len());
            let Some(resume) = page.resume else { break };
            if scan.reverse { scan.end = resume } else { scan.start = resume }
        }
        assert!(rows.is_empty() || scan.start > scan.end);
    }

    fn collect(&mut self) {
        let budget = 1 + self.random.below(4);
        let replica = self.random.below(2);
        self.sweep(replica, budget);
        if self.random.one_in(4) {
            self.replicas[replica].sweep = user_span(b"", b"").start;
        }
    }

    /// Takes one step of a sweep. Returns whether it was the last one.
    fn sweep(&mut self, at: usize, budget: usize) -> bool {
        let replica = &mut self.replicas[at];
        let flushed = flushed_threshold(&replica.engine, RANGE).unwrap();
        let span = user_span(b"", b"");
        let step = gc_batch(&replica.engine.view(), &span, &replica.sweep, flushed, budget).unwrap();
        replica.engine.write(step.batch).unwrap();
        let over = step.next.is_none();
        replica.sweep = step.next.unwrap_or(span.start);
        over
    }

    fn crash(&mut self) {
        let at = self.random.below(2);
        let (random, replica) = (&mut self.random, &mut self.replicas[at]);
        replica.engine.crash(&mut |bound| random.below(bound));
        replica.state = load(&replica.engine).unwrap();
        replica.sweep = user_span(b"", b"").start;
        self.check_state(at);
        if at == self.leader {
            self.change_leader();
        }
    }

    /// Elects a leader. Entries that are not committed may be lost, and the new leader starts once its first entry is
    /// applied.
    fn change_leader(&mut self) {
        let kept = self.committed + self.random.below(self.log.len() - self.committed + 1);
        self.log.truncate(kept);
        self.models.truncate(kept + 1);
        self.term = self.term.next();
        let index = LogIndex(kept as u64 + 1);
        self.log.push(Entry { index, term: self.term, payload: Payload::Noop });
        self.models.push(Model { outcome: None, ..self.models[kept].clone() });
        self.leader = self.random.below(2);
        self.committed = self.log.len();
        assert!(Overlay::begin(self.term, &self.replicas[self.leader].state).is_none());
        self.apply(self.leader, usize::MAX / 2);
        self.overlay = Overlay::begin(self.term, &self.replicas[self.leader].state).unwrap();
    }

    fn compare_hashes(&self) {
        let [one, other] = [0, 1].map(|at| state_hash(&self.replicas[at].engine.view(), RANGE).unwrap());
        assert_eq!(one, other, "at entry {}", self.replicas[0].applied());
    }

    /// Commits, applies and sweeps everything.
    fn finish(&mut self) {
        self.committed = self.log.len();
        for at in [0, 1] {
            self.apply(at, self.log.len());
            assert_eq!(load(&self.replicas[at].engine).unwrap(), self.replicas[at].state);
        }
        self.compare_hashes();
        self.replicas[0].engine.flush().unwrap();
        self.replicas[0].sweep = user_span(b"", b"").start;
        while !self.sweep(0, 3) {}
        self.compare_hashes();
        self.check_swept();
        self.check_executed_once();
        assert!(self.overlay.is_empty());
    }

    /// Checks that every key has at most one version at or below the threshold, and no tombstone.
    fn check_swept(&self) {
        let Replica { engine, state, .. } = &self.replicas[0];
        let view = engine.view();
        let span = user_span(b"", b"");
        let mut cursor = view.cursor(&span);
        cursor.seek(&span.start).unwrap();
        let mut seen = BTreeSet::new();
        while let Some((key, stored)) = cursor.entry() {
            let (prefix, version) = split_version(key).unwrap();
            if version <= state.gc_threshold() {
                assert!(decode_value(stored).unwrap().is_some(), "a tombstone is left");
                assert!(seen.insert(prefix.to_vec()), "a shadowed version is left");
            }
            cursor.next().unwrap();
        }
    }

    /// Checks that no write of a session is in the log twice.
    fn check_executed_once(&self) {
        let mut executed = BTreeSet::new();
        for entry in &self.log {
            let Payload::Command(bytes) = &entry.payload else { continue };
            if let Some(record) = decode(bytes).unwrap().record() {
                assert!(executed.insert((record.session, record.number)), "{record:?} is executed twice");
            }
        }
    }
}

#[test]
fn random_histories_match_the_model() {
    for seed in 0..3_000 {
        let history = std::panic::catch_unwind(|| History::new(seed).run(200));
        assert!(history.is_ok(), "seed {seed}");
    }
}

/// Checks that the random histories are not trivial.
#[test]
fn histories_cover_the_intended_cases() {
    let mut reached = BTreeSet::new();
    let mut keys: BTreeSet<Bytes> = BTreeSet::new();
    for seed in 0..50 {
        let mut history = History::new(seed);
        history.run(200);
        for (at, model) in history.models.iter().enumerate() {
            keys.extend(model.keys.keys().cloned());
            let mut reach = |what, is: bool| is.then(|| reached.insert(what));
            reach("threshold", model.threshold > Timestamp::ZERO);
            reach("hold", !model.holds.is_empty());
            reach("expiry", model.session_floor > Timestamp::ZERO && !model.sessions.is_empty());
            reach("records", model.sessions.values().any(|session| session.writes.len() == 3));
            let given_up =
                |session: &ModelSession| session.writes.values().any(|kept| kept.outcome.is_none());
            reach("given up", model.sessions.values().any(given_up));
            reach("floor", model.sessions.values().any(|session| session.floor > 1));
            let failed = matches!(model.outcome, Some(WriteOutcome::ConditionFailed { .. }));
            reach("recorded failure", failed);
            let many = matches!(model.outcome, Some(WriteOutcome::Written { deleted, .. }) if deleted > 2);
            reach("removed range", many);
            reach("leadership", at > 0 && history.log[at - 1].term > Term(3));
        }
    }
    assert_eq!(reached.len(), 9, "{reached:?}");
    assert_eq!(keys.len(), super::random::KEYS.len());
}

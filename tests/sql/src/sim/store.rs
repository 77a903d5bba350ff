//! A model of the cluster, with tiny limits and with everything that can go wrong on the way to it.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt, TryFutureExt};
use futures_util::stream::BoxStream;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use sql_catalog::{Progress, keys};
use sql_spill::{MemoryDisk, Scratch};
use sql_txn::{
    ChangesPage, Condition, Event, Intent, Limits, LockRequest, Locked, Locks, Moment, Obstacle, OnLocked,
    Outcome, Owner, Page, Priority, Read, Renewal, Span, Stage, Staged, Store, Swap, Write, too_large,
};
use sql_types::{Result, error};

use super::clock::Clock;
use super::data::Data;
use super::locks::LockTable;
use super::row_locks::RowLocks;
use super::watches::{self, Watches};

/// How long a claim lasts.
const CLAIM_TIME: Duration = Duration::from_secs(1);

/// The cluster, and the source of all chance in a run. Clones share it.
#[derive(Clone)]
pub struct Cluster {
    pub clock: Clock,
    state: Arc<Mutex<State>>,
}

pub struct State {
    pub random: StdRng,
    /// The id of the cluster.
    pub id: u64,
    pub data: Data,
    pub locks: LockTable,
    pub row_locks: RowLocks,
    pub watches: Watches,
    pub limits: Limits,
    /// The limits of the scratch space that a new gateway gets, and the spaces of all gateways.
    pub scratch: sql_spill::Limits,
    pub scratches: Vec<Scratch>,
    /// If this is set, timestamps get too old after this time unless they are held. Otherwise only faults make them so.
    pub retention: Option<Duration>,
    /// The latest timestamp at each moment within the retention.
    ages: VecDeque<(Duration, u64)>,
    /// Whether calls are slow, fail, and end pages early.
    pub has_faults: bool,
    /// Whether each read gets a timestamp of its own, as on a cluster with several ranges.
    pub is_split: bool,
    /// Whether schema changes keep being abandoned, which leaves the barrier ahead of the version.
    pub abandons_changes: bool,
    /// Whether the writes of `running` fail instead of being applied.
    pub refuses_commits: bool,
    /// Whether the disks are below their reserve, and accept only deletes and writes that free space.
    pub is_full: bool,
    /// The transaction whose session is being polled.
    pub running: Option<usize>,
    /// The transactions whose writes were applied, in that order, each with its timestamp.
    pub commits: Vec<(usize, u64)>,
    /// The transaction of each job that builds, by the key of its progress.
    jobs: BTreeMap<Bytes, Option<usize>>,
    /// How many steps builds have made, and how many were completed by another gateway.
    pub builds: [usize; 2],
    /// How many writes loads have made.
    pub loads: usize,
    /// How many calls the gateways have made, and how many of them would have taken an entry in the log.
    pub round_trips: usize,
    pub log_entries: usize,
    /// The bytes of the keys and values that they have read.
    pub bytes_read: usize,
    /// How often their transactions have been replayed.
    pub replays: usize,
    /// If this is set, the claims on the version of the catalog make younger writers of it wait. Each has its end.
    pub version_claims: Option<BTreeMap<Priority, Duration>>,
    /// The writes on their way, by their arrival and their number, each with the transaction that it commits.
    in_flight: BTreeMap<(Duration, usize), (Write, Option<usize>)>,
    /// The outcome of each write by its number, once it has one.
    outcomes: Vec<Option<Outcome>>,
}

impl State {
    fn moment(&self, timestamp: u64, asked: Option<u64>) -> Moment {
        Moment { timestamp, barrier: if asked.is_none() { self.data.barrier } else { 0 } }
    }

    fn count_read(&mut self, key: &[u8], value: Option<&Bytes>) {
        self.bytes_read += key.len() + value.map_or(0, Bytes::len);
    }

    /// Returns whether a write has to wait for the claim of an older transaction.
    fn is_held_up(&self, write: &Write, now: Duration) -> bool {
        let is_older = |other: &Priority| write.priority.is_none_or(|own| *other < own);
        write.changes.iter().any(|(key, _)| key == keys::VERSION)
            && self.version_claims.iter().flatten().any(|(other, end)| is_older(other) && now < *end)
    }

    fn end_claim(&mut self, priority: Option<Priority>) {
        self.version_claims.iter_mut().for_each(|claims| claims.retain(|other, _| Some(*other) != priority));
    }

    /// Returns the transaction that takes effect with a write, which the session of `sender` has sent.
    fn committed_by(&mut self, write: &Write, sender: Option<usize>) -> Option<usize> {
        if let Some((key, Some(progress))) =
            write.changes.iter().find(|(key, _)| key.starts_with(keys::PROGRESS))
        {
            let first = *self.jobs.entry(key.clone()).or_insert(sender);
            let is_done = matches!(Progress::decode(progress), Ok(Progress::Done(_)));
            self.builds[0] += 1;
            self.builds[1] += usize::from(is_done && sender.is_none());
            return first.filter(|_| is_done);
        }
        if matches!(&write.conditions[..], [Condition::Exists(key)] if key.starts_with(keys::LOADS)) {
            self.loads += usize::from(sender.is_some());
            return None;
        }
        let reads_progress = |condition: &Condition| matches!(condition, Condition::Unchanged(span, _) if span.is_key() && span.start.starts_with(keys::PROGRESS));
        // It drops the build of a job that has failed.
        if write.conditions.iter().any(reads_progress) {
            return None;
        }
        sender
    }

    fn apply(&mut self, write: Write, sender: Option<usize>, now: Duration) -> Outcome {
        if let Some(owner) = self.locks.blocker(&write) {
            return Outcome::Locked(Obstacle::Owner(owner));
        }
        if let Some((key, mode)) = self.row_locks.blocker(&write) {
            return Outcome::Locked(Obstacle::Row(key, mode));
        }
        if self.row_locks.has_lost_any(&write) {
            return Outcome::Rejected;
        }
        let write = self.locks.with_staged(write);
        let outcome = self.data.write(&write);
        self.end_claim(write.priority);
        if let Outcome::Applied(timestamp) = outcome {
            self.row_locks.commit(&write);
            self.locks.note(&write, timestamp, now);
            self.watches.note(&write, now);
            let committed = self.committed_by(&write, sender);
            self.commits.extend(committed.map(|transaction| (transaction, timestamp)));
        }
        outcome
    }

    /// Serves a request for row locks without waiting. If it `is_cut`, a range ends after its first key.
    fn lock(&mut self, request: &LockRequest, is_cut: bool, now: Duration) -> Result<Locked, Owner> {
        let blocker = |(key, mode): &(Bytes, _)| self.locks.blocker_of_lock(key, *mode, &self.data);
        if let Some(owner) = blocker(&request.keys[0]) {
            return Err(owner);
        }
        let count =
            if is_cut { 1 } else { request.keys.iter().take_while(|key| blocker(key).is_none()).count() };
        self.data.latest += u64::from(self.is_split);
        Ok(self.row_locks.take(request, count, &self.data, now + 2 * self.limits.silence))
    }

    /// Lets timestamps get too old as the retention and the holds say.
    fn collect_garbage(&mut self, now: Duration) {
        let Some(retention) = self.retention else { return };
        self.ages.push_back((now, self.data.latest));
        while self.ages.get(1).is_some_and(|(then, _)| *then + retention <= now) {
            self.ages.pop_front();
        }
        if self.ages[0].0 + retention <= now {
            self.data.oldest =
                self.data.oldest.max(self.locks.oldest_hold(now).unwrap_or(u64::MAX).min(self.ages[0].1));
        }
    }
}

impl Cluster {
    pub fn new(seed: u64) -> Self {
        let state = State {
            random: StdRng::seed_from_u64(seed),
            id: 1,
            data: Data::default(),
            locks: LockTable::default(),
            row_locks: RowLocks::default(),
            watches: Watches::default(),
            limits: Limits::default(),
            scratch: sql_spill::Limits::new(u64::MAX),
            scratches: Vec::new(),
            retention: None,
            ages: VecDeque::new(),
            has_faults: false,
            is_split: false,
            abandons_changes: false,
            refuses_commits: false,
            is_full: false,
            running: None,
            commits: Vec::new(),
            jobs: BTreeMap::new(),
            builds: [0; 2],
            loads: 0,
            round_trips: 0,
            log_entries: 0,
            bytes_read: 0,
            replays: 0,
            version_claims: None,
            in_flight: BTreeMap::new(),
            outcomes: Vec::new(),
        };
        Self { clock: Clock::default(), state: Arc::new(Mutex::new(state)) }
    }

    /// Returns the present state. Writes arrive even if their gateway has died.
    pub fn state(&self) -> MutexGuard<'_, State> {
        let (mut state, now) = (self.state.lock().unwrap(), self.clock.now());
        while let Some(first) = state.in_flight.first_entry().filter(|first| first.key().0 <= now) {
            let ((_, number), (write, transaction)) = first.remove_entry();
            if state.outcomes[number].is_none() {
                state.outcomes[number] = Some(state.apply(write, transaction, now));
            }
        }
        while let Some(expiry) = state.locks.expiry(now).or_else(|| state.watches.expiry(now)) {
            state.apply(expiry, None, now);
        }
        state.row_locks.expire(now);
        state.collect_garbage(now);
        state
    }

    /// Returns the scratch space for a new gateway.
    pub fn new_scratch(&self) -> Scratch {
        let mut state = self.state();
        let scratch = Scratch::new(MemoryDisk, state.scratch);
        state.scratches.push(scratch.clone());
        scratch
    }

    /// Returns whether a fault with this probability happens.
    pub fn fault(&self, probability: f64) -> bool {
        let mut state = self.state();
        state.has_faults && state.random.random_bool(probability)
    }

    /// Returns a random duration of up to `millis`.
    pub fn up_to(&self, millis: u64) -> Duration {
        Duration::from_micros(self.state().random.random_range(1..=millis * 1000))
    }

    /// Returns how long a message takes.
    fn delay(&self) -> Duration {
        self.up_to(if self.fault(0.1) { 20 } else { 1 })
    }
}

/// The way from one gateway to the cluster.
pub struct Link {
    cluster: Cluster,
    /// Until then, the gateway neither sends nor receives.
    paused_until: Mutex<Duration>,
    /// How much longer than usual each message takes.
    lag: Duration,
}

impl Link {
    pub fn new(cluster: &Cluster) -> Self {
        Self::lagging(cluster, Duration::ZERO)
    }

    pub fn lagging(cluster: &Cluster, lag: Duration) -> Self {
        Self { cluster: cluster.clone(), paused_until: Mutex::default(), lag }
    }

    /// Keeps the gateway from sending and receiving for some time.
    pub fn stall(&self, duration: Duration) {
        *self.paused_until.lock().unwrap() = self.cluster.clock.now() + duration;
    }

    fn pause(&self, probability: f64) {
        if self.cluster.fault(probability) {
            *self.paused_until.lock().unwrap() = self.cluster.clock.now() + self.cluster.up_to(200);
        }
    }

    /// Carries a request or a response.
    pub async fn travel(&self) {
        let clock = &self.cluster.clock;
        clock.sleep(self.lag + self.cluster.delay()).await;
        self.pause(0.002);
        let paused_until = *self.paused_until.lock().unwrap();
        clock.until(paused_until).await;
    }

    async fn request(&self) -> Result<()> {
        self.cluster.state().round_trips += 1;
        self.travel().await;
        if self.cluster.fault(0.002) {
            Err(error!(SYSTEM_ERROR, "the cluster is unavailable"))
        } else {
            Ok(())
        }
    }

    /// Makes a call that reads at a timestamp, or at a fresh one.
    async fn read<T>(&self, at: Option<u64>, read: impl FnOnce(&mut State, u64) -> T) -> Result<T> {
        self.request().await?;
        let (compacts, raises) = (self.cluster.fault(0.004), self.cluster.fault(0.02));
        let result = {
            let state = &mut *self.cluster.state();
            state.data.latest += u64::from(state.is_split && at.is_none());
            state.data.barrier += u64::from(raises && state.abandons_changes);
            if compacts {
                state.data.oldest = state.data.latest;
            }
            state.data.check_age(at.unwrap_or(state.data.latest)).map(|timestamp| read(state, timestamp))
        };
        self.travel().await;
        result
    }

    /// Carries a write. Returns its outcome, and the latest timestamp when it arrived.
    fn deliver(&self, mut write: Write) -> BoxFuture<'_, Result<(Outcome, u64)>> {
        check_form(&write, self.limits());
        // The kind of a write is told from the conditions that can fail.
        write.conditions.retain(|condition| !matches!(condition, Condition::BarrierAtMost(u64::MAX)));
        let is_decision = write.lease.is_none()
            && write.changes.iter().any(|(key, value)| key.starts_with(keys::OWNERS) && value.is_some());
        let is_commit = is_decision
            || write.changes.iter().any(|(key, _)| {
                key == keys::VERSION
                    || [keys::TABLES, keys::PROGRESS, keys::SESSIONS]
                        .iter()
                        .any(|prefix| key.starts_with(prefix))
            });
        let transaction = self.cluster.state().running.filter(|_| is_commit);
        // Its record then expires at the worst moment.
        if is_decision {
            self.pause(0.05);
        }
        Box::pin(async move {
            self.request().await?;
            while self.cluster.state().is_held_up(&write, self.cluster.clock.now()) {
                self.cluster.clock.sleep(Duration::from_millis(1)).await;
            }
            {
                let state = self.cluster.state();
                // A blind insert has to learn that its conditions fail.
                if transaction.is_some() && state.refuses_commits && state.data.accepts(&write) {
                    return Err(error!(SYSTEM_ERROR, "the transaction has something to write"));
                }
                if state.is_full
                    && !write.frees_space
                    && write.changes.iter().any(|(_, value)| value.is_some())
                {
                    return Err(error!(DISK_FULL, "the disks are full"));
                }
                if state.has_faults && state.data.keys_tested(&write) > 2 * state.limits.operations {
                    return Err(too_large("It has read too many keys.".into()));
                }
            }
            // Such a write may even arrive after later ones of its client.
            let is_unknown = self.cluster.fault(0.08);
            let longest = if is_unknown && self.cluster.fault(0.3) { 100 } else { 2 };
            let arrival = self.cluster.clock.now() + self.cluster.up_to(longest);
            let number = {
                let mut state = self.cluster.state();
                let number = state.outcomes.len();
                state.outcomes.push(None);
                state.in_flight.insert((arrival, number), (write, transaction));
                number
            };
            if is_unknown {
                self.travel().await;
                return Ok((Outcome::Unknown((!self.cluster.fault(0.2)).then(|| number.to_string())), 0));
            }
            self.cluster.clock.until(arrival).await;
            let at = self.cluster.state().data.latest;
            self.travel().await;
            Ok((self.cluster.state().outcomes[number].clone().expect("the write has arrived"), at))
        })
    }
}

impl Store for Link {
    fn limits(&self) -> Limits {
        self.cluster.state().limits
    }

    fn cluster(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(self.read(None, |state, _| state.id.to_string()))
    }

    fn get(&self, key: Bytes, at: Option<u64>) -> BoxFuture<'_, Result<Read>> {
        Box::pin(self.read(at, move |state, timestamp| {
            let read = state.data.get(&key, timestamp);
            state.count_read(&key, read.value.as_ref());
            Read { moment: state.moment(timestamp, at), ..read }
        }))
    }

    fn scan(
        &self,
        span: Span,
        reverse: bool,
        limit: usize,
        at: Option<u64>,
    ) -> BoxFuture<'_, Result<(Page, Moment)>> {
        Box::pin(self.read(at, move |state, timestamp| {
            let mut keys = state.data.scan(&span, timestamp);
            if reverse {
                keys.reverse();
            }
            // Deleted keys count, so a page may be empty.
            let examined = limit.min(if state.has_faults { state.random.random_range(1..16) } else { limit });
            let rest = keys.get(examined).map(|(next, _)| match reverse {
                true => Span { end: Span::key(next.clone()).end, ..span },
                false => Span { start: next.clone(), ..span },
            });
            let rows: Vec<_> =
                keys.into_iter().take(examined).filter_map(|(key, value)| Some((key, value?))).collect();
            rows.iter().for_each(|(key, value)| state.count_read(key, Some(value)));
            (Page { rows, rest }, state.moment(timestamp, at))
        }))
    }

    /// With faults, a page may be closed at any timestamp, even at `after`, and may end at any key.
    fn changes(&self, span: Span, after: u64, until: u64) -> BoxFuture<'_, Result<ChangesPage>> {
        let (ends_early, resumes) = (self.cluster.fault(0.3), self.cluster.fault(0.3));
        Box::pin(self.read(Some(after), move |state, _| {
            assert!(after < until && until <= state.data.latest, "changes are asked for in the future");
            let closed = if ends_early { state.random.random_range(after..until) } else { until };
            let keys = if resumes { state.data.scan(&span, until) } else { Vec::new() };
            let resume = keys.choose(&mut state.random).map(|(key, _)| key.clone());
            let resume = resume.filter(|key| *key > span.start);
            let page = Span { end: resume.clone().unwrap_or(span.end), start: span.start };
            let events = state.data.changes(&page, after, closed);
            for event in &events {
                state.count_read(&event.key, event.value.as_ref());
            }
            ChangesPage { events, closed, resume }
        }))
    }

    fn watch(&self, span: Span, after: u64) -> BoxStream<'_, Result<(Vec<Event>, u64)>> {
        watches::watch(&self.cluster, self, span, after)
    }

    fn send(&self, write: Write) -> BoxFuture<'_, Result<Outcome>> {
        self.cluster.state().log_entries += 1;
        self.deliver(write).map_ok(|(outcome, _)| outcome).boxed()
    }

    fn send_swap(&self, write: Write) -> BoxFuture<'_, Result<Swap>> {
        Box::pin(async move {
            loop {
                let (outcome, at) = self.deliver(write.clone()).await?;
                let state = &mut *self.cluster.state();
                match (outcome, &write.conditions[0]) {
                    (Outcome::Applied(timestamp), _) => {
                        state.log_entries += 1;
                        return Ok(Swap::Applied(timestamp));
                    }
                    (Outcome::Rejected, Condition::Written(key, expected)) => {
                        let Read { value, written, .. } = state.data.get(key, at);
                        let is_overtaken = written != *expected;
                        return Ok(if is_overtaken {
                            Swap::Overtaken(value.zip(written))
                        } else {
                            Swap::Rejected
                        });
                    }
                    (Outcome::Rejected | Outcome::Locked(_), _) => return Ok(Swap::Rejected),
                    // The client library sends it again.
                    (Outcome::Unknown(_), _) => {}
                }
            }
        })
    }

    fn settle(&self, write: String) -> BoxFuture<'_, Result<Outcome>> {
        let number: usize = write.parse().unwrap();
        Box::pin(async move {
            let outcome =
                self.read(None, |state, _| state.outcomes[number].get_or_insert(Outcome::Rejected).clone());
            let outcome = outcome.await?;
            if self.cluster.fault(0.3) {
                Err(error!(SYSTEM_ERROR, "the response was lost"))
            } else if self.cluster.fault(0.1) {
                Ok(Outcome::Unknown(None))
            } else {
                Ok(outcome)
            }
        })
    }

    fn raise_barrier(&self, barrier: u64) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.read(None, |state, _| state.data.barrier = state.data.barrier.max(barrier)).await?;
            if self.cluster.fault(0.01) { Err(error!(SYSTEM_ERROR, "the response was lost")) } else { Ok(()) }
        })
    }

    fn stage(&self, stage: Stage) -> BoxFuture<'_, Result<Staged>> {
        Box::pin(async move {
            let has_puts = matches!(&stage.locks, Locks::Keys(keys) if keys.iter().any(|key| matches!(key.2, Intent::Put(_))));
            let staged = self.read(None, |state, _| {
                if state.is_full && has_puts && !stage.frees_space {
                    return Err(error!(DISK_FULL, "the disks are full"));
                }
                Ok(state.locks.stage(stage, &mut state.data, &state.row_locks))
            });
            let staged = staged.await?;
            if self.cluster.fault(0.01) { Err(error!(SYSTEM_ERROR, "the response was lost")) } else { staged }
        })
    }

    fn keep_alive(&self, owner: Owner) -> BoxFuture<'_, Result<()>> {
        self.cluster.state().watches.keep_alive(&owner.record, self.cluster.clock.now());
        Box::pin(self.read(None, move |state, _| state.locks.keep_alive(&owner, self.cluster.clock.now())))
    }

    fn resolve(&self, owner: Owner, span: Span) -> BoxFuture<'_, Result<Option<Span>>> {
        Box::pin(self.read(None, move |state, _| state.locks.resolve(&owner, span, state.limits.operations)))
    }

    fn lock(&self, request: LockRequest) -> BoxFuture<'_, Result<Result<Locked, Owner>>> {
        assert!(request.keys.len() <= self.limits().operations, "too many keys are locked at once");
        Box::pin(async move {
            self.request().await?;
            let clock = &self.cluster.clock;
            let until = clock.now()
                + if let OnLocked::Wait(patience) = request.on_locked { patience } else { Duration::ZERO };
            let (crashes, is_cut) = (self.cluster.fault(0.005), self.cluster.fault(0.2));
            if crashes {
                let key = &request.keys[0].0;
                self.cluster.state().row_locks.crash(keys::storage_prefix_of(key).unwrap_or(key));
            }
            let response = loop {
                let response = self.cluster.state().lock(&request, is_cut, clock.now());
                if clock.now() >= until || !response.as_ref().is_ok_and(|locked| locked.rows.is_empty()) {
                    break response;
                }
                clock.sleep((until - clock.now()).min(Duration::from_millis(2))).await;
            };
            self.travel().await;
            if self.cluster.fault(0.002) {
                Err(error!(SYSTEM_ERROR, "the response was lost"))
            } else {
                Ok(response)
            }
        })
    }

    fn renew(&self, locks: Vec<(Bytes, u64)>) -> BoxFuture<'_, Result<Vec<Renewal>>> {
        let count = if self.cluster.fault(0.2) { 1 } else { locks.len() };
        Box::pin(self.read(None, move |state, _| {
            let expires = self.cluster.clock.now() + 2 * state.limits.silence;
            locks.iter().take(count).map(|(key, grant)| state.row_locks.renew(key, *grant, expires)).collect()
        }))
    }

    /// On a split cluster, each key is in a range of its own.
    fn unlock(&self, session: u64, numbers: Range<u64>, key: Bytes) -> BoxFuture<'_, Result<Option<Bytes>>> {
        Box::pin(self.read(None, move |state, _| {
            let is_split = state.is_split;
            state.row_locks.unlock(session, &numbers, |locked| !is_split || *locked == key);
            is_split.then(|| Span::key(key).end)
        }))
    }

    /// Faults make timestamps too old all the same: a hold may be lost, so no result may depend on it.
    fn hold(&self, timestamp: u64, duration: Duration) -> BoxFuture<'_, Result<u64>> {
        Box::pin(self.read(Some(timestamp), move |state, _| {
            state.locks.holds.push((timestamp, self.cluster.clock.now() + duration));
            state.locks.holds.len() as u64 - 1
        }))
    }

    fn release_hold(&self, hold: u64) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.read(None, move |state, _| state.locks.holds[hold as usize].1 = Duration::ZERO))
    }

    /// Makes nobody wait by default: a claim may end at any time, so nothing may rely on it. Any key may begin a range.
    fn claim(&self, priority: Priority, span: Span, _: bool) -> BoxFuture<'_, Result<(u64, Option<Span>)>> {
        Box::pin(self.read(None, move |state, timestamp| {
            if let Some(claims) = state.version_claims.as_mut().filter(|_| span.start == keys::VERSION) {
                claims.insert(priority, self.cluster.clock.now() + CLAIM_TIME);
            }
            let split = state.data.scan(&span, timestamp).into_iter().nth(4).filter(|_| state.is_split);
            (timestamp, split.map(|(start, _)| Span { start, ..span }))
        }))
    }

    fn release(&self, priority: Priority, _: Vec<Bytes>) {
        // A check that has failed may have poisoned the state, and its transactions release their claims as it unwinds.
        if !std::thread::panicking() {
            self.cluster.state().end_claim(Some(priority));
        }
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(self.cluster.clock.sleep(duration + Duration::from_micros(50)))
    }
}

/// Panics if the cluster would refuse a write that the gateway could have known to be wrong, or might date it early.
fn check_form(Write { conditions, changes, .. }: &Write, limits: Limits) {
    assert!(changes.len().max(conditions.len()) <= limits.operations, "a write is too large");
    assert!(
        changes.iter().flat_map(|(_, value)| value).all(|value| value.len() <= limits.value_bytes),
        "a value is too large"
    );
    assert_eq!(BTreeMap::from_iter(changes.iter().cloned()).len(), changes.len(), "a key is written twice");
    let is_empty =
        |condition: &Condition| matches!(condition, Condition::Unchanged(span, _) if span.start >= span.end);
    assert!(!changes.is_empty() && !conditions.iter().any(is_empty), "a write or a span is empty");
    let is_fresh =
        |condition: &Condition| matches!(condition, Condition::Unchanged(..) | Condition::BarrierAtMost(_));
    assert!(conditions.iter().any(is_fresh), "under a local rule, a write would not ask the clock");
}

/// Returns what the keys of all rows and index entries begin with.
pub fn data_prefix() -> Vec<u8> {
    keys::table_prefix(0)[..=keys::PREFIX.len()].to_vec()
}

//! A model of a cluster. Between any two calls, clients write, ranges change, and old versions expire.

use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use backup::storage::Storage;
use backup::worker::{About, Cluster, Options, Page, Worker};
use backup::{Error, Time};
use bytes::Bytes;
use keys::Timestamp;
use proto::admin::v1::{Bookmark, DescribeEtcdResponse, EtcdPage, KeySpan, Origin, ReadEtcdChangesResponse};
use proto::backup::v1::{Row, SplitKey};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use recovery::Keys as _;

use crate::Keys;
use crate::bucket::Faults;
use crate::keyspace::Keyspace;

pub const CLUSTER_ID: &str = "0123456789abcdef0123456789abcdef";
pub const NAME: &str = "production";
const KEYS: u8 = 24;
/// How long old versions stay without a bookmark, in milliseconds. One run takes less.
const RETENTION: u64 = 600_000;

struct State {
    rng: StdRng,
    wall_millis: u64,
    /// How far the clock of the worker is ahead, in milliseconds.
    clock_error: i64,
    /// After so many readings, that clock is corrected.
    wrong_readings: u32,
    clock: u64,
    threshold: u64,
    /// Every version that was ever written, oldest first.
    history: Vec<Row>,
    bookmarks: Vec<Bookmark>,
    holds: BTreeMap<u64, u64>,
    /// Present once clients use it.
    etcd: Option<Keyspace>,
}

pub struct Model {
    pub id: String,
    name: String,
    origin: Option<Origin>,
    state: RefCell<State>,
    faults: Faults,
}

impl State {
    fn key(&mut self) -> Bytes {
        let number = self.rng.random_range(0..KEYS);
        format!("{}/{number:02}", if number < KEYS / 2 { "a" } else { "b" }).into()
    }

    fn tick(&mut self) -> u64 {
        self.clock = (self.clock + 1).max(Timestamp::last_of_millis(self.wall_millis - 1).0 + 1);
        self.clock
    }

    fn pass(&mut self, millis: u64) {
        self.wall_millis += millis;
        let version = self.tick();
        let keys: BTreeSet<_> = (0..self.rng.random_range(0..4)).map(|_| self.key()).collect();
        for key in keys {
            let value = self.rng.random_bool(0.7).then(|| self.rng.random::<u32>().to_string().into());
            let ttl_millis = u64::from(value.is_some() && self.rng.random_bool(0.1));
            self.history.push(Row { key, version, value, ttl_millis });
        }
        if let Some((etcd, row)) =
            self.etcd.as_mut().zip(self.history.last().filter(|row| row.version == version))
        {
            etcd.change(row.key.clone(), version, row.value.clone());
        }
        let held =
            self.bookmarks.iter().map(|bookmark| bookmark.timestamp).chain(self.holds.values().copied());
        self.threshold = self
            .threshold
            .max(held.fold(Timestamp::last_of_millis(self.wall_millis - RETENTION).0, u64::min));
    }

    fn check_kept(&self, timestamp: u64) -> Result<(), Error> {
        if timestamp < self.threshold { Err(Error::TooOld) } else { Ok(()) }
    }

    fn between(&self, after: u64, until: u64) -> impl Iterator<Item = &Row> {
        self.history.iter().filter(move |row| after < row.version && row.version <= until)
    }

    fn at(&self, timestamp: u64) -> impl Iterator<Item = Row> {
        let newest: BTreeMap<_, _> = self.between(0, timestamp).map(|row| (&row.key, row)).collect();
        newest.into_values().filter(|row| row.value.is_some()).cloned()
    }

    /// Cuts a page off at some key.
    fn page(&mut self, keys: &KeySpan, mut rows: Vec<Row>, closed: u64) -> Page {
        let resume = Some(self.key()).filter(|key| *key > keys.start && keys.contains(key));
        rows.retain(|row| keys.contains(&row.key) && resume.as_ref().is_none_or(|resume| row.key < *resume));
        Page { rows, closed, resume }
    }

    /// Returns a timestamp up to which the changes are known, which is often below `until`.
    fn closed(&mut self, after: u64, until: u64) -> u64 {
        if self.rng.random_bool(0.6) { until } else { self.rng.random_range(after..=until) }
    }
}

impl Model {
    pub fn new(seed: u64, faults: &Faults) -> Self {
        let (rng, history, bookmarks, holds) = (StdRng::seed_from_u64(seed), vec![], vec![], BTreeMap::new());
        let mut state = State {
            rng,
            wall_millis: 1_700_000_000_000,
            clock_error: 0,
            wrong_readings: 0,
            clock: 0,
            threshold: 0,
            history,
            bookmarks,
            holds,
            etcd: None,
        };
        (0..40).for_each(|_| state.pass(1));
        Self {
            id: CLUSTER_ID.to_owned(),
            name: NAME.to_owned(),
            origin: None,
            state: state.into(),
            faults: faults.clone(),
        }
    }

    /// Returns a cluster that runs on copies of the disks of this one.
    pub fn cloned(&self, seed: u64) -> Self {
        let (own, rng) = (self.state.borrow(), StdRng::seed_from_u64(!seed));
        let (history, bookmarks, holds) = (own.history.clone(), own.bookmarks.clone(), own.holds.clone());
        Self {
            id: self.id.clone(),
            name: self.name.clone(),
            origin: self.origin.clone(),
            state: State { rng, history, bookmarks, holds, etcd: own.etcd.clone(), ..*own }.into(),
            faults: self.faults.clone(),
        }
    }

    /// Returns an unrelated cluster, whose id is made of this digit.
    pub fn stranger(&self, digit: char, name: &str) -> Self {
        let other =
            Self { id: digit.to_string().repeat(32), name: name.to_owned(), origin: None, ..self.cloned(0) };
        other.end_bookmarks();
        other
    }

    /// Returns one that was restored from this one just now.
    pub fn restored(&self, digit: char, name: &str) -> Self {
        let origin =
            Origin { cluster_id: self.id.clone(), wall_millis: self.wall_time().0, ..Origin::default() };
        Self { origin: Some(origin), ..self.stranger(digit, name) }
    }

    /// Returns one that was recovered from this one just now.
    pub fn recovered(&self, digit: char) -> Self {
        let mut heir = self.restored(digit, &self.name);
        heir.origin.as_mut().unwrap().superseded.push(self.id.clone());
        heir
    }

    /// Returns a worker with tiny files.
    pub fn worker<'a>(&'a self, storage: &'a Storage) -> Worker<'a, Self> {
        let cluster_name = self.name.clone();
        let options = Options { cluster_name, file_bytes: 1_000, unencrypted: true, ..Options::default() };
        Worker::new(self, storage, options, &|_| {})
    }

    pub fn pass(&self, millis: u64) {
        (0..10).for_each(|_| self.state.borrow_mut().pass(millis / 10));
    }

    /// Sets the clock of the worker so many milliseconds ahead of the cluster's, for some readings.
    pub fn set_clock_error(&self, millis: i64, readings: u32) {
        let mut state = self.state.borrow_mut();
        (state.clock_error, state.wrong_readings) = (millis, readings);
    }

    /// Sets the clocks of the cluster and the worker, which no longer agree with the timestamps.
    pub fn set_wall_time(&self, Time(millis): Time) {
        self.state.borrow_mut().wall_millis = millis;
    }

    pub fn clock(&self) -> u64 {
        self.state.borrow().clock
    }

    /// Lets clients begin to use the etcd keyspace, or else imports into it.
    pub fn upset_etcd(&self) {
        let mut state = self.state.borrow_mut();
        let (key, version) = (state.key(), state.tick());
        match &mut state.etcd {
            Some(etcd) => etcd.import(key, version),
            unused => *unused = Some(Keyspace::default()),
        }
    }

    pub fn etcd(&self) -> Keyspace {
        self.state.borrow().etcd.clone().unwrap_or_default()
    }

    pub fn end_bookmarks(&self) {
        self.state.borrow_mut().bookmarks.clear();
    }

    /// Returns the keys without a TTL at a timestamp.
    pub fn keys_at(&self, timestamp: u64) -> Keys {
        let state = self.state.borrow();
        let lasting = state.at(timestamp).filter(|row| row.ttl_millis == 0);
        lasting.map(|row| (row.key, (row.version, row.value.unwrap()))).collect()
    }

    fn step(&self) -> Result<RefMut<'_, State>, Error> {
        let mut state = self.state.borrow_mut();
        let millis = state.rng.random_range(0..3);
        state.pass(millis);
        if self.faults.strike() { Err(Error::Cluster("a fault".into())) } else { Ok(state) }
    }

    async fn call<T>(&self, call: impl FnOnce(&mut State) -> Result<T, Error>) -> Result<T, Error> {
        tokio::task::yield_now().await;
        let response = call(&mut *self.step()?)?;
        self.step().map(|_| response)
    }
}

impl Cluster for Model {
    fn wall_time(&self) -> Time {
        let mut state = self.state.borrow_mut();
        let error = if state.wrong_readings > 0 { state.clock_error } else { 0 };
        state.wrong_readings = state.wrong_readings.saturating_sub(1);
        Time(state.wall_millis.strict_add_signed(error))
    }

    async fn about(&self) -> Result<About, Error> {
        let (cluster_id, origin) = (self.id.clone(), self.origin.clone());
        self.call(|state| {
            let (bookmarks, time) = (state.bookmarks.clone(), Some(Time(state.wall_millis)));
            Ok(About { cluster_id, origin, bookmarks, time, ..About::default() })
        })
        .await
    }

    async fn split_keys(&self) -> Result<Vec<SplitKey>, Error> {
        let keys: BTreeSet<_> = self.call(|state| Ok([state.key(), state.key()].into())).await?;
        Ok(keys.into_iter().map(|key| SplitKey { key, pinned: false }).collect())
    }

    async fn begin(&self) -> Result<u64, Error> {
        self.call(|state| Ok(state.tick())).await
    }

    async fn set_bookmark(&self, new: Bookmark) -> Result<Option<u64>, Error> {
        self.call(|state| {
            if state.bookmarks.iter().find(|old| old.name == new.name).map_or(0, |old| old.id) != new.id {
                return Ok(None);
            }
            state.check_kept(new.timestamp)?;
            let id = state.tick();
            state.bookmarks.retain(|old| old.name != new.name);
            state.bookmarks.push(Bookmark { id, ..new });
            Ok(Some(id))
        })
        .await
    }

    async fn remove_bookmark(&self, id: u64) -> Result<(), Error> {
        self.call(|state| Ok(state.bookmarks.extract_if(.., |bookmark| bookmark.id == id).count()))
            .await
            .map(drop)
    }

    async fn hold(&self, timestamp: u64, _: Duration) -> Result<u64, Error> {
        self.call(|state| {
            let id = state.check_kept(timestamp).map(|()| state.tick())?;
            state.holds.insert(id, timestamp);
            Ok(id)
        })
        .await
    }

    async fn release_hold(&self, id: u64) -> Result<(), Error> {
        self.call(|state| Ok(state.holds.remove(&id))).await.map(drop)
    }

    async fn scan(&self, keys: &KeySpan, timestamp: u64) -> Result<Page, Error> {
        self.call(|state| {
            let rows = state.check_kept(timestamp).map(|()| state.at(timestamp).collect())?;
            Ok(state.page(keys, rows, timestamp))
        })
        .await
    }

    async fn changes(&self, keys: &KeySpan, after: u64, until: u64) -> Result<Page, Error> {
        self.call(|state| {
            let closed = state.check_kept(after).map(|()| state.closed(after, until))?;
            let rows = state.between(after, closed).cloned().collect();
            Ok(state.page(keys, rows, closed))
        })
        .await
    }

    async fn describe_etcd(&self, timestamp: u64) -> Result<DescribeEtcdResponse, Error> {
        self.call(|state| Ok(state.etcd.as_ref().map(|etcd| etcd.describe(timestamp)).unwrap_or_default()))
            .await
    }

    async fn scan_etcd(&self, revision: i64, start: Bytes) -> Result<EtcdPage, Error> {
        self.call(|state| state.etcd.as_ref().unwrap().scan(revision, &start)).await
    }

    async fn etcd_changes(&self, after: i64, until: i64) -> Result<ReadEtcdChangesResponse, Error> {
        self.call(|state| state.etcd.as_ref().unwrap().changes(after, until)).await
    }
}

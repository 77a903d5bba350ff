//! A deterministic simulation of three gateways, with real sessions on a model of the cluster.
//!
//! Gateways pause and die between any two calls, statements are cancelled, writes have unknown outcomes, snapshots get
//! too old, and the schema changes meanwhile. What the clients saw must match a serial execution that respects real
//! time, and the indexes and views their tables. The values of a sequence must rise in real time, and follow `setval`.

mod backfills;
mod bug;
mod catalog;
mod client;
mod clock;
mod data;
mod databases;
#[cfg(test)]
mod full_disk;
#[cfg(test)]
mod growth;
#[cfg(test)]
mod idle_cursors;
mod in_process;
mod locking;
mod locks;
mod notifications;
mod pair;
mod peers;
mod reads;
mod recovery;
mod row_locks;
#[cfg(test)]
mod schedules;
#[cfg(test)]
mod sequences;
mod serial;
mod site;
#[cfg(test)]
mod spilling;
mod staging;
mod store;
mod stored;
mod temporary;
mod tickets;
mod watches;
mod workload;

use std::cell::{Cell, RefCell};
use std::fmt::{self, Display, Formatter};
use std::panic::catch_unwind;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join3, select};
use futures_util::stream::{FuturesUnordered, StreamExt};
use rand::RngExt;
use sql_session::Gateway;
use sql_spill::Scratch;
use sql_txn::{Database, Limits};

pub use bug::Bug;
use client::{Client, Response, start_gateway};
pub(crate) use in_process::run_in_process;
pub use reads::keys_read;
use serial::Observed;
use store::Cluster;
use tickets::Tickets;
pub use workload::seeds_for;

const GATEWAYS: usize = 3;
/// The number of transactions in a run.
const TRANSACTIONS: usize = 60;
/// The longest life of a gateway, in milliseconds.
const LIFE: u64 = 600;
/// How long a gateway may be silent. Pauses are often longer.
const SILENCE: Duration = Duration::from_millis(50);
/// After this time without faults, the jobs are done and dead gateways forgotten.
const TIDY_AFTER: Duration = Duration::from_secs(160);

/// The size of a value of the store. Descriptors still fit into it.
const VALUE_BYTES: usize = 4096;

/// Returns limits under which a collection spills once it has so many bytes, and has many blocks and merges.
#[must_use]
pub fn tiny_scratch(buffer_bytes: usize) -> sql_spill::Limits {
    sql_spill::Limits { bytes: u64::MAX, buffer_bytes, block_bytes: 64, fan_in: 3 }
}

/// What has happened in some runs.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Tally {
    /// The transactions that were begun.
    pub transactions: usize,
    /// Those that have committed a write.
    pub commits: usize,
    /// The writes of jobs that build.
    pub build_steps: usize,
    /// The jobs that another gateway has completed.
    pub takeovers: usize,
    /// The writes of loads.
    pub loads: usize,
    /// The bytes that were written to scratch space.
    pub spilled: u64,
    /// The staged commits that were decided.
    pub staged_commits: usize,
    /// Those that were aborted.
    pub aborted: usize,
    /// The transactions that ended with `40001`.
    pub conflicts: usize,
    /// Those that ended with `08007`.
    pub unknown: usize,
    /// The gateways that died.
    pub deaths: usize,
}

impl Display for Tally {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self {
            transactions,
            commits,
            build_steps,
            takeovers,
            loads,
            spilled,
            staged_commits,
            aborted,
            conflicts,
            unknown,
            deaths,
        } = self;
        write!(f, "{transactions} transactions, {commits} commits, {conflicts} serialization failures, ")?;
        write!(f, "{staged_commits} staged commits, {aborted} aborted ones, ")?;
        write!(
            f,
            "{build_steps} steps of builds, {takeovers} builds taken over, {loads} writes of loads, {spilled} bytes spilled, "
        )?;
        write!(f, "{unknown} unknown outcomes, {deaths} dead gateways")
    }
}

struct Run {
    seed: u64,
    cluster: Cluster,
    history: RefCell<Vec<Observed>>,
    tickets: RefCell<Tickets>,
    /// The number of gateways that were started.
    started: Cell<u64>,
    /// The number of sessions that were opened.
    sessions: Cell<usize>,
    deaths: Cell<usize>,
}

/// Makes the run with this seed, and adds it to a tally. Returns what went wrong, if anything.
pub fn run(seed: u64, bug: Option<Bug>, tally: &mut Tally) -> Result<(), String> {
    let run = catch_unwind(|| {
        let _planted = bug.map(Bug::plant);
        let (history, tickets, started, sessions, deaths) = Default::default();
        let run = Run { seed, cluster: Cluster::new(seed), history, tickets, started, sessions, deaths };
        run.cluster.clock.run(run.all());
        workload::schedule(seed).into_iter().for_each(|schedule| schedule());
        if workload::is_about_levels(seed) {
            locking::workload::run(seed);
        }
        if workload::is_about_counters(seed) { recovery::run(seed).map(|()| run) } else { Ok(run) }
    });
    let Run { cluster, history, tickets, deaths, .. } = run.map_err(|_| "the run has panicked")??;
    let (history, state) = (history.into_inner(), cluster.state());
    let ending_in = |state: &str| {
        history
            .iter()
            .filter(|observed| observed.responses.last() == Some(&Response::Failed(state.into())))
            .count()
    };
    tally.transactions += history.len();
    tally.conflicts += ending_in("40001");
    tally.unknown += ending_in("08007");
    tally.deaths += deaths.get();
    tally.staged_commits += state.locks.ended[0];
    tally.aborted += state.locks.ended[1];

    tally.build_steps += state.builds[0];
    tally.takeovers += state.builds[1];
    tally.loads += state.loads;
    tally.spilled += state.scratches.iter().map(Scratch::written).sum::<u64>();
    if state.scratches.iter().any(|scratch| scratch.used() > 0) {
        return Err("a scratch file is left".into());
    }
    let commits = state.commits.clone();
    tally.commits += commits.len();

    stored::check_indexes(&state.data, commits.iter().map(|(_, timestamp)| *timestamp))?;
    stored::check_tidy(&state.data)?;
    stored::check_chunks(&state.data, VALUE_BYTES)?;
    tickets.into_inner().check()?;
    serial::check(&history, &commits)
}

impl Run {
    async fn all(&self) {
        let mut client = self.connect(&self.start_gateway().1);
        for statement in workload::SETUP {
            let response = client.run(statement, None).await;
            assert!(matches!(response, Response::Done(_)), "{statement}: {response:?}");
        }
        {
            let state = &mut *self.cluster.state();
            state.limits.operations = state.random.random_range(6..12);
            state.limits.silence = SILENCE;
            state.limits.value_bytes = VALUE_BYTES;
            state.scratch = tiny_scratch([0, 600, 2000, usize::MAX][state.random.random_range(0..4)]);
            state.limits.solo_draws = state.random.random_range(0..3);
            (state.has_faults, state.is_split) = (true, state.random.random());
            state.abandons_changes = workload::abandons_changes(self.seed);
        }
        // Unlike `join_all`, this polls only the tasks that were woken.
        FuturesUnordered::from_iter([(); GATEWAYS].map(|()| self.gateways_in_turn())).count().await;

        self.cluster.state().has_faults = false;
        self.cluster.state().limits.silence = Limits::default().silence;
        let (database, gateway) = self.start_gateway();
        select(
            pin!(maintain(&self.cluster, &database, &gateway)),
            pin!(self.cluster.clock.sleep(TIDY_AFTER)),
        )
        .await;
        let mut client = self.connect(&gateway);
        for query in workload::CONTENTS {
            self.transact(&mut client, 0, vec![(*query).to_owned()]).await;
        }
    }

    fn start_gateway(&self) -> (Database, Arc<Gateway>) {
        self.started.set(self.started.get() + 1);
        start_gateway(&self.cluster, self.started.get())
    }

    /// Half of the runs are in `template1`, whose descriptors are stored like those of a new database, and whose schema
    /// changes lock their tables.
    fn connect(&self, gateway: &Arc<Gateway>) -> Client {
        Client::connect_to(&self.cluster, gateway, [sql_catalog::DEFAULT_DATABASE, 1][self.seed as usize % 2])
    }

    fn is_over(&self) -> bool {
        self.history.borrow().len() >= TRANSACTIONS
    }

    /// Runs a gateway, and another one whenever it dies.
    async fn gateways_in_turn(&self) {
        while !self.is_over() {
            let (database, gateway) = self.start_gateway();
            let connect = || self.connect(&gateway);
            let sessions = join(self.session(connect()), self.session(connect().preparing()));
            let death = async {
                self.cluster.clock.sleep(self.cluster.up_to(LIFE)).await;
                self.deaths.set(self.deaths.get() + 1);
            };
            select(pin!(sessions), select(pin!(death), pin!(maintain(&self.cluster, &database, &gateway))))
                .await;
        }
    }

    async fn session(&self, mut client: Client) {
        let session = self.sessions.get() + 1;
        self.sessions.set(session);
        while !self.is_over() {
            let statements = workload::transaction(self.seed, &mut self.cluster.state().random);
            self.transact(&mut client, session, statements).await;
        }
    }

    /// Runs a transaction, and adds it to the history.
    async fn transact(&self, client: &mut Client, session: usize, statements: Vec<String>) {
        let latest = || self.cluster.state().data.latest;
        let (position, began) = (self.history.borrow().len(), latest());
        let observed =
            Observed { session, statements: statements.clone(), responses: Vec::new(), began, ended: began };
        self.history.borrow_mut().push(observed);
        for statement in &statements {
            let sent = self.cluster.clock.now();
            let response = client.run(statement, Some(position)).await;
            self.tickets.borrow_mut().note(statement, &response, sent..self.cluster.clock.now());
            let is_fault = response.is_fault();
            self.history.borrow_mut()[position].responses.push(response);
            self.history.borrow_mut()[position].ended = latest();
            if is_fault {
                while client.run("ROLLBACK", Some(position)).await.is_fault() {}
                break;
            }
            self.cluster.clock.sleep(self.cluster.up_to(2)).await;
        }
    }
}

/// Does the background work of a gateway, for ever.
async fn maintain(cluster: &Cluster, database: &Database, gateway: &Arc<Gateway>) {
    let sweep = async {
        loop {
            cluster.clock.sleep(Duration::from_secs(5)).await;
            // After a failure, the next sweep tries again.
            let _ = gateway.sweep().await;
        }
    };
    let report = |sql: &str, outcome: sql_types::Result<()>| {
        assert!(
            outcome.as_ref().err().is_none_or(|error| !error.state.0.starts_with("XX")),
            "{sql}: {outcome:?}"
        );
    };
    join3(database.maintain(), sweep, gateway.watch_jobs(report)).await;
}

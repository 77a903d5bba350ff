//! The steps of a restore or a recovery on a halted node. They wait for the disk, and run one at a time.

use std::panic::resume_unwind;
use std::sync::{Mutex, PoisonError};
use std::{io, thread};

use bytes::Bytes;
use proto::admin::v1::{EtcdPage, FoundingPlan, PrepareRequest, PrepareResponse, SurveyResponse};
use proto::backup::v1::Row;
use raft::RoleKind;
use recovery::Digest;
use recovery::plan::{InvalidPlan, is_recovery};
use recovery_disk::etcd;
use storage::engine::Engine;
use storage::log_store::LogStore;
use store::store::NodeStatus;
use thiserror::Error;

use super::Files;
use crate::hex;
use crate::store_loop::{Fault, Offline};
use storage_rocks::RocksEngine;
use storage_rocks::log_store::DiskLogStore;

/// Why a step was not taken.
#[derive(Debug, Error)]
pub(crate) enum Refusal {
    #[error("this node is starting again: repeat the call")]
    Restarting,
    #[error("this node is halted for a restore or a recovery, which creates cluster {0}")]
    OtherPlan(String),
    #[error("this node has no plan: it was released, or the restore or recovery has not begun")]
    NoPlan,
    #[error("the plan does not fit this node: {0}")]
    Misfit(&'static str),
    #[error("the disk of this node has lost data, so it counts as lost")]
    LostDisk,
    #[error("this node is not prepared")]
    NotPrepared,
    #[error("this node does not have the rows that were loaded, as after a crash: load them again")]
    OtherRows,
    #[error(transparent)]
    Invalid(#[from] InvalidPlan),
    #[error(transparent)]
    Disk(#[from] recovery_disk::Error),
    #[error(transparent)]
    Fault(#[from] Fault),
    #[error("a file of the restore or recovery cannot be used: {0}")]
    File(#[from] io::Error),
}

/// Reads all rows again, which takes a third of a restore on one core. So each core takes some ranges.
fn digest_of(engine: &RocksEngine, plan: &FoundingPlan) -> Result<Digest, recovery_disk::Error> {
    let (ranges, sum) = (Mutex::new(recovery::plan::ranges(plan)), Mutex::new(Digest::default()));
    let next = || ranges.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || {
        while let Some((keys, _)) = next() {
            let digest = recovery_disk::digest(engine, &keys)?;
            *sum.lock().unwrap_or_else(PoisonError::into_inner) += digest;
        }
        Ok::<_, recovery_disk::Error>(())
    };
    thread::scope(|scope| {
        let workers = Vec::from_iter(
            (0..thread::available_parallelism().map_or(1, usize::from)).map(|_| scope.spawn(work)),
        );
        workers.into_iter().try_for_each(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })?;
    Ok(sum.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// A halted node.
pub(crate) struct Halted {
    files: Files,
    offline: Offline,
    /// The status of the old store.
    status: NodeStatus,
    plan: Option<FoundingPlan>,
    /// The new data engine, while rows are loaded.
    loading: Option<RocksEngine>,
    /// In a recovery: what the doubtful transactions would have changed in that engine.
    discarded: Vec<Row>,
    /// Whether the node was opened or released. The data then belong to the next start.
    is_over: bool,
}

impl Halted {
    pub(crate) fn new(files: Files, offline: Offline, status: NodeStatus) -> io::Result<Self> {
        Ok(Self {
            plan: files.plan()?,
            files,
            offline,
            status,
            loading: None,
            discarded: Vec::new(),
            is_over: false,
        })
    }

    /// Returns the id of the cluster in the plan, which is empty if there is none.
    pub(crate) fn founds(&self) -> &str {
        self.plan.as_ref().map_or("", |plan| &plan.cluster_id)
    }

    fn check_usable(&self) -> Result<(), Refusal> {
        match &self.status.first {
            _ if self.is_over => Err(Refusal::Restarting),
            Some(first) if first.raft.role == RoleKind::LostDisk => Err(Refusal::LostDisk),
            _ => Ok(()),
        }
    }

    /// Returns the id that a plan gives this node, after checking that its disk is what the plan expects.
    fn me_in(&self, plan: &FoundingPlan) -> Result<u64, Refusal> {
        let disk_id = hex::write(self.status.identity.disk.0);
        let founder = plan.founders.iter().find(|founder| founder.disk_id == disk_id);
        let me = founder.ok_or(Refusal::Misfit("it does not name its disk"))?.node;
        let member = self.status.identity.member.map(|(cluster, node)| (hex::write(cluster.0), node.0));
        let origin = plan.origin.as_ref().filter(|_| is_recovery(plan));
        match origin.map(|origin| (origin.cluster_id.clone(), me)) {
            expected if expected == member => Ok(me),
            Some(_) => Err(Refusal::Misfit("its disk belongs to another cluster or node")),
            None => Err(Refusal::Misfit("a restore needs an empty disk")),
        }
    }

    fn check_plan(&self, cluster_id: &str) -> Result<(), Refusal> {
        match self.founds() {
            _ if self.is_over => Err(Refusal::Restarting),
            own if own == cluster_id => Ok(()),
            "" => Err(Refusal::NoPlan),
            own => Err(Refusal::OtherPlan(own.to_owned())),
        }
    }

    fn plan_of(&self, cluster_id: &str) -> Result<&FoundingPlan, Refusal> {
        self.check_plan(cluster_id)?;
        self.plan.as_ref().ok_or(Refusal::NoPlan)
    }

    pub(crate) fn survey(&mut self) -> Result<SurveyResponse, Refusal> {
        self.check_usable()?;
        let plan = self.plan.clone();
        // There is only memory for one engine, and a node that loads has an empty disk.
        if self.status.identity.member.is_none() {
            let disk_id = hex::write(self.status.identity.disk.0);
            return Ok(SurveyResponse { disk_id, plan, ..SurveyResponse::default() });
        }
        // A recovery loads the etcd keyspace again after a survey.
        self.loading = None;
        let (log, engine) = self.offline.open()?;
        Ok(SurveyResponse { plan, ..recovery_disk::survey(&log.reader(), &engine)? })
    }

    /// Stores a plan. `certified` is the node that this one has a member's certificate for.
    pub(crate) fn begin(&mut self, plan: FoundingPlan, certified: Option<u64>) -> Result<(), Refusal> {
        self.check_usable()?;
        if let Some(own) = &self.plan {
            return if *own == plan { Ok(()) } else { Err(Refusal::OtherPlan(own.cluster_id.clone())) };
        }
        recovery_disk::check(&plan)?;
        let me = self.me_in(&plan)?;
        if certified.is_some_and(|certified| certified != me) {
            return Err(Refusal::Misfit("its certificate is for another node id"));
        }
        self.files.store_plan(&plan)?;
        self.plan = Some(plan);
        Ok(())
    }

    /// Returns the new engine. It is closed unless it is put back, because it stays unusable after a failure. Until a
    /// recovery is prepared, it then begins anew with the adopted data of the old one.
    fn take_new_engine(&mut self, cluster_id: &str) -> Result<RocksEngine, Refusal> {
        let adopts = is_recovery(self.plan_of(cluster_id)?) && self.files.prepared()?.is_none();
        if let Some(engine) = self.loading.take() {
            return Ok(engine);
        }
        if adopts {
            self.files.copy_engine()?;
        }
        let engine =
            RocksEngine::open(&self.files.new_engine(), &self.offline.engine).map_err(Fault::from)?;
        if adopts {
            let (plan, log) = (self.plan_of(cluster_id)?, self.offline.open_log()?);
            self.discarded = recovery_disk::adopt(&log.reader(), &engine, plan, self.me_in(plan)?)?;
        }
        Ok(engine)
    }

    pub(crate) fn load(&mut self, cluster_id: &str, rows: &[Row]) -> Result<(), Refusal> {
        let plan = self.plan_of(cluster_id)?;
        if is_recovery(plan) {
            return Err(Refusal::Misfit("a recovery loads no rows"));
        }
        let me = self.me_in(plan)?;
        self.add(cluster_id, |engine, plan| recovery_disk::load(engine, plan, me, rows))
    }

    pub(crate) fn load_etcd(&mut self, cluster_id: &str, rows: &[Row]) -> Result<(), Refusal> {
        self.add(cluster_id, |engine, plan| etcd::load(engine, plan, rows))
    }

    pub(crate) fn read_etcd(&mut self, cluster_id: &str, start: Bytes) -> Result<EtcdPage, Refusal> {
        let plan = self.plan_of(cluster_id)?;
        if plan.etcd_source != self.me_in(plan)? {
            return Err(Refusal::Misfit("it does not take the etcd keyspace from this node"));
        }
        let engine = self.take_new_engine(cluster_id)?;
        let page = etcd::read(&engine, start)?;
        self.loading = Some(engine);
        Ok(page)
    }

    fn add(
        &mut self,
        cluster_id: &str,
        load: impl FnOnce(&RocksEngine, &FoundingPlan) -> Result<(), recovery_disk::Error>,
    ) -> Result<(), Refusal> {
        self.check_plan(cluster_id)?;
        // The call is a repeated one, and the node has all rows.
        if self.files.prepared()?.is_some() {
            return Ok(());
        }
        let engine = self.take_new_engine(cluster_id)?;
        load(&engine, self.plan_of(cluster_id)?)?;
        engine.keep_up().map_err(Fault::from)?;
        self.loading = Some(engine);
        Ok(())
    }

    pub(crate) fn prepare(&mut self, request: &PrepareRequest) -> Result<PrepareResponse, Refusal> {
        let PrepareRequest { cluster_id, digest, etcd_digest } = request;
        let plan = &self.plan_of(cluster_id)?.clone();
        if let Some(response) = self.files.prepared()? {
            // Folding changes the rows of leases, and all members must have built their tables from the same ones.
            let is_same = self.files.etcd_digest()? == etcd_digest;
            return if is_same { Ok(response) } else { Err(Refusal::OtherRows) };
        }
        let me = self.me_in(plan)?;
        let engine = self.take_new_engine(cluster_id)?;
        if !is_recovery(plan) && Digest::from_bytes(digest) != Some(digest_of(&engine, plan)?)
            || plan.etcd_revision > 0 && Digest::from_bytes(etcd_digest) != Some(etcd::digest(&engine)?)
        {
            return Err(Refusal::OtherRows);
        }
        let mut log =
            DiskLogStore::open(&self.files.empty_new_log()?, &self.offline.log).map_err(Fault::from)?;
        recovery_disk::found(&mut log, &engine, plan, me, self.status.boot.counter)?;
        drop((log, engine));
        let response = PrepareResponse { discarded: std::mem::take(&mut self.discarded) };
        self.files.store_prepared(&response, etcd_digest)?;
        Ok(response)
    }

    pub(crate) fn open(&mut self, cluster_id: &str) -> Result<(), Refusal> {
        self.check_plan(cluster_id)?;
        self.files.prepared()?.ok_or(Refusal::NotPrepared)?;
        // Even if this fails, the decision may be on the disk.
        (self.is_over, self.loading) = (true, None);
        Ok(self.files.begin_opening()?)
    }

    pub(crate) fn release(&mut self, cluster_id: &str) -> Result<(), Refusal> {
        self.check_plan(cluster_id)?;
        (self.is_over, self.loading) = (true, None);
        Ok(self.files.release()?)
    }

    /// Returns whether the node has to start again, to become what its files say.
    pub(crate) fn is_over(&self) -> bool {
        self.is_over
    }
}

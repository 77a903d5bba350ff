//! One recovery, on copies of some disks.

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use proto::admin::v1::{FoundingPlan, SurveyResponse};
use raft::RoleKind;
use recovery::plan::Beginning;
use recovery::recovery::{Assessment, Condition, Unjudgeable, assess};
use storage::log_store::LogStore;
use store::replica::{Now, Settings};
use store::snapshot_worker::finish_open_intents;
use store::store::{Start, Store};

use crate::{Mark, etcd};
use sim::kit::coverage::Counts;
use sim::kit::{self, Rng, Violation};
use sim::nodes::host::{Disk, Host};
use sim::nodes::world::World;

/// A recovery that was carried out.
pub(crate) struct Drill {
    pub(crate) surveys: Vec<SurveyResponse>,
    pub(crate) assessment: Assessment,
    pub(crate) plan: FoundingPlan,
    /// The disks of the new cluster, in the order of the surveys.
    pub(crate) disks: Vec<Disk>,
    pub(crate) settings: Settings,
    pub(crate) now: Now,
}

pub(crate) fn failed(error: impl Display) -> Violation {
    Violation::new("a recovery can be carried out", error.to_string())
}

/// Returns the disk of a host after a loss of power and a start, unless it is of no use.
fn halt(host: &Host, world: &World, now: Now) -> Result<Option<Disk>, Violation> {
    // The plan cannot know what an old copy of a disk has forgotten.
    if host.condition != kit::Condition::Fine || host.rolled_back || host.damaged.is_some() {
        return Ok(None);
    }
    let (mut disk, settings) = (host.disk.durable_copy(), world.plan.settings.clone());
    finish_open_intents(&mut disk.log, &disk.engine, settings.supported, &|_| Ok(Bytes::new()))
        .map_err(failed)?;
    let start = Start { now, disk: disk.id, nonce: 0, seed: 0, free_bytes: host.free };
    let status =
        Store::open(&mut disk.log, disk.engine.clone(), settings, start).map_err(failed)?.status(now);
    let is_member = status.identity.member.is_some_and(|(cluster, _)| cluster == world.cluster);
    Ok((is_member && status.first.is_none_or(|first| first.raft.role != RoleKind::LostDisk)).then_some(disk))
}

impl Drill {
    /// Returns `None` if the survivors have no data.
    pub(crate) fn run(world: &World, rng: &mut Rng) -> Result<Option<Self>, Violation> {
        let now = world.hosts[rng.index(world.hosts.len())].now(world.now);
        let (survival, mut disks) = (rng.pick(&[300, 500, 800]), Vec::new());
        for host in world.hosts.iter().filter(|_| rng.per_mille(survival)) {
            disks.extend(halt(host, world, now)?);
        }
        let survey = |disk: &Disk| recovery_disk::survey(&disk.log.reader(), &disk.engine);
        let surveys = disks.iter().map(survey).collect::<Result<Vec<_>, _>>().map_err(failed)?;
        let assessment = match assess(&surveys) {
            Err(Unjudgeable::NoData) => return Ok(None),
            assessed => assessed.map_err(failed)?,
        };
        let beginning =
            Beginning { cluster_id: "e".repeat(32), wall_millis: now.wall_millis, clock_above: 0 };
        let plan = assessment.plan(&beginning, &assessment.hash()).map_err(failed)?;
        for (disk, survey) in disks.iter().zip(&surveys) {
            recovery_disk::adopt(&disk.log.reader(), &disk.engine, &plan, survey.node).map_err(failed)?;
        }
        if let Some(source) = surveys.iter().position(|survey| survey.node == plan.etcd_source) {
            etcd::copy(&plan, &disks[source], &disks)?;
        }
        for (disk, survey) in disks.iter_mut().zip(&surveys) {
            drop(std::mem::take(&mut disk.log));
            let boot = disk.boots();
            recovery_disk::found(&mut disk.log, &disk.engine, &plan, survey.node, boot).map_err(failed)?;
            *disk = disk.durable_copy();
        }
        let mut settings = world.plan.settings.clone();
        // The new nodes run in lockstep. With room for one read, the first to ask the oracle would always shut out the rest.
        let usual = Settings::default();
        settings.waiting = usual.waiting;
        Arc::make_mut(&mut settings.raft).pending_reads = usual.raft.pending_reads;
        Ok(Some(Self { surveys, assessment, plan, disks, settings, now }))
    }

    pub(crate) fn count(&self, counts: &mut Counts<Mark>) {
        counts.hit_if(!self.assessment.is_needed(), Mark::Unneeded);
        for span in self.assessment.spans.iter().filter(|_| !self.assessment.lost.is_empty()) {
            counts.hit(match span.condition {
                Condition::Intact => Mark::Intact,
                Condition::PossiblyBehind => Mark::Behind,
                Condition::Lost => Mark::Lost,
            });
        }
        counts.add(Mark::Committed, self.plan.committed.len() as u64);
        counts.add(Mark::Doubtful, self.plan.doubtful.len() as u64);
        counts.add(Mark::Torn, self.assessment.torn.len() as u64);
    }
}

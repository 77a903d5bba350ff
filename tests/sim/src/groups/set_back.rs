//! Rolls back a majority of the disks to an older state and lets the group continue from there. This loses
//! committed entries, which exceeds the fault model and would violate all the usual invariants, so it is
//! simulated separately. The guarantee is weaker: replicas that still have the lost entries stop taking part,
//! and the others continue with a single history.

use bytes::Bytes;
use raft::mutant::Mutant;
use raft::{
    Boot, ClusterId, Configuration, DiskId, Entry, HardState, Header, Identity, LogIndex, LogWrite, Message,
    NodeId, Output, Payload, Peer, Raft, RangeId, ReplicaId, Restored, RoleKind, Settings, SnapshotMeta,
    Status, Time, bootstrap,
};

use crate::kit::{Rng, Violation};

const CLUSTER: ClusterId = ClusterId(3);
const RANGE: RangeId = RangeId(1);
/// Nanoseconds between two steps.
const STEP: u64 = 20_000_000;
/// Maximum number of steps for a healthy group to do what it is asked.
const MAX_STEPS: usize = 3_000;
/// Number of steps after which an idle replica has everything that it knows on disk.
const QUIET: usize = 20;
/// Number of steps for which all replicas run together at the end.
const TOGETHER: usize = 1_000;

/// The state that survives a stop. Log writes are durable immediately; applied entries may be lost in part.
#[derive(Clone)]
struct Disk {
    hard: HardState,
    base: SnapshotMeta,
    entries: Vec<Entry>,
    applied: Vec<Entry>,
    boots: u64,
}

struct Node {
    id: NodeId,
    disk: Disk,
    boot: Boot,
    core: Option<Raft>,
}

struct Group {
    now: u64,
    rng: Rng,
    mutant: Option<Mutant>,
    nodes: Vec<Node>,
    under_way: Vec<(Header, Message)>,
    commands: u64,
    starts: u64,
}

/// Runs the scenario drawn from `seed`.
///
/// # Errors
/// The first invariant that is violated.
pub fn run(seed: u64, mutant: Option<Mutant>) -> Result<(), Violation> {
    let mut rng = Rng::new(seed, 8);
    let voters = if rng.coin() { 3 } else { 5 };
    let majority = voters / 2 + 1 + rng.index(voters / 2);
    let mut group = Group::new(voters, rng, mutant)?;
    group.work()?;
    let older: Vec<Disk> = group.nodes.iter().map(|node| node.disk.clone()).collect();
    group.work()?;
    group.nodes.iter_mut().for_each(|node| node.core = None);
    group.under_way.clear();
    let mut places: Vec<usize> = (0..voters).collect();
    group.rng.shuffle(&mut places);
    let (set_back, kept) = places.split_at(majority);
    for place in set_back {
        group.nodes[*place].disk = older[*place].clone();
        group.start(*place)?;
    }
    group.work()?;
    for place in kept {
        group.start(*place)?;
    }
    for _ in 0..TOGETHER {
        group.propose();
        group.step();
    }
    group.settle()?;
    group.judge(set_back, kept)
}

fn disk_of(node: NodeId) -> DiskId {
    DiskId(u128::from(node.0))
}

impl Disk {
    fn write(&mut self, write: &LogWrite) {
        self.hard = write.hard_state.unwrap_or(self.hard);
        if let Some(base) = &write.base {
            self.entries.retain(|entry| entry.index > base.meta.last.index);
            self.base = base.meta.clone();
        }
        if let Some(from) = write.truncate_from {
            self.entries.retain(|entry| entry.index < from);
        }
        self.entries.extend(write.entries.iter().cloned());
    }
}

impl Group {
    fn new(voters: usize, rng: Rng, mutant: Option<Mutant>) -> Result<Self, Violation> {
        let ids: Vec<NodeId> = (1..=voters as u64).map(NodeId).collect();
        let (hard, first) = bootstrap(Configuration::bootstrap(ids.iter().map(|id| (*id, disk_of(*id)))));
        let (base, entries) = (SnapshotMeta::empty(), vec![first]);
        let disk = Disk { hard, base, entries, applied: Vec::new(), boots: 0 };
        let node = |id| Node { id, disk: disk.clone(), boot: Boot::default(), core: None };
        let nodes = ids.into_iter().map(node).collect();
        let mut group = Self { now: 0, rng, mutant, nodes, under_way: Vec::new(), commands: 0, starts: 0 };
        (0..voters).try_for_each(|place| group.start(place))?;
        Ok(group)
    }

    fn clock(&self) -> Time {
        Time::from_nanos(self.now)
    }

    fn start(&mut self, place: usize) -> Result<(), Violation> {
        self.starts += 1;
        let (now, seed) = (self.clock(), self.rng.next());
        let node = &mut self.nodes[place];
        let (base, applied) = (node.disk.base.last.index.0, node.disk.applied.len() as u64);
        node.disk.applied.truncate(self.rng.range(base, applied) as usize);
        node.disk.boots += 1;
        node.boot = Boot { counter: node.disk.boots, nonce: self.starts };
        let peer = Peer { node: node.id, disk: disk_of(node.id), boot: node.boot };
        let identity = Identity { cluster: CLUSTER, peer, range: RANGE, replica: ReplicaId(node.id.0) };
        let settings = Settings { term_steps: 1 << 20, ..Settings::default() };
        let Disk { hard, base, entries, applied, .. } = &node.disk;
        let applied = LogIndex(applied.len() as u64);
        let restored = Restored::scan(*hard, base.clone(), entries.iter().cloned(), applied);
        let core = restored.and_then(|restored| Raft::restore(now, seed, identity, settings, restored));
        let mut core = core.map_err(|error| Violation::new("a disk can be read", error.to_string()))?;
        core.remember_terms(node.disk.applied.iter().map(Entry::position));
        self.mutant.into_iter().for_each(|mutant| core.plant(mutant));
        node.core = Some(core);
        Ok(())
    }

    /// Commits commands on all running nodes, with restarts and compactions in between.
    fn work(&mut self) -> Result<(), Violation> {
        for _ in 0..self.rng.range(1, 3) {
            let running: Vec<usize> =
                (0..self.nodes.len()).filter(|p| self.nodes[*p].core.is_some()).collect();
            let place = running[self.rng.index(running.len())];
            if self.rng.coin() {
                self.start(place)?;
            }
            let wanted = self.commands + self.rng.range(1, 30);
            for _ in 0..MAX_STEPS {
                if self.commands < wanted {
                    self.propose();
                    self.step();
                }
            }
            self.settle()?;
            if self.rng.coin() {
                self.compact(place)?;
            }
        }
        (0..QUIET).for_each(|_| self.step());
        Ok(())
    }

    /// Compacts the log up to the last applied entry.
    fn compact(&mut self, place: usize) -> Result<(), Violation> {
        let Node { disk, core: Some(core), .. } = &mut self.nodes[place] else { return Ok(()) };
        let compacted = core.compact(LogIndex(disk.applied.len() as u64));
        compacted.map(drop).map_err(|error| Violation::new("compaction succeeds", error.to_string()))
    }

    /// Proposes a command to the current leader. The command occurs in no other history.
    fn propose(&mut self) {
        let now = self.clock();
        let command = Bytes::copy_from_slice(&(self.commands + 1).to_le_bytes());
        let mut cores = self.nodes.iter_mut().filter_map(|node| node.core.as_mut());
        if cores.any(|core| core.propose(now, command.clone()).is_ok()) {
            self.commands += 1;
        }
    }

    fn statuses(&self) -> impl Iterator<Item = (&Node, Status)> {
        let now = self.clock();
        self.nodes.iter().filter_map(move |node| Some((node, node.core.as_ref()?.status(now))))
    }

    /// Waits until all replicas that take part follow one leader and have applied its whole log.
    fn settle(&mut self) -> Result<(), Violation> {
        for _ in 0..MAX_STEPS {
            self.step();
            let part = |status: &Status| status.role != RoleKind::LostDisk;
            let leader = self.statuses().find(|(_, status)| status.role == RoleKind::Leader);
            let Some((_, leader)) = leader else { continue };
            let equal =
                |status: &Status| status.leader == Some(leader.node) && status.applied == leader.last.index;
            if self.statuses().all(|(_, status)| !part(&status) || equal(&status)) {
                return Ok(());
            }
        }
        let roles: Vec<_> =
            self.statuses().map(|(node, status)| (node.id, status.role, status.applied)).collect();
        Err(Violation::new("liveness", format!("the group does not settle: {roles:?}")))
    }

    /// Advances the time by one step: timers fire, and messages arrive in random order.
    fn step(&mut self) {
        self.now += STEP;
        let now = self.clock();
        for place in 0..self.nodes.len() {
            if let Some(core) = self.nodes[place].core.as_mut().filter(|core| core.next_deadline() <= now) {
                core.tick(now);
            }
            self.pump(place);
        }
        let mut arriving = std::mem::take(&mut self.under_way);
        self.rng.shuffle(&mut arriving);
        for (header, message) in arriving {
            let Some(place) = self.nodes.iter().position(|node| node.id == header.to.node) else { continue };
            if let Some(core) = &mut self.nodes[place].core {
                core.step(now, &header, message);
            }
            self.pump(place);
        }
    }

    /// Handles the output of a core. Snapshots are never needed, because all logs reach back far enough.
    fn pump(&mut self, place: usize) {
        let now = self.clock();
        let Node { id, disk, boot, core: Some(core) } = &mut self.nodes[place] else { return };
        let from = Peer { node: *id, disk: disk_of(*id), boot: *boot };
        while let Some(output) = core.poll_output(now) {
            let Output { messages, write, apply, log_reads, .. } = *output;
            let header = |to| Header { cluster: CLUSTER, from, to };
            self.under_way.extend(messages.into_iter().map(|out| (header(out.to), out.message)));
            if let Some(write) = write {
                disk.write(&write);
                core.log_persisted(now, write.seq);
            }
            if let Some(last) = apply.last().map(|entry| entry.index) {
                disk.applied.extend(apply);
                core.applied(now, last);
            }
            for read in log_reads {
                let wanted = |entry: &&Entry| (read.first..=read.last).contains(&entry.index);
                let entries = disk.entries.iter().filter(wanted).cloned().collect();
                core.log_read(now, read, entries);
            }
        }
    }

    fn judge(&self, set_back: &[usize], kept: &[usize]) -> Result<(), Violation> {
        let commands = |node: &Node| -> Vec<Payload> {
            let all = node.disk.applied.iter().map(|entry| entry.payload.clone());
            all.filter(|payload| matches!(payload, Payload::Command(_))).collect()
        };
        let roles: Vec<RoleKind> = self.statuses().map(|(_, status)| status.role).collect();
        let history = commands(&self.nodes[set_back[0]]);
        for place in set_back {
            let one = roles[*place] != RoleKind::LostDisk && commands(&self.nodes[*place]) == history;
            if !one {
                let detail = format!("node {} of the majority differs: {roles:?}", place + 1);
                return Err(Violation::new("the majority goes on with one history", detail));
            }
        }
        for place in kept {
            if roles[*place] != RoleKind::LostDisk {
                let detail =
                    format!("node {} has what the others lost but still takes part: {roles:?}", place + 1);
                return Err(Violation::new("a replica with another history takes no part", detail));
            }
        }
        Ok(())
    }
}

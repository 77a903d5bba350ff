//! What a node of a split cluster does once per heartbeat, for all of its ranges together.

use raft::Target;
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use crate::command::control::{Alive, ControlMessage};
use crate::command::effects::SessionUse;
use crate::mutant::{Mutant, planted};
use crate::replica::{Now, Replica};
use crate::store::Store;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Does a round if one is due.
    pub(crate) fn do_round(&mut self, now: Now) {
        let (heartbeat, timeout) = (self.settings.raft.heartbeat, self.settings.raft.election_timeout);
        if !self.replicas.is_split() || !self.scheduler.begin_round(now.time, heartbeat) {
            return;
        }
        if self.peers.liveness.expire(heartbeat, timeout) && !planted(Mutant::QuiescentWithoutLeader) {
            self.unquiesce_ranges(now, None);
        }
        self.unquiesce_some(now);
        self.tend_oracle_client(now);
        self.advance_decommission(now);
        self.compare_disks(now);
        if self.membership.has_lost_disk() || self.membership.is_removed() {
            return;
        }
        self.replicas.retry();
        self.balance_replicas(now);
        self.judge_load();
        self.tell_alive(now);
        self.check_links(now);
        self.yield_if_unfit(now);
        if let Some(uses) = self.scheduler.begin_maintenance(now.time, self.settings.maintenance_interval) {
            self.balance_leaders(now);
            self.replicas.clear_unowned(self.membership.node(), &mut self.outbox.snapshots);
            if !uses.is_empty() {
                self.report_sessions(now, uses);
            }
        }
    }

    fn report_sessions(&mut self, now: Now, uses: Vec<SessionUse>) {
        if self.replicas.system().is_some_and(Replica::leads) {
            let used =
                self.with(now, FIRST_RANGE, |system, context, out| system.use_sessions(context, uses, out));
            self.fail(used.unwrap_or(Ok(())));
        } else {
            self.tell_system_leader(now, ControlMessage::SessionsUsed(uses));
        }
    }

    fn tell_alive(&mut self, now: Now) {
        let Some(system) = self.replicas.system() else { return };
        let (counts, may_lead, me) = (self.replicas.counts(), self.may_lead(now), self.membership.node());
        let (leads, is_caught_up) = (u32::try_from(counts.led).unwrap_or(u32::MAX), counts.is_caught_up());
        let (cpu_percent, is_loaded) = (self.leaders.cpu_percent(), self.leaders.is_loaded());
        for (&node, member) in system.configuration().members.iter().filter(|(node, _)| **node != me) {
            let alive = Alive {
                leads,
                may_lead,
                is_caught_up,
                cpu_percent,
                capacity_bytes: self.peers.capacity_bytes(me),
                is_loaded,
                accepts: system.accepted_boot(node),
            };
            self.outbox
                .network
                .control_messages
                .push((Target { node, disk: member.disk }, ControlMessage::Alive(alive)));
        }
    }
}

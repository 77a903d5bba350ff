//! What a node of a split cluster does once per heartbeat, for all of its ranges together.

use std::collections::BTreeMap;

use raft::{Target, Time};

use super::Store;
use crate::canary::{Canary, planted};
use crate::effects::SessionUse;
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::note::{Alive, Note};
use crate::replica::Now;
use crate::timestamp::Timestamp;

/// The schedule of the rounds.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    due: Time,
    /// When the work is due that is done once per upkeep.
    upkeep_due: Time,
    /// What the ranges have reported since then.
    session_uses: BTreeMap<Timestamp, SessionUse>,
}

impl Rounds {
    pub(super) fn report(&mut self, uses: Vec<SessionUse>) {
        for used in uses {
            let merged = self.session_uses.entry(used.session).or_insert(used);
            merged.last_active = merged.last_active.max(used.last_active);
            merged.acknowledged_below = merged.acknowledged_below.max(used.acknowledged_below);
        }
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    pub(super) fn round_due(&self) -> Option<Time> {
        self.replicas.system().map(|_| self.rounds.due)
    }

    /// Does a round if one is due.
    pub(super) fn do_round(&mut self, now: Now) {
        if self.round_due().is_none_or(|due| now.time < due) {
            return;
        }
        let (heartbeat, timeout) = (self.settings.raft.heartbeat, self.settings.raft.election_timeout);
        self.rounds.due = now.time + heartbeat;
        if self.peers.presence.expire(heartbeat, timeout) && !planted(Canary::RestsWithoutLeader) {
            self.wake_ranges(now, None);
        }
        self.wake_some(now);
        self.look_at_question(now);
        self.look_at_departure(now);
        self.compare_disks(now);
        if self.has_lost_disk || self.belonging.is_removed() {
            return;
        }
        self.removals.try_again();
        self.merges.is_due = true;
        self.place(now);
        self.judge_load();
        self.tell_alive(now);
        self.look_at_links(now);
        self.yield_if_unfit(now);
        if self.rounds.upkeep_due <= now.time {
            self.rounds.upkeep_due = now.time + self.settings.upkeep;
            self.spread_leaders(now);
            self.clear_strays();
            let uses: Vec<_> = std::mem::take(&mut self.rounds.session_uses).into_values().collect();
            if !uses.is_empty() {
                self.tell_system_leader(now, Note::SessionsUsed(uses));
            }
        }
    }

    fn tell_alive(&mut self, now: Now) {
        let Some(system) = self.replicas.system() else { return };
        let (counts, may_lead, me) = (self.range_counts(), self.may_lead(now), self.peer().node);
        let (leads, is_caught_up) = (u32::try_from(counts.led).unwrap_or(u32::MAX), counts.is_caught_up());
        let (cpu_percent, is_loaded) = (self.spread.cpu_percent, self.spread.is_loaded);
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
            self.gathered.notes.push((Target { node, disk: member.disk }, Note::Alive(alive)));
        }
    }
}

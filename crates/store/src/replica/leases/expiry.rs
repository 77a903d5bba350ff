//! Ends the leases that have run out. An expiry is an ordinary delete: until it commits, every read shows the key.

use raft::Time;
use storage::engine::Engine;

use super::fitting;
use crate::mutant::{Mutant, planted};
use crate::replica::oracle::Job;
use crate::replica::{Context, Outbox, Replica, Settings, StoreFault};
use crate::types::LeaseName;

/// How long nothing expires after an election or a stall, in election timeouts. Holders have to find the leader first.
const GRACE: u32 = 3;

/// When a leadership may end leases.
#[derive(Debug)]
pub(in crate::replica) struct Expiry {
    not_before: Time,
    /// Whether an expiry waits for a timestamp.
    is_queued: bool,
    /// For a planted bug: what was overdue when the expiry was queued.
    judged: Vec<LeaseName>,
}

impl Expiry {
    pub(in crate::replica) fn new(now: Time, settings: &Settings) -> Self {
        let mut expiry = Self { not_before: now, is_queued: false, judged: Vec::new() };
        expiry.begin_grace(now, settings);
        expiry
    }

    fn begin_grace(&mut self, now: Time, settings: &Settings) {
        if !planted(Mutant::NoGrace) {
            self.not_before = now + GRACE * settings.raft.election_timeout;
        }
    }
}

impl Replica {
    /// Notes that the process has stood still, so that no keep-alive could reach it.
    pub(crate) fn stalled<L, E>(&mut self, context: &Context<'_, L, E>) {
        if let Some(leadership) = &mut self.leadership {
            leadership.expiry.begin_grace(context.now.time, context.settings);
        }
    }

    /// Returns when this leader has to end a lease, if it has any.
    pub(in crate::replica) fn expiry_due(&self) -> Option<Time> {
        let expiry = &self.leadership.as_ref()?.expiry;
        self.timers.next().filter(|_| !expiry.is_queued).map(|due| due.max(expiry.not_before))
    }

    /// Begins an expiry if one is due.
    pub(in crate::replica) fn tend_leases<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let now = context.now.time;
        let is_due = self.expiry_due().is_some_and(|due| due <= now);
        let Some(leadership) = self.leadership.as_mut().filter(|_| is_due) else { return Ok(()) };
        // What cannot end now is tried again, together with what has run out by then.
        leadership.expiry.not_before = now + context.settings.raft.heartbeat;
        if planted(Mutant::ExpiryJudgedEarly) {
            leadership.expiry.judged = self.timers.overdue(now).cloned().collect();
        }
        if !self.state.kind().uses_oracle() {
            return self.expire_leases(context, out);
        }
        leadership.expiry.is_queued = true;
        self.queue(Job::Expiry, out);
        Ok(())
    }

    /// Notes that the expiry no longer waits for a timestamp.
    pub(in crate::replica) fn expiry_dequeued(&mut self) {
        self.leadership.iter_mut().for_each(|leadership| leadership.expiry.is_queued = false);
    }

    /// Ends the leases that are overdue at this moment. A user range must have a timestamp for that.
    pub(in crate::replica) fn expire_leases<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.expiry_dequeued();
        let (now, limits) = (context.now.time, &context.settings.limits);
        let Some((leadership, overlay)) = self.leadership.as_ref().zip(self.overlay()) else { return Ok(()) };
        // The process may have stalled since the expiry was queued.
        if leadership.expiry.not_before > now + context.settings.raft.heartbeat {
            return Ok(());
        }
        let overdue = match planted(Mutant::ExpiryJudgedEarly) {
            true => leadership.expiry.judged.iter().collect::<Vec<_>>(),
            false => self.timers.overdue(now).collect(),
        };
        let (mut keys, mut ids) = (Vec::new(), Vec::new());
        for name in overdue {
            match name {
                // The timer may be that of an earlier lease with this id, or from before the end of an import.
                LeaseName::Etcd(id) if overlay.is_timing(*id) && !planted(Mutant::ExpiryIgnoresRenewal) => {}
                LeaseName::Etcd(id) => ids.push(*id),
                // Any change in flight ends the lease anyway.
                LeaseName::Key(key) if overlay.is_changing(key) => {}
                LeaseName::Key(key) => {
                    keys.extend(self.state.leases().contains_key(key).then(|| key.clone()))
                }
            }
        }
        let keys = self.without_staged_locks(context, keys)?;
        let mut keys = self.take_turn_to_expire(context, keys, out);
        keys.truncate(fitting(keys.iter(), limits));
        self.propose_unasked(context, |evaluator, clock| evaluator.expire(keys, clock))?;
        self.expire_etcd_leases(context, &ids)
    }
}

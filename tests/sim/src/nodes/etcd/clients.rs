//! Clients that send each command once, without waiting for earlier ones, and that read the copy of any host.

use std::collections::BTreeMap;

use store::command::etcd::{Command, Error, Operation, OperationResult, TxnResult};
use store::command::request::{Request, RequestError, Response};
use store::range::etcd::Failure;

use super::Event;
use super::check::{Sent, check};
use super::model::State;
use super::workload::Draw;
use crate::kit::Violation;
use crate::nodes::check::ensure;
use crate::nodes::coverage::Mark;
use crate::nodes::world::World;

/// How many commands have to be answered after the faults.
const PROGRESS: usize = 5;
/// Writes can exceed a limit for entries that is below this.
const SMALL_ENTRY: usize = 10_000;

/// The requests of all clients.
#[derive(Debug, Default)]
pub struct Clients {
    pending: BTreeMap<u64, Pending>,
    /// The commands that may have been carried out.
    history: Vec<Sent>,
    answered_since_faults: usize,
    checked_reads: u64,
}

#[derive(Debug)]
enum Pending {
    /// With the time at which it counts as lost.
    Command(Sent, u64),
    /// A read that waits for a process to catch up, with the index of the state at its beginning.
    Read { host: usize, process: u64, from: usize },
}

impl Clients {
    pub fn are_done(&self) -> bool {
        self.answered_since_faults >= PROGRESS && self.pending.is_empty()
    }
}

impl World {
    pub(super) fn draw_etcd(&mut self) -> Draw<'_> {
        Draw { rng: &mut self.rng.client, model: &self.monitor.etcd }
    }

    pub(super) fn send_etcd(&mut self) -> Result<(), Violation> {
        if self.etcd.clients.answered_since_faults >= PROGRESS {
            return Ok(());
        }
        let pause = self.idle_until.saturating_sub(self.now) + self.rng.client.below(self.plan.election / 4);
        self.etcd_after(pause, Event::Send);
        let (from, timeout) = (self.monitor.etcd.effects.len(), 3 * self.plan.election);
        // Several at once meet in the overlay of the leader.
        for _ in 0..self.rng.client.pick(&[1, 1, 2, 5]) {
            let command = self.draw_etcd().command();
            let token = self.send_once(Request::Etcd(Box::new(command.clone())), timeout);
            let sent = Sent { command, at: self.now, from, told: None };
            self.etcd.clients.pending.insert(token, Pending::Command(sent, self.now + timeout));
            self.operations += 1;
        }
        self.operations += 2;
        let [host, other] = [(); 2].map(|()| self.rng.client.index(self.hosts.len()));
        let token = self.send_once_to(host, Request::CatchUp, timeout);
        let process = self.hosts[host].process;
        self.etcd.clients.pending.insert(token, Pending::Read { host, process, from });
        self.read_etcd(other, 0)
    }

    /// Takes an answer if it is for such a client. Returns whether it is.
    pub(in crate::nodes) fn etcd_answered(
        &mut self,
        token: u64,
        answer: &Result<Response, RequestError>,
    ) -> Result<bool, Violation> {
        match self.etcd.clients.pending.remove(&token) {
            None => return Ok(false),
            Some(Pending::Command(sent, lost_at)) => self.note_command(sent, lost_at, answer)?,
            Some(Pending::Read { host, process, from }) if answer.is_ok() && self.runs(host, process) => {
                let is_follower = self.leader().is_some_and(|(leader, _)| leader != host);
                self.coverage.hit_if(is_follower, Mark::EtcdFollowerRead);
                self.read_etcd(host, from)?;
            }
            Some(Pending::Read { .. }) => {}
        }
        Ok(true)
    }

    fn note_command(
        &mut self,
        sent: Sent,
        lost_at: u64,
        answer: &Result<Response, RequestError>,
    ) -> Result<(), Violation> {
        let may_be_too_large =
            self.plan.settings.limits.entry_bytes < SMALL_ENTRY && matches!(sent.command, Command::Txn(_));
        let clients = &mut self.etcd.clients;
        match answer {
            Ok(Response::Etcd(outcome)) => match **outcome {
                Err(Error::TooLarge { .. } | Error::ResponseTooLarge { .. }) if may_be_too_large => {}
                _ => {
                    let told = Some((self.monitor.etcd.effects.len(), (**outcome).clone()));
                    clients.history.push(Sent { told, ..sent });
                    clients.answered_since_faults += usize::from(self.healing.is_some());
                }
            },
            Err(RequestError::OutcomeUnknown) => clients.history.push(sent),
            Err(RequestError::NoLeader) if self.now >= lost_at => clients.history.push(sent),
            // A node would send the command again, so it must have no effect.
            Err(
                RequestError::NoLeader
                | RequestError::NotLeader { .. }
                | RequestError::Busy { .. }
                | RequestError::Removed,
            ) => {}
            Err(RequestError::TooLarge { .. }) if may_be_too_large => {}
            Err(RequestError::DiskReserve { .. })
                if matches!(sent.command, Command::Txn(_) | Command::Grant { .. }) => {}
            _ => {
                let detail = format!("{sent:?} gets {answer:?}");
                return Err(Violation::new("clients are refused for a reason", detail));
            }
        }
        Ok(())
    }

    /// Reads the copy of a host, which must have reached the state with the index `from`.
    fn read_etcd(&mut self, host: usize, from: usize) -> Result<(), Violation> {
        let Some(Ok(reader)) = self.hosts[host].store.as_ref().map(|store| store.etcd_reader()) else {
            return Ok(());
        };
        let (mut txn, model, has) = (self.draw_etcd().read(), &self.monitor.etcd, reader.revisions());
        self.trace.note(self.now, [32, host as u64, has.current as u64, 0], || {
            format!("h{host} reads {txn:?} at {has:?}")
        });
        let is_seen = |state: &&State| (state.revision, state.compacted) == (has.current, has.compacted);
        let Some(state) = model.states[from..].iter().find(is_seen) else {
            let detail = format!("h{host} has {has:?} after {:?}", model.states[from]);
            return Err(Violation::new("an etcd read shows what was there before it", detail));
        };
        let found = match (&txn.compares[..], &mut txn.success[..]) {
            ([], [Operation::Range(range)]) => {
                let found = reader.range(range, usize::MAX, None);
                // Outside of a transaction, a negative revision always means the present.
                range.revision = range.revision.max(0);
                let results = |found| vec![(has.current, OperationResult::Range(found))];
                found.map(|found| TxnResult { succeeded: true, results: results(found) })
            }
            _ => reader.txn(&txn, usize::MAX),
        };
        let expected = model.read(state, &txn).map_err(Failure::from);
        self.etcd.clients.checked_reads += 1;
        ensure(found == expected, "an etcd read shows the keys at its revision", || {
            format!("h{host} at {has:?} answers {txn:?} with {found:?}, expected {expected:?}")
        })
    }

    /// Checks the answers and the log at the end of the run. Returns the number of answers.
    pub(in crate::nodes) fn check_etcd(&mut self) -> Result<u64, Violation> {
        let Clients { history, checked_reads, .. } = &self.etcd.clients;
        Ok(checked_reads + check(&self.monitor.etcd, history, &self.plan.settings, &mut self.coverage)?)
    }
}

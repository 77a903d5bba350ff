//! Raises and tests the barrier, and checks what it promises.

use bytes::Bytes;
use keys::Timestamp;
use store::command::effects::Body;
use store::command::request::{Condition, Consistency, Read, Request, Response, Test, Write, WriteOutcome};

use super::check::ensure;
use super::history::{Done, Outcome, timestamp};
use super::model::Model;
use super::world::World;
use crate::kit::Violation;

/// What the clients know of the barrier.
#[derive(Debug, Default)]
pub struct Barrier {
    /// The highest one that was asked for.
    asked: u64,
    /// The timestamp of each linearizable read, with the barrier that its node would report.
    reported: Vec<(Timestamp, u64)>,
}

impl World {
    /// Replaces some requests by one that raises the barrier, and makes many writes test it.
    pub(super) fn use_barrier(&mut self, client: usize, request: &mut Request) {
        if !self.plan.has_barrier || self.healing.is_some() {
            return;
        }
        let rng = &mut self.rng.client;
        match request {
            Request::Read(_) if self.clients[client].transaction.is_none() && rng.per_mille(250) => {
                self.barrier.asked += 1;
                *request = Request::RaiseBarrier(self.barrier.asked);
            }
            Request::Write(write) if !write.operations.is_empty() && rng.coin() => {
                let key = Bytes::copy_from_slice(write.first_key());
                write.conditions.push(Condition { key, test: Test::BarrierAtMost(self.barrier.asked) });
            }
            _ => {}
        }
    }

    /// Notes the barrier of a node that responds to a request.
    pub(super) fn note_barrier(&mut self, host: usize, token: u64, response: &Response) {
        let request = self.waiting.get(&token).and_then(|client| self.clients[*client].request());
        if let Some(Request::Read(Read { consistency: Consistency::Linearizable, .. })) = request {
            self.barrier.reported.extend(
                timestamp(response).zip(self.hosts[host].store.as_ref().map(|store| store.barrier())),
            );
        }
    }
}

impl Barrier {
    /// Checks that whoever has found the barrier below a raise precedes all writes that were sent after that raise.
    pub fn check(&self, history: &[Done]) -> Result<(), Violation> {
        let written =
            Vec::from_iter(history.iter().filter_map(|done| match (&done.request, &done.outcome) {
                (
                    Request::Write(write),
                    Outcome::Answered(Response::Write(WriteOutcome::Written { timestamp, .. })),
                ) => Some((done.invoked, write, *timestamp)),
                _ => None,
            }));
        let tested =
            written.iter().filter_map(|(_, write, at)| Some((*at, limit(write.conditions.last()?)?)));
        let found = Vec::from_iter(tested.chain(self.reported.iter().copied()));
        for done in history {
            let (Request::RaiseBarrier(raised), Outcome::Answered(_)) = (&done.request, &done.outcome) else {
                continue;
            };
            let later = written.iter().filter(|(invoked, ..)| *invoked > done.returned);
            let Some(first) = later.map(|(.., at)| *at).min() else { continue };
            let late = found.iter().find(|(at, barrier)| barrier < raised && *at >= first);
            ensure(late.is_none(), "a lower barrier means an earlier timestamp", || {
                format!("{late:?} follows a write at {first:?}, which was sent after {done:?}")
            })?;
        }
        Ok(())
    }
}

fn limit(condition: &Condition) -> Option<u64> {
    if let Test::BarrierAtMost(limit) = condition.test { Some(limit) } else { None }
}

impl Model {
    /// Returns whether the condition with this index is on the barrier, and a command has raised that too far for it.
    pub fn is_barred(&self, write: &Write, index: u32) -> bool {
        write.conditions.get(index as usize).and_then(limit).is_some_and(|limit| {
            self.commands
                .values()
                .any(|effects| matches!(effects.body, Body::Barrier(raised) if raised > limit))
        })
    }
}

//! Finds the staged locks that are in the way of a request.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Bounds;
use storage::engine::Engine;

use super::{Evaluator, Lookup, RangeError, StateError, Wanted};
use crate::command::intent::{Check, Holder, Intent, KeySet, LockOwner, Mode, Stage};
use crate::command::request::{Operation, Request, Test, Write};
use crate::command::transaction::Keys;
use crate::mutant::{Mutant, planted};
use crate::range::Intents;

/// If more of a request's keys are near a holder's intents, all intents between them are resolved. Single keys would
/// leave removal markers that later searches have to pass.
const FEW_KEYS: usize = 256;

/// A holder that is in the way.
#[derive(Debug)]
pub(crate) struct Obstruction {
    pub(crate) owner: LockOwner,
    /// What has to be resolved once the owner has ended.
    pub(crate) wanted: Vec<Wanted>,
}

/// What a request needs of some keys.
pub(super) struct Need {
    pub(super) keys: Keys,
    pub(super) mode: Mode,
    /// Whether it asks if the key has a value. A staged put only leaves that open if there is none yet.
    asks_existence: bool,
}

impl Need {
    pub(super) fn of_key(key: &Bytes, mode: Mode) -> Self {
        Self { keys: Keys { start: key.clone(), end: None }, mode, asks_existence: false }
    }

    pub(super) fn of_lock(key: &Bytes, mode: Mode) -> Self {
        Self { asks_existence: true, ..Self::of_key(key, mode) }
    }

    fn is_in(&self, set: &KeySet) -> bool {
        if self.keys.end.is_some() {
            set.overlaps(&(&self.keys).into())
        } else {
            set.contains(&self.keys.start)
        }
    }
}

impl Operation {
    pub(super) fn need(&self) -> Need {
        let mode = match self {
            Operation::Put { .. } | Operation::PutWithTtl { .. } => Mode::NoKeyUpdate,
            Operation::Delete { .. } | Operation::DeleteRange { .. } => Mode::Update,
        };
        Need { keys: self.keys(), mode, asks_existence: false }
    }
}

fn needs_of_write(write: &Write) -> Vec<Need> {
    let tested = write.conditions.iter().filter(|condition| {
        !matches!(condition.test, Test::BarrierAtMost(_) | Test::Held(_))
            && !planted(Mutant::ConditionPassesIntents)
    });
    let tested = tested.map(|condition| {
        let asks_existence = condition.test == Test::Exists;
        Need {
            keys: condition.keys(),
            mode: if asks_existence { Mode::KeyShare } else { Mode::Share },
            asks_existence,
        }
    });
    let changed =
        write.operations.iter().filter(|_| !planted(Mutant::WritePassesIntents)).map(Operation::need);
    tested.chain(changed).collect()
}

/// Returns what a stage needs of its single keys.
pub(super) fn needs_of_keys(stage: &Stage) -> Vec<Need> {
    let keys = stage.keys.iter().map(|staged| {
        let least = match staged.check {
            Check::None | Check::Exists => Mode::KeyShare,
            Check::Unchanged | Check::Absent => Mode::Share,
        };
        Need {
            asks_existence: staged.check == Check::Exists,
            ..Need::of_key(&staged.key, staged.intent.mode().max(least))
        }
    });
    keys.collect()
}

fn needs_of_stage(stage: &Stage) -> Vec<Need> {
    let spans =
        stage.spans.iter().map(|span| Need { keys: span.into(), mode: Mode::Share, asks_existence: false });
    needs_of_keys(stage).into_iter().chain(spans).filter(|_| !planted(Mutant::StagePassesIntents)).collect()
}

/// A search for conflicting locks in the state that the log will lead to.
struct Search<'a, E: Engine> {
    intents: Intents<'a, E>,
    lookup: Lookup<'a, E>,
    /// How many more harmless intents it may pass in spans. Any further one counts as being in the way.
    budget: usize,
}

impl<E: Engine> Search<'_, E> {
    fn is_in_the_way(&mut self, holder: &Holder, need: &Need) -> Result<bool, StateError> {
        if need.mode.conflicts_with(Mode::Share)
            && need.is_in(&holder.spans)
            && !planted(Mutant::StagedSpansIgnored)
        {
            return Ok(true);
        }
        if !need.mode.conflicts_with(holder.strongest) && !(need.asks_existence && holder.has_changes()) {
            return Ok(false);
        }
        if need.keys.end.is_some() {
            let first = self.intents.walk(holder, &(&need.keys).into(), false, |_, found| {
                let passes = self.budget > 0 && !need.mode.conflicts_with(found.intent.mode());
                self.budget = self.budget.saturating_sub(1);
                if passes { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
            return Ok(first.is_some());
        }
        let Some(found) = self.intents.get(holder, &need.keys.start)? else { return Ok(false) };
        Ok(need.mode.conflicts_with(found.intent.mode())
            || need.asks_existence
                && matches!(found.intent, Intent::Put(_))
                && !self.lookup.exists(&need.keys.start)?)
    }

    fn first_in_the_way<'h>(
        &mut self,
        holders: impl Iterator<Item = &'h Holder>,
        needs: &[Need],
    ) -> Result<Option<&'h Holder>, StateError> {
        for holder in holders {
            for need in needs {
                if self.is_in_the_way(holder, need)? {
                    return Ok(Some(holder));
                }
            }
        }
        Ok(None)
    }
}

impl<E: Engine> Evaluator<'_, E> {
    fn search(&self) -> Search<'_, E> {
        Search {
            intents: Intents::with(self.engine, &self.overlay.intents),
            lookup: Lookup::new(self.state, self.overlay, self.engine, None),
            budget: self.limits.looked_at,
        }
    }

    /// Returns the first holder whose locks keep a request from being evaluated.
    pub(crate) fn obstruction(&self, request: &Request) -> Result<Option<Obstruction>, RangeError> {
        let (needs, own) = match request {
            Request::Stage(stage) => (needs_of_stage(stage), Some(&stage.owner)),
            Request::LockRows(request) if !planted(Mutant::GrantPassesIntents) => {
                (request.keys.iter().take(1).map(|(key, mode)| Need::of_lock(key, *mode)).collect(), None)
            }
            // A committed change has ended the lease.
            Request::KeepAlive(lease) if !planted(Mutant::KeepAliveIgnoresIntents) => {
                (vec![Need::of_key(&lease.key, Mode::Share)], None)
            }
            _ => (request.write().map(needs_of_write).unwrap_or_default(), None),
        };
        let mut search = self.search();
        let others = self.overlay.holders().iter().filter(|holder| Some(&holder.owner) != own);
        let Some(holder) = search.first_in_the_way(others, &needs)? else { return Ok(None) };
        // A retry gets the outcome of its first attempt, whatever has been locked since.
        if let Request::Write(write) = request
            && !matches!(self.new_record(write, &search.lookup), Ok(ControlFlow::Continue(_)))
        {
            return Ok(None);
        }
        let near = needs.iter().filter(|need| need.is_in(&holder.extents) || need.is_in(&holder.spans));
        let mut near: Vec<Bounds> = near.map(|need| (&need.keys).into()).collect();
        if near.len() > FEW_KEYS {
            near = Vec::from_iter(near.into_iter().reduce(|hull, keys| hull.hull(&keys)));
        }
        let wanted = near.into_iter().map(|keys| Wanted { keys, reverse: false }).collect();
        Ok(Some(Obstruction { owner: holder.owner.clone(), wanted }))
    }

    /// Returns whether a staged lock is in the way of a need.
    pub(super) fn has_intent_against(&self, need: Need) -> Result<bool, StateError> {
        Ok(self.search().first_in_the_way(self.overlay.holders().iter(), &[need])?.is_some())
    }

    /// Returns those of some keys that no lock keeps from being deleted.
    pub(crate) fn deletable(&self, keys: Vec<Bytes>) -> Result<Vec<Bytes>, RangeError> {
        let (mut search, mut free) = (self.search(), Vec::new());
        for key in keys {
            let need = Need::of_key(&key, Mode::Update);
            let is_locked = self.overlay.row_locks.blockers(&need.keys, need.mode, None).next().is_some();
            let holder = search.first_in_the_way(self.overlay.holders().iter(), &[need])?;
            free.extend((holder.is_none() && !is_locked).then_some(key));
        }
        Ok(free)
    }
}

//! The steps of a transaction, for its replay. Those of a long transaction spill.

use std::iter::{from_fn, once};
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};
use sql_spill::{Allowance, Position, Tape, Workspace};
use sql_types::Result;
use sql_types::datetime::Timestamp;
use sql_wire::Request;

use super::step::{Action, Step};
use super::{Portals, State};
use crate::stretch::Stretch;

/// How many steps a log has room for between transactions.
const SPARE_STEPS: usize = 64;
/// How many spilled steps a replay reads at once.
const PAGE_STEPS: usize = 64;

/// The first byte of a packed step.
const REQUEST: u8 = 0;
const READY: u8 = 1;
const CONFIRM: u8 = 2;

/// The steps of a transaction, and the state before the first.
pub(super) struct Log {
    pub start: Option<(State, Portals)>,
    steps: Vec<Step>,
    /// Whether the transaction cannot be replayed.
    is_abandoned: bool,
    workspace: Workspace,
    memory: Allowance,
    /// The start of the tape for the steps that did not fit into memory.
    tape: Option<Stretch>,
    /// The data of the first small `COPY`, whose tape later ones share.
    copied: Option<Stretch>,
}

/// Returns the first of some spilled steps, followed by a step for the rest.
pub(super) fn unfold(mut spilled: Stretch, time: Timestamp) -> Result<Vec<Step>> {
    let (mut position, mut steps, mut bytes) = (spilled.start(), Vec::new(), 0);
    while steps.len() < PAGE_STEPS
        && bytes < 1 << 20
        && let Some(packed) = spilled.read(&mut position)?
    {
        bytes += packed.len();
        steps.push(unpack(packed));
    }
    spilled.numbers.start = position.number();
    steps.extend((!spilled.numbers.is_empty()).then(|| repeated(Action::Spilled(spilled), time)));
    Ok(steps)
}

fn repeated(action: Action, time: Timestamp) -> Step {
    Step { action, time, is_repeated: true }
}

/// Returns the bytes for a step, unless it shares its contents with other steps or is rare.
fn pack(Step { action, time, .. }: &Step) -> Option<Bytes> {
    let mut out = time.0.to_be_bytes().to_vec();
    match action {
        Action::Request { request, precedes_sync } => {
            out.put_slice(&[REQUEST, (*precedes_sync).into(), request.kind().into()]);
            request.encode(&mut out)?;
        }
        Action::Ready { is_sync } => out.put_slice(&[READY, (*is_sync).into()]),
        Action::Confirm => out.put_slice(&[CONFIRM, 0]),
        _ => return None,
    }
    Some(out.into())
}

fn unpack(mut bytes: Bytes) -> Step {
    let (time, tag, flag) = (Timestamp(bytes.get_i64()), bytes.get_u8(), bytes.get_u8() == 1);
    let action = match tag {
        REQUEST => Action::Request {
            request: Arc::new(Request::decode(bytes.get_u8().into(), bytes)),
            precedes_sync: flag,
        },
        READY => Action::Ready { is_sync: flag },
        _ => Action::Confirm,
    };
    repeated(action, time)
}

impl Log {
    pub fn new(workspace: Workspace) -> Self {
        let (start, steps, is_abandoned, tape, copied) = Default::default();
        Self { start, steps, is_abandoned, memory: workspace.allowance(), workspace, tape, copied }
    }

    pub fn record(&mut self, step: &Step, state: &State, portals: &Portals) {
        if self.is_abandoned {
            return;
        }
        self.start.get_or_insert_with(|| (state.clone(), held_cursors(portals)));
        let body = if let Action::Request { request, .. } = &step.action { request.size() } else { 0 };
        if self.tape.is_none() && self.memory.try_grow(2 * size_of::<Step>() + body) {
            return self.steps.push(repeated(step.action.clone(), step.time));
        }
        // The transaction itself may well succeed. It only cannot be replayed.
        if self.spill(step, body).is_err() {
            self.abandon();
        }
    }

    fn spill(&mut self, step: &Step, body: usize) -> Result<()> {
        let tape = self.tape.get_or_insert_with(|| Stretch::all(Tape::new(self.workspace.clone())));
        let Some(packed) = pack(step) else {
            self.memory.grow(2 * size_of::<Step>() + body)?;
            self.steps.push(repeated(step.action.clone(), step.time));
            return Ok(());
        };
        let spilled = tape.append(once(Ok(packed)))?;
        match self.steps.last_mut().map(|last| &mut last.action) {
            Some(Action::Spilled(last)) if last.numbers.end == spilled.numbers.start => last.numbers.end += 1,
            _ => {
                self.memory.grow(2 * size_of::<Step>())?;
                self.steps.push(repeated(Action::Spilled(spilled), step.time));
            }
        }
        Ok(())
    }

    /// Keeps the data of a `COPY`. A finished tape never spills, so many small ones would use up the memory.
    pub fn keep(&mut self, pieces: Tape<Bytes>) -> Result<Stretch> {
        match &self.copied {
            _ if self.is_abandoned || pieces.has_spilled() => Ok(Stretch::all(pieces)),
            Some(first) => {
                let mut position = Position::default();
                first.append(from_fn(|| pieces.read(&mut position).transpose()))
            }
            None => Ok(self.copied.insert(Stretch::all(pieces)).clone()),
        }
    }

    /// Removes the last step, because others take its place.
    pub fn retract(&mut self) {
        if let Some(Step { action: Action::Spilled(last), .. }) = self.steps.last_mut()
            && last.numbers.end - last.numbers.start > 1
        {
            last.numbers.end -= 1;
        } else {
            self.steps.pop();
        }
    }

    /// Removes all steps for a replay, which records them again.
    pub fn take_steps(&mut self) -> impl DoubleEndedIterator<Item = Step> {
        self.tape = None;
        self.memory.clear();
        self.steps.drain(..)
    }

    pub fn abandon(&mut self) {
        self.clear();
        self.is_abandoned = true;
    }

    pub fn clear(&mut self) {
        drop(self.take_steps());
        self.steps.shrink_to(SPARE_STEPS);
        (self.start, self.copied, self.is_abandoned) = (None, None, false);
    }
}

pub(super) fn held_cursors(portals: &Portals) -> Portals {
    portals
        .iter()
        .filter_map(|(name, portal)| portal.copy_if_held().map(|copy| (name.clone(), copy)))
        .collect()
}

//! The work of the user ranges that several threads can share: evaluating requests, applying entries, and reading.
//!
//! ```text
//!                     ┌─► part: ranges 2 and 3 ─┐
//! inputs ─► a step ───┼─► part: ranges 5 and 8 ─┼─► the store acts on what has changed ─► one output
//!                     └─► part: ranges 9 and 12 ┘
//! ```
//!
//! During a step, a user range changes nothing but itself, its own data in the engine, and the outputs of its part. Everything
//! else stands still, including the system range. So they may take their turns in any order, or at the same time.
//!
//! Two entries reach into another range. A split writes the state of its child, which is only started after the step. A merge
//! reads that of its right half from one view, and the frozen half no longer changes anything that is taken over.

use raft::RangeId;
use storage::engine::Engine;
use storage::log_store::LogReader;

use crate::command::control::TimestampBlock;
use crate::replica::{Context, Now, Outbox, Replica, StoreFault};
use crate::store::Store;

/// The threads that can help with a step.
pub trait Workers<L, E> {
    /// Does any amount of the work. The store does the rest.
    fn help(&mut self, work: &mut Work<'_, L, E>);
}

/// Leaves all work to the calling thread.
#[derive(Clone, Copy, Debug)]
pub struct Alone;

impl<L, E> Workers<L, E> for Alone {
    fn help(&mut self, _: &mut Work<'_, L, E>) {}
}

/// What a user range does in a step.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Duty {
    /// Does the jobs of the timestamp requests up to this number, or refuses them if there is no block.
    UseBlock(u64, Option<TimestampBlock>),
    /// Carries out what its core requests.
    Serve,
}

/// What became of a [`Duty`].
#[derive(Debug)]
pub(crate) struct Done {
    pub(crate) range: RangeId,
    /// Whether the replica has nothing left to do.
    pub(crate) is_idle: Result<bool, StoreFault>,
    /// Whether there was room for its responses when it began.
    pub(crate) had_room: bool,
    /// Whether it has applied a split or a step of a merge.
    pub(crate) was_reshaped: bool,
}

#[derive(Debug)]
struct Task {
    replica: Box<Replica>,
    duty: Duty,
    done: Option<Done>,
}

/// The ranges of a step that have yet to take their turn, or a part of them.
#[derive(Debug)]
pub struct Work<'a, L, E> {
    context: &'a Context<'a, L, E>,
    tasks: &'a mut [Task],
    out: &'a mut Outbox,
}

impl<L: LogReader, E: Engine> Work<'_, L, E> {
    /// Returns how many ranges are left.
    #[must_use]
    pub fn ranges(&self) -> usize {
        self.tasks.len()
    }

    /// Returns whether these ranges have more reads than writes in progress.
    #[must_use]
    pub fn is_mostly_reading(&self) -> bool {
        let all = self.tasks.iter().map(|task| task.replica.reads_and_writes());
        let (reads, writes) = all.fold((0, 0), |(reads, writes), of| (reads + of.0, writes + of.1));
        reads > writes
    }

    /// Does the work of the next range. Returns `false` if none was left.
    pub fn do_next(&mut self) -> bool {
        let Some(task) = self.tasks.split_off_first_mut() else { return false };
        task.done = Some(task.duty.perform(&mut task.replica, self.context, self.out));
        true
    }

    /// Does all that is left.
    pub fn finish(&mut self) {
        while self.do_next() {}
    }

    /// Divides what is left into at most `parts`, which `run` may pass to different threads. It should begin with the
    /// first one, whose responses have waited longest. What it leaves undone is done afterwards.
    pub fn divide(&mut self, parts: usize, run: impl FnOnce(&mut [Work<'_, L, E>])) {
        let size = self.tasks.len().div_ceil(parts.max(1)).max(1);
        let chunks = std::mem::take(&mut self.tasks).chunks_mut(size);
        let mut outs: Vec<_> = (0..chunks.len()).map(|_| self.out.part()).collect();
        let mut parts: Vec<_> =
            chunks.zip(&mut outs).map(|(tasks, out)| Work { context: self.context, tasks, out }).collect();
        run(&mut parts);
        parts.iter_mut().for_each(Work::finish);
        outs.into_iter().for_each(|out| self.out.append(out));
    }
}

impl Duty {
    pub(crate) fn perform<L: LogReader, E: Engine>(
        self,
        replica: &mut Replica,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Done {
        let (range, epoch) = (replica.state().range(), replica.state().descriptor().epoch);
        let had_room = out.clients.response_bytes.has_room(context.settings);
        let is_idle = match self {
            Duty::UseBlock(last, block) => replica.answered(context, last, block, out).map(|()| false),
            Duty::Serve => replica.serve(context, out),
        };
        Done { range, is_idle, had_room, was_reshaped: replica.state().descriptor().epoch != epoch }
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Has user ranges do their duties in one step. Returns the results in the same order, for those that exist.
    pub(crate) fn work(
        &mut self,
        now: Now,
        duties: impl Iterator<Item = (RangeId, Duty)>,
        workers: &mut dyn Workers<L, E>,
    ) -> Vec<Done> {
        let lend = |(range, duty)| Some(Task { replica: self.replicas.lend(range)?, duty, done: None });
        let mut tasks: Vec<_> = duties.filter_map(lend).collect();
        let Some(first) = tasks.first() else { return Vec::new() };
        let mut out = std::mem::take(&mut self.outbox);
        let context = self.context(now, first.replica.state().range());
        let mut work = Work { context: &context, tasks: &mut tasks, out: &mut out };
        workers.help(&mut work);
        work.finish();
        self.outbox = out;
        let give_back = |Task { replica, done, .. }| {
            self.replicas.give_back(replica);
            done
        };
        tasks.into_iter().filter_map(give_back).collect()
    }
}

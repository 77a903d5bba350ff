//! The work of a user range's leader that needs a timestamp from the oracle. Each job gets one that was asked for after
//! the leadership began and after the job arrived. Jobs are done in the order of their timestamps, each at once: one
//! that has to wait for something else starts over. The exception are [local writes](super::prefetched).

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use keys::{KeyPosition, Timestamp};
use raft::RangeId;
use storage::engine::Engine;

use crate::command::control::{Fence, TimestampBlock, TimestampRequest};
use crate::command::effects::MergeStep;
use crate::command::intent::LockOwner;
use crate::command::request::{Call, Consistency, Operation, Query, Request, RequestError, Token};
use crate::mutant::{Mutant, planted};
use crate::range::RangeState;
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// Something that needs a timestamp.
#[derive(Debug)]
pub(in crate::replica) enum Job {
    Call(Call),
    /// The next entry that no client has asked for.
    Maintenance,
    /// A step of a merge, with what it was decided on.
    Merge(Fence, MergeStep),
    /// Dropping the commits that have no locks left.
    ForgetCommits,
    /// The entry for the keep-alives that wait by then.
    KeepAlives,
    /// Deleting the keys whose leases have run out by then.
    Expiry,
    /// Resolving the intents of an owner that are wanted by then.
    ResolveIntents(LockOwner),
}

impl Job {
    fn is_split(&self) -> bool {
        matches!(self, Job::Call(Call { request: Request::Split { .. }, .. }))
    }

    fn size(&self) -> usize {
        if let Job::Call(call) = self { call.request.size() } else { 0 }
    }
}

/// The jobs of one leadership.
#[derive(Debug, Default)]
pub(in crate::replica) struct Jobs {
    /// Waiting for the next timestamp request.
    queued: Vec<Job>,
    /// Waiting for a block of timestamps, the oldest request first.
    asked: VecDeque<Asked>,
    /// The number of the first request of this leadership.
    pub(super) first_request: Option<u64>,
    /// The size of the requests among the jobs.
    bytes: usize,
    has_split: bool,
    granted: Option<Timestamp>,
}

/// The jobs that were new in one timestamp request. The block of a later request serves them, too.
#[derive(Debug)]
struct Asked {
    request: u64,
    jobs: Vec<Job>,
    /// The keys that they write. Collected when the first get needs them.
    written: Option<Written>,
    /// Gets of such keys.
    gets: Vec<(Token, Query)>,
}

impl Asked {
    fn writes(&mut self, key: &Bytes, state: &RangeState) -> bool {
        let Written { keys, spans, expires } = self.written.get_or_insert_with(|| Written::by(&self.jobs));
        keys.contains(key)
            || spans.iter().any(|(start, end)| KeyPosition::At(key).is_within(start, end))
            || *expires && state.leases().contains_key(key)
    }
}

#[derive(Debug, Default)]
struct Written {
    keys: BTreeSet<Bytes>,
    spans: Vec<(Bytes, Bytes)>,
    /// Whether any lease may end.
    expires: bool,
}

impl Written {
    fn by(jobs: &[Job]) -> Self {
        let mut written = Self::default();
        for job in jobs {
            written.expires |= matches!(job, Job::Expiry);
            let Job::Call(Call { request: Request::Write(write), .. }) = job else { continue };
            for operation in &write.operations {
                match operation {
                    Operation::Put { key, .. }
                    | Operation::PutWithTtl { key, .. }
                    | Operation::Delete { key } => {
                        written.keys.insert(key.clone());
                    }
                    Operation::DeleteRange { start, end } => written.spans.push((start.clone(), end.clone())),
                }
            }
        }
        written
    }
}

impl Jobs {
    pub(super) fn is_empty(&self) -> bool {
        self.queued.is_empty() && self.asked.is_empty()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn has_split(&self) -> bool {
        self.has_split
    }

    /// Lets a get wait if a write to its key has asked for a timestamp. That timestamp may be below one that the client
    /// has already seen in another range. Returns whether the get waits.
    pub(super) fn hold_get(&mut self, token: Token, key: &Bytes, state: &RangeState) -> bool {
        if planted(Mutant::GetMissesAsked) {
            return false;
        }
        let requests = if planted(Mutant::GetWaitsForOldest) { 1 } else { usize::MAX };
        for asked in self.asked.iter_mut().take(requests).rev() {
            if asked.writes(key, state) {
                asked.gets.push((token, Query::Get { key: key.clone() }));
                return true;
            }
        }
        false
    }

    /// Returns the timestamp of the job that is being done.
    pub(super) fn granted(&self) -> Option<Timestamp> {
        self.granted
    }

    /// Queues a job for the next timestamp request. Returns whether it is the first.
    fn push(&mut self, job: Job) -> bool {
        self.has_split |= job.is_split();
        self.bytes += job.size();
        self.queued.push(job);
        self.queued.len() == 1
    }

    /// Removes at most `most` jobs that have not asked for a timestamp yet, and are `wanted`.
    pub(super) fn take_queued(&mut self, most: usize, wanted: impl Fn(&Job) -> bool) -> Vec<Job> {
        let jobs: Vec<_> = self.queued.extract_if(.., |job| wanted(job)).take(most).collect();
        self.bytes -= jobs.iter().map(Job::size).sum::<usize>();
        jobs
    }

    fn ask(&mut self, request: &mut TimestampRequest) {
        let jobs = std::mem::take(&mut self.queued);
        if jobs.is_empty() {
            return;
        }
        for job in &jobs {
            request.timestamps += 1;
            request.ranges += u32::from(job.is_split());
        }
        self.first_request.get_or_insert(request.id.number);
        self.asked.push_back(Asked { request: request.id.number, jobs, written: None, gets: Vec::new() });
    }

    /// Removes the jobs of the timestamp requests up to `last`, in the order in which to do them, and the gets that
    /// waited for them.
    fn take_asked(&mut self, last: u64) -> (Vec<Job>, Vec<(Token, Query)>) {
        let (mut jobs, mut gets) = (Vec::new(), Vec::new());
        while let Some(mut asked) = self.asked.pop_front_if(|asked| asked.request <= last) {
            if jobs.is_empty() {
                jobs = asked.jobs;
            } else {
                jobs.append(&mut asked.jobs);
            }
            gets.append(&mut asked.gets);
        }
        if planted(Mutant::AskedBeforeArrival) && !self.has_split {
            jobs.iter_mut().zip(&mut self.queued).for_each(|(early, late)| std::mem::swap(early, late));
        }
        if self.has_split {
            // Whatever came after a split would have to wait for it.
            jobs.sort_by_key(Job::is_split);
            self.has_split =
                self.asked.iter().flat_map(|asked| &asked.jobs).chain(&self.queued).any(Job::is_split);
        }
        self.bytes -= jobs.iter().map(Job::size).sum::<usize>();
        (jobs, gets)
    }

    /// Returns all requests to the router at the end of the leadership.
    pub(super) fn step_down(mut self, out: &mut Outbox) {
        let (asked, gets) = self.take_asked(u64::MAX);
        for job in asked.into_iter().chain(self.queued) {
            if let Job::Call(call) = job {
                out.router.returned.push(call);
            }
        }
        out.router
            .returned
            .extend(gets.into_iter().map(|(token, query)| Call::read(token, query, Consistency::Latest)));
    }
}

impl Replica {
    pub(super) fn jobs(&mut self) -> Option<&mut Jobs> {
        self.leadership.as_mut()?.timestamps.jobs_mut()
    }

    /// Queues a job for the next timestamp request, or refuses it if this replica is not ready to lead.
    pub(in crate::replica) fn queue(&mut self, job: Job, out: &mut Outbox) {
        let is_ready = self.is_ready_to_lead();
        let Some(jobs) = self.jobs().filter(|_| is_ready) else {
            return self.refuse_job(job, self.not_ready(), out);
        };
        if jobs.push(job) {
            out.need_timestamps.push(self.state.range());
        }
    }

    fn refuse_job(&mut self, job: Job, error: RequestError, out: &mut Outbox) {
        match job {
            Job::Call(call) => self.pending.refuse(call.token, error, out),
            Job::KeepAlives => self.refuse_keep_alives(&error, out),
            Job::Expiry => self.expiry_dequeued(),
            Job::ResolveIntents(owner) => drop(self.resolution_dequeued(&owner)),
            Job::Maintenance | Job::Merge(..) | Job::ForgetCommits => {}
        }
    }

    /// Adds the queued jobs to a timestamp request that has not been sent yet.
    pub(crate) fn ask(&mut self, request: &mut TimestampRequest) {
        if let Some(jobs) = self.jobs() {
            jobs.ask(request);
        }
    }

    /// Does the jobs of the timestamp requests up to `last` with this range's part of the block. Refuses them if there
    /// is none.
    pub(crate) fn answered<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        last: u64,
        mut block: Option<TimestampBlock>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.follow_role(context, out);
        let Some(jobs) = self.jobs() else { return Ok(()) };
        let (asked, gets) = jobs.take_asked(last);
        for job in asked {
            let Some(block) = &mut block else {
                self.refuse_job(job, RequestError::NoLeader, out);
                continue;
            };
            let own = *block;
            block.timestamp = block.timestamp.next();
            block.range = RangeId(block.range.0.saturating_add(job.is_split().into()));
            self.do_job(context, job, own, out)?;
        }
        gets.into_iter().try_for_each(|(token, query)| {
            self.read_when_confirmed(context, token, query, Consistency::Latest, out)
        })
    }

    pub(super) fn do_job<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        job: Job,
        block: TimestampBlock,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        // A second guard, in case the oracle is broken: nothing is proposed below an earlier entry or read.
        let is_unguarded = planted(Mutant::OldGrantUsed) || planted(Mutant::PrefetchedBelowRead);
        let is_fresh = self.overlay().is_some_and(|overlay| block.timestamp > overlay.timestamp())
            && (block.timestamp > context.issued || is_unguarded);
        let Some(jobs) = self.jobs().filter(|_| is_fresh) else {
            let what = "the clock of the cluster is behind this range";
            self.refuse_job(job, RequestError::Busy { what, delay_millis: SHORT_MILLIS }, out);
            return Ok(());
        };
        jobs.granted = Some(block.timestamp);
        match job {
            Job::Call(call) => self.execute(context, call, Some(block), out)?,
            Job::Maintenance => {
                let entry = self.next_maintenance(context)?;
                self.propose_unasked(context, |_, _| Ok(entry))?;
            }
            Job::ForgetCommits => self.forget_commits(context)?,
            Job::KeepAlives => self.renew_leases(context, out)?,
            Job::Expiry => self.expire_leases(context, out)?,
            Job::ResolveIntents(owner) => self.resolve_wanted(context, &owner, out)?,
            Job::Merge(fence, step) => self.take_merge_step(context, fence, step)?,
        }
        if let Some(jobs) = self.jobs() {
            jobs.granted = None;
        }
        Ok(())
    }
}

//! The work of a child's leader that needs a timestamp from the clock. Each job gets one that was asked for after the
//! leader took office and after the job arrived. Jobs are done in the order of their timestamps, each at once: one that
//! has to wait for something else starts over.

use std::collections::BTreeSet;

use bytes::Bytes;
use raft::RangeId;

use super::Replica;
use super::error::{SHORT_MILLIS, StoreFault};
use super::host::{Gathered, Host};
use crate::canary::{Canary, planted};
use crate::effects::MergeStep;
use crate::engine::Engine;
use crate::note::{Fence, Grant, Question};
use crate::request::{Call, Consistency, Operation, Place, Query, Request, RequestError, Token};

/// Something that needs a timestamp.
#[derive(Debug)]
pub(super) enum Job {
    Call(Call),
    /// The next entry that no client has asked for.
    Upkeep,
    /// A step of a merge, with what it was decided on.
    Merge(Fence, MergeStep),
    /// Dropping the commits that have no locks left.
    ForgetCommits,
}

impl Job {
    fn is_split(&self) -> bool {
        matches!(self, Job::Call(Call { request: Request::Split { .. }, .. }))
    }
}

/// The jobs of one leadership.
#[derive(Debug, Default)]
pub(super) struct Jobs {
    /// Waiting for the next question.
    queued: Vec<Job>,
    /// Waiting for the grant.
    asked: Vec<Job>,
    /// The keys that these write. Collected when the first get needs them.
    written: Option<Written>,
    /// Gets of such keys.
    gets: Vec<(Token, Query)>,
    has_split: bool,
}

#[derive(Debug, Default)]
struct Written {
    keys: BTreeSet<Bytes>,
    spans: Vec<(Bytes, Bytes)>,
}

impl Written {
    fn by(jobs: &[Job]) -> Self {
        let mut written = Self::default();
        for job in jobs {
            let Job::Call(Call { request: Request::Write(write), .. }) = job else { continue };
            for operation in &write.operations {
                match operation {
                    Operation::Put { key, .. } | Operation::Delete { key } => {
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

    pub(super) fn has_split(&self) -> bool {
        self.has_split
    }

    /// Lets a get wait if a write to its key has asked for a timestamp. That timestamp may be below one that the client
    /// has already seen in another range. Returns whether the get waits.
    pub(super) fn hold_get(&mut self, token: Token, key: &Bytes) -> bool {
        if self.asked.is_empty() || planted(Canary::GetMissesAsked) {
            return false;
        }
        let Written { keys, spans } = self.written.get_or_insert_with(|| Written::by(&self.asked));
        let waits =
            keys.contains(key) || spans.iter().any(|(start, end)| Place::At(key).is_within(start, end));
        if waits {
            self.gets.push((token, Query::Get { key: key.clone() }));
        }
        waits
    }

    /// Returns all requests to the router at the end of the leadership.
    pub(super) fn abandon(&mut self, out: &mut Gathered) {
        let Self { queued, asked, gets, .. } = std::mem::take(self);
        for job in asked.into_iter().chain(queued) {
            if let Job::Call(call) = job {
                out.returned.push(call);
            }
        }
        out.returned
            .extend(gets.into_iter().map(|(token, query)| Call::read(token, query, Consistency::Latest)));
    }
}

impl Replica {
    /// Queues a job for the next question, or refuses it if this replica is not ready to lead.
    pub(super) fn queue(&mut self, job: Job, out: &mut Gathered) {
        let Some(leadership) = self.leadership.as_mut().filter(|of| of.overlay.is_some()) else {
            return self.refuse_job(job, self.not_ready(), out);
        };
        let jobs = &mut leadership.jobs;
        if jobs.queued.is_empty() {
            out.asking.push(self.state.range());
        }
        jobs.has_split |= job.is_split();
        jobs.queued.push(job);
    }

    fn refuse_job(&mut self, job: Job, error: RequestError, out: &mut Gathered) {
        if let Job::Call(call) = job {
            self.surveys.take_finished(call.token);
            out.refuse(call.token, error);
        }
    }

    /// Adds the queued jobs to a question that has not been sent yet.
    pub(crate) fn ask(&mut self, question: &mut Question) {
        let Some(leadership) = &mut self.leadership else { return };
        let jobs = &mut leadership.jobs;
        jobs.asked = std::mem::take(&mut jobs.queued);
        for job in &jobs.asked {
            question.timestamps += 1;
            question.ranges += u32::from(job.is_split());
        }
    }

    /// Does the jobs of the last question with this range's part of the grant. Refuses them if there is none.
    pub(crate) fn answered<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        mut grant: Option<Grant>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        self.follow_role(host, out);
        let Some(leadership) = &mut self.leadership else { return Ok(()) };
        let jobs = &mut leadership.jobs;
        let (mut asked, gets) = (std::mem::take(&mut jobs.asked), std::mem::take(&mut jobs.gets));
        if planted(Canary::AskedBeforeArrival) && !jobs.has_split {
            asked.iter_mut().zip(&mut jobs.queued).for_each(|(early, late)| std::mem::swap(early, late));
        }
        if jobs.has_split {
            // Whatever came after a split would have to wait for it.
            asked.sort_by_key(Job::is_split);
        }
        jobs.written = None;
        jobs.has_split = jobs.has_split && jobs.queued.iter().any(Job::is_split);
        for job in asked {
            let Some(grant) = &mut grant else {
                self.refuse_job(job, RequestError::NoLeader, out);
                continue;
            };
            let own = *grant;
            grant.timestamp = grant.timestamp.next();
            grant.range = RangeId(grant.range.0.saturating_add(job.is_split().into()));
            self.do_job(host, job, own, out)?;
        }
        gets.into_iter()
            .try_for_each(|(token, query)| self.read_in_office(host, token, query, Consistency::Latest, out))
    }

    fn do_job<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        job: Job,
        grant: Grant,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        // A second guard, in case the clock is broken: nothing is proposed below an earlier entry or read.
        let is_fresh =
            self.overlay().is_some_and(|overlay| grant.timestamp > overlay.timestamp().max(host.issued));
        let Some(leadership) = self.leadership.as_mut().filter(|_| is_fresh) else {
            let what = "the clock of the cluster is behind this range";
            self.refuse_job(job, RequestError::Busy { what, delay_millis: SHORT_MILLIS }, out);
            return Ok(());
        };
        leadership.granted = Some(grant.timestamp);
        match job {
            Job::Call(call) => self.execute(host, call, Some(grant), out)?,
            Job::Upkeep => {
                let entry = self.next_upkeep(host)?;
                self.propose_unasked(host, |_, _| Ok(entry))?;
            }
            Job::ForgetCommits => self.forget_commits(host)?,
            Job::Merge(fence, step) => self.take_merge_step(host, fence, step)?,
        }
        if let Some(leadership) = &mut self.leadership {
            leadership.granted = None;
        }
        Ok(())
    }
}

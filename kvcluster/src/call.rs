//! Makes calls: one attempt after another, until the call succeeds, is refused or runs out of time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Response;
use proto::v1::{Attempt, CloseSessionRequest, OpenSessionRequest, SettleRequest, WriteResponse};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use crate::backoff::{Backoff, Failures};
use crate::budget::Budget;
use crate::error::Error;
use crate::lane::{Lane, Lanes};
use crate::link::Link;
use crate::query::ReadFrom;
use crate::router::Router;
use crate::session::{Full, Sessions, Ticket};
use crate::settle::in_form_of;
use crate::target::{Target, outcome_key};
use crate::timeout::Timeout;
use crate::verdict::{End, Kind, Step, Trial};

/// The state that all clones of a client share.
#[derive(Debug)]
pub(crate) struct Core {
    pub discovery: JoinHandle<()>,
    pub routing: JoinHandle<()>,
    pub router: Arc<Router>,
    pub sessions: Sessions,
    pub budgets: Lanes<Budget>,
    /// Limits the attempts for keys without a leader. They take long, and would otherwise fill the links.
    pub leaderless: Semaphore,
    pub attempt_timeout: Timeout,
    pub backoff: Backoff,
    /// The shorter pauses while there is no leader, which a new one usually ends within a moment.
    pub election_backoff: Option<Backoff>,
}

/// One part in this many of a write's time, but at most the timeout of an attempt, is reserved for settling the write.
const SETTLING_PART: u32 = 5;

impl Drop for Core {
    /// Closes the sessions in the background. Those that are left open expire by themselves.
    fn drop(&mut self) {
        self.discovery.abort();
        self.routing.abort();
        let sessions = self.sessions.take_idle();
        if let Ok(runtime) = Handle::try_current()
            && !sessions.is_empty()
        {
            runtime.spawn(close(self.router.clone(), sessions, self.attempt_timeout()));
        }
    }
}

/// Closes sessions, with one attempt for each.
async fn close(router: Arc<Router>, sessions: Vec<u64>, timeout: Duration) {
    let now = Instant::now();
    let link = router.route(ReadFrom::Leader, None, now);
    let closing = sessions.into_iter().map(|session| {
        let request = CloseSessionRequest { session, keyspace: String::new() };
        link.attempt(Request::CloseSession(request), now, now + timeout)
    });
    join_all(closing).await;
}

impl Core {
    /// Returns the timeout of an attempt at the current distances.
    pub(crate) fn attempt_timeout(&self) -> Duration {
        self.router.length(self.attempt_timeout)
    }

    /// Makes a call that may be executed any number of times.
    pub(crate) async fn repeatable(
        &self,
        request: Request,
        to: ReadFrom,
        deadline: Instant,
    ) -> Result<Response, Error> {
        let mut attempts = Attempts::new(self, &request, Kind::Repeatable, to, deadline);
        self.budgets[attempts.lane].call();
        loop {
            if let Next::Done(response) = attempts.next(self, request.clone()).await? {
                return Ok(response);
            }
        }
    }

    /// Makes a write, which takes effect at most once. If it is left unsettled, [`Error::CommitUnknown`] names it.
    pub(crate) async fn write(&self, mut request: Request, deadline: Instant) -> Result<Response, Error> {
        let mut attempts = Attempts::new(self, &request, Kind::Write, ReadFrom::Leader, deadline);
        self.budgets[attempts.lane].call();
        let mut ticket = self.ticket(attempts.lane, deadline).await?;
        loop {
            set_attempt(&mut request, ticket.attempt(attempts.trial.unknown()));
            let error = match attempts.next(self, request.clone()).await {
                Ok(Next::Done(response)) => return Ok(response),
                Ok(Next::Again) => continue,
                Ok(Next::NewSession) => {
                    self.sessions.expired(ticket.session());
                    ticket = self.ticket(attempts.lane, deadline).await?;
                    continue;
                }
                Err(error) => error,
            };
            if !error.outcome_unknown() {
                return Err(error);
            }
            let key = outcome_key(&request);
            match self.settle(ticket.attempt(true), key.clone(), attempts.avoid.take(), deadline).await {
                Ok(Some(response)) => return Ok(in_form_of(&request, response)),
                Ok(None) => return Err(attempts.trial.definite()),
                Err(gone @ (Error::SessionExpired | Error::AlreadyAcknowledged)) => return Err(gone),
                // If this client has got another name meanwhile, its session only looks as if it had ended.
                Err(Error::Denied { message }) => {
                    return Err(Error::CommitUnknown { write: ticket.leave_unsettled(key), message });
                }
                Err(_) => {
                    let write = ticket.leave_unsettled(key);
                    let Error::OutcomeUnknown { message } = error else { return Err(error) };
                    return Err(Error::CommitUnknown { write, message });
                }
            }
        }
    }

    /// Asks what became of a write. Returns its response, or `None` if it was not done and never will be.
    pub(crate) async fn settle(
        &self,
        attempt: Attempt,
        key: Bytes,
        avoid: Option<Arc<Link>>,
        deadline: Instant,
    ) -> Result<Option<WriteResponse>, Error> {
        let request = Request::Settle(SettleRequest { attempt: Some(attempt), key, keyspace: String::new() });
        let mut attempts = Attempts::new(self, &request, Kind::Repeatable, ReadFrom::Leader, deadline);
        // Leaves time to ask another node.
        let left = deadline.saturating_duration_since(Instant::now());
        (attempts.avoid, attempts.timeout) = (avoid, attempts.timeout.min(left / 3));
        loop {
            match attempts.next(self, request.clone()).await? {
                Next::Done(Response::Settle(settled)) => return Ok(settled.answer),
                Next::Done(other) => return Err(mismatch(&other)),
                Next::Again | Next::NewSession => {}
            }
        }
    }

    /// Closes all sessions without a write in progress.
    pub(crate) async fn close_sessions(&self) {
        close(self.router.clone(), self.sessions.take_idle(), self.attempt_timeout()).await;
    }

    /// Returns a number for a write, from a session with room. Opens a session if there is none.
    async fn ticket(&self, lane: Lane, deadline: Instant) -> Result<Ticket<'_>, Error> {
        loop {
            match self.sessions.take(lane, Instant::now()) {
                Ok(ticket) => return Ok(ticket),
                Err(Full::Open) => {
                    let opening = self.sessions.opening.acquire();
                    let _one = tokio::time::timeout_at(deadline.into(), opening)
                        .await
                        .map_err(|_| Error::DeadlineExceeded)?;
                    // Another task may have opened a session in the meantime.
                    match self.sessions.take(lane, Instant::now()) {
                        Ok(ticket) => return Ok(ticket),
                        Err(Full::Open) => self.open_session(deadline).await?,
                        Err(Full::Wait) => {}
                    }
                }
                Err(Full::Wait) => {
                    tokio::time::timeout_at(deadline.into(), self.sessions.capacity[lane].notified())
                        .await
                        .map_err(|_| Error::Busy { retry_after: Duration::ZERO })?;
                    // There may be room for other waiting tasks, too.
                    if let Ok(ticket) = self.sessions.take(lane, Instant::now()) {
                        self.sessions.capacity[lane].notify_one();
                        return Ok(ticket);
                    }
                }
            }
        }
    }

    async fn attempt_leaderless(&self, link: &Link, request: Request, until: Instant) -> End {
        match tokio::time::timeout_at(until.into(), self.leaderless.acquire()).await {
            Ok(_permit) => link.attempt(request, Instant::now(), until).await,
            Err(_) => End::NotSent(Error::NoLeader),
        }
    }

    async fn open_session(&self, deadline: Instant) -> Result<(), Error> {
        let request = Request::OpenSession(OpenSessionRequest::default());
        match self.repeatable(request, ReadFrom::Leader, deadline).await? {
            Response::OpenSession(opened) => {
                let expires_after = Duration::from_millis(opened.expires_after_millis);
                self.sessions.opened(opened.session, expires_after, Instant::now());
                Ok(())
            }
            other => Err(mismatch(&other)),
        }
    }
}

/// The attempts of one call.
struct Attempts {
    trial: Trial,
    to: ReadFrom,
    lane: Lane,
    deadline: Instant,
    /// From this time on, a write with an unknown outcome is settled instead of retried.
    settle_from: Instant,
    /// The timeout of the next attempt. It doubles after each timeout, because the response may just take longer.
    timeout: Duration,
    failures: Failures,
    /// When an attempt first found no leader.
    leaderless_since: Option<Instant>,
    /// The node where the last attempt failed.
    avoid: Option<Arc<Link>>,
    /// Why the last attempt failed, which says more than that the deadline has expired.
    reason: Option<Error>,
}

enum Next {
    Done(Response),
    Again,
    NewSession,
}

impl Attempts {
    fn new(core: &Core, request: &Request, kind: Kind, to: ReadFrom, deadline: Instant) -> Self {
        let timeout = core.attempt_timeout();
        let now = Instant::now();
        let left = deadline.saturating_duration_since(now);
        let settling = match kind {
            Kind::Write => (left / SETTLING_PART).min(timeout),
            Kind::Repeatable => Duration::ZERO,
        };
        Self {
            trial: Trial::new(kind),
            to,
            lane: core.router.lane(Target::of(request), now),
            deadline,
            settle_from: deadline - settling,
            timeout,
            failures: Failures::default(),
            leaderless_since: None,
            avoid: None,
            reason: None,
        }
    }

    /// Returns the time after which no further attempt is made.
    fn end(&self) -> Instant {
        if self.trial.unknown() { self.settle_from } else { self.deadline }
    }

    /// Returns how long an attempt that begins now may take. It leaves time for settling.
    fn time_for_attempt(&self, now: Instant) -> Duration {
        match self.settle_from.checked_duration_since(now) {
            Some(left) if !left.is_zero() => left,
            _ => (self.deadline - now) * (SETTLING_PART - 1) / SETTLING_PART,
        }
    }

    /// Makes one attempt, and pauses after it if there will be another.
    async fn next(&mut self, core: &Core, request: Request) -> Result<Next, Error> {
        let now = Instant::now();
        if now >= self.end() {
            let error = self.reason.take().unwrap_or(Error::DeadlineExceeded);
            return Err(self.trial.in_doubt(error));
        }
        if self.failures != Failures::default() {
            self.lane = core.router.lane(Target::of(&request), now);
        }
        let link = core.router.route_in(self.lane, self.to, self.avoid.as_ref(), now);
        let queued = match core.attempt_timeout {
            Timeout::Growing(_) => link.queue(&request),
            Timeout::Set(_) => None,
        };
        let sending = queued.as_ref().map_or(Duration::ZERO, |queued| queued.time);
        let until = now + self.timeout.saturating_add(sending).min(self.time_for_attempt(now));
        let end = match self.lane {
            // The box keeps this rare case from making the future of every call larger.
            Lane::Leaderless => Box::pin(core.attempt_leaderless(&link, request, until)).await,
            Lane::Cluster | Lane::Member(_) => link.attempt(request, now, until).await,
        };
        drop(queued);
        let overloaded = matches!(end, End::Refused(Error::Busy { .. }));
        let is_leaderless = end.is_leaderless();
        if matches!(end, End::TimedOut | End::Refused(Error::DeadlineExceeded)) {
            self.timeout = self.timeout.saturating_mul(2);
        }
        if let End::Refused(Error::NotLeader { address, .. }) = &end
            && !address.is_empty()
        {
            core.router.redirected(address);
        }
        let again = match self.trial.judge(end) {
            Step::Done(response) => return Ok(Next::Done(response)),
            Step::Fail(error) => return Err(error),
            Step::NewSession => return Ok(Next::NewSession),
            Step::Again(again) => again,
        };
        // A busy node is still the right one to ask.
        self.avoid = (!overloaded).then_some(link);
        if !overloaded {
            core.router.doubt.notify_one();
            core.router.old_routes.notify_one();
        }
        let now = Instant::now();
        let left = self.end().saturating_duration_since(now);
        let is_electing =
            is_leaderless && now < *self.leaderless_since.get_or_insert(now) + core.attempt_timeout();
        let (backoff, failures) =
            self.failures.count(core.backoff, core.election_backoff.filter(|_| is_electing));
        let pause = backoff.pause_within(failures, left).map(|pause| pause.max(again.after));
        let Some(pause) = pause.filter(|pause| *pause < left) else {
            return Err(again.error);
        };
        if again.costly && !core.budgets[self.lane].repeat(now) {
            return Err(again.error);
        }
        self.reason = Some(again.error);
        tokio::time::sleep(pause).await;
        Ok(Next::Again)
    }
}

fn set_attempt(request: &mut Request, attempt: Attempt) {
    let target = match request {
        Request::Put(put) => &mut put.attempt,
        Request::ConditionalPut(put) => &mut put.attempt,
        Request::Delete(delete) => &mut delete.attempt,
        Request::DeleteRange(delete) => &mut delete.attempt,
        Request::Write(write) => &mut write.attempt,
        Request::Get(_)
        | Request::Scan(_)
        | Request::Changes(_)
        | Request::KeepAlive(_)
        | Request::Settle(_)
        | Request::OpenSession(_)
        | Request::CloseSession(_)
        | Request::Begin(_)
        | Request::Claim(_)
        | Request::ReleaseClaims(_)
        | Request::RaiseBarrier(_)
        | Request::Stage(_)
        | Request::Resolve(_)
        | Request::LockRows(_)
        | Request::RenewLocks(_)
        | Request::UnlockRows(_)
        | Request::Etcd(_)
        | Request::Hold(_)
        | Request::ReleaseHold(_) => return,
    };
    *target = Some(attempt);
}

/// Returns the error for a response that does not match the request.
pub(crate) fn mismatch(response: &Response) -> Error {
    let name = format!("{response:?}");
    let name = name.split('(').next().unwrap_or_default();
    Error::OutcomeUnknown { message: format!("the node sent a {name} response to another kind of request") }
}

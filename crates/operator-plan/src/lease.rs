//! Decides which operator may act, from the Lease and a local monotonic clock.

use std::time::Duration;

/// The durations of the election. The holder stops acting after `renew_deadline`, before another process may take over
/// after `duration`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing {
    /// Time without a renewal after which another process may take the lease.
    pub duration: Duration,
    /// Time for which the holder may act, from the start of its last successful renewal.
    pub renew_deadline: Duration,
    /// Timeout of an attempt to take or renew the lease.
    pub attempt: Duration,
    /// Pause between two attempts.
    pub retry: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        let [duration, renew_deadline, attempt, retry] = [15, 10, 3, 2].map(Duration::from_secs);
        Self { duration, renew_deadline, attempt, retry }
    }
}

/// A Lease, as read from the API server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lease {
    /// The process that holds it, if any.
    pub holder: Option<String>,
    /// How long a renewal is valid, according to the holder.
    pub duration: Duration,
    /// A value that changes with every renewal.
    pub mark: String,
}

/// What to do with the Lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Claiming {
    /// Write this process into it, provided that it has not changed since it was read.
    Take,
    /// Write a new mark into it, under the same condition.
    Renew,
    /// Do nothing, because another process holds it.
    Wait,
}

/// A process that competes for the lease.
#[derive(Debug)]
pub struct Candidate {
    identity: String,
    /// The Lease as last read, and when it was first read in this state.
    seen: Option<(Lease, Duration)>,
}

impl Candidate {
    /// Creates a candidate. `identity` must be unique to this process.
    #[must_use]
    pub fn new(identity: String) -> Self {
        Self { identity, seen: None }
    }

    /// Returns the identity of the process.
    #[must_use]
    pub fn identity(&self) -> &str {
        &self.identity
    }

    /// Decides what to do with the Lease, or with `None` if it does not exist yet. This never compares the clocks of
    /// two machines: a lease has expired once this process has seen it unchanged for its whole duration.
    pub fn decide(&mut self, lease: Option<&Lease>, now: Duration) -> Claiming {
        let Some(lease) = lease else { return Claiming::Take };
        if lease.holder.as_ref() == Some(&self.identity) {
            self.seen = None;
            return Claiming::Renew;
        }
        let since = match &self.seen {
            Some((seen, since)) if seen == lease => *since,
            _ => now,
        };
        self.seen = Some((lease.clone(), since));
        let is_free = lease.holder.as_deref().is_none_or(str::is_empty);
        let is_expired = now.saturating_sub(since) >= lease.duration;
        if is_free || is_expired { Claiming::Take } else { Claiming::Wait }
    }
}

//! Where a leader gets its timestamps.
//!
//! ```text
//!   local       from the clocks of the voters; in the system range, this is the timestamp oracle of the cluster
//!   jobs        from that oracle: the work of a user range that waits for a timestamp
//!   prefetched  from that oracle, but ahead of time: for local writes
//! ```

mod jobs;
mod local;
mod prefetched;

use bytes::Bytes;
use raft::{Configuration, Entry};

pub(super) use self::jobs::Job;
use self::jobs::Jobs;
use self::local::Oracle;
pub(crate) use self::prefetched::Prefetched;
use keys::Timestamp;

use super::{Context, Outbox};
use crate::command::effects::Ceiling;
use crate::command::request::Token;
use crate::range::{RangeKind, RangeState};
use crate::types::Earliest;

/// The source of the timestamps of one leadership.
#[derive(Debug)]
pub(super) enum Timestamps {
    /// The leader makes its own.
    Local(Oracle),
    /// The oracle grants one for each job.
    Granted(Jobs),
}

impl Timestamps {
    pub(super) fn new(state: &RangeState) -> Self {
        match state.kind() {
            RangeKind::Unsplit | RangeKind::System => Self::Local(Oracle::after(state.ceiling())),
            RangeKind::User => Self::Granted(Jobs::default()),
        }
    }

    /// Notes that the entries of all earlier leaders are applied, and have left this ceiling.
    pub(super) fn caught_up(&mut self, ceiling: Ceiling) {
        match self {
            Self::Local(oracle) => oracle.restart_after(ceiling),
            Self::Granted(_) => {}
        }
    }

    /// Notes that entries were applied.
    pub(super) fn applied(&mut self, entries: &[Entry]) {
        self.oracle_mut().into_iter().for_each(|oracle| oracle.applied(entries));
    }

    /// Returns the lowest timestamp for the next entry.
    pub(super) fn earliest<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        configuration: &Configuration,
    ) -> Earliest {
        match self {
            Self::Local(oracle) => oracle.earliest(context, configuration),
            // Without a timestamp, the leader only evaluates to see whether there is anything to do.
            Self::Granted(jobs) => Earliest(jobs.granted().unwrap_or_default()),
        }
    }

    /// Returns the timestamp that the oracle has granted for the job that is being done.
    pub(super) fn granted(&self) -> Option<Timestamp> {
        self.jobs()?.granted()
    }

    /// Returns whether nothing waits for a timestamp.
    pub(super) fn is_idle(&self) -> bool {
        self.jobs().is_none_or(Jobs::is_empty)
    }

    /// Returns the size of the requests that wait for a timestamp.
    pub(super) fn waiting_bytes(&self) -> usize {
        self.jobs().map_or(0, Jobs::bytes)
    }

    /// Returns whether a split waits for a timestamp.
    pub(super) fn has_split(&self) -> bool {
        self.jobs().is_some_and(Jobs::has_split)
    }

    /// Lets a get wait if a write to its key has asked for a timestamp. Returns whether it waits.
    pub(super) fn hold_get(&mut self, token: Token, key: &Bytes, state: &RangeState) -> bool {
        self.jobs_mut().is_some_and(|jobs| jobs.hold_get(token, key, state))
    }

    /// Returns the waiting requests to the router at the end of the leadership.
    pub(super) fn step_down(self, out: &mut Outbox) {
        match self {
            // The nodes repeat their requests for timestamps.
            Self::Local(_) => {}
            Self::Granted(jobs) => jobs.step_down(out),
        }
    }

    fn jobs(&self) -> Option<&Jobs> {
        match self {
            Self::Local(_) => None,
            Self::Granted(jobs) => Some(jobs),
        }
    }

    fn jobs_mut(&mut self) -> Option<&mut Jobs> {
        match self {
            Self::Local(_) => None,
            Self::Granted(jobs) => Some(jobs),
        }
    }

    fn oracle_mut(&mut self) -> Option<&mut Oracle> {
        match self {
            Self::Local(oracle) => Some(oracle),
            Self::Granted(_) => None,
        }
    }
}

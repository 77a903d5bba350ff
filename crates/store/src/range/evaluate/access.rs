//! The policy of the cluster, and the owners of sessions and holds.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError};
use crate::command::effects::Body;
use crate::command::request::{Request, RequestError};
use crate::types::{Owner, TimestampSource};

impl<E: Engine> Evaluator<'_, E> {
    /// Replaces the policy whose version is `replaces`.
    ///
    /// # Errors
    /// The policy has another version by now, or some members would not understand it.
    pub fn set_policy(
        &self,
        replaces: Timestamp,
        content: Bytes,
        clock: &mut impl TimestampSource,
    ) -> Result<Proposal, RangeError> {
        if self.overlay.policy_version(self.state) != replaces {
            return Err(RequestError::PolicyChanged.into());
        }
        self.propose(Body::SetPolicy { content }, clock)
    }

    /// Refuses a request that uses a session or a hold of somebody else than `owner`. Their ids are timestamps, and so
    /// easy to guess, and the outcomes in a session contain values.
    ///
    /// # Errors
    /// It does.
    pub fn check_owner(&self, owner: Option<Owner>, request: &Request) -> Result<(), RangeError> {
        let of_session = |id| match self.system {
            Some(system) => system.sessions().get(&id).map(|session| session.owner),
            None => self.overlay.session_owner(self.state, id),
        };
        let (what, found) = match request {
            Request::Write(write) => {
                // A client whose name has changed then continues in a new session.
                return match write.attempt.filter(|attempt| of_session(attempt.session) != Some(owner)) {
                    Some(attempt) => Err(RequestError::SessionExpired { session: attempt.session }.into()),
                    None => Ok(()),
                };
            }
            Request::Settle { attempt, .. } => ("session", of_session(attempt.session)),
            Request::CloseSession { session } => ("session", of_session(*session)),
            Request::ReleaseHold { id } => {
                ("hold", self.overlay.holds(self.state).get(id).map(|hold| hold.owner))
            }
            Request::Read(_)
            | Request::KeepAlive(_)
            | Request::Begin
            | Request::Claim { .. }
            | Request::ReleaseClaims { .. }
            | Request::TxnStep(_)
            | Request::Stage(_)
            | Request::Resolve { .. }
            | Request::LockRows(_)
            | Request::RenewLocks(_)
            | Request::UnlockRows(_)
            | Request::Split { .. }
            | Request::Unpin { .. }
            | Request::ChangeLayout(_)
            | Request::CatchUp
            | Request::OpenSession
            | Request::Hold { .. }
            | Request::RaiseBarrier(_)
            | Request::Etcd(_)
            | Request::SetBookmark { .. }
            | Request::SetPolicy { .. } => {
                return Ok(());
            }
        };
        if found.is_some_and(|found| found != owner) {
            return Err(RequestError::NotOwner { what }.into());
        }
        Ok(())
    }
}

//! Decides what the result of an attempt means for its call. These rules ensure that a write is applied at most once,
//! and that a call only fails with a definite error if nothing was done.

use std::time::Duration;

use proto::v1::batch_result::Result as Response;

use crate::error::Error;

/// How an attempt ended.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum End {
    /// The node answered without an error.
    Answered(Response),
    /// The node answered with an error.
    Refused(Error),
    /// The request was not executed: it was never sent, or the node rejected the whole stream.
    NotSent(Error),
    /// The request was sent, but the stream broke before the response.
    Lost(Error),
    /// The request was sent, but there was no response in time.
    TimedOut,
    /// The node answered that the write was not done and never will be.
    GivenUp,
}

impl End {
    /// Returns true if the attempt did not get to a leader, or lost it.
    pub(crate) fn is_leaderless(&self) -> bool {
        let (End::Refused(error) | End::NotSent(error) | End::Lost(error)) = self else { return false };
        matches!(
            error,
            Error::NoLeader
                | Error::NotLeader { .. }
                | Error::Unavailable { .. }
                | Error::OutcomeUnknown { .. }
        )
    }
}

/// The kind of a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// May be executed any number of times.
    Repeatable,
    /// Must be executed at most once, which its number ensures.
    Write,
}

/// What to do after an attempt.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Step {
    /// The call succeeds with this answer.
    Done(Response),
    /// The call fails.
    Fail(Error),
    /// The session is gone and the write was certainly not done: retry it as a new write in another session.
    NewSession,
    /// Retry.
    Again(Again),
}

/// How to retry.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Again {
    /// The error of the call if it is not retried.
    pub error: Error,
    /// The shortest pause before the next attempt.
    pub after: Duration,
    /// Whether the cluster is overloaded, so that the retry must come from the budget.
    pub costly: bool,
}

/// The attempts of one call.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Trial {
    kind: Kind,
    /// Whether an attempt may have been executed or may still be. Once true, only the cluster's record of the write can
    /// tell.
    unknown: bool,
    /// Why the last attempt failed, regardless of earlier ones.
    cause: Error,
}

impl Trial {
    pub(crate) fn new(kind: Kind) -> Self {
        Self { kind, unknown: false, cause: Error::DeadlineExceeded }
    }

    /// Returns true if an earlier attempt may have been executed or may still be.
    pub(crate) fn unknown(&self) -> bool {
        self.unknown
    }

    /// Decides what to do after the latest attempt. Late answers to earlier ones are ignored.
    pub(crate) fn judge(&mut self, end: End) -> Step {
        match end {
            End::Answered(response) => Step::Done(response),
            // A retry would be refused as well.
            End::NotSent(error @ (Error::TooLarge { .. } | Error::Denied { .. })) => {
                Step::Fail(self.failure(error))
            }
            // The nodes that are down are only the reason for what the others have said.
            End::NotSent(Error::Unavailable { .. }) if self.cause == Error::NoLeader => {
                self.again(Error::NoLeader, false)
            }
            End::NotSent(error) => self.again(error, false),
            End::Lost(error) => {
                self.unknown = self.kind == Kind::Write;
                self.again(error, false)
            }
            End::TimedOut => {
                self.unknown = self.kind == Kind::Write;
                // The last attempt may have too little time to meet the lock again.
                let is_locked = matches!(self.cause, Error::Locked { .. });
                self.again(if is_locked { self.cause.clone() } else { Error::DeadlineExceeded }, true)
            }
            End::Refused(error) => self.refused(error),
            End::GivenUp => Step::Fail(self.definite()),
        }
    }

    fn refused(&mut self, error: Error) -> Step {
        match error {
            Error::NotLeader { .. } | Error::NoLeader | Error::TooStale | Error::Unavailable { .. } => {
                self.again(error, false)
            }
            Error::Busy { retry_after } => {
                Step::Again(Again { error: self.failure(error), after: retry_after, costly: true })
            }
            Error::Locked { .. } => self.again(error, false),
            Error::DeadlineExceeded => self.judge(End::TimedOut),
            Error::OutcomeUnknown { .. } => self.judge(End::Lost(error)),
            Error::SessionExpired if self.kind == Kind::Write && !self.unknown => Step::NewSession,
            // A response that this client does not understand may mean anything.
            Error::Unexpected { .. } => {
                self.unknown = self.kind == Kind::Write;
                Step::Fail(self.failure(error))
            }
            error => Step::Fail(self.failure(error)),
        }
    }

    fn again(&mut self, error: Error, costly: bool) -> Step {
        Step::Again(Again { error: self.failure(error), after: Duration::ZERO, costly })
    }

    /// Returns the error of the call once it is known that the write was not done and never will be.
    pub(crate) fn definite(&self) -> Error {
        match &self.cause {
            // The attempt ended with an unknown outcome, but the outcome of the write is known by now.
            error if error.outcome_unknown() => Error::DeadlineExceeded,
            error => error.clone(),
        }
    }

    /// Returns the error of the call if this was its last attempt.
    fn failure(&mut self, error: Error) -> Error {
        self.cause = error.clone();
        self.in_doubt(error)
    }

    /// Returns `error`, or an unknown outcome if an earlier attempt may have been executed.
    pub(crate) fn in_doubt(&self, error: Error) -> Error {
        if !self.unknown || error.outcome_unknown() {
            return error;
        }
        Error::OutcomeUnknown { message: error.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use proto::v1::PutResponse;

    use super::*;

    fn definite() -> [Error; 3] {
        let too_large = Error::TooLarge { what: "value".into(), size: 2, limit: 1 };
        [Error::Invalid { message: "empty key".into() }, too_large, Error::DiskReserve { nodes: vec![1] }]
    }

    /// Results of attempts that were not executed and can be retried.
    fn not_executed() -> [End; 5] {
        [
            End::NotSent(Error::Unavailable { address: "a:1".into(), message: "refused".into() }),
            End::Refused(Error::NotLeader { leader: 2, address: "b:1".into() }),
            End::Refused(Error::NoLeader),
            End::Refused(Error::Busy { retry_after: Duration::from_millis(7) }),
            End::Refused(Error::TooStale),
        ]
    }

    /// Results of attempts that may have been executed.
    fn doubtful() -> [End; 4] {
        [
            End::TimedOut,
            End::Lost(Error::Unavailable { address: "a:1".into(), message: "broken pipe".into() }),
            End::Refused(Error::DeadlineExceeded),
            End::Refused(Error::OutcomeUnknown { message: "stepped down".into() }),
        ]
    }

    fn again(step: Step) -> Again {
        match step {
            Step::Again(again) => again,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_node_that_is_down_does_not_hide_that_there_is_no_leader() {
        let (mut trial, [down, _, leaderless, ..]) = (Trial::new(Kind::Write), not_executed());
        trial.judge(leaderless);
        assert_eq!(again(trial.judge(down)).error, Error::NoLeader);
    }

    #[test]
    fn attempts_that_were_not_executed_leave_the_outcome_known() {
        for end in not_executed() {
            let mut trial = Trial::new(Kind::Write);
            let again = again(trial.judge(end));
            assert!(!trial.unknown());
            assert!(!again.error.outcome_unknown(), "{again:?}");
        }
    }

    #[test]
    fn once_unknown_stays_unknown_until_the_record_answers() {
        for first in doubtful() {
            let mut trial = Trial::new(Kind::Write);
            assert!(again(trial.judge(first)).error.outcome_unknown());
            for next in not_executed() {
                assert!(again(trial.judge(next)).error.outcome_unknown());
                assert!(trial.unknown());
            }
            for error in definite() {
                let Step::Fail(error) = trial.judge(End::Refused(error)) else { panic!() };
                assert!(error.outcome_unknown());
            }
            let response = Response::Put(PutResponse { timestamp: 5 });
            assert_eq!(trial.judge(End::Answered(response.clone())), Step::Done(response));
        }
    }

    #[test]
    fn given_up_writes_fail_with_the_error_of_the_last_attempt() {
        for (at, first) in doubtful().into_iter().enumerate() {
            let mut trial = Trial::new(Kind::Write);
            again(trial.judge(first));
            let Step::Fail(error) = trial.clone().judge(End::GivenUp) else { panic!() };
            assert!(!error.outcome_unknown() && error.unavailable(), "{at}: {error}");
            assert_eq!(trial.definite(), error);
            for error in definite() {
                trial.judge(End::Refused(error.clone()));
                assert_eq!(trial.definite(), error);
            }
        }
    }

    #[test]
    fn invalid_requests_fail_at_once() {
        for error in definite() {
            let mut trial = Trial::new(Kind::Write);
            assert_eq!(trial.judge(End::Refused(error.clone())), Step::Fail(error));
        }
        let [_, too_large, _] = definite();
        assert_eq!(Trial::new(Kind::Write).judge(End::NotSent(too_large.clone())), Step::Fail(too_large));
    }

    #[test]
    fn expired_session_is_replaced_only_if_the_outcome_is_known() {
        let mut trial = Trial::new(Kind::Write);
        assert_eq!(trial.judge(End::Refused(Error::SessionExpired)), Step::NewSession);
        trial.judge(End::TimedOut);
        assert_eq!(trial.judge(End::Refused(Error::SessionExpired)), Step::Fail(Error::SessionExpired));
        assert!(Error::SessionExpired.outcome_unknown());
    }

    #[test]
    fn reads_never_have_an_unknown_outcome() {
        for end in doubtful().into_iter().chain(not_executed()) {
            let mut trial = Trial::new(Kind::Repeatable);
            again(trial.judge(end));
            assert!(!trial.unknown());
        }
    }

    #[test]
    fn retries_due_to_overload_come_from_the_budget() {
        let mut trial = Trial::new(Kind::Write);
        let costly = |end| again(trial.judge(end)).costly;
        assert_eq!(not_executed().map(costly), [false, false, false, true, false]);
        let mut trial = Trial::new(Kind::Write);
        assert_eq!(doubtful().map(|end| again(trial.judge(end)).costly), [true, false, true, false]);
    }

    #[test]
    fn unexpected_answers_leave_the_outcome_of_a_write_unknown() {
        let odd = Error::Unexpected { address: "a:1".into(), message: "no result".into() };
        let Step::Fail(error) = Trial::new(Kind::Write).judge(End::Refused(odd.clone())) else { panic!() };
        assert!(error.outcome_unknown());
        assert_eq!(Trial::new(Kind::Repeatable).judge(End::Refused(odd.clone())), Step::Fail(odd));
    }
}

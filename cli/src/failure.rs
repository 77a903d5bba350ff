//! Errors, with advice on what to do and the exit code.

use std::fmt::Display;
use std::io::ErrorKind;
use std::process::ExitCode;

use admin_client::Kind;
use kvcluster::{Error, Unsettled};
use thiserror::Error;
use tonic::Status;

use crate::output::{ids, tell};

/// The exit codes, as shown in the help.
pub const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  the key has no value or a condition does not hold; nothing was changed
  2  the command or the request is invalid
  3  the cluster cannot serve the request at the moment; nothing was changed
  4  the outcome is unknown (`kvctl settle` finds out), or the change was only made in part
  5  a file or the terminal cannot be read or written, an export or a backup is damaged, or a clock is wrong
  6  the administration service refused the change; nothing was changed
  7  the caller lacks a right, or its token is invalid; nothing was changed";

/// The fixed limits for keys with a TTL, by which their errors are recognised.
const LONGEST_TTL_MILLIS: u64 = 24 * 60 * 60 * 1000;
const MOST_LEASES: u64 = 100_000;

const MAYBE_CHANGED: &str = "the change may have been made or may still be";

/// The exit code if the key has no value or a condition does not hold.
pub const NO: u8 = 1;
/// The exit code if the outcome is unknown.
pub const UNKNOWN: u8 = 4;

#[derive(Debug, Error)]
pub enum Failure {
    #[error("{0}")]
    Usage(String),
    #[error(transparent)]
    Call(#[from] Error),
    /// The write may have been done or may still be.
    #[error("{0}")]
    Unsettled(Error, Unsettled),
    #[error("{0}")]
    Unavailable(String),
    /// The cluster answers, but is not well.
    #[error("{0}")]
    Unhealthy(String),
    /// Something was changed or may have been.
    #[error("{0}")]
    Unknown(String),
    #[error("{0}")]
    Local(String),
    #[error("{0}")]
    Refused(String),
    /// The command of `kvctl lock` cannot be started.
    #[error("cannot run {0}: {1}")]
    NotRun(String, std::io::Error),
    /// The reader of the output has closed it, as `head` does.
    #[error("the output was closed")]
    Unread,
}

impl Failure {
    /// Returns a local error, which is not about the cluster. `doing` says what failed.
    pub fn local(doing: impl Display, error: impl Display) -> Self {
        Failure::Local(format!("{doing}: {error}"))
    }

    fn code(&self) -> u8 {
        match self {
            Failure::Unread => 0,
            Failure::Usage(_) => 2,
            Failure::Unknown(_) | Failure::Unsettled(..) => UNKNOWN,
            Failure::Call(error) if error.outcome_unknown() => UNKNOWN,
            Failure::Call(error) if error.unavailable() => 3,
            Failure::Call(Error::Unexpected { .. } | Error::Conflict { .. }) | Failure::Unavailable(_) => 3,
            Failure::Unhealthy(_) => 3,
            Failure::Call(Error::Denied { .. }) => 7,
            Failure::Call(_) => 2,
            Failure::Local(_) => 5,
            Failure::Refused(_) => 6,
            // As in shells.
            Failure::NotRun(_, error) if error.kind() == ErrorKind::NotFound => 127,
            Failure::NotRun(..) => 126,
        }
    }

    pub fn advice(&self) -> Option<String> {
        if let Failure::Unsettled(_, write) = self {
            return Some(format!(
                "the write may still take effect, even after later writes: before you repeat it, run \
                 `kvctl settle {write}` to find out what became of it"
            ));
        }
        if let Failure::Call(Error::Locked { range, readable_at, .. }) = self {
            return Some(format!(
                "the key is free again once range {range} is available: see `kvctl ranges`. Until then, leave it out, or \
                 read an earlier state with `--at {readable_at}`"
            ));
        }
        let advice = match self {
            Failure::Call(Error::Unavailable { message, .. }) | Failure::Unavailable(message)
                if tls::is_failed_handshake(message) =>
            {
                "the node answers, but the TLS handshake fails: --tls-ca-file and --tls-name say what kvctl expects of \
                 the node, and --tls-cert-file says who you are"
            }
            Failure::Unavailable(message) | Failure::Refused(message)
                if message.contains("no leader") || message.contains("no majority") =>
            {
                "if the disks of a majority are gone for good, see docs/operate/runbooks.md#datalost"
            }
            Failure::Call(Error::Unavailable { .. } | Error::DeadlineExceeded) | Failure::Unavailable(_) => {
                "check that the node is running and that the address is right: --endpoints takes port 7400, \
                 --admin-endpoint port 7401. If the node requires TLS, use --tls-ca-file. To try KvCluster, start a local cluster with `kv-node dev`"
            }
            Failure::Call(Error::NoLeader) => {
                "`kvctl status` shows what the cluster lacks, and `kvctl ranges` which ranges have lost their majority"
            }
            Failure::Call(Error::Denied { .. }) => {
                "--tls-cert-file or --token-file says who you are, and `kvctl access` shows an administrator the grants"
            }
            Failure::Call(Error::TooLarge { limit: LONGEST_TTL_MILLIS, .. }) => {
                "choose a shorter --ttl, and renew the key with `kvctl keep-alive`"
            }
            Failure::Call(Error::TooLarge { limit: MOST_LEASES, .. }) => {
                "wait until some keys have expired, or divide them with `kvctl ranges split`"
            }
            Failure::Call(Error::TooLarge { .. }) => {
                "split it up; `kvctl del-range --paged` does so for a range of keys"
            }
            Failure::Call(Error::Conflict { .. }) => {
                "nothing was changed: others kept writing what the script reads. Read less, or raise --timeout"
            }
            // The session of the write has ended.
            Failure::Call(error) if error.outcome_unknown() => {
                "if the write was not done, it never will be: read the keys to find out"
            }
            _ => return None,
        };
        Some(advice.to_owned())
    }

    /// Prints the error and the advice, and returns the exit code.
    pub fn report(&self) -> ExitCode {
        if !matches!(self, Failure::Unread) {
            tell(self);
        }
        if let Some(advice) = self.advice() {
            tell(advice);
        }
        ExitCode::from(self.code())
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        match error.kind() {
            ErrorKind::BrokenPipe => Failure::Unread,
            _ => Failure::local("writing the result", error),
        }
    }
}

impl From<admin_client::Error> for Failure {
    fn from(error: admin_client::Error) -> Self {
        let admin_client::Error { kind, message, address, gave_up_after, outcome_unknown } = error;
        let unavailable = |why: String| {
            let gave_up = gave_up_after.map(|timeout| format!("gave up after {timeout:?}"));
            Failure::Unavailable(
                Vec::from_iter(gave_up.into_iter().chain(address.clone()).chain([why])).join(": "),
            )
        };
        let failure = match kind {
            Kind::NoResponse | Kind::NoLeader => unavailable(message),
            Kind::NotLeader { .. } => unavailable(format!("the leader is changing: {message}; try again")),
            Kind::Fenced => Failure::Refused(format!(
                "the members have just changed: {message}; check them and try again"
            )),
            Kind::NotNow => Failure::Refused(format!("not possible right now: {message}; try again later")),
            Kind::Unsafe { silent } => {
                Failure::Refused(format!("{message} (no response from node {})", ids(&silent)))
            }
            Kind::Unimplemented => Failure::Refused(format!(
                "{} runs a version that does not know this call: upgrade all members first",
                address.as_deref().unwrap_or("the node")
            )),
            Kind::MemberNeeded | Kind::NeedsUpgrade | Kind::Invalid | Kind::Internal | Kind::Other => {
                Failure::Refused(message)
            }
            Kind::Denied => Error::Denied { message }.into(),
            Kind::BadAddress => Failure::Usage(message),
        };
        if outcome_unknown {
            Failure::Unknown(format!("{MAYBE_CHANGED}: check `kvctl ranges` ({failure})"))
        } else {
            failure
        }
    }
}

/// Converts the error of an administrative call that changes nothing.
pub fn read_failure(status: Status) -> Failure {
    admin_client::Error::from(status).into()
}

/// Converts the error of a change of the members or the policy. Without a response, the change may have been made.
pub fn change_failure(status: impl Into<admin_client::Error>) -> Failure {
    match status.into() {
        error if error.kind == Kind::NoResponse => {
            Failure::Unknown(format!("{MAYBE_CHANGED}: check `kvctl admin status` ({error})"))
        }
        refusal => refusal.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_without_a_response_may_have_been_made() {
        let failure = change_failure(Status::unavailable("broken"));
        assert!(matches!(&failure, Failure::Unknown(why) if why.contains("broken")), "{failure:?}");
        assert!(matches!(read_failure(Status::unavailable("broken")), Failure::Unavailable(_)));
        assert!(matches!(change_failure(Status::invalid_argument("no")), Failure::Refused(_)));
    }
}

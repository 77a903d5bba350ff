//! Errors as gRPC statuses that contain an `AdminErrorDetail`.

use prost::Message;
use proto::admin::v1::admin_error_detail::Kind;
use proto::admin::v1::{AdminErrorDetail, Fenced, LogPosition, NotNow, Unsafe};
use proto::v1::{Invalid, NotLeader};
use raft::{ChangeError, NodeId, TransferError};
use store::command::request::RequestError;
use store::store::AdminError;
use tonic::{Code, Status};

use super::tolerance::sample;
use crate::hex;

const TYPE: &str = "type.googleapis.com/kvcluster.admin.v1.AdminErrorDetail";

/// Creates a status with a message and its detail.
fn status(code: Code, message: String, kind: Kind) -> Status {
    let detail = AdminErrorDetail { message: message.clone(), kind: Some(kind) };
    let mut rich =
        tonic_types::Status { code: i32::from(code), message: message.clone(), ..Default::default() };
    rich.details.resize_with(1, Default::default);
    for any in &mut rich.details {
        TYPE.clone_into(&mut any.type_url);
        any.value = detail.encode_to_vec();
    }
    Status::with_details(code, message, rich.encode_to_vec().into())
}

/// The call is invalid.
pub fn invalid(message: impl Into<String>) -> Status {
    status(Code::InvalidArgument, message.into(), Kind::Invalid(Invalid {}))
}

/// Parses the id of a cluster or a disk. `name` is the field that it is in.
///
/// # Errors
/// `text` is not an id.
pub fn id(name: &str, text: &str) -> Result<u128, Status> {
    hex::read(text)
        .filter(|id| *id > 0)
        .ok_or_else(|| invalid(format!("{name} is {text:?}: use 32 hexadecimal digits, not all zero")))
}

/// The call can never succeed on this node.
pub fn impossible(message: impl Into<String>) -> Status {
    status(Code::FailedPrecondition, message.into(), Kind::Invalid(Invalid {}))
}

/// The call may succeed later.
pub fn not_now(message: impl Into<String>) -> Status {
    status(Code::Unavailable, message.into(), Kind::NotNow(NotNow {}))
}

/// The call may have taken effect, or may still do so.
pub fn unknown(message: impl Into<String>) -> Status {
    status(Code::Unknown, message.into(), Kind::NotNow(NotNow {}))
}

/// Some members do not know the call yet. They return the same code themselves.
pub fn needs_upgrade(message: String) -> Status {
    status(Code::Unimplemented, message, Kind::Invalid(Invalid {}))
}

/// This node does not lead. `address` returns where a node serves administration calls.
pub fn not_leader(
    message: String,
    leader: Option<NodeId>,
    address: impl Fn(NodeId) -> Option<String>,
) -> Status {
    let leader_address = leader.and_then(address).unwrap_or_default();
    let message =
        if leader_address.is_empty() { message } else { format!("{message}, which is at {leader_address}") };
    let detail = NotLeader { leader_node: leader.map_or(0, |leader| leader.0), leader_address };
    status(Code::FailedPrecondition, message, Kind::NotLeader(detail))
}

/// Converts an error of the store. `silent` are the voters that do not answer, as far as this node knows, and
/// `address` returns where a node serves administration calls.
pub fn refused(
    error: &AdminError,
    silent: Vec<NodeId>,
    address: impl Fn(NodeId) -> Option<String>,
) -> Status {
    let message = error.to_string();
    match error {
        AdminError::Change(error) => change(error, message, silent, address),
        AdminError::Transfer(error) => match error {
            TransferError::NotLeader { leader } => not_leader(message, *leader, address),
            TransferError::Transferring { .. } | TransferError::ChangeInProgress => not_now(message),
            TransferError::NotVoter { .. } => impossible(message),
            TransferError::Silent { node } => is_unsafe(message, vec![*node]),
        },
        AdminError::Needed { ranges, .. } => {
            let silent = silent.into_iter().map(|node| node.0).collect();
            status(
                Code::FailedPrecondition,
                message,
                Kind::Unsafe(Unsafe { silent, ranges: Some(sample(ranges)) }),
            )
        }
        // Only members can lead.
        AdminError::NoReplica { .. } => not_leader(message, None, address),
        AdminError::BecomingMember | AdminError::RangesBehind { .. } => not_now(message),
        AdminError::Member { .. }
        | AdminError::Placed { .. }
        | AdminError::Begun { .. }
        | AdminError::OtherDisk { .. }
        | AdminError::Removed { .. } => impossible(message),
        AdminError::Voters { .. } => invalid(message),
    }
}

/// Converts the error of a request that changes something, and is safe to repeat.
pub fn of_request(error: &RequestError, address: impl Fn(NodeId) -> Option<String>) -> Status {
    let message = error.to_string();
    match error {
        RequestError::NotLeader { leader } => not_leader(message, *leader, address),
        RequestError::NeedsUpgrade { .. } => needs_upgrade(message),
        RequestError::Invalid { .. } | RequestError::TooLarge { .. } => invalid(message),
        RequestError::Removed => impossible(message),
        RequestError::OutcomeUnknown => unknown("the change may have been made: repeat the call"),
        _ => not_now(message),
    }
}

fn is_unsafe(message: String, silent: Vec<NodeId>) -> Status {
    let silent = silent.into_iter().map(|node| node.0).collect();
    status(Code::FailedPrecondition, message, Kind::Unsafe(Unsafe { silent, ranges: None }))
}

fn change(
    error: &ChangeError,
    message: String,
    silent: Vec<NodeId>,
    address: impl Fn(NodeId) -> Option<String>,
) -> Status {
    match error {
        ChangeError::NotLeader { leader } => not_leader(message, *leader, address),
        ChangeError::Fenced { planned, committed } => {
            let fenced =
                Fenced { planned_on: Some(position(*planned)), committed: Some(position(*committed)) };
            status(Code::Aborted, message, Kind::Fenced(fenced))
        }
        // Not a refusal: the change may have been made, or may still be made.
        ChangeError::LeadershipLost => unknown(message),
        ChangeError::Transferring { .. }
        | ChangeError::TermNotCommitted
        | ChangeError::InProgress
        | ChangeError::NotCaughtUp { .. }
        | ChangeError::TooManyConfigurations { .. } => not_now(message),
        ChangeError::NoQuorum { .. } => is_unsafe(message, silent),
        ChangeError::BadList { .. } => invalid(message),
        ChangeError::LastVoter { .. }
        | ChangeError::NotMember { .. }
        | ChangeError::NotReserved { .. }
        | ChangeError::OtherDisk { .. }
        | ChangeError::DiskInUse { .. }
        | ChangeError::TooManyMembers { .. }
        | ChangeError::LostDisk => impossible(message),
    }
}

/// Converts a position in the log to its protobuf type.
#[must_use]
pub fn position(at: raft::LogPosition) -> LogPosition {
    LogPosition { index: at.index.0, term: at.term.0 }
}

#[cfg(test)]
mod tests {
    use raft::{LogIndex, Term};

    use super::*;

    fn detail(status: &Status) -> AdminErrorDetail {
        let rich = tonic_types::Status::decode(status.details()).unwrap();
        assert_eq!((rich.code, rich.message.as_str()), (i32::from(status.code()), status.message()));
        assert_eq!(rich.details[0].type_url, TYPE);
        AdminErrorDetail::decode(rich.details[0].value.as_slice()).unwrap()
    }

    fn of(error: impl Into<AdminError>) -> (Code, Option<Kind>) {
        let at = |node: NodeId| (node == NodeId(2)).then(|| "two:7401".to_owned());
        let status = refused(&error.into(), vec![NodeId(3)], at);
        (status.code(), detail(&status).kind)
    }

    #[test]
    fn an_invalid_id_is_named() {
        assert_eq!(id("x", &"1".repeat(32)).unwrap(), u128::from_str_radix(&"1".repeat(32), 16).unwrap());
        for text in ["", "abc", "0".repeat(32).as_str()] {
            let refused = id("disk_id", text).unwrap_err();
            assert!(
                refused.message().contains("disk_id is") && refused.message().contains("32 hexadecimal"),
                "{text}"
            );
        }
    }

    #[test]
    fn the_error_names_the_leader_and_its_address() {
        let (code, kind) = of(ChangeError::NotLeader { leader: Some(NodeId(2)) });
        let leader = NotLeader { leader_node: 2, leader_address: "two:7401".into() };
        assert_eq!((code, kind), (Code::FailedPrecondition, Some(Kind::NotLeader(leader))));
        let (_, kind) = of(TransferError::NotLeader { leader: None });
        assert_eq!(kind, Some(Kind::NotLeader(NotLeader::default())));
    }

    #[test]
    fn a_fenced_call_learns_the_committed_configuration() {
        let planned = raft::LogPosition::new(LogIndex(4), Term(1));
        let committed = raft::LogPosition::new(LogIndex(9), Term(2));
        let (code, kind) = of(ChangeError::Fenced { planned, committed });
        let fenced = Fenced { planned_on: Some(position(planned)), committed: Some(position(committed)) };
        assert_eq!((code, kind), (Code::Aborted, Some(Kind::Fenced(fenced))));
    }

    #[test]
    fn temporary_errors_differ_from_permanent_ones() {
        let (code, kind) = of(ChangeError::NoQuorum { answering: 1, voters: 3 });
        assert_eq!(
            (code, kind),
            (Code::FailedPrecondition, Some(Kind::Unsafe(Unsafe { silent: vec![3], ranges: None })))
        );
        assert_eq!(of(ChangeError::TermNotCommitted).0, Code::Unavailable);
        assert_eq!(
            of(AdminError::RangesBehind { ranges: 2 }),
            (Code::Unavailable, Some(Kind::NotNow(NotNow {})))
        );
        assert_eq!(of(ChangeError::LeadershipLost).0, Code::Unknown);
        assert_eq!(of(ChangeError::LastVoter { node: NodeId(1) }).0, Code::FailedPrecondition);
        assert_eq!(of(AdminError::Voters { what: "x" }).0, Code::InvalidArgument);
    }
}

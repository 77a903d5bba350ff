//! Commands and their outcomes as they are forwarded to the leader and back. Nodes of different versions exchange them, so the
//! numbers of the fields must stay.

use access::Caller;
use bytes::Bytes;
use etcd_proto::etcdserverpb as pb;
use prost::{Message, Oneof};
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::{BatchResult, ErrorDetail, EtcdCommand};
use store::command::etcd::{Answer, Command, Error, MAX_REQUEST_BYTES, Response, Revision};
use tonic::{Code, Status};

use super::{MESSAGE_BYTES, convert, errors, rights};
use crate::errors::{invalid, refused};
use crate::guard::Call;
use crate::net::parts_of_etcd;

#[derive(Clone, PartialEq, Oneof)]
pub(crate) enum Asked {
    #[prost(message, tag = "1")]
    Txn(pb::TxnRequest),
    #[prost(int64, tag = "2")]
    Compact(Revision),
    #[prost(message, tag = "3")]
    Grant(pb::LeaseGrantRequest),
    #[prost(int64, tag = "4")]
    Revoke(i64),
    #[prost(int64, tag = "5")]
    KeepAlive(i64),
    #[prost(message, tag = "6")]
    TimeToLive(pb::LeaseTimeToLiveRequest),
    #[prost(message, tag = "7")]
    Leases(pb::LeaseLeasesRequest),
}

#[derive(Clone, PartialEq, Message)]
struct Envelope {
    #[prost(oneof = "Asked", tags = "1, 2, 3, 4, 5, 6, 7")]
    asked: Option<Asked>,
}

/// An error, or the fields of the response that the command has.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Outcome {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(int64, tag = "3")]
    pub(super) revision: Revision,
    #[prost(message, optional, tag = "4")]
    pub(super) txn: Option<pb::TxnResponse>,
    #[prost(message, optional, tag = "5")]
    pub(super) lease: Option<pb::LeaseTimeToLiveResponse>,
    #[prost(int64, repeated, tag = "6")]
    pub(super) leases: Vec<i64>,
}

impl Asked {
    pub(super) fn command(&self) -> Result<Command, Status> {
        Ok(match self {
            Self::Txn(txn) => Command::Txn(convert::txn(txn)?),
            Self::Compact(revision) => Command::Compact(*revision),
            Self::Grant(grant) => Command::Grant { id: grant.id, ttl: grant.ttl },
            Self::Revoke(id) => Command::Revoke(*id),
            Self::KeepAlive(id) => Command::KeepAlive(*id),
            Self::TimeToLive(asked) => Command::TimeToLive { id: asked.id, with_keys: asked.keys },
            Self::Leases(_) => Command::Leases,
        })
    }

    /// Fails if the command is too large. The leader applies the same limit to a command that it does not have to encode.
    pub(super) fn check_size(&self) -> Result<(), Status> {
        if self.encoded_len() > MAX_REQUEST_BYTES { Err(errors::request_too_large()) } else { Ok(()) }
    }

    /// Encodes the command as an [`Envelope`], for another node.
    pub(crate) fn pack(&self) -> EtcdCommand {
        let mut encoded = Vec::with_capacity(self.encoded_len());
        self.encode(&mut encoded);
        EtcdCommand { encoded: encoded.into(), is_keep_alive: matches!(self, Self::KeepAlive(_)) }
    }
}

/// Decodes a command for the store.
pub(crate) fn unpack(packed: &EtcdCommand) -> Result<Command, ErrorDetail> {
    let asked = Envelope::decode(packed.encoded.clone()).ok().and_then(|envelope| envelope.asked);
    let asked = asked.ok_or_else(|| invalid("the leader does not know this command: upgrade all members"))?;
    asked.command().map_err(|status| invalid(status.message()))
}

/// Checks a command that another node has forwarded for `caller`. Its rules may be older than those here.
pub(crate) fn check_forwarded(call: &Call, caller: &Caller, packed: &EtcdCommand) -> Result<(), ErrorDetail> {
    if !call.is_between_members() {
        return Err(invalid("only nodes send commands of etcd's API this way: use the port of etcd_listen"));
    }
    if packed.encoded.len() > MAX_REQUEST_BYTES || parts_of_etcd(&packed.encoded) > MESSAGE_BYTES {
        return Err(invalid(errors::request_too_large().message()));
    }
    if !call.gate().enforces() {
        return Ok(());
    }
    let command = unpack(packed)?;
    call.check_needs(caller, |check| rights::of_command(&command, check)).map_err(|refusal| refused(&refusal))
}

impl Outcome {
    /// Converts the response of the store.
    pub(crate) fn of(result: Result<Response, Error>) -> Self {
        let Response { revision, answer } = match result {
            Ok(response) => response,
            Err(error) => return Self::failed(&errors::status(error)),
        };
        let mut outcome = Self { revision, ..Self::default() };
        match answer {
            Answer::Txn(result) => outcome.txn = Some(convert::txn_response(result)),
            Answer::Lease { id, ttl: granted_ttl, remaining: ttl, keys } => {
                outcome.lease =
                    Some(pb::LeaseTimeToLiveResponse { header: None, id, ttl, granted_ttl, keys });
            }
            Answer::Leases(ids) => outcome.leases = ids,
            Answer::Done => {}
        }
        outcome
    }

    fn failed(status: &Status) -> Self {
        Self { code: status.code().into(), message: status.message().to_owned(), ..Self::default() }
    }

    /// Encodes the outcome for the node that has forwarded the command.
    pub(crate) fn pack(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    /// Decodes the result of a forwarded command.
    pub(crate) fn unpack(result: BatchResult) -> Result<Self, ErrorDetail> {
        let outcome = match result.result {
            Some(ProtoResult::Error(error)) => return Err(error),
            Some(ProtoResult::Etcd(packed)) => Self::decode(packed).ok(),
            _ => None,
        };
        Ok(outcome.unwrap_or_else(|| Self::failed(&errors::mismatch())))
    }

    /// Fails if the outcome is an error.
    pub(super) fn into_result(self) -> Result<Self, Status> {
        match Code::from(self.code) {
            Code::Ok => Ok(self),
            code => Err(Status::new(code, self.message)),
        }
    }
}

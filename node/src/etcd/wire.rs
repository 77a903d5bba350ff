//! Commands and their outcomes as they travel to the leader and back. Nodes of different versions exchange them, so the
//! numbers of the fields must stay.

use access::Caller;
use bytes::Bytes;
use etcd_proto::etcdserverpb as pb;
use prost::{Message, Oneof};
use proto::v1::{ErrorDetail, EtcdCommand};
use store::command::etcd::{Answer, Command, Error, MAX_REQUEST_BYTES, Response, Revision};
use tonic::{Code, Status};

use super::{MESSAGE_BYTES, convert, errors, rights};
use crate::errors::{invalid, refused};
use crate::guard::Call;
use crate::net::parts_of_etcd;

#[derive(Clone, PartialEq, Oneof)]
pub(super) enum Asked {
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

/// An error, or the fields of the answer that the command has.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Outcome {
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

    pub(super) fn pack(self) -> Result<EtcdCommand, Status> {
        let (is_keep_alive, envelope) = (matches!(self, Self::KeepAlive(_)), Envelope { asked: Some(self) });
        if envelope.encoded_len() > MAX_REQUEST_BYTES {
            return Err(errors::request_too_large());
        }
        Ok(EtcdCommand { encoded: envelope.encode_to_vec().into(), is_keep_alive })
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

/// Encodes the reply of the store.
pub(crate) fn pack_outcome(outcome: Result<Response, Error>) -> Bytes {
    let mut packed = Outcome::default();
    match outcome {
        Ok(Response { revision, answer }) => {
            packed.revision = revision;
            match answer {
                Answer::Txn(result) => packed.txn = Some(convert::txn_response(result)),
                Answer::Lease { id, ttl: granted_ttl, remaining: ttl, keys } => {
                    packed.lease =
                        Some(pb::LeaseTimeToLiveResponse { header: None, id, ttl, granted_ttl, keys });
                }
                Answer::Leases(ids) => packed.leases = ids,
                Answer::Done => {}
            }
        }
        Err(error) => {
            let status = errors::status(error);
            (packed.code, packed.message) = (status.code().into(), status.message().to_owned());
        }
    }
    packed.encode_to_vec().into()
}

impl Outcome {
    pub(super) fn unpack(packed: Bytes) -> Result<Self, Status> {
        let outcome = Self::decode(packed).map_err(|_| errors::mismatch())?;
        match Code::from(outcome.code) {
            Code::Ok => Ok(outcome),
            code => Err(Status::new(code, outcome.message)),
        }
    }
}

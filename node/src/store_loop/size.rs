//! Estimates the memory that waiting inputs take.

use bytes::Bytes;
use raft::{Body, Entry};
use store::command::control::ControlMessage;
use store::command::layout::LayoutChange;
use store::command::request::{Operation, Query, Read, Request, Test, Write};
use store::store::NodeEnvelope;

use super::inbox::Input;

/// The overhead of each item, beyond its keys and values.
const OVERHEAD: usize = 128;

pub(super) fn of_request(request: &Request) -> usize {
    OVERHEAD
        + match request {
            Request::Write(write) => of_write(write),
            Request::Read(Read { query: Query::Get { key }, .. }) => key.len(),
            Request::Read(Read { query: Query::Scan(scan), .. }) => scan.start.len() + scan.end.len(),
            Request::Read(Read { query: Query::Changes(of), .. }) => of.keys.start.len() + of.keys.end.len(),
            Request::Etcd(command) => command.size(),
            Request::KeepAlive(lease) => lease.key.len(),
            Request::Stage(stage) => stage.size(),
            Request::Resolve { owner, keys } => owner.record.len() + keys.start.len() + keys.end.len(),
            Request::LockRows(request) => request.size(),
            Request::RenewLocks(locks) => {
                size_of_val(&locks[..]) + locks.iter().map(|(key, _)| key.len()).sum::<usize>()
            }
            Request::UnlockRows(request) => request.key.len(),
            Request::SetBookmark { bookmark, .. } => bookmark.name.len() + bookmark.content.len(),
            Request::SetPolicy { content, .. } => content.len(),
            Request::Settle { key, .. }
            | Request::Split { key }
            | Request::Unpin { key }
            | Request::ReleaseClaims { key, .. } => key.len(),
            Request::ChangeLayout(change) => of_layout(change),
            Request::Claim { access, .. } => {
                access.keys.start.len() + access.keys.end.as_ref().map_or(0, Bytes::len)
            }
            // Steps arrive in control messages, which count with their envelope.
            Request::TxnStep(_)
            | Request::Begin
            | Request::CatchUp
            | Request::OpenSession
            | Request::CloseSession { .. }
            | Request::RaiseBarrier(_)
            | Request::Hold { .. }
            | Request::ReleaseHold { .. } => 0,
        }
}

fn of_layout(change: &LayoutChange) -> usize {
    match change {
        LayoutChange::Set { split_keys, sites, .. } => {
            let keys = split_keys.iter().flatten().map(Bytes::len);
            let sites = sites.iter().flatten().map(|(_, site)| site.zone.len() + site.host.len());
            keys.chain(sites).map(|bytes| OVERHEAD + bytes).sum()
        }
        LayoutChange::Regions(change) => {
            let rules = change.rules.values().flatten();
            let names = rules.flat_map(|rule| rule.places.regions.iter().chain(&rule.places.readers));
            let names = names.chain(change.members.values()).map(String::len);
            change.rules.keys().map(Bytes::len).chain(names).map(|bytes| OVERHEAD + bytes).sum()
        }
        LayoutChange::Drain(..) => 0,
    }
}

fn of_write(write: &Write) -> usize {
    let conditions = write.conditions.iter().map(|condition| {
        OVERHEAD
            + condition.key.len()
            + match &condition.test {
                Test::ValueIs(value) => value.len(),
                Test::Unchanged { end, .. } => end.as_ref().map_or(0, Bytes::len),
                Test::Exists | Test::Absent | Test::VersionIs(_) | Test::BarrierAtMost(_) | Test::Held(_) => {
                    0
                }
            }
    });
    let operations = write.operations.iter().map(|operation| {
        OVERHEAD
            + match operation {
                Operation::Put { key, value } | Operation::PutWithTtl { key, value, .. } => {
                    key.len() + value.len()
                }
                Operation::Delete { key } => key.len(),
                Operation::DeleteRange { start, end } => start.len() + end.len(),
            }
    });
    conditions.chain(operations).sum()
}

pub(super) fn of_input(input: &Input) -> usize {
    match input {
        Input::Envelope(envelope) => of_envelope(envelope),
        _ => OVERHEAD,
    }
}

fn of_envelope(envelope: &NodeEnvelope) -> usize {
    let messages = envelope.envelope.messages.iter().map(|message| {
        OVERHEAD
            + match &message.body {
                Body::Append(append) => append.entries.iter().map(Entry::size).sum(),
                _ => 0,
            }
    });
    OVERHEAD + messages.chain(envelope.control_messages.iter().map(ControlMessage::size)).sum::<usize>()
}

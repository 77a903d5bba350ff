//! The rights that requests need.

use access::{Check, Missing, Need};
use proto::admin::v1::Verb;
use store::command::etcd::{Command, KeyRange, Operation, Txn};

fn on_keys(verb: Verb, keys: &KeyRange) -> Need<'_> {
    match &keys.end[..] {
        [] => Need::Key(verb, &keys.key),
        [0] => Need::Range(verb, &keys.key, &[]),
        end => Need::Range(verb, &keys.key, end),
    }
}

pub(super) fn to_read(keys: &KeyRange) -> Need<'_> {
    on_keys(Verb::EtcdRead, keys)
}

/// Passes everything that a command needs to `check`, until that fails. The store checks who owns a lease.
pub(super) fn of_command(command: &Command, check: Check<'_>) -> Result<(), Missing> {
    match command {
        Command::Txn(txn) => of_txn(txn, check),
        // It takes history away from everybody.
        Command::Compact(_) => check(Need::Range(Verb::EtcdWrite, &[], &[])),
        Command::Grant { .. } | Command::Revoke(_) | Command::KeepAlive(_) => {
            check(Need::AnyOf(&[Verb::EtcdWrite]))
        }
        Command::TimeToLive { .. } | Command::Leases => check(Need::ETCD),
        Command::Import(..) => check(Need::ADMIN),
    }
}

/// Both branches count, so that a refusal does not reveal the result of a comparison.
pub(super) fn of_txn(txn: &Txn, check: Check<'_>) -> Result<(), Missing> {
    txn.compares.iter().try_for_each(|compare| check(to_read(&compare.keys)))?;
    let previous = |is_asked, need| if is_asked { check(need) } else { Ok(()) };
    txn.operations().try_for_each(|operation| match operation {
        Operation::Range(range) => check(to_read(&range.keys)),
        Operation::Put(put) => check(Need::Key(Verb::EtcdWrite, &put.key))
            .and_then(|()| previous(put.with_previous, Need::Key(Verb::EtcdRead, &put.key))),
        Operation::Delete(delete) => check(on_keys(Verb::EtcdWrite, &delete.keys))
            .and_then(|()| previous(delete.with_previous, to_read(&delete.keys))),
        Operation::Txn(nested) => of_txn(nested, check),
    })?;
    // Even an empty one shows the revision.
    check(Need::ETCD)
}

//! Converts the requests for row locks. They are only for the keys of SQL.

use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use proto::v1::{self, ErrorDetail, LockMode, lock_rows_request, renew_locks_response};
use store::command::intent::Mode;
use store::command::request::{Held, Request};
use store::command::row_lock::{
    Grant, IfLocked, LockRows, LockedRow, LockedRows, Locker, Renewal, Takes, UnlockRows,
};

use super::convert::no_keyspace;
use crate::errors::invalid;

const MODES: [(LockMode, Mode); 4] = [
    (LockMode::KeyShare, Mode::KeyShare),
    (LockMode::Share, Mode::Share),
    (LockMode::NoKeyUpdate, Mode::NoKeyUpdate),
    (LockMode::Update, Mode::Update),
];

pub(super) fn lock(asked: v1::LockRowsRequest) -> Result<Request, ErrorDetail> {
    no_keyspace(&asked.keyspace)?;
    let if_locked = match lock_rows_request::IfLocked::try_from(asked.if_locked) {
        Ok(lock_rows_request::IfLocked::Wait) => {
            IfLocked::Wait(Duration::from_millis(asked.wait_millis.into()))
        }
        Ok(lock_rows_request::IfLocked::Skip) => IfLocked::Skip,
        Ok(lock_rows_request::IfLocked::Stop) => IfLocked::Stop,
        Err(_) => {
            return Err(invalid("if_locked has a value that this version does not know: use another one"));
        }
    };
    let takes = match lock_rows_request::Takes::try_from(asked.takes) {
        Ok(lock_rows_request::Takes::All) => Takes::All,
        Ok(lock_rows_request::Takes::Present) => Takes::Present,
        Ok(lock_rows_request::Takes::Absent) => Takes::Absent,
        Ok(lock_rows_request::Takes::Unchanged) => Takes::Unchanged,
        Err(_) => return Err(invalid("takes has a value that this version does not know: use another one")),
    };
    Ok(Request::LockRows(Box::new(LockRows {
        locker: Locker { session: asked.session, number: asked.number },
        keys: asked
            .keys
            .into_iter()
            .map(|of| Ok((key(of.key)?, mode(of.mode)?)))
            .collect::<Result<_, ErrorDetail>>()?,
        if_locked,
        most: if asked.most == 0 { usize::MAX } else { asked.most as usize },
        takes,
        is_fair: asked.fair,
        since: Timestamp(asked.since),
        is_durable: asked.durable,
    })))
}

pub(super) fn renew(asked: v1::RenewLocksRequest) -> Result<Request, ErrorDetail> {
    no_keyspace(&asked.keyspace)?;
    let locks = asked.locks.into_iter().map(|of| Ok((key(of.key)?, Grant(of.grant))));
    locks.collect::<Result<_, _>>().map(Request::RenewLocks)
}

pub(super) fn unlock(asked: v1::UnlockRowsRequest) -> Result<Request, ErrorDetail> {
    no_keyspace(&asked.keyspace)?;
    let numbers = asked.first_number..asked.end_number;
    Ok(Request::UnlockRows(UnlockRows { session: asked.session, numbers, key: key(asked.key)? }))
}

pub(super) fn held(asked: v1::Held) -> Result<Held, ErrorDetail> {
    Ok(Held { grant: Grant(asked.grant), mode: mode(asked.mode)?, stays: asked.stays })
}

/// Returns the response without its barrier.
pub(super) fn locked(
    LockedRows { timestamp, rows, blockers, is_only_behind, is_deadlock }: LockedRows,
) -> v1::LockRowsResponse {
    let row = |row: LockedRow| v1::LockedRow {
        grant: row.grant.map(|grant| grant.0),
        version: row.version.0,
        value: row.value,
    };
    v1::LockRowsResponse {
        rows: rows.into_iter().map(row).collect(),
        blockers,
        timestamp: timestamp.0,
        barrier: 0,
        only_behind: is_only_behind,
        deadlock: is_deadlock,
    }
}

pub(super) fn renewed(renewals: &[Renewal]) -> v1::RenewLocksResponse {
    let renewal = |renewal: &Renewal| match renewal {
        Renewal::Held => renew_locks_response::Renewal::Held,
        Renewal::Wanted => renew_locks_response::Renewal::Wanted,
        Renewal::Lost => renew_locks_response::Renewal::Lost,
    };
    v1::RenewLocksResponse { renewals: renewals.iter().map(renewal).map(i32::from).collect() }
}

pub(crate) fn lock_mode(mode: Mode) -> LockMode {
    MODES.iter().find(|(_, own)| *own == mode).map_or(LockMode::Unspecified, |(asked, _)| *asked)
}

fn mode(asked: i32) -> Result<Mode, ErrorDetail> {
    let found = MODES.iter().find(|(known, _)| i32::from(*known) == asked);
    found.map(|(_, mode)| *mode).ok_or_else(|| invalid("a lock has no known mode: set one"))
}

fn key(key: Bytes) -> Result<Bytes, ErrorDetail> {
    match key.starts_with(proto::sql::PREFIX) {
        true => Ok(key),
        false => Err(invalid("row locks are only for the keys of SQL: use Claim or a lease for others")),
    }
}

//! Converts row locks between the gateway and the client library.

use kvcluster::{IfLocked, KeyToLock, LockMode, LockRowsRequest, LockRowsResponse};
use sql_catalog::RowMode;
use sql_txn::{Held, LockRequest, Locked, LockedRow, Moment, OnLocked, Renewal, Takes};

fn to_mode(mode: RowMode) -> i32 {
    let mode = match mode {
        RowMode::KeyShare => LockMode::KeyShare,
        RowMode::Share => LockMode::Share,
        RowMode::NoKeyUpdate => LockMode::NoKeyUpdate,
        RowMode::Update => LockMode::Update,
    };
    mode.into()
}

pub fn from_mode(mode: LockMode) -> RowMode {
    match mode {
        LockMode::KeyShare => RowMode::KeyShare,
        LockMode::Share => RowMode::Share,
        LockMode::NoKeyUpdate => RowMode::NoKeyUpdate,
        LockMode::Update | LockMode::Unspecified => RowMode::Update,
    }
}

pub fn to_held(Held { grant, mode, stays }: Held) -> kvcluster::Held {
    kvcluster::Held { grant, mode: to_mode(mode), stays }
}

pub fn to_request(request: LockRequest) -> LockRowsRequest {
    let LockRequest { session, number, keys, on_locked, takes, most, since, is_fair, is_durable } = request;
    let (if_locked, wait_millis) = match on_locked {
        OnLocked::Wait(duration) => (IfLocked::Wait, duration.as_millis().try_into().unwrap_or(u32::MAX)),
        OnLocked::Skip => (IfLocked::Skip, 0),
        OnLocked::Stop => (IfLocked::Stop, 0),
    };
    let takes = match takes {
        Takes::All => kvcluster::Takes::All,
        Takes::Present => kvcluster::Takes::Present,
        Takes::Absent => kvcluster::Takes::Absent,
        Takes::Unchanged => kvcluster::Takes::Unchanged,
    };
    LockRowsRequest {
        session,
        number,
        keys: keys.into_iter().map(|(key, mode)| KeyToLock { key, mode: to_mode(mode) }).collect(),
        if_locked: if_locked.into(),
        wait_millis,
        most: most.try_into().unwrap_or(0),
        takes: takes.into(),
        since,
        durable: is_durable,
        fair: is_fair,
        keyspace: String::new(),
    }
}

pub fn from_response(
    LockRowsResponse { rows, blockers, timestamp, barrier, only_behind, deadlock }: LockRowsResponse,
) -> Locked {
    let row = |kvcluster::LockedRow { grant, version, value }| LockedRow {
        grant,
        written: (version > 0).then_some(version),
        value,
    };
    Locked {
        rows: rows.into_iter().map(row).collect(),
        blockers,
        is_only_behind: only_behind,
        is_deadlock: deadlock,
        moment: Moment { timestamp, barrier },
    }
}

pub fn from_renewal(renewal: kvcluster::Renewal) -> Renewal {
    match renewal {
        kvcluster::Renewal::Held => Renewal::Held,
        kvcluster::Renewal::Wanted => Renewal::Wanted,
        kvcluster::Renewal::Lost => Renewal::Lost,
    }
}

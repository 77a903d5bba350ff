//! Converts the requests of staged commits. They are only for the keys of SQL.

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use proto::sql::{PREFIX, covers};
use proto::v1::{self, ErrorDetail, staged_key};
use store::command::intent::{Check, Intent, LockOwner, Mode, Stage, StagedKey};
use store::command::request::Request;

use super::convert::no_keyspace;
use crate::errors::invalid;

const ONLY_SQL: &str =
    "Stage and Resolve are only for the keys of SQL, and so is the record: use Write for others";

pub(super) fn stage(asked: v1::StageRequest) -> Result<Request, ErrorDetail> {
    let v1::StageRequest { owner: asked_owner, attempt, since, frees_space, keys, spans, session, keyspace } =
        asked;
    no_keyspace(&keyspace)?;
    Ok(Request::Stage(Box::new(Stage {
        owner: owner(asked_owner)?,
        session,
        attempt,
        since: Timestamp(since),
        frees_space,
        keys: keys.into_iter().map(staged_key).collect::<Result<_, _>>()?,
        spans: spans.into_iter().map(|of| span(of.start, of.end)).collect::<Result<_, _>>()?,
    })))
}

pub(super) fn resolve(asked: v1::ResolveRequest) -> Result<Request, ErrorDetail> {
    no_keyspace(&asked.keyspace)?;
    Ok(Request::Resolve { owner: owner(asked.owner)?, keys: span(asked.start, asked.end)? })
}

fn owner(asked: Option<v1::LockOwner>) -> Result<LockOwner, ErrorDetail> {
    let asked =
        asked.ok_or_else(|| invalid("owner is missing: set the key and the version of its record"))?;
    Ok(LockOwner { record: key(asked.record)?, opened: Timestamp(asked.opened) })
}

fn key(key: Bytes) -> Result<Bytes, ErrorDetail> {
    if key.starts_with(PREFIX) { Ok(key) } else { Err(invalid(ONLY_SQL)) }
}

fn span(start: Bytes, end: Bytes) -> Result<Bounds, ErrorDetail> {
    if covers(&start, &end) { Ok(Bounds { start, end }) } else { Err(invalid(ONLY_SQL)) }
}

fn staged_key(asked: v1::StagedKey) -> Result<StagedKey, ErrorDetail> {
    // Taking a check of a later version for none would lose it.
    let check = match staged_key::Check::try_from(asked.check) {
        Ok(staged_key::Check::None) => Check::None,
        Ok(staged_key::Check::Unchanged) => Check::Unchanged,
        Ok(staged_key::Check::Exists) => Check::Exists,
        Ok(staged_key::Check::Absent) => Check::Absent,
        Err(_) => {
            return Err(invalid("a staged key has a check that this version does not know: use another one"));
        }
    };
    let intent = match asked.intent() {
        staged_key::Intent::Put => Intent::Put(asked.value),
        _ if !asked.value.is_empty() => {
            return Err(invalid("a staged key has a value but is no put: leave it out"));
        }
        staged_key::Intent::KeyShare => Intent::Lock(Mode::KeyShare),
        staged_key::Intent::Share => Intent::Lock(Mode::Share),
        staged_key::Intent::NoKeyUpdate => Intent::Lock(Mode::NoKeyUpdate),
        staged_key::Intent::Update => Intent::Lock(Mode::Update),
        staged_key::Intent::Delete => Intent::Delete,
        staged_key::Intent::Unspecified => return Err(invalid("a staged key has no known intent: set one")),
    };
    Ok(StagedKey { key: key(asked.key)?, check, intent })
}

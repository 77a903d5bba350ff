//! Keeps the records of this gateway's staged commits alive, and removes the records that have served their purpose.
//!
//! The value of a record begins with the number of the attempt that has committed (4 bytes), or with 0 while it is open.
//!
//! | record | the rest of its value |
//! |---|---|
//! | open | the age and the id of its priority, and its session (8 bytes each) |
//! | committed | when it was opened (8 bytes), and the bounds of the spans with its changes, each after its length (1 byte) |

use std::collections::BTreeSet;
use std::sync::Mutex;

use bytes::{Buf, BufMut, Bytes};
use futures_channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use futures_util::future::{join_all, join3};
use futures_util::lock::Mutex as AsyncMutex;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_catalog::keys;
use sql_spill::Workspace;
use sql_types::{Error, Result};

use super::{Database, Records};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Owner, Priority, Span, Write, lock};

/// An open record lasts for this many times [`Limits::silence`](crate::Limits::silence) without a keep-alive.
const LIFETIME: u32 = 2;
/// How many keep-alives are sent in one such silence.
const KEEP_ALIVES: u32 = 3;
/// The first and the longest pause of a transaction that waits for another, as fractions of that silence.
const PAUSES: (u32, u32) = (1000, 25);
/// Any gateway resolves a commit whose record it has seen for this many rounds.
const TIMEOUT_ROUNDS: u32 = 2;
/// How many spans of a commit are resolved at once.
const AT_ONCE: usize = 4;
/// The longest bound of a span in a record, in bytes. Longer bounds are rounded outwards.
const BOUND_BYTES: usize = 64;

/// The staged commits of a gateway.
pub(super) struct Owners {
    open: Mutex<BTreeSet<Owner>>,
    /// Those whose transactions have ended, one way or the other.
    ended: (UnboundedSender<Owner>, AsyncMutex<UnboundedReceiver<Owner>>),
}

impl Default for Owners {
    fn default() -> Self {
        let (sender, receiver) = unbounded();
        Self { open: Mutex::default(), ended: (sender, AsyncMutex::new(receiver)) }
    }
}

/// An open record. Once this is dropped, the gateway aborts the commit, or resolves it if it is decided.
pub(crate) struct OpenRecord {
    database: Database,
    pub owner: Owner,
}

impl OpenRecord {
    pub async fn create(
        database: &Database,
        priority: Priority,
        session: u64,
        frees_space: bool,
    ) -> Result<Self> {
        // A key is never used again, so a record that has expired cannot come back.
        let ids = [database.gateway(), database.unique_number()].map(u64::to_be_bytes);
        let record = Bytes::from([keys::OWNERS, &ids.concat()].concat());
        let value =
            [&[0; 4][..], [priority.age, priority.id, session].map(u64::to_be_bytes).as_flattened()].concat();
        let lease = Some(database.limits().silence * LIFETIME);
        let write = Write {
            changes: vec![(record.clone(), Some(value.into()))],
            frees_space,
            lease,
            ..Write::default()
        };
        let owner = Owner { record, opened: database.store().commit(write).await? };
        lock(&database.0.owners.open).insert(owner.clone());
        Ok(Self { database: database.clone(), owner })
    }

    /// Returns the condition that the record is still open.
    pub fn is_open(&self) -> Condition {
        is_open(&self.owner)
    }

    /// Ends its locks before it returns, unless the store fails.
    pub async fn abort(self) {
        let _ = self.database.store().write(abort(&self.owner)).await;
    }

    /// Returns the value that commits an attempt, whose changes lie in these spans.
    pub fn committed(&self, attempt: u32, spans: impl Iterator<Item = Span>) -> Bytes {
        let mut value = [&attempt.to_be_bytes()[..], &self.owner.opened.to_be_bytes()].concat();
        for Span { start, end } in spans {
            let start = start.slice(..start.len().min(BOUND_BYTES));
            for bound in [start, Span { start: Bytes::new(), end }.fit(BOUND_BYTES).end] {
                value.put_u8(bound.len() as u8);
                value.extend_from_slice(&bound);
            }
        }
        value.into()
    }
}

impl Drop for OpenRecord {
    fn drop(&mut self) {
        let Owners { open, ended: (ended, _) } = &self.database.0.owners;
        lock(open).remove(&self.owner);
        // The receiver lives as long as the database.
        let _ = ended.unbounded_send(self.owner.clone());
    }
}

fn is_open(owner: &Owner) -> Condition {
    Condition::Written(owner.record.clone(), Some(owner.opened))
}

fn abort(owner: &Owner) -> Write {
    Write::freeing_space(vec![is_open(owner)], vec![(owner.record.clone(), None)])
}

/// What the record of an open transaction says.
pub(crate) struct Open {
    pub priority: Priority,
    pub session: u64,
    /// The timestamp at which it was read.
    pub seen: u64,
}

enum Record {
    Open(Priority, u64),
    Committed { opened: u64, spans: Vec<Span> },
}

impl Record {
    fn decode(value: &Bytes) -> Result<Self> {
        let (mut rest, mut spans) = (value.clone(), Vec::new());
        let bound = |rest: &mut Bytes| {
            let length = usize::from(rest.try_get_u8().ok()?);
            (length <= rest.len()).then(|| rest.split_to(length))
        };
        let mut read = || {
            let (attempt, first) = (rest.try_get_u32().ok()?, rest.try_get_u64().ok()?);
            if attempt == 0 {
                return Some(Self::Open(
                    Priority { age: first, id: rest.try_get_u64().ok()? },
                    rest.try_get_u64().ok()?,
                ));
            }
            while !rest.is_empty() {
                spans.push(Span { start: bound(&mut rest)?, end: bound(&mut rest)? });
            }
            Some(Self::Committed { opened: first, spans: std::mem::take(&mut spans) })
        };
        read().ok_or_else(|| Error::corrupt("the record of a staged commit"))
    }
}

impl Database {
    /// Reads the record of a transaction, if that is still open.
    pub(crate) async fn open_owner(&self, owner: &Owner) -> Result<Option<Open>> {
        let read = self.store().get(owner.record.clone(), None).await?;
        match read
            .value
            .filter(|_| read.written == Some(owner.opened))
            .as_ref()
            .map(Record::decode)
            .transpose()?
        {
            Some(Record::Open(priority, session)) => {
                Ok(Some(Open { priority, session, seen: read.moment.timestamp }))
            }
            _ => Ok(None),
        }
    }

    /// Waits until a transaction has committed or aborted, or until the waiting statement is interrupted.
    pub(crate) async fn await_owner(&self, owner: &Owner, workspace: &Workspace) -> Result<()> {
        let mut pause = self.limits().silence / PAUSES.0;
        loop {
            self.store().sleep(pause).await;
            workspace.check_interrupt()?;
            if self.open_owner(owner).await?.is_none() {
                return Ok(());
            }
            pause = (pause * 2).min(self.limits().silence / PAUSES.1);
        }
    }

    /// Returns how many staged commits of this gateway are under way.
    #[must_use]
    pub fn staged_commits(&self) -> usize {
        lock(&self.0.owners.open).len()
    }
}

pub(super) async fn watch(database: &Database) {
    join3(keep_alive(database), end_own(database), end_abandoned(database)).await;
}

async fn keep_alive(database: &Database) {
    loop {
        database.store().sleep(database.limits().silence / KEEP_ALIVES).await;
        let open = lock(&database.0.owners.open).clone();
        // A record that expires fails its transaction's decision.
        join_all(open.into_iter().map(|owner| database.store().keep_alive(owner))).await;
    }
}

async fn end_own(database: &Database) {
    let end = async |owner: Owner| {
        let store = database.store();
        store.write(abort(&owner)).await?;
        match store.get(owner.record.clone(), None).await?.value {
            Some(value) => resolve(database, &owner.record, &value).await,
            None => Ok(()),
        }
    };
    // After a failure, an open record expires, and a committed one counts as abandoned.
    let mut ended = database.0.owners.ended.1.lock().await;
    ended.by_ref().for_each_concurrent(None, |owner| async { drop(end(owner).await) }).await;
}

async fn end_abandoned(database: &Database) {
    let mut records = Records::default();
    loop {
        database.store().sleep(database.limits().silence).await;
        // The next round tries again, and clients hear of a store that fails.
        let _ = records.read(database, keys::OWNERS).await;
        for (key, (value, _)) in records.all().iter().filter(|(_, (_, rounds))| *rounds >= TIMEOUT_ROUNDS) {
            let _ = resolve(database, key, value).await;
        }
    }
}

/// If a record is committed, this has all its changes turned into versions, and then deletes it.
async fn resolve(database: &Database, record: &Bytes, value: &Bytes) -> Result<()> {
    let Record::Committed { opened, mut spans } = Record::decode(value)? else { return Ok(()) };
    let (store, owner) = (database.store(), &Owner { record: record.clone(), opened });
    if planted(Mutant::RecordGoesBeforeIntents) {
        spans.pop();
    }
    let resolve_span = |span| async move {
        let mut rest = Some(span);
        while let Some(span) = rest {
            rest = store.resolve(owner.clone(), span).await?;
        }
        Ok(())
    };
    stream::iter(spans).map(Ok::<_, Error>).try_for_each_concurrent(AT_ONCE, resolve_span).await?;
    store.write(Write::freeing_space(Vec::new(), vec![(record.clone(), None)])).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_records_can_be_read() {
        let open = Bytes::from_static(b"\0\0\0\0\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x05");
        assert!(matches!(Record::decode(&open), Ok(Record::Open(Priority { age: 7, id: 9 }, 5))));
        let committed = Bytes::from_static(b"\0\0\0\x02\0\0\0\0\0\0\0\x07\x01a\x02bc");
        let Ok(Record::Committed { opened: 7, spans }) = Record::decode(&committed) else { panic!() };
        assert_eq!(spans, [Span { start: "a".into(), end: "bc".into() }]);
        assert!(Record::decode(&committed.slice(..committed.len() - 1)).is_err());
    }
}

//! Staged commits, for `kv-sql`: a transaction of any size stores its changes as intents, and one write decides it.

use bytes::Bytes;
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Response;
use proto::v1::{self, ResolveRequest, StageRequest, StagedSpan, staged_key};

use crate::call::mismatch;
use crate::client::{Client, once_upgraded};
use crate::error::Error;
use crate::query::ReadFrom;

/// How a node of version 0.2.0 ends its refusal of a request that it cannot decode.
const UNKNOWN_REQUEST: &str = "a request that this version does not know";

/// A transaction that stages its changes. Its locks end only through its record, a key that it puts with a TTL.
///
/// A later put commits it, if the write tests for the version `opened`. The first four bytes of that value, big-endian,
/// name the attempt whose changes count. A delete or the expiry of the record aborts it. So delete a committed record
/// only after [`Client::resolve`] has confirmed every span with staged changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Owner {
    /// The key of the record. It is never used again, and no lock may cover it.
    pub record: Bytes,
    /// The version that the opening put gave it.
    pub opened: u64,
}

/// What must be true of a key when it is locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Check {
    /// Nothing.
    None,
    /// It was neither set nor deleted after [`Stage::since`].
    Unchanged,
    /// It has a value.
    Exists,
    /// It has no value.
    Absent,
}

/// What an owner does with a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Intent {
    /// It keeps others from deleting the key.
    KeyShare,
    /// It keeps others from setting or deleting the key.
    Share,
    /// It locks the key as a put does.
    NoKeyUpdate,
    /// It locks the key as a delete does.
    Update,
    /// It sets the key when it commits.
    Put(Bytes),
    /// It deletes the key when it commits.
    Delete,
}

/// A key to lock.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StagedKey {
    /// The key.
    pub key: Bytes,
    /// Its check. The key is locked even if that fails.
    pub check: Check,
    /// Its intent.
    pub intent: Intent,
}

/// What to lock, in ascending order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Locks {
    /// Single keys.
    Keys(Vec<StagedKey>),
    /// Spans without overlaps, each as its start and its end. Others can neither set nor delete any key in them.
    Spans(Vec<(Bytes, Bytes)>),
}

/// The request of [`Client::stage`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stage {
    /// The transaction.
    pub owner: Owner,
    /// The session whose [row locks](Client::lock_rows) are not in the way.
    pub session: Option<u64>,
    /// A higher attempt replaces the owner's intent on a key. The same or a lower one leaves it as it is.
    /// Stage a higher one only once you know that no decision for a lower one was applied, or still can be.
    pub attempt: u32,
    /// The timestamp at which the keys were read.
    pub since: u64,
    /// Whether its puts and locks may use a part of the disk reserve, because the transaction frees more than it stores.
    pub frees_space: bool,
    /// The keys or spans.
    pub locks: Locks,
}

/// The response of [`Client::stage`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Staged {
    /// A timestamp that can be read, at or after the last lock was taken.
    pub timestamp: u64,
    /// Whether a check has failed.
    pub has_conflict: bool,
}

impl Owner {
    fn to_proto(&self) -> v1::LockOwner {
        v1::LockOwner { record: self.record.clone(), opened: self.opened }
    }
}

impl StagedKey {
    fn into_proto(self) -> v1::StagedKey {
        let check = match self.check {
            Check::None => staged_key::Check::None,
            Check::Unchanged => staged_key::Check::Unchanged,
            Check::Exists => staged_key::Check::Exists,
            Check::Absent => staged_key::Check::Absent,
        };
        let (intent, value) = match self.intent {
            Intent::KeyShare => (staged_key::Intent::KeyShare, Bytes::new()),
            Intent::Share => (staged_key::Intent::Share, Bytes::new()),
            Intent::NoKeyUpdate => (staged_key::Intent::NoKeyUpdate, Bytes::new()),
            Intent::Update => (staged_key::Intent::Update, Bytes::new()),
            Intent::Put(value) => (staged_key::Intent::Put, value),
            Intent::Delete => (staged_key::Intent::Delete, Bytes::new()),
        };
        v1::StagedKey { key: self.key, check: check.into(), intent: intent.into(), value }
    }
}

impl Stage {
    fn into_proto(self) -> StageRequest {
        let Self { owner, session, attempt, since, frees_space, locks } = self;
        let (keys, spans) = match locks {
            Locks::Keys(keys) => (keys.into_iter().map(StagedKey::into_proto).collect(), Vec::new()),
            Locks::Spans(spans) => {
                (Vec::new(), spans.into_iter().map(|(start, end)| StagedSpan { start, end }).collect())
            }
        };
        let owner = Some(owner.to_proto());
        StageRequest { owner, attempt, since, frees_space, keys, spans, session, keyspace: String::new() }
    }
}

/// Leaves only the keys from `resume` on in a request.
fn skip_to(request: &mut StageRequest, resume: &Bytes) {
    request.keys.retain(|staged| staged.key >= resume);
    request.spans.retain(|span| span.end > resume);
    if let Some(first) = request.spans.first_mut().filter(|first| first.start < resume) {
        first.start = resume.clone();
    }
}

impl Client {
    /// Stages keys or spans of SQL, range by range. Each call has the deadline of this client. A stage may have as
    /// many keys and bytes as a write.
    ///
    /// # Errors
    /// Returns [`Error::LockedBy`] if an open owner has a lock in the way. See [`Error`] for other errors. After any
    /// error, some of the locks may have been taken, and the call can be repeated.
    pub async fn stage(&self, stage: Stage) -> Result<Staged, Error> {
        let (mut request, mut staged) = (stage.into_proto(), Staged { timestamp: 0, has_conflict: false });
        loop {
            let part = match self.about_locks(Request::Stage(request.clone())).await? {
                Response::Stage(part) => part,
                other => return Err(mismatch(&other)),
            };
            staged.timestamp = staged.timestamp.max(part.timestamp);
            staged.has_conflict |= part.has_conflict;
            let Some(resume) = part.resume else { return Ok(staged) };
            skip_to(&mut request, &resume);
        }
    }

    /// Turns a page of an owner's intents into versions, or discards them. Returns where to resume, or `None` once no
    /// committed change is left unresolved from `start` up to `end`.
    ///
    /// # Errors
    /// Returns [`Error::LockedBy`] while the owner is open. See [`Error`] for other errors.
    pub async fn resolve(&self, owner: &Owner, start: Bytes, end: Bytes) -> Result<Option<Bytes>, Error> {
        let request = ResolveRequest { owner: Some(owner.to_proto()), start, end, keyspace: String::new() };
        match self.about_locks(Request::Resolve(request)).await? {
            Response::Resolve(resolved) => Ok(resolved.resume),
            other => Err(mismatch(&other)),
        }
    }

    pub(crate) async fn about_locks(&self, request: Request) -> Result<Response, Error> {
        let deadline = self.deadline();
        let call = || self.core.repeatable(request.clone(), ReadFrom::Leader, deadline);
        once_upgraded(deadline, call).await.map_err(|error| match error {
            Error::Invalid { message } if message.ends_with(UNKNOWN_REQUEST) => {
                let message = "a node runs a version without the locks of SQL: upgrade all members first";
                Error::NeedsUpgrade { message: message.to_owned() }
            }
            error => error,
        })
    }
}

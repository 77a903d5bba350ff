//! Encoding of locks, commits and messages, in the terms of [`effects`](crate::command::effects).
//!
//! ```text
//! lock    = transaction anchor age id written-at count access* count change*
//! access  = start [end] is-exclusive
//! commit  = transaction anchor timestamp count (start end)*
//! message = transaction from to kind fields
//! ```

use keys::{Bounds, Timestamp};
use raft::NodeId;

use super::{Access, Commit, Failure, Found, Keys, Lock, Message, Priority, TxnStep, Vote};
use crate::command::intent::Mode;
use crate::command::intent::Verdict;
use crate::command::request::limited::LIMITED;
use crate::command::request::{Condition, Held, Operation, RequestError, Test, Write};
use crate::command::row_lock::Grant;
use crate::types::codec::{Malformed, Reader, Sink, Writer};

const PREPARE: u8 = 1;
const INQUIRE: u8 = 2;
const UNDECIDED: u8 = 3;
const RESOLVE: u8 = 4;
const RESOLVED: u8 = 5;
// Votes.
const READY: u8 = 6;
const FAILED: u8 = 7;
const CONFLICT: u8 = 8;
const TOO_LARGE: u8 = 9;
const TOO_OLD: u8 = 10;
const IN_THE_FUTURE: u8 = 11;
const DISK_RESERVE: u8 = 12;
const SPANS_RANGES: u8 = 13;
const UNAVAILABLE: u8 = 14;
// Only intents and row locks lead to the following, so no older program gets them.
const LOCKED_BY: u8 = 15;
const READ_RECORD: u8 = 16;
const OPEN: u8 = 17;
const COMMITTED: u8 = 18;
const MISSING: u8 = 19;
const ROW_LOCKED: u8 = 20;

// Tests.
const EXISTS: u8 = 1;
const ABSENT: u8 = 2;
const VALUE_IS: u8 = 3;
const VERSION_IS: u8 = 4;
const UNCHANGED: u8 = 5;
const BARRIER_AT_MOST: u8 = 6;
const HELD: u8 = 7;

/// As the last condition of a part, this stands for [`Write::frees_space`]. No part has it otherwise, since only the anchor
/// tests the barrier. Older programs would drop a whole envelope for a new field. They find that this always holds.
const FREES_SPACE: Test = Test::BarrierAtMost(u64::MAX);

// Operations.
const PUT: u8 = 1;
const DELETE: u8 = 2;
const DELETE_RANGE: u8 = 3;
const PUT_WITH_TTL: u8 = 4;

impl<S: Sink> Writer<'_, S> {
    pub(crate) fn lock(&mut self, lock: &Lock) {
        self.timestamp(lock.transaction);
        self.sized(&lock.anchor);
        self.priority(lock.priority);
        self.timestamp(lock.written_at);
        self.list(&lock.accesses, |out, access| {
            out.sized(&access.keys.start);
            out.optional(access.keys.end.as_deref());
            out.flag(access.is_exclusive);
        });
        self.changes(&lock.changes);
    }

    pub(crate) fn commit(&mut self, commit: &Commit) {
        self.timestamp(commit.transaction);
        self.sized(&commit.anchor);
        self.timestamp(commit.timestamp);
        self.spans(&commit.parts);
    }

    pub(crate) fn message(&mut self, message: &Message) {
        self.timestamp(message.transaction);
        self.sized(&message.from);
        self.sized(&message.to);
        match &message.step {
            TxnStep::Prepare(priority, write) => {
                self.byte(PREPARE);
                self.priority(*priority);
                let put = write.puts().next().filter(|_| write.frees_space);
                let mark = put.map(|(key, _)| Condition { key: key.clone(), test: FREES_SPACE });
                self.count(write.conditions.len() + usize::from(mark.is_some()));
                write.conditions.iter().chain(&mark).for_each(|condition| self.condition(condition));
                self.list(&write.operations, Self::operation);
                self.flag(write.claims_on_conflict);
            }
            TxnStep::Inquire { aborts } => {
                self.byte(INQUIRE);
                self.flag(*aborts);
            }
            TxnStep::Undecided(timestamp) => {
                self.byte(UNDECIDED);
                self.timestamp(*timestamp);
            }
            // Older programs drop a whole envelope for an unknown kind. They read this as `Undecided`, to no effect.
            TxnStep::Blocked => {
                self.byte(UNDECIDED);
                self.timestamp(Timestamp::ZERO);
            }
            TxnStep::Resolve(committed) => {
                self.byte(RESOLVE);
                self.optional_timestamp(*committed);
            }
            TxnStep::Resolved(end) => {
                self.byte(RESOLVED);
                self.sized(end);
            }
            TxnStep::Vote(Vote::Ready { deleted }) => {
                self.byte(READY);
                self.number(*deleted);
            }
            TxnStep::Vote(Vote::Failed(failure)) => {
                self.byte(if failure.is_conflict() { CONFLICT } else { FAILED });
                self.number(failure.index.into());
                self.timestamp(failure.version);
                match &failure.found {
                    Found::Value(value) => self.optional(value.as_deref()),
                    Found::Conflict(key) => self.sized(key),
                }
            }
            TxnStep::Vote(Vote::Refused(error)) => self.refusal(error),
            TxnStep::ReadRecord => self.byte(READ_RECORD),
            TxnStep::Verdict(Verdict::Open(through)) => {
                self.byte(OPEN);
                self.timestamp(*through);
            }
            TxnStep::Verdict(Verdict::Committed { at, attempt }) => {
                self.byte(COMMITTED);
                self.timestamp(*at);
                self.number((*attempt).into());
            }
            TxnStep::Verdict(Verdict::Missing(at)) => {
                self.byte(MISSING);
                self.timestamp(*at);
            }
        }
    }

    fn priority(&mut self, priority: Priority) {
        self.timestamp(priority.age);
        self.number(priority.id);
    }

    fn condition(&mut self, condition: &Condition) {
        self.sized(&condition.key);
        match &condition.test {
            Test::Exists => self.byte(EXISTS),
            Test::Absent => self.byte(ABSENT),
            Test::ValueIs(value) => {
                self.byte(VALUE_IS);
                self.sized(value);
            }
            Test::VersionIs(version) => {
                self.byte(VERSION_IS);
                self.timestamp(*version);
            }
            Test::Unchanged { since, end } => {
                self.byte(UNCHANGED);
                self.timestamp(*since);
                self.optional(end.as_deref());
            }
            Test::BarrierAtMost(barrier) => {
                self.byte(BARRIER_AT_MOST);
                self.number(*barrier);
            }
            Test::Held(Held { grant, mode, stays }) => {
                self.byte(HELD);
                self.number(grant.0);
                self.byte(mode.kind());
                self.flag(*stays);
            }
        }
    }

    fn operation(&mut self, operation: &Operation) {
        self.sized(operation.key());
        match operation {
            Operation::Put { value, .. } => {
                self.byte(PUT);
                self.sized(value);
            }
            Operation::PutWithTtl { value, ttl, .. } => {
                self.byte(PUT_WITH_TTL);
                self.sized(value);
                self.number(ttl.millis().into());
            }
            Operation::Delete { .. } => self.byte(DELETE),
            Operation::DeleteRange { end, .. } => {
                self.byte(DELETE_RANGE);
                self.sized(end);
            }
        }
    }

    fn refusal(&mut self, error: &RequestError) {
        match error {
            RequestError::TooLarge { what, size, limit } => {
                self.byte(TOO_LARGE);
                self.count(LIMITED.iter().position(|known| known == what).unwrap_or_default());
                self.count(*size);
                self.count(*limit);
            }
            RequestError::TooOld { timestamp, oldest } => {
                self.byte(TOO_OLD);
                self.timestamp(*timestamp);
                self.timestamp(*oldest);
            }
            RequestError::InTheFuture { timestamp, latest } => {
                self.byte(IN_THE_FUTURE);
                self.timestamp(*timestamp);
                self.timestamp(*latest);
            }
            RequestError::DiskReserve { nodes } => {
                self.byte(DISK_RESERVE);
                self.list(nodes, |out, node| out.number(node.0));
            }
            RequestError::SpansRanges { boundary } => {
                self.byte(SPANS_RANGES);
                self.sized(boundary);
            }
            RequestError::LockedBy { owner } => {
                self.byte(LOCKED_BY);
                self.lock_owner(owner);
            }
            RequestError::RowLocked { key, mode } => {
                self.byte(ROW_LOCKED);
                self.sized(key);
                self.byte(mode.kind());
            }
            _ => self.byte(UNAVAILABLE),
        }
    }
}

impl Reader<'_> {
    pub(crate) fn lock(&mut self) -> Result<Lock, Malformed> {
        Ok(Lock {
            transaction: self.timestamp()?,
            anchor: self.sized()?,
            priority: self.priority()?,
            written_at: self.timestamp()?,
            accesses: self.list(|from| {
                Ok(Access {
                    keys: Keys { start: from.sized()?, end: from.optional()? },
                    is_exclusive: from.flag()?,
                })
            })?,
            changes: self.changes()?,
        })
    }

    pub(crate) fn commit(&mut self) -> Result<Commit, Malformed> {
        Ok(Commit {
            transaction: self.timestamp()?,
            anchor: self.sized()?,
            timestamp: self.timestamp()?,
            parts: self.list(|from| Ok(Bounds { start: from.sized()?, end: from.sized()? }))?,
        })
    }

    pub(crate) fn message(&mut self) -> Result<Message, Malformed> {
        let (transaction, from, to) = (self.timestamp()?, self.sized()?, self.sized()?);
        let step = match self.byte()? {
            PREPARE => {
                let priority = self.priority()?;
                let (mut conditions, operations) = (self.list(Self::condition)?, self.list(Self::operation)?);
                let frees_space = conditions.pop_if(|last| last.test == FREES_SPACE).is_some();
                let claims_on_conflict = self.flag()?;
                TxnStep::Prepare(
                    priority,
                    Write { conditions, operations, claims_on_conflict, frees_space, ..Write::default() },
                )
            }
            INQUIRE => TxnStep::Inquire { aborts: self.flag()? },
            UNDECIDED => match self.timestamp()? {
                Timestamp::ZERO => TxnStep::Blocked,
                timestamp => TxnStep::Undecided(timestamp),
            },
            RESOLVE => TxnStep::Resolve(self.optional_timestamp()?),
            RESOLVED => TxnStep::Resolved(self.sized()?),
            READY => TxnStep::Vote(Vote::Ready { deleted: self.number()? }),
            kind @ (FAILED | CONFLICT) => TxnStep::Vote(Vote::Failed(Failure {
                index: self.small_number()?,
                version: self.timestamp()?,
                found: if kind == FAILED {
                    Found::Value(self.optional()?)
                } else {
                    Found::Conflict(self.sized()?)
                },
            })),
            READ_RECORD => TxnStep::ReadRecord,
            OPEN => TxnStep::Verdict(Verdict::Open(self.timestamp()?)),
            COMMITTED => {
                TxnStep::Verdict(Verdict::Committed { at: self.timestamp()?, attempt: self.small_number()? })
            }
            MISSING => TxnStep::Verdict(Verdict::Missing(self.timestamp()?)),
            kind => TxnStep::Vote(Vote::Refused(self.refusal(kind)?)),
        };
        Ok(Message { transaction, from, to, step })
    }

    fn priority(&mut self) -> Result<Priority, Malformed> {
        Ok(Priority { age: self.timestamp()?, id: self.number()? })
    }

    fn condition(&mut self) -> Result<Condition, Malformed> {
        let key = self.sized()?;
        let test = match self.byte()? {
            EXISTS => Test::Exists,
            ABSENT => Test::Absent,
            VALUE_IS => Test::ValueIs(self.sized()?),
            VERSION_IS => Test::VersionIs(self.timestamp()?),
            UNCHANGED => Test::Unchanged { since: self.timestamp()?, end: self.optional()? },
            BARRIER_AT_MOST => Test::BarrierAtMost(self.number()?),
            HELD => Test::Held(Held {
                grant: Grant(self.number()?),
                mode: Mode::of_kind(self.byte()?)?,
                stays: self.flag()?,
            }),
            found => return Err(Malformed::UnknownFlag { found }),
        };
        Ok(Condition { key, test })
    }

    fn operation(&mut self) -> Result<Operation, Malformed> {
        let key = self.sized()?;
        match self.byte()? {
            PUT => Ok(Operation::Put { key, value: self.sized()? }),
            PUT_WITH_TTL => Ok(Operation::PutWithTtl { key, value: self.sized()?, ttl: self.ttl()? }),
            DELETE => Ok(Operation::Delete { key }),
            DELETE_RANGE => Ok(Operation::DeleteRange { start: key, end: self.sized()? }),
            found => Err(Malformed::UnknownFlag { found }),
        }
    }

    fn refusal(&mut self, kind: u8) -> Result<RequestError, Malformed> {
        Ok(match kind {
            TOO_LARGE => {
                let found = self.byte()?;
                let what = LIMITED.get(usize::from(found)).ok_or(Malformed::UnknownFlag { found })?;
                RequestError::TooLarge {
                    what,
                    size: self.small_number()? as usize,
                    limit: self.small_number()? as usize,
                }
            }
            TOO_OLD => RequestError::TooOld { timestamp: self.timestamp()?, oldest: self.timestamp()? },
            IN_THE_FUTURE => {
                RequestError::InTheFuture { timestamp: self.timestamp()?, latest: self.timestamp()? }
            }
            DISK_RESERVE => RequestError::DiskReserve { nodes: self.list(|from| from.number().map(NodeId))? },
            SPANS_RANGES => RequestError::SpansRanges { boundary: self.sized()? },
            LOCKED_BY => RequestError::LockedBy { owner: self.lock_owner()? },
            ROW_LOCKED => RequestError::RowLocked { key: self.sized()?, mode: Mode::of_kind(self.byte()?)? },
            UNAVAILABLE => RequestError::NoLeader,
            found => return Err(Malformed::UnknownFlag { found }),
        })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use storage::Ttl;

    use super::*;

    fn steps() -> Vec<TxnStep> {
        let (key, timestamp, other) = (|| Bytes::from("key"), Timestamp(3), Timestamp(1 << 60));
        let tests = [
            Test::Exists,
            Test::Absent,
            Test::ValueIs("v".into()),
            Test::VersionIs(other),
            Test::Unchanged { since: other, end: None },
            Test::Unchanged { since: other, end: Some(Bytes::new()) },
        ];
        let conditions = tests.map(|test| Condition { key: key(), test }).to_vec();
        let operations = vec![
            Operation::Put { key: key(), value: "v".into() },
            Operation::PutWithTtl { key: key(), value: "v".into(), ttl: Ttl::from_millis(300).unwrap() },
            Operation::Delete { key: key() },
            Operation::DeleteRange { start: key(), end: "z".into() },
        ];
        let failures = [Found::Value(None), Found::Conflict(key())]
            .map(|found| Vote::Failed(Failure { index: 300, version: other, found }));
        let refusals = [
            RequestError::TooLarge { what: LIMITED[2], size: 9, limit: 8 },
            RequestError::TooOld { timestamp, oldest: other },
            RequestError::InTheFuture { timestamp, latest: other },
            RequestError::DiskReserve { nodes: vec![NodeId(2)] },
            RequestError::SpansRanges { boundary: key() },
        ];
        let votes =
            failures.into_iter().chain(refusals.map(Vote::Refused)).chain([Vote::Ready { deleted: 4 }]);
        let prepare = TxnStep::Prepare(
            Priority { age: other, id: u64::MAX },
            Write { conditions, operations, claims_on_conflict: true, ..Write::default() },
        );
        let others = [
            prepare,
            TxnStep::Blocked,
            TxnStep::Inquire { aborts: true },
            TxnStep::Undecided(other),
            TxnStep::Resolve(None),
            TxnStep::Resolve(Some(other)),
            TxnStep::Resolved(key()),
        ];
        votes.map(TxnStep::Vote).chain(others).chain(steps_of_owners()).collect()
    }

    fn steps_of_owners() -> [TxnStep; 5] {
        let at = Timestamp(3);
        let owner = crate::command::intent::LockOwner { record: "r".into(), opened: at };
        [
            TxnStep::Vote(Vote::Refused(RequestError::LockedBy { owner })),
            TxnStep::ReadRecord,
            TxnStep::Verdict(Verdict::Open(at)),
            TxnStep::Verdict(Verdict::Committed { at, attempt: 2 }),
            TxnStep::Verdict(Verdict::Missing(at)),
        ]
    }

    #[test]
    fn the_bytes_of_messages_about_owners_never_change() {
        let at = &b"\x03\0\0\0\0\0\0\0"[..];
        let expected: [&[&[u8]]; 5] =
            [&[b"\x0f\x01r", at], &[b"\x10"], &[b"\x11", at], &[b"\x12", at, b"\x02"], &[b"\x13", at]];
        for (step, expected) in steps_of_owners().into_iter().zip(expected) {
            let mut bytes = Vec::new();
            Writer::new(&mut bytes).message(&message(step));
            assert_eq!(bytes, [&b"\x07\0\0\0\0\0\0\0\x01a\x01m"[..], &expected.concat()].concat());
        }
    }

    fn message(step: TxnStep) -> Message {
        Message { transaction: Timestamp(7), from: "a".into(), to: "m".into(), step }
    }

    #[test]
    fn older_programs_can_read_that_a_part_is_blocked() {
        let [blocked, undecided] = [TxnStep::Blocked, TxnStep::Undecided(Timestamp::ZERO)].map(|step| {
            let mut bytes = Vec::new();
            Writer::new(&mut bytes).message(&message(step));
            bytes
        });
        assert_eq!(blocked, undecided);
    }

    #[test]
    fn older_programs_can_read_a_part_that_frees_space() {
        let operations = vec![Operation::Put { key: "key".into(), value: "v".into() }];
        let freeing = Write { operations: operations.clone(), frees_space: true, ..Write::default() };
        let conditions = vec![Condition { key: "key".into(), test: Test::BarrierAtMost(u64::MAX) }];
        let prepare = |write| message(TxnStep::Prepare(Priority { age: Timestamp(1), id: 1 }, write));
        let [new, old] =
            [freeing.clone(), Write { conditions, operations, ..Write::default() }].map(|write| {
                let mut bytes = Vec::new();
                Writer::new(&mut bytes).message(&prepare(write));
                Bytes::from(bytes)
            });
        assert_eq!(new, old);
        assert_eq!(Reader::new(&new, &new).message(), Ok(prepare(freeing)));
    }

    #[test]
    fn messages_survive_encoding_and_damage_causes_no_panic() {
        let decode = |bytes: &[u8]| {
            let bytes = Bytes::copy_from_slice(bytes);
            Reader::new(&bytes, &bytes).message()
        };
        for message in steps().into_iter().map(message) {
            let mut bytes = Vec::new();
            Writer::new(&mut bytes).message(&message);
            assert_eq!(decode(&bytes).as_ref(), Ok(&message));
            for at in 0..bytes.len() {
                assert!(decode(&bytes[..at]).is_err());
                let mut damaged = bytes.clone();
                damaged[at] ^= 0xff;
                assert_ne!(decode(&damaged).as_ref(), Ok(&message));
            }
        }
    }
}

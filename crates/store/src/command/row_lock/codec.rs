//! Encoding of row locks, in the terms of [`effects`](crate::command::effects).
//!
//! ```text
//! logged = count lock* count grant*
//! lock   = grant key session number mode has-transaction [transaction]
//! ```

use bytes::Bytes;

use super::{Grant, Locker, LoggedLocks, RowLock};
use crate::command::intent::Mode;
use crate::types::codec::{Malformed, Reader, Sink, Writer};

impl<S: Sink> Writer<'_, S> {
    pub(crate) fn row_lock(&mut self, lock: &RowLock) {
        self.number(lock.grant.0);
        self.sized(&lock.key);
        self.number(lock.locker.session);
        self.number(lock.locker.number);
        self.byte(lock.mode.kind());
        self.optional_timestamp(lock.ends_with);
    }

    pub(crate) fn logged_locks(&mut self, logged: &LoggedLocks) {
        self.list(&logged.held, Self::row_lock);
        self.list(&logged.ended, |out, grant| out.number(grant.0));
    }
}

impl Reader<'_> {
    pub(crate) fn row_lock(&mut self) -> Result<RowLock, Malformed> {
        Ok(RowLock {
            grant: Grant(self.number()?),
            // A lock may stay for long, and must not keep its whole entry in memory.
            key: Bytes::copy_from_slice(&self.sized()?),
            locker: Locker { session: self.number()?, number: self.number()? },
            mode: Mode::of_kind(self.byte()?)?,
            ends_with: self.optional_timestamp()?,
        })
    }

    pub(crate) fn logged_locks(&mut self) -> Result<LoggedLocks, Malformed> {
        Ok(LoggedLocks {
            held: self.list(Self::row_lock)?,
            ended: self.list(|from| from.number().map(Grant))?,
        })
    }
}

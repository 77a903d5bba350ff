//! Sets a sequence for all gateways at once, outside any transaction.
//!
//! `setval` overwrites the key of the sequence, which voids the prefetched values of every gateway. The same write sets a second
//! key, [`keys::setval`], and is conditional on that key alone. So busy gateways cannot starve it, and yet a write that was
//! delayed cannot take effect after a later `setval`.
//!
//! The second key is empty, unless `setval` has named the next value and not the last one. Then it holds the position
//! that was stored, followed by that next value, which `ALTER SEQUENCE` has to keep.

use bytes::Bytes;
use sql_catalog::keys;
use sql_types::Result;

use super::sequences::TRIES;
use super::{Database, Source, decode_number, encode_number};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Write, conflict};

/// What `setval` makes of a sequence.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Setting {
    /// The value after which the sequence goes on.
    pub last: i64,
    /// The next value, if `setval` has named it.
    pub next: Option<i64>,
}

impl Setting {
    /// Returns the setting for the arguments of `setval`, unless its position does not fit into a counter.
    pub fn new(source: Source, value: i64, is_called: bool) -> Option<Self> {
        let last = if is_called { value } else { value.checked_sub(source.series.increment)? };
        Some(Self { last, next: (!is_called).then_some(value) })
    }

    fn record(self) -> Bytes {
        self.next.map_or_else(Bytes::new, |next| [self.last, next].map(encode_number).concat().into())
    }
}

impl Database {
    /// Sets a sequence. After the error `08007`, that may have happened or may still happen.
    pub(crate) async fn set_sequence(&self, source: Source, setting: Setting) -> Result<()> {
        self.secure_counters().await?;
        let (counter, record) = (keys::sequence(source.storage), keys::setval(source.storage));
        let changes =
            [(counter, Some(encode_number(setting.last))), (record.clone(), Some(setting.record()))];
        for tries in 0..TRIES {
            let (read, guard) = self.read_for(source, record.clone(), tries > 0).await?;
            let mut conditions = vec![guard];
            if !planted(Mutant::LateSetvalIsApplied) {
                conditions.push(Condition::Written(record.clone(), read.written));
            }
            match self
                .store()
                .commit(Write { conditions, changes: changes.to_vec(), ..Write::default() })
                .await
            {
                Err(error) if error.state.is_conflict() => {}
                result => return result.map(drop),
            }
        }
        Err(conflict())
    }

    /// Returns the value that `setval` has named as the next one, unless the sequence has moved on since.
    pub(crate) async fn promised_value(&self, source: Source) -> Result<Option<i64>> {
        let record = self.store().get(keys::setval(source.storage), None).await?;
        let Some((last, next)) =
            record.value.as_ref().and_then(|value| value.split_at_checked(size_of::<i64>()))
        else {
            return Ok(None);
        };
        let counter = self.store().get(keys::sequence(source.storage), Some(record.moment.timestamp)).await?;
        (counter.value.as_deref() == Some(last)).then(|| decode_number(next)).transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_keeps_its_format() {
        assert_eq!(Setting { last: 7, next: None }.record(), b""[..]);
        let both = b"\xff\xff\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\x01";
        assert_eq!(Setting { last: -1, next: Some(1) }.record(), both[..]);
    }
}

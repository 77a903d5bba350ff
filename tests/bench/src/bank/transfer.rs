//! What a transfer reads and writes.

use bytes::Bytes;

use crate::link::Failure;

/// An account as it was read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Balance {
    /// The money. It may be negative, so that every transfer writes.
    pub amount: i64,
    /// When the account was last set.
    pub version: u64,
    /// The timestamp or revision of the read.
    pub snapshot: u64,
}

impl Balance {
    /// Decodes the value of an account.
    ///
    /// # Errors
    /// Fails if it is no amount.
    pub fn of(value: &[u8], version: u64, snapshot: u64) -> Result<Self, Failure> {
        Ok(Balance { amount: decode(value).ok_or("malformed account")?, version, snapshot })
    }
}

/// One try of a transfer, after its reads.
#[derive(Clone, Debug)]
pub struct Transfer {
    /// The account that pays, and the one that receives.
    pub read: [(Bytes, Balance); 2],
    /// The money to move.
    pub amount: i64,
    /// The snapshot of the first try.
    pub age: u64,
    /// Distinguishes transfers of the same age.
    pub id: u64,
}

impl Transfer {
    /// Returns both keys with their new values.
    #[must_use]
    pub fn writes(&self) -> [(Bytes, Bytes); 2] {
        let [(from, payer), (to, payee)] = &self.read;
        [(from.clone(), encode(payer.amount - self.amount)), (to.clone(), encode(payee.amount + self.amount))]
    }
}

pub(super) fn encode(amount: i64) -> Bytes {
    Bytes::copy_from_slice(&amount.to_be_bytes())
}

pub(super) fn decode(value: &[u8]) -> Option<i64> {
    value.try_into().ok().map(i64::from_be_bytes)
}

//! The keys of the bank, and what must hold for them.

use std::collections::BTreeMap;

use proto::v1::Row;

/// Number of accounts. One without a key holds 0, and they may be overdrawn, so the total is always 0.
pub const ACCOUNTS: u32 = 40;
pub(super) const PREFIX: &str = "bank/";
pub(super) const ACCOUNT_PREFIX: &str = "bank/account/";

/// Returns the key of an account.
#[must_use]
pub fn account(number: u32) -> String {
    format!("{ACCOUNT_PREFIX}{number:02}")
}

/// A transfer, and what its client was told.
#[derive(Clone, Debug)]
pub(super) struct Transfer {
    /// A key that counts the executions of this transfer.
    pub receipt: String,
    pub from: u32,
    pub to: u32,
    pub amount: i64,
    /// `None` if the outcome is unknown.
    pub is_done: Option<bool>,
}

impl Transfer {
    /// Returns what is added to which key.
    pub fn changes(&self) -> [(String, i64); 3] {
        [(account(self.from), -self.amount), (account(self.to), self.amount), (self.receipt.clone(), 1)]
    }
}

pub(super) fn number(value: &[u8]) -> Result<i64, String> {
    String::from_utf8_lossy(value).parse().map_err(|_| format!("\"{}\" is no number", value.escape_ascii()))
}

/// Checks a snapshot of the accounts.
pub(super) fn check_total(rows: &[Row]) -> Result<(), String> {
    match rows.iter().map(|row| number(&row.value)).sum::<Result<i64, _>>()? {
        0 => Ok(()),
        total => Err(format!("the total is off by {total}: {rows:?}")),
    }
}

/// Checks that the keys of the bank are the result of executing each successful transfer once.
pub(super) fn check_transfers(rows: &[Row], transfers: &[Transfer]) -> Result<(), String> {
    let entry = |row: &Row| Ok((row.key.escape_ascii().to_string(), number(&row.value)?));
    let found: BTreeMap<_, _> = rows.iter().map(entry).collect::<Result<_, String>>()?;
    let done = transfers.iter().filter(|of| of.is_done.unwrap_or_else(|| found.contains_key(&of.receipt)));
    let mut expected = BTreeMap::new();
    for (key, change) in done.flat_map(Transfer::changes) {
        *expected.entry(key).or_insert(0) += change;
    }
    // The highest key, because a wrong receipt says more than a wrong account.
    match found.keys().chain(expected.keys()).filter(|key| found.get(*key) != expected.get(*key)).max() {
        None => Ok(()),
        Some(key) => Err(format!("{key} is {:?}, but should be {:?}", found.get(key), expected.get(key))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_repeated_and_partial_transfers_are_found() {
        let transfer =
            |is_done| Transfer { receipt: "receipt".to_owned(), from: 0, to: 1, amount: 5, is_done };
        let rows = |times: i64| {
            let row = |(key, change): (String, i64)| Row {
                key: key.into(),
                value: (change * times).to_string().into(),
                ..Row::default()
            };
            transfer(None).changes().map(row)
        };
        let passes = |rows: &[Row]| {
            [Some(true), Some(false), None].map(|told| check_transfers(rows, &[transfer(told)]).is_ok())
        };
        assert_eq!(passes(&[]), [false, true, true]);
        assert_eq!(passes(&rows(1)), [true, false, true]);
        assert_eq!(passes(&rows(2)), [false; 3]);
        assert_eq!(passes(&rows(1)[1..]), [false; 3]);
        assert!(check_total(&rows(1)[..2]).is_ok() && check_total(&rows(1)[..1]).is_err());
    }
}

//! Checks that the values of a sequence differ, and rise in real time.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

/// A statement that has called `nextval`.
#[derive(Debug)]
pub struct Draw {
    pub values: Vec<i64>,
    /// From its request to its response.
    pub time: Range<Duration>,
}

pub fn check(draws: &[Draw]) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    if let Some(twice) = draws.iter().flat_map(|draw| &draw.values).find(|value| !seen.insert(**value)) {
        return Err(format!("nextval has returned {twice} twice"));
    }
    for later in draws.iter().filter(|draw| !draw.values.is_empty()) {
        if !later.values.is_sorted() {
            return Err(format!("the values of {later:?} do not rise"));
        }
        let is_higher = |earlier: &&Draw| {
            earlier.time.end < later.time.start && earlier.values.last() > later.values.first()
        };
        if let Some(earlier) = draws.iter().find(is_higher) {
            return Err(format!("{later:?} has a lower value than {earlier:?}"));
        }
    }
    Ok(())
}

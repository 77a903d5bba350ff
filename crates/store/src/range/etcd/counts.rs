//! Remembers how many keys are left for the next page. Every page has to report that number, so a list would otherwise
//! take quadratic time.

use std::collections::VecDeque;

use crate::command::etcd::{KeyRange, Range, RangeResult, Revision};

/// How many lists may be in progress at once without counting again.
const LISTS: usize = 256;
/// The maximum length of the end of a span, which is kept. Unlike a key, it has no limit of its own.
const LONGEST_END: usize = 16 << 10;

/// The numbers of keys in some spans at some revisions, which never change.
#[derive(Debug, Default)]
pub struct Counts(VecDeque<(Revision, KeyRange, i64)>);

impl Counts {
    /// Returns the number of keys in a span at a revision, if an earlier page has left it.
    pub fn take(&mut self, keys: &KeyRange, at: Revision) -> Option<i64> {
        let index = self.0.iter().rposition(|(revision, of, _)| *revision == at && of == keys)?;
        self.0.remove(index).map(|(_, _, count)| count)
    }

    /// Notes what a page at a revision has left.
    pub fn note(&mut self, range: &Range, at: Revision, page: &RangeResult) {
        let Some(last) = page.kvs.last().filter(|_| page.more && range.is_plain()) else { return };
        if range.keys.end.len() > LONGEST_END {
            return;
        }
        if self.0.len() >= LISTS {
            self.0.pop_front();
        }
        // A copy, so that it does not keep the message of the request in memory.
        let rest =
            KeyRange { key: [&last.key[..], &[0]].concat().into(), end: range.keys.end.to_vec().into() };
        self.0.push_back((at, rest, page.count - page.kvs.len() as i64));
    }
}

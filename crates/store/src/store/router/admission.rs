//! Admission control: the budget for requests in progress, which the user ranges of a node share. A range may use all of
//! it while no other one needs any, and always gets its equal part.

use raft::RangeId;
use storage::LookupMap;

use crate::command::request::Token;
use crate::replica::Settings;

/// The requests in progress, in bytes.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    by_token: LookupMap<Token, (RangeId, usize)>,
    by_range: LookupMap<RangeId, usize>,
    total: usize,
}

impl Admission {
    /// Counts a request of `bytes`, if it fits.
    pub(super) fn enter(&mut self, token: Token, range: RangeId, bytes: usize, settings: &Settings) -> bool {
        // A request that has waited keeps its place.
        let is_known = self.leave(token).is_some();
        let budget = settings.raft.uncommitted_bytes;
        // The minimum limits the number of small requests.
        let bytes = bytes.max(budget / settings.waiting.max(1)).max(1);
        let own = self.by_range.get(range).copied().unwrap_or(0);
        let is_modest = own < budget / (self.by_range.len() + 1) && self.total / 2 < budget;
        if self.total >= budget && !is_modest && !is_known {
            return false;
        }
        self.by_token.insert(token, (range, bytes));
        self.by_range.insert(range, own + bytes);
        self.total += bytes;
        true
    }

    /// Notes that a request has been answered, and returns its range.
    pub(super) fn leave(&mut self, token: Token) -> Option<RangeId> {
        let (range, bytes) = self.by_token.remove(token)?;
        self.total -= bytes;
        match self.by_range.get_mut(range) {
            Some(own) if *own > bytes => *own -= bytes,
            _ => {
                self.by_range.remove(range);
            }
        }
        Some(range)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stuck_range_leaves_room_for_the_others() {
        let (settings, mut admission) = (Settings::default(), Admission::default());
        let bytes = settings.raft.uncommitted_bytes / 64;
        let mut admitted = |range: u64| {
            (0..100)
                .filter(|n| admission.enter(Token(range * 100 + n), RangeId(range), bytes, &settings))
                .count()
        };
        assert_eq!(admitted(2), 64);
        assert_eq!(admitted(3), 22);
        assert_eq!((4..100).map(admitted).sum::<usize>(), 64 - 22);
        for token in 0..10_000 {
            admission.leave(Token(token));
        }
        assert_eq!((admission.total, admission.by_range.len()), (0, 0));
    }
}

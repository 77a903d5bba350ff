//! Classifies the changes of a status.

use planner::News;

use crate::api::{KvClusterStatus, MemberStatus, RangesStatus};

/// Returns how `wanted` differs from `told`, the existing status.
#[must_use]
pub fn news(told: &KvClusterStatus, wanted: &KvClusterStatus) -> News {
    if told == wanted {
        return News::Nothing;
    }
    let figures = |member: &MemberStatus| {
        let old = told.members.iter().find(|old| old.node == member.node);
        let (lag, free_bytes) = old.map_or((member.lag, member.free_bytes), |old| (old.lag, old.free_bytes));
        MemberStatus { lag, free_bytes, ..member.clone() }
    };
    let members = wanted.members.iter().map(figures).collect();
    // The conditions report when the health of the ranges changes.
    let ranges = wanted.ranges.map(|now| RangesStatus { total: now.total, ..told.ranges.unwrap_or(now) });
    let with_old_figures = KvClusterStatus { members, ranges, ..wanted.clone() };
    if with_old_figures == *told { News::Figures } else { News::Something }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn status(lag: u64, ready: bool) -> KvClusterStatus {
        let members =
            json!([{ "node": 1, "ready": true }, { "node": 2, "ready": ready, "lag": lag, "freeBytes": 9 }]);
        serde_json::from_value(json!({ "leader": 1, "members": members })).unwrap()
    }

    #[test]
    fn figures_are_told_from_news() {
        let told = status(5_000, true);
        assert_eq!(news(&told, &told), News::Nothing);
        assert_eq!(news(&told, &status(7_000, true)), News::Figures);
        assert_eq!(news(&told, &status(7_000, false)), News::Something);
        assert_eq!(news(&told, &KvClusterStatus { leader: Some(2), ..told.clone() }), News::Something);
        let mut grown = told.clone();
        grown.members[1].node = 3;
        assert_eq!(news(&told, &grown), News::Something);
    }
}

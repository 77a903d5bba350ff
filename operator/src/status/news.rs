//! Classifies the changes of a status.

use operator_plan::News;

use crate::api::{KvClusterStatus, MemberStatus, RangesStatus};

/// Returns how `wanted` differs from `told`, the existing status.
#[must_use]
pub fn news(told: &KvClusterStatus, wanted: &KvClusterStatus) -> News {
    if told == wanted {
        return News::Nothing;
    }
    let figures = |member: &MemberStatus| {
        let old = told.members.iter().find(|old| old.node == member.node);
        let MemberStatus { lag, free_bytes, replicas, bytes, .. } = *old.unwrap_or(member);
        // The guard of volume claims has to know at once whether a member has any ranges.
        let is_alike = (replicas > Some(0)) == (member.replicas > Some(0));
        let replicas = if is_alike { replicas } else { member.replicas };
        MemberStatus { lag, free_bytes, replicas, bytes, ..member.clone() }
    };
    let members = wanted.members.iter().map(figures).collect();
    let ranges = wanted.ranges.as_ref().map(|now| {
        let old = told.ranges.as_ref().filter(|old| is_short(old) == is_short(now));
        RangesStatus { total: now.total, ..old.unwrap_or(now).clone() }
    });
    let with_old_figures = KvClusterStatus { members, ranges, ..wanted.clone() };
    if with_old_figures == *told { News::Figures } else { News::Something }
}

/// The guard of volume claims relies on this. The conditions report other changes in the health of the ranges.
fn is_short(ranges: &RangesStatus) -> bool {
    ranges.short_of_copies != Some(0)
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

    #[test]
    fn moves_are_figures_until_a_copy_is_missing_or_a_member_is_empty() {
        let status = |short: u64, moving: u64, replicas: u64| -> KvClusterStatus {
            let ranges = json!({ "total": 9, "shortOfCopies": short, "moving": moving });
            let members = json!([{ "node": 1, "replicas": replicas }]);
            serde_json::from_value(json!({ "ranges": ranges, "members": members })).unwrap()
        };
        let told = status(0, 3, 5);
        assert_eq!(news(&told, &status(0, 2, 4)), News::Figures);
        assert_eq!(news(&told, &status(1, 3, 5)), News::Something);
        assert_eq!(news(&told, &status(0, 3, 0)), News::Something);
    }
}

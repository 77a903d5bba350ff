//! Finds the regions of members, and points out where they and the rules disagree.

use std::collections::BTreeSet;

use proto::admin::v1::{Layout, MemberRole, NodeStatusResponse, Range, Rule};

use crate::bytes::quoted;
use crate::output::tell;
use crate::placement::{drain_of, is_live};
use crate::rules;

/// Returns the region of a member, if it has one.
pub fn of(status: &NodeStatusResponse, node: u64) -> Option<&str> {
    let member = status.layout.as_ref()?.regions.iter().find(|member| member.node == node)?;
    Some(&member.region)
}

/// Returns whether any member has a region.
pub fn are_known(status: &NodeStatusResponse) -> bool {
    status.layout.as_ref().is_some_and(|layout| !layout.regions.is_empty())
}

/// Adds a column to a table that has a head and a row for each of `nodes`, unless no member has a region.
pub fn add_column(rows: &mut [Vec<String>], status: &NodeStatusResponse, nodes: impl Iterator<Item = u64>) {
    if are_known(status) {
        let cells = std::iter::once("REGION").chain(nodes.map(|node| of(status, node).unwrap_or("-")));
        rows.iter_mut().zip(cells).for_each(|(row, cell)| row.insert(1, cell.to_owned()));
    }
}

/// Warns of each region that some rules name and no member is in.
pub fn warn_of_empty(layout: &Layout, rules: &[Rule]) {
    let known: BTreeSet<_> = layout.regions.iter().map(|member| &member.region).collect();
    let named: BTreeSet<_> = rules.iter().flat_map(|rule| rule.regions.iter().chain(&rule.readers)).collect();
    for region in named.difference(&known) {
        // A region that the rules name as well is not what was meant.
        let advice = match known.difference(&named).find(|other| is_close(region, other)) {
            Some(close) => format!("did you mean {close:?}?"),
            None => format!("put one there with `kvctl ranges layout --region NODE={region}`"),
        };
        tell(format!("no member is in region {region:?}: {advice}"));
    }
}

/// Returns whether two names differ by one slip at most, apart from letter case and punctuation.
fn is_close(one: &str, other: &str) -> bool {
    let [one, other] = [one, other]
        .map(|name| Vec::from_iter(name.to_ascii_lowercase().bytes().filter(u8::is_ascii_alphanumeric)));
    let start = one.iter().zip(&other).take_while(|(a, b)| a == b).count();
    let (one, other) = (&one[start..], &other[start..]);
    let end = one.iter().rev().zip(other.iter().rev()).take_while(|(a, b)| a == b).count();
    match (&one[..one.len() - end], &other[..other.len() - end]) {
        ([] | [_], [] | [_]) => true,
        ([a, b], [c, d]) => (a, b) == (d, c),
        _ => false,
    }
}

/// Says why the leadership of a range would not stay with node `to`. `None` stands for the system range.
pub fn objection(leader: &NodeStatusResponse, range: Option<&Range>, to: u64) -> Option<String> {
    let start = range.map_or(&[][..], |range| &range.start[..]);
    let covering = rules::of(leader).iter().filter(|rule| start.starts_with(&rule.prefix));
    let rule = covering.max_by_key(|rule| rule.prefix.len())?;
    let members = leader.members.iter().filter(|member| match range {
        Some(range) => range.voters.contains(&member.node),
        None => member.role() == MemberRole::Voter,
    });
    let fit = members.map(|member| member.node).filter(|node| is_live(leader, *node));
    let fit = fit.filter(|node| *node == to || drain_of(leader, *node).is_none());
    let possible: Vec<_> = fit.filter_map(|node| of(leader, node)).collect();
    let best = rule.regions.iter().find(|region| possible.contains(&region.as_str()))?;
    (of(leader, to) != Some(best)).then(|| {
        format!(
            "{} wants the leader in region {}, so the cluster will move it back",
            rules::name(&rule.prefix, false),
            quoted(best.as_bytes(), false)
        )
    })
}

#[cfg(test)]
mod tests {
    use proto::admin::v1::{Member, MemberProgress, MemberRegion};

    use super::*;

    #[test]
    fn only_slips_are_close() {
        for (typed, meant) in [("US", "us"), ("su", "us"), ("uss", "us"), ("us_est1", "us-east-1")] {
            assert!(is_close(typed, meant) && is_close(meant, typed), "{typed}");
        }
        for (typed, other) in [("eu", "us"), ("ap", "eu"), ("us", "us-east"), ("", "us")] {
            assert!(!is_close(typed, other), "{typed}");
        }
    }

    #[test]
    fn a_leader_belongs_in_the_first_region_of_the_longest_prefix_that_has_a_live_voter() {
        let member = |node| {
            let progress = Some(MemberProgress { answers: node != 3, ..MemberProgress::default() });
            Member { node, role: MemberRole::Voter.into(), progress, ..Member::default() }
        };
        let rule = |prefix: &'static str, regions: [&str; 2]| Rule {
            prefix: prefix.into(),
            regions: regions.map(str::to_owned).into(),
            ..Rule::default()
        };
        let regions = [(1, "eu"), (2, "us"), (3, "ap")];
        let layout = Layout {
            regions: regions.map(|(node, region)| MemberRegion { node, region: region.into() }).into(),
            rules: vec![rule("", ["eu", "us"]), rule("a", ["ap", "us"]), rule("ab", ["ap", "mars"])],
            ..Layout::default()
        };
        let members = [1, 2, 3].map(member).into();
        let leader = NodeStatusResponse { members, layout: Some(layout), ..NodeStatusResponse::default() };
        let objects = |start: &'static str, to| {
            let range = Range { start: start.into(), voters: vec![1, 2, 3], ..Range::default() };
            objection(&leader, Some(&range), to)
        };
        assert!(
            objects("a1", 1).unwrap().starts_with("the rule for \"a\" wants the leader in region \"us\"")
        );
        assert!(objects("b", 2).unwrap().starts_with("the system rule wants the leader in region \"eu\""));
        assert_eq!([objects("a1", 2), objects("ab", 1), objects("b", 1)], [None, None, None]);
        assert!(objection(&leader, None, 2).is_some() && objection(&leader, None, 1).is_none());
    }
}

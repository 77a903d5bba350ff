//! Lists the ranges.

use admin_client::Nodes;
use bytes::Bytes;
use indicatif::HumanBytes;
use proto::admin::v1::range_move::{Reason, Step};
use proto::admin::v1::{ListRangesRequest, NodeStatusResponse, Range, RangeMove};

use super::summary;
use crate::bytes::quoted;
use crate::failure::Failure;
use crate::output::{Format, Object, ids, print, table, tell};
use crate::placement::is_live;

/// The id of the only range of a cluster that has not been split, and afterwards that of the system range.
pub const UNSPLIT: u64 = 1;

/// Returns all ranges that a node knows, in the order of their keys.
pub async fn fetch(nodes: &Nodes<'_>) -> Result<Vec<Range>, Failure> {
    let (mut ranges, mut next) = (Vec::<Range>::new(), Some(Bytes::new()));
    while let Some(start) = next {
        let request = ListRangesRequest { start, limit: 0 };
        let page = nodes.read(async |mut node| node.list_ranges(request.clone()).await).await?;
        // After a merge, a page begins with keys that are listed already.
        if let Some(first) = page.ranges.first() {
            ranges.truncate(ranges.partition_point(|range| range.start < first.start));
        }
        ranges.extend(page.ranges);
        next = page.resume;
    }
    Ok(ranges)
}

pub async fn run(nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
    let ranges = fetch(nodes).await?;
    let is_split = ranges.iter().any(|range| range.id != UNSPLIT);
    let leader = if is_split { nodes.leader_status_if_prompt().await } else { None }.unwrap_or_default();
    let mut listed = ranges.iter().map(|range| Listed::new(range, &leader));
    if format.json {
        listed.try_for_each(|listed| print(format, listed.object(format), String::new))?;
    } else {
        let head = ["RANGE", "LEADER", "VOTERS", "LEARNERS", "SIZE", "START", "END", "NOTES"];
        let mut rows = vec![head.map(str::to_owned).to_vec()];
        rows.extend(listed.map(|listed| listed.row(format)));
        print(format, Object::default(), || table(&rows))?;
    }
    match &leader.placement {
        Some(placement) => summary::show(&leader, placement, format)?,
        None if is_split => {
            tell("copies and moves are not shown: the leader does not answer, or has no plan yet")
        }
        None => {}
    }
    if !has_all_keys(&ranges) {
        tell(
            "the list is incomplete, because ranges have just changed or this node has not caught up: try again",
        );
    }
    Ok(())
}

fn has_all_keys(ranges: &[Range]) -> bool {
    ranges.first().is_some_and(|first| first.start.is_empty())
        && ranges.windows(2).all(|pair| pair[0].end == pair[1].start)
        && ranges.last().is_some_and(|last| last.end.is_empty())
}

/// A range, with what the leader of the cluster knows about it.
struct Listed<'a> {
    range: &'a Range,
    /// `None` without a plan of the leader.
    is_short: Option<bool>,
    /// The same.
    is_unavailable: Option<bool>,
    next: Option<&'a RangeMove>,
}

impl<'a> Listed<'a> {
    fn new(range: &'a Range, leader: &'a NodeStatusResponse) -> Self {
        let live = range.voters.iter().filter(|node| is_live(leader, **node)).count();
        let placement = leader.placement.as_ref();
        Self {
            range,
            is_short: placement.map(|plan| live < plan.replication as usize),
            is_unavailable: placement.map(|_| 2 * live <= range.voters.len()),
            next: placement.and_then(|plan| plan.moves.iter().find(|next| next.range == range.id)),
        }
    }

    fn object(&self, format: Format) -> Object {
        let range = self.range;
        let next = self.next.map(|next| {
            let node = (next.node > 0).then_some(next.node);
            Object::default().with("step", step(next).0).with("node", node).with("reason", reason(next))
        });
        Object::default()
            .with("range", range.id)
            .bytes("start", &range.start, format)
            .bytes("end", &range.end, format)
            .with("leader", range.leader)
            .with("voters", range.voters.clone())
            .with("learners", range.learners.clone())
            .with("resting", range.resting)
            .with("approximate_bytes", range.approximate_bytes)
            .with("requests_per_second", range.requests_per_second)
            .with("term", range.term)
            .with("applied_index", range.applied_index)
            .with("pinned", range.pinned)
            .with("short_of_copies", self.is_short)
            .with("unavailable", self.is_unavailable)
            .with("move", next)
    }

    fn row(&self, format: Format) -> Vec<String> {
        let range = self.range;
        let bound = |key: &[u8]| if key.is_empty() { "-".to_owned() } else { quoted(key, format.hex) };
        let next = self.next.map(|next| match (step(next).1, next.node) {
            (doing, 0) => doing.to_owned(),
            (doing, node) => format!("{doing} node {node} ({})", reason(next)),
        });
        let short = self.is_short.unwrap_or_default().then_some("short of copies");
        let lacks = self.is_unavailable.unwrap_or_default().then_some("unavailable").or(short);
        let notes = [range.pinned.then_some("pinned"), lacks, next.as_deref()];
        vec![
            range.id.to_string(),
            if range.leader == 0 { "none".to_owned() } else { range.leader.to_string() },
            ids(&range.voters),
            ids(&range.learners),
            HumanBytes(range.approximate_bytes).to_string(),
            bound(&range.start),
            bound(&range.end),
            notes.into_iter().flatten().collect::<Vec<_>>().join(", "),
        ]
    }
}

/// Returns the name of a step for programs, and for people.
fn step(next: &RangeMove) -> (&'static str, &'static str) {
    match next.step() {
        Step::Unspecified => ("unknown", "changing"),
        Step::Add => ("add", "adding"),
        Step::Promote => ("promote", "copying to"),
        Step::Remove => ("remove", "leaving"),
        Step::Merge => ("merge", "merging with the next range"),
    }
}

fn reason(next: &RangeMove) -> &'static str {
    match next.reason() {
        Reason::Unspecified => "unknown",
        Reason::Repair => "repair",
        Reason::Drain => "drain",
        Reason::Surplus => "surplus",
        Reason::Spread => "spread",
        Reason::Space => "space",
        Reason::Load => "load",
        Reason::Merge => "merge",
        Reason::Rule => "rule",
    }
}

#[cfg(test)]
mod tests {
    use proto::admin::v1::{Member, MemberProgress, Placement};

    use super::*;

    #[test]
    fn a_range_shows_what_it_lacks_and_what_is_done_about_it() {
        let member = |node| {
            let progress = Some(MemberProgress { answers: node != 3, ..MemberProgress::default() });
            Member { node, progress, ..Member::default() }
        };
        let repair =
            RangeMove { range: 5, step: Step::Promote.into(), node: 4, reason: Reason::Repair.into() };
        let placement = Placement { replication: 3, moves: vec![repair], ..Placement::default() };
        let members = [1, 2, 3, 4].map(member).into();
        let leader =
            NodeStatusResponse { members, placement: Some(placement), ..NodeStatusResponse::default() };
        let notes = |id, voters: [u64; 3]| {
            let range = Range { id, voters: voters.into(), pinned: true, ..Range::default() };
            Listed::new(&range, &leader).row(Format { json: false, hex: false }).pop().unwrap()
        };
        assert_eq!(notes(5, [1, 2, 3]), "pinned, short of copies, copying to node 4 (repair)");
        assert_eq!(notes(6, [1, 2, 4]), "pinned");
        assert_eq!(notes(6, [1, 3, 9]), "pinned, unavailable");
    }
}

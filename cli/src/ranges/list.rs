//! Lists the ranges.

use bytes::Bytes;
use indicatif::HumanBytes;
use proto::admin::v1::{ListRangesRequest, Range};

use super::call::Nodes;
use crate::bytes::quoted;
use crate::failure::Failure;
use crate::output::{Format, Object, print, table, tell};

/// Returns all ranges that a node knows, in the order of their keys.
pub async fn fetch(nodes: &Nodes<'_>) -> Result<Vec<Range>, Failure> {
    let (mut ranges, mut next) = (Vec::new(), Some(Bytes::new()));
    while let Some(start) = next {
        let request = ListRangesRequest { start, limit: 0 };
        let page = nodes.read(async |mut node| node.list_ranges(request.clone()).await).await?;
        ranges.extend(page.ranges);
        next = page.resume;
    }
    Ok(ranges)
}

pub fn show(ranges: &[Range], format: Format) -> Result<(), Failure> {
    if format.json {
        ranges.iter().try_for_each(|range| print(format, object(range, format), String::new))?;
    } else {
        let mut rows = vec![
            ["RANGE", "LEADER", "VOTERS", "LEARNERS", "SIZE", "START", "END"].map(str::to_owned).to_vec(),
        ];
        rows.extend(ranges.iter().map(|range| row(range, format)));
        print(format, Object::default(), || table(&rows))?;
    }
    if !has_all_keys(ranges) {
        tell("the list is incomplete, because this node has not caught up: ask another one");
    }
    Ok(())
}

fn has_all_keys(ranges: &[Range]) -> bool {
    ranges.first().is_some_and(|first| first.start.is_empty())
        && ranges.windows(2).all(|pair| pair[0].end == pair[1].start)
        && ranges.last().is_some_and(|last| last.end.is_empty())
}

fn object(range: &Range, format: Format) -> Object {
    Object::default()
        .with("range", range.id)
        .bytes("start", &range.start, format)
        .bytes("end", &range.end, format)
        .with("leader", range.leader)
        .with("voters", range.voters.clone())
        .with("learners", range.learners.clone())
        .with("resting", range.resting)
        .with("approximate_bytes", range.approximate_bytes)
        .with("term", range.term)
        .with("applied_index", range.applied_index)
}

fn row(range: &Range, format: Format) -> Vec<String> {
    let bound = |key: &[u8]| if key.is_empty() { "-".to_owned() } else { quoted(key, format.hex) };
    let nodes = |nodes: &[u64]| match nodes {
        [] => "-".to_owned(),
        _ => nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(","),
    };
    vec![
        range.id.to_string(),
        if range.leader == 0 { "none".to_owned() } else { range.leader.to_string() },
        nodes(&range.voters),
        nodes(&range.learners),
        HumanBytes(range.approximate_bytes).to_string(),
        bound(&range.start),
        bound(&range.end),
    ]
}

//! Converts the failures that a cluster survives to their protobuf types.

use proto::admin::v1 as pb;
use store::store::{RangeSample, Tolerance};

use super::placement::count;

pub(crate) fn describe(tolerance: &Tolerance) -> pb::FaultTolerance {
    let Tolerance { failures, limit, needed, needed_zones, unavailable, short_of_copies } = tolerance;
    let needed =
        needed.iter().map(|(node, ranges)| pb::NeededMember { node: node.0, ranges: Some(sample(ranges)) });
    pb::FaultTolerance {
        failures: count(*failures),
        limited_by: limit.map(|limit| limit.to_string()).unwrap_or_default(),
        needed: needed.collect(),
        needed_zones: needed_zones.iter().cloned().collect(),
        unavailable: Some(sample(unavailable)),
        short_of_copies: Some(sample(short_of_copies)),
    }
}

pub(super) fn sample(ranges: &RangeSample) -> pb::RangeSample {
    pb::RangeSample { count: count(ranges.count), first: ranges.first.iter().map(|range| range.0).collect() }
}

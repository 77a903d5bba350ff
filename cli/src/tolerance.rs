//! Says which failures the cluster survives, according to its leader.

use std::time::Duration;

use admin_client::{Dialer, PAUSE, leader_now};
use proto::admin::v1::{FaultTolerance, NodeStatusResponse, RangeSample};
use proto::v1::ToleranceSummary;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::bytes::line;
use crate::output::{Object, ids, tell};

/// How long a leader may take to judge the cluster after an election or a change.
pub const JUDGING: Duration = Duration::from_secs(3);

fn count(ranges: Option<&RangeSample>) -> u32 {
    ranges.map_or(0, |ranges| ranges.count)
}

/// Formats a number of things, as in "1 range" and "2 ranges".
pub fn counted(count: u32, thing: &str) -> String {
    format!("{count} {thing}{}", if count == 1 { "" } else { "s" })
}

/// Says what the cluster survives, as in "1 failure: range 2 has 3 voters".
pub fn survives(summary: &ToleranceSummary) -> String {
    let failures = match summary.failures {
        0 => "no failure".to_owned(),
        failures => counted(failures, "failure"),
    };
    format!("{failures}: {}", summary.limited_by)
}

/// Names the zones that the cluster cannot do without, if there are any.
pub fn needed_zones(summary: &ToleranceSummary) -> Option<String> {
    let zones: Vec<_> = summary.needed_zones.iter().map(|zone| line(zone.as_bytes(), false)).collect();
    (!zones.is_empty())
        .then(|| format!("losing zone {} would leave a range without a majority", zones.join(" or ")))
}

/// Returns the rows of a table for administrators.
pub fn rows(tolerance: &FaultTolerance) -> Vec<[String; 2]> {
    let summary = tolerance.summary();
    let mut rows = vec![["survives".to_owned(), survives(&summary)]];
    if !tolerance.needed.is_empty() {
        let nodes: Vec<_> = tolerance.needed.iter().map(|member| member.node).collect();
        rows.push(["needed".to_owned(), format!("node {} must not go now", ids(&nodes))]);
    }
    rows.extend(needed_zones(&summary).map(|zones| ["zones".to_owned(), zones]));
    rows
}

/// Returns a summary for programs.
pub fn summary_object(summary: &ToleranceSummary) -> Object {
    Object::default()
        .with("failures", summary.failures)
        .with("limited_by", summary.limited_by.as_str())
        .with("needed_zones", summary.needed_zones.clone())
        .with("short_of_copies", summary.short_of_copies)
}

/// Returns the same with the details for administrators.
pub fn object(tolerance: &FaultTolerance) -> Object {
    summary_object(&tolerance.summary())
        .with("unavailable", count(tolerance.unavailable.as_ref()))
        .with("needed_nodes", Value::from_iter(tolerance.needed.iter().map(|member| member.node)))
}

/// Warns if the cluster is at risk after a change. The change has been made, so this does not fail.
pub async fn warn_of_risks(endpoints: &[String], dialer: &Dialer) {
    let judged = async {
        loop {
            match leader_now(endpoints, dialer).await {
                Ok((_, leader)) if leader.tolerance.is_some() => return leader,
                _ => sleep(PAUSE).await,
            }
        }
    };
    match timeout(JUDGING, judged).await {
        Ok(leader) => risks(&leader).iter().for_each(tell),
        Err(_) => tell("the leader has not said which failures the cluster survives now: see `kvctl status`"),
    }
}

fn risks(leader: &NodeStatusResponse) -> Vec<String> {
    let Some(summary) = leader.tolerance.as_ref().map(FaultTolerance::summary) else { return Vec::new() };
    let copies = leader.placement.as_ref().map_or(0, |placement| placement.replication);
    let mut risks = Vec::new();
    if summary.short_of_copies > 0 {
        let ranges = counted(summary.short_of_copies, "range");
        let members = leader.members.len();
        risks.push(if copies as usize > members {
            format!(
                "{ranges} short of copies, and {members} members cannot hold {copies}: stop no other node, and \
                 add a member or lower the replication"
            )
        } else {
            format!("{ranges} short of copies: stop no other node until `kvctl status` succeeds")
        });
    }
    // More copies promise nothing that the system range does not keep.
    if summary.failures < (copies / 2).max(1) {
        risks.push(format!("the cluster survives {}", survives(&summary)));
    }
    risks.extend(needed_zones(&summary));
    risks
}

#[cfg(test)]
mod tests {
    use proto::admin::v1::{Member, Placement};

    use super::*;

    #[test]
    fn a_cluster_that_survives_less_than_its_copies_promise_is_at_risk() {
        let risks_of = |replication, failures, zones: &[&str]| {
            let tolerance = FaultTolerance {
                failures,
                limited_by: "why".to_owned(),
                needed_zones: zones.iter().map(ToString::to_string).collect(),
                ..FaultTolerance::default()
            };
            let placement = Some(Placement { replication, ..Placement::default() });
            risks(&NodeStatusResponse { tolerance: Some(tolerance), placement, ..Default::default() })
        };
        assert!(risks_of(3, 1, &[]).is_empty() && risks_of(5, 2, &[]).is_empty());
        assert_eq!(risks_of(5, 1, &[]), ["the cluster survives 1 failure: why"]);
        assert_eq!(risks_of(1, 0, &[]), ["the cluster survives no failure: why"]);
        assert_eq!(risks_of(3, 1, &["a\n"]), ["losing zone a\\n would leave a range without a majority"]);
    }

    #[test]
    fn waiting_is_not_advised_if_there_are_too_few_members_for_the_copies() {
        let risk = |members| {
            let short_of_copies = Some(RangeSample { count: 2, ..RangeSample::default() });
            risks(&NodeStatusResponse {
                members: vec![Member::default(); members],
                tolerance: Some(FaultTolerance { failures: 2, short_of_copies, ..FaultTolerance::default() }),
                placement: Some(Placement { replication: 5, ..Placement::default() }),
                ..NodeStatusResponse::default()
            })
            .concat()
        };
        assert!(risk(4).contains("4 members cannot hold 5"), "{}", risk(4));
        assert!(risk(5).contains("until `kvctl status` succeeds"), "{}", risk(5));
    }
}

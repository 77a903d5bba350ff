//! Shows the members and their state. Only regions and rules need more than the client port.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use admin_client::{Dialer, PAUSE, leader_status_if_prompt};
use futures_util::future::{join, join_all};
use kvcluster::{ClusterMember, GetClusterResponse, status_message};
use proto::admin::v1::NodeStatusResponse;
use proto::v1::cluster_client::ClusterClient;
use proto::v1::{GetClusterRequest, GetProgressRequest, GetProgressResponse, ToleranceSummary};
use tokio::time::sleep;

use crate::connection::{Connection, connect};
use crate::failure::Failure;
use crate::output::{Format, Object, copied, print, table};
use crate::tolerance::{self, JUDGING, counted};
use crate::{regions, rules};

/// How long to wait for the response of a member.
const TIMEOUT: Duration = Duration::from_secs(1);
/// New writes reach all members within a few heartbeats. A member that has them after this time is not behind.
const REPLICATION_DELAY: Duration = Duration::from_millis(300);

/// The response of a member, or why there is none.
type Response = Result<(GetClusterResponse, GetProgressResponse), NoResponse>;

#[derive(Debug, thiserror::Error)]
enum NoResponse {
    #[error("{0}")]
    Unreachable(String),
    /// Another node has the address of the member.
    #[error("{0}")]
    Stranger(String),
}

pub async fn members(connection: &Connection, format: Format) -> Result<ExitCode, Failure> {
    let cluster = connect(connection).await?.cluster().await?;
    let mut rows = vec![["NODE", "ROLE", "LEADER", "ADDRESS"].map(str::to_owned).to_vec()];
    for member in &cluster.members {
        let leads = member.node == cluster.leader;
        if format.json {
            print(format, object(member).with("leads", leads), String::new)?;
        }
        let address = if member.client_address.is_empty() { "unknown" } else { &member.client_address };
        let leads = if leads { "yes" } else { "" };
        rows.push(vec![member.node.to_string(), role(member).into(), leads.into(), address.into()]);
    }
    if !format.json {
        print(format, Object::default(), || table(&rows))?;
    }
    Ok(ExitCode::SUCCESS)
}

pub async fn status(connection: &Connection, admin: &[String], format: Format) -> Result<ExitCode, Failure> {
    let cluster = connect(connection).await?.cluster().await?;
    let mut rows = vec![["NODE", "ROLE", "STATE", "TERM", "BEHIND", "ADDRESS"].map(str::to_owned).to_vec()];
    let dialer = connection.anonymous_dialer(TIMEOUT)?;
    // Members in other regions take several round trips each.
    let responses = join_all(cluster.members.iter().map(|member| ask(&cluster, member, &dialer)));
    let (responses, details) = join(responses, details(connection, admin, &cluster.cluster_id)).await;
    let (mut responses, details) =
        (Vec::from_iter(cluster.members.iter().zip(responses)), details.unwrap_or_default());
    let begun = Instant::now();
    for (member, response) in &mut responses {
        while response.as_ref().is_ok_and(|(_, of)| of.tolerance_pending) && begun.elapsed() < JUDGING {
            sleep(PAUSE).await;
            *response = ask(&cluster, member, &dialer).await;
        }
    }
    let newest =
        responses.iter().filter_map(|(_, response)| Some(response.as_ref().ok()?.0.applied_timestamp)).max();
    let is_behind = |response: &Response| {
        response.as_ref().is_ok_and(|(of, progress)| {
            Some(of.applied_timestamp) < newest
                || progress.ranges_behind > 0
                || progress.leaderless_ranges > 0
        })
    };
    if responses.iter().any(|(_, response)| is_behind(response)) {
        sleep(REPLICATION_DELAY).await;
        let behind = responses.iter_mut().filter(|(_, response)| is_behind(response));
        join_all(behind.map(async |(member, response)| *response = ask(&cluster, member, &dialer).await))
            .await;
    }
    let leader = responses
        .iter()
        .any(|(member, response)| response.as_ref().is_ok_and(|(of, _)| of.leader == member.node));
    let responded: Vec<_> = responses.iter().filter_map(|(_, response)| response.as_ref().ok()).collect();
    let (ranges, leaderless) = count_ranges(&responded);
    let mut healthy = leader && leaderless == 0;
    // A leader that has been cut off may not know yet that it has a successor.
    let leading = responded.iter().filter(|(of, _)| of.leader == of.node).max_by_key(|(of, _)| of.term);
    let leading = leading.map(|(_, progress)| progress);
    if !format.json {
        let id = if cluster.cluster_id.is_empty() {
            "none yet: see `kvctl admin bootstrap`"
        } else {
            &cluster.cluster_id
        };
        let mut head = head(id, ranges, leaderless, leading);
        head.extend(rules::summary(&details, format.hex).map(|rules| format!("rules    {rules}")));
        print(format, Object::default(), || head.join("\n"))?;
    }
    for (member, response) in &responses {
        let (state, term, behind) = match response {
            Ok((response, progress)) => {
                let (state, behind) = match copied(progress.snapshot_bytes, progress.snapshot_expected_bytes)
                {
                    // The copy is about to replace what the member has applied.
                    Some(copied) if response.leader != 0 => (copied, String::new()),
                    _ => (state(member, response).to_owned(), behind(newest, response, progress)),
                };
                (state, response.term.to_string(), behind)
            }
            Err(NoResponse::Unreachable(_)) => ("unreachable".to_owned(), String::new(), String::new()),
            Err(NoResponse::Stranger(who)) => (who.clone(), String::new(), String::new()),
        };
        healthy &= response.as_ref().is_ok_and(|(response, _)| response.leader != 0);
        if format.json {
            let object = object(member)
                .with("answers", response.is_ok())
                .with("region", regions::of(&details, member.node))
                .with("rules", (member.node == details.node).then(|| rules::objects(&details, format)));
            let object = match response {
                Ok((response, progress)) => object
                    .with("leader", response.leader)
                    .with("term", response.term)
                    .with("ranges", progress.ranges.max(1))
                    .with("replicas", if progress.split { progress.replicas } else { 1 })
                    .with("leaderless_ranges", progress.leaderless_ranges)
                    .with("ranges_behind", progress.ranges_behind)
                    .timestamp("applied_timestamp", response.applied_timestamp)
                    .with("snapshot_bytes", progress.snapshot_bytes)
                    .with("snapshot_expected_bytes", progress.snapshot_expected_bytes)
                    .with("certificate_warnings", progress.certificate_warnings.clone())
                    .with("tolerance", progress.tolerance.as_ref().map(tolerance::summary_object)),
                Err(error) => object.with("error", error.to_string()),
            };
            print(format, object, String::new)?;
        }
        rows.push(vec![
            member.node.to_string(),
            role(member).into(),
            state,
            term,
            behind,
            member.client_address.clone(),
        ]);
    }
    if !format.json {
        regions::add_column(&mut rows, &details, cluster.members.iter().map(|member| member.node));
        print(format, Object::default(), || table(&rows))?;
        for (response, progress) in &responded {
            for warning in &progress.certificate_warnings {
                print(format, Object::default(), || format!("warning: node {}: {warning}", response.node))?;
            }
        }
    }
    if !healthy {
        return Err(Failure::Unhealthy("some members are unhealthy, or there is no leader".to_owned()));
    }
    let voters = cluster.members.iter().filter(|member| member.voter).count();
    leading
        .and_then(|leader| weakness(leader, voters))
        .map_or(Ok(ExitCode::SUCCESS), |why| Err(Failure::Unhealthy(why)))
}

/// Returns what the leader of a cluster tells administrators, if the caller is one and can reach it.
async fn details(connection: &Connection, admin: &[String], cluster_id: &str) -> Option<NodeStatusResponse> {
    let leader = leader_status_if_prompt(admin, &connection.admin_dialer().ok()?).await;
    leader.filter(|leader| leader.cluster_id == cluster_id)
}

/// Returns the lines about the cluster as a whole.
fn head(id: &str, ranges: u32, leaderless: u32, leader: Option<&GetProgressResponse>) -> Vec<String> {
    let summary = leader.and_then(|leader| leader.tolerance.as_ref());
    let short = summary.filter(|_| leader.is_some_and(|of| of.split)).map_or(0, |of| of.short_of_copies);
    let faults = [(leaderless, "without a leader"), (short, "short of copies")];
    let faults =
        faults.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!(", {count} {what}"));
    let faults = faults.collect::<Vec<_>>().concat();
    let mut lines = vec![format!("cluster  {id}")];
    if ranges > 1 || !faults.is_empty() {
        lines.push(format!("ranges   {ranges}{faults}"));
    }
    lines.extend(summary.map(|summary| format!("survives {}", tolerance::survives(summary))));
    lines.extend(summary.and_then(tolerance::needed_zones).map(|zones| format!("zones    {zones}")));
    lines
}

/// Returns why no node may go, although all members are well.
fn weakness(leader: &GetProgressResponse, voters: usize) -> Option<String> {
    if leader.tolerance_pending {
        return Some("the leader has not worked out yet which failures the cluster survives".to_owned());
    }
    match leader.tolerance.as_ref()? {
        ToleranceSummary { short_of_copies: short @ 1.., .. } => Some(format!(
            "{} short of copies, so stop no node: `kvctl ranges` shows the repairs. If there are none, add a node or \
             lower the replication",
            counted(*short, "range")
        )),
        _ if leader.split && voters == 2 => {
            Some("the system range has two voters, and needs both: promote a third".to_owned())
        }
        _ => None,
    }
}

/// Counts the ranges, and those without a leader. A member only judges its own replicas, and may be cut off or not have
/// heard of a new leader yet. So the best-informed member that has all ranges is believed, or else the worst report.
fn count_ranges(responses: &[&(GetClusterResponse, GetProgressResponse)]) -> (u32, u32) {
    let best = responses.iter().max_by_key(|(of, progress)| (of.leader == of.node, progress.ranges));
    let ranges = best.map_or(0, |(_, progress)| progress.ranges);
    let leaderless = |replicas| {
        let members = responses.iter().filter(move |(_, progress)| progress.replicas >= replicas);
        members.map(|(_, progress)| progress.leaderless_ranges)
    };
    let reported = leaderless(ranges).min().or_else(|| leaderless(0).max()).unwrap_or(0);
    // Only the leader knows of ranges whose members are all gone.
    (ranges, best.map_or(0, |(_, progress)| progress.unavailable_ranges).max(reported))
}

fn state(member: &ClusterMember, response: &GetClusterResponse) -> &'static str {
    match response.leader {
        0 => "no leader",
        leader if leader == member.node => "leading",
        _ => "following",
    }
}

/// Formats how far a member is behind. The upper 46 bits of a timestamp are milliseconds.
fn behind(newest: Option<u64>, response: &GetClusterResponse, progress: &GetProgressResponse) -> String {
    if progress.ranges_behind > 0 {
        return format!(
            "{} of {} ranges",
            progress.ranges_behind,
            progress.replicas.max(progress.ranges_behind)
        );
    }
    let applied = keys::Timestamp(response.applied_timestamp).millis();
    let millis = newest.map_or(0, |newest| keys::Timestamp(newest).millis().saturating_sub(applied));
    format!("{millis} ms")
}

async fn ask(cluster: &GetClusterResponse, member: &ClusterMember, dialer: &Dialer) -> Response {
    let (response, progress) = call(&member.client_address, dialer).await.map_err(NoResponse::Unreachable)?;
    let stranger = match response.node {
        0 => "an empty node answers".to_owned(),
        _ if response.cluster_id != cluster.cluster_id => "a node of another cluster answers".to_owned(),
        node if node != member.node => format!("node {node} answers"),
        _ => return Ok((response, progress)),
    };
    Err(NoResponse::Stranger(stranger))
}

async fn call(address: &str, dialer: &Dialer) -> Result<(GetClusterResponse, GetProgressResponse), String> {
    if address.is_empty() {
        return Err("the address is unknown".to_owned());
    }
    let channel = dialer.channel(address).map_err(|error| error.to_string())?;
    let mut cluster = ClusterClient::new(channel);
    let response =
        cluster.get_cluster(GetClusterRequest {}).await.map_err(|status| status_message(&status))?;
    let progress =
        cluster.get_progress(GetProgressRequest {}).await.map_err(|status| status_message(&status))?;
    Ok((response.into_inner(), progress.into_inner()))
}

fn role(member: &ClusterMember) -> &'static str {
    if member.voter { "voter" } else { "learner" }
}

fn object(member: &ClusterMember) -> Object {
    Object::default()
        .with("node", member.node)
        .with("role", role(member))
        .with("address", member.client_address.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_does_not_vouch_for_ranges_that_it_lacks() {
        let member = |node, replicas, leaderless_ranges| {
            let progress =
                GetProgressResponse { ranges: 8, replicas, leaderless_ranges, ..Default::default() };
            (GetClusterResponse { node, leader: 1, ..Default::default() }, progress)
        };
        assert_eq!(count_ranges(&[&member(1, 8, 0), &member(2, 8, 3)]), (8, 0));
        assert_eq!(count_ranges(&[&member(1, 6, 0), &member(2, 6, 1)]), (8, 1));
    }
}

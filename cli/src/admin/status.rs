//! Prints the status of a node.

use backup::Time;
use proto::admin::v1::{Certificate, Member, MemberRole, NodeState, NodeStatusResponse, RangeCounts};
use serde_json::Value;
use time::OffsetDateTime;

use crate::failure::Failure;
use crate::output::{Format, Object, copied, print, table};
use crate::{placement, regions, rules, tolerance};

pub fn show(format: Format, endpoint: &str, status: &NodeStatusResponse) -> Result<(), Failure> {
    print(format, object(endpoint, status, format), || text(endpoint, status, format))?;
    Ok(())
}

fn state(status: &NodeStatusResponse) -> &'static str {
    match status.state() {
        NodeState::Unspecified => "unknown",
        NodeState::Waiting => "waiting",
        NodeState::Follower => "follower",
        NodeState::Candidate => "candidate",
        NodeState::Leader => "leader",
        NodeState::Learner => "learner",
        NodeState::LostDisk if !status.superseded_by.is_empty() => "superseded",
        NodeState::LostDisk => "lost disk",
        NodeState::Corruption => "corruption",
        NodeState::Halted => "halted",
    }
}

fn role(member: &Member) -> &'static str {
    match member.role() {
        MemberRole::Unspecified => "unknown",
        MemberRole::Voter => "voter",
        MemberRole::Learner => "learner",
    }
}

fn object(endpoint: &str, status: &NodeStatusResponse, format: Format) -> Object {
    let members = status.members.iter().map(|of| member(of).with("region", regions::of(status, of.node)));
    let at = status.configuration_at.unwrap_or_default();
    let at: Value = Object::default().with("index", at.index).with("term", at.term).into();
    Object::default()
        .with("endpoint", endpoint)
        .with("cluster_id", status.cluster_id.as_str())
        .with("node", status.node)
        .with("disk_id", status.disk_id.as_str())
        .with("boot_counter", status.boot_counter)
        .with("state", state(status))
        .with("ready", status.ready)
        .with("not_ready_reason", status.not_ready_reason.as_str())
        .with("removed", status.removed)
        .with("version", status.version.as_str())
        .with("term", status.term)
        .with("leader", status.leader)
        .with("commit_index", status.commit_index)
        .with("applied_index", status.applied_index)
        .with("last_index", status.last_index)
        .with("receiving_snapshot", status.receiving_snapshot)
        .with("snapshot_bytes", status.snapshot_bytes)
        .with("snapshot_expected_bytes", status.snapshot_expected_bytes)
        .with("snapshot_failure", status.snapshot_failure.as_str())
        .with("free_bytes", status.free_bytes)
        .with("configuration_at", at)
        .with("configuration_committed", status.configuration_committed)
        .with("reserved", status.reserved)
        .with("skewed_clocks", status.skewed_clocks.clone())
        .with("short_of_space", status.short_of_space.clone())
        .with("catch_up_stalled", status.catch_up_stalled.clone())
        .with(
            "bookmarks",
            Value::from_iter(status.bookmarks.iter().map(|of| {
                Object::default().with("name", of.name.as_str()).timestamp("timestamp", of.timestamp)
            })),
        )
        .with("superseded_by", status.superseded_by.as_str())
        .with("keeps_former_state", status.keeps_former_state)
        .with("members", Value::from_iter(members))
        .with("ranges", status.ranges.map(ranges))
        .with("placement", status.placement.as_ref().map(placement::object))
        .with("tolerance", status.tolerance.as_ref().map(tolerance::object))
        .with("rules", rules::objects(status, format))
        .with("draining", status.layout.as_ref().map_or_else(Vec::new, |layout| layout.draining.clone()))
        .with("leaving", status.layout.as_ref().map_or_else(Vec::new, |layout| layout.leaving.clone()))
        .with(
            "certificates",
            Value::from_iter(certificates(status).map(|(kind, certificate)| {
                Object::default()
                    .with("kind", kind)
                    .with("fingerprint", certificate.fingerprint.as_str())
                    .with("expires", certificate.expires)
            })),
        )
        .with("certificate_problem", certificate_problem(status))
}

fn ranges(counts: RangeCounts) -> Object {
    Object::default()
        .with("total", counts.total)
        .with("replicas", counts.replicas)
        .with("led", counts.led)
        .with("resting", counts.resting)
        .with("leaderless", counts.leaderless)
        .with("behind", counts.behind)
}

/// Returns the certificates that the node uses, each with its kind.
fn certificates(status: &NodeStatusResponse) -> impl Iterator<Item = (&'static str, &Certificate)> {
    status.security.iter().flat_map(|security| {
        let member = security.member_certificate.iter().map(|certificate| ("member", certificate));
        let server = security.server_certificate.iter().map(|certificate| ("server", certificate));
        member.chain(server).chain(security.authorities.iter().map(|certificate| ("authority", certificate)))
    })
}

fn certificate_problem(status: &NodeStatusResponse) -> &str {
    status.security.as_ref().map_or("", |security| &security.certificate_problem)
}

fn member(member: &Member) -> Object {
    let object = Object::default()
        .with("node", member.node)
        .with("role", role(member))
        .with("disk_id", member.disk_id.as_str())
        .with("peer_address", member.peer_address.as_str())
        .with("client_address", member.client_address.as_str());
    match &member.progress {
        None => object,
        Some(progress) => object
            .with("matched", progress.matched)
            .with("silent_millis", progress.silent_millis)
            .with("caught_up", progress.caught_up)
            .with("receives_snapshot", progress.receives_snapshot),
    }
}

fn text(endpoint: &str, status: &NodeStatusResponse, format: Format) -> String {
    let none = |id: u64| if id == 0 { "none".to_owned() } else { id.to_string() };
    let ready = if status.ready { "yes".to_owned() } else { format!("no: {}", status.not_ready_reason) };
    let mut lines = vec![
        ["node".to_owned(), format!("{} at {endpoint}, version {}", none(status.node), status.version)],
        ["state".to_owned(), state(status).to_owned()],
        ["ready".to_owned(), ready],
        [
            "cluster".to_owned(),
            if status.cluster_id.is_empty() { "none yet".into() } else { status.cluster_id.clone() },
        ],
        ["disk".to_owned(), format!("{}, start {}", status.disk_id, status.boot_counter)],
        ["leader".to_owned(), format!("{}, term {}", none(status.leader), status.term)],
        [
            "log".to_owned(),
            format!(
                "last {}, committed {}, applied {}",
                status.last_index, status.commit_index, status.applied_index
            ),
        ],
        ["free".to_owned(), format!("{} MiB", status.free_bytes >> 20)],
    ];
    for (kind, Certificate { fingerprint, expires }) in certificates(status) {
        let day = OffsetDateTime::from_unix_timestamp(*expires)
            .map_or(expires.to_string(), |at| at.date().to_string());
        lines.push(["tls".to_owned(), format!("{kind} certificate {fingerprint:.16}, expires {day}")]);
    }
    if !certificate_problem(status).is_empty() {
        lines
            .push(["tls".to_owned(), format!("changed files are not used: {}", certificate_problem(status))]);
    }
    let mut note = |name: &str, text: String| lines.push([name.to_owned(), text]);
    if let Some(RangeCounts { split: true, total, replicas, led, resting, leaderless, behind }) =
        status.ranges
    {
        let unwell = format!("{leaderless} without a leader, {behind} behind");
        note(
            "ranges",
            format!("{total}, of which {replicas} are here: {led} led, {resting} resting, {unwell}"),
        );
    }
    for [name, text] in status
        .placement
        .iter()
        .flat_map(placement::rows)
        .chain(status.tolerance.iter().flat_map(tolerance::rows))
    {
        note(&name, text);
    }
    if let Some(rules) = rules::summary(status, format.hex) {
        note("rules", rules);
    }
    for bookmark in &status.bookmarks {
        note(
            "bookmark",
            format!("{:?} keeps the changes since {}", bookmark.name, Time::of(bookmark.timestamp)),
        );
    }
    if !status.superseded_by.is_empty() {
        let advice = "keep this data folder until you are sure that it lacks no writes";
        note("recovery", format!("cluster {} has replaced this one: {advice}", status.superseded_by));
    }
    if status.keeps_former_state {
        note(
            "recovery",
            "the former state is still on the disk: `kvctl recover finish` deletes it".to_owned(),
        );
    }
    if status.reserved != 0 {
        note("reserved", format!("node {}", status.reserved));
    }
    if status.receiving_snapshot {
        let copied = copied(status.snapshot_bytes, status.snapshot_expected_bytes);
        note("snapshot", copied.unwrap_or_else(|| "receiving".to_owned()));
    }
    if !status.snapshot_failure.is_empty() {
        note("snapshot error", status.snapshot_failure.clone());
    }
    let layout = status.layout.clone().unwrap_or_default();
    for (name, nodes, what) in [
        ("draining", &layout.draining, "takes no ranges"),
        ("leaving", &layout.leaving, "its removal has not finished"),
        ("clocks", &status.skewed_clocks, "more than a second off"),
        ("disk space", &status.short_of_space, "low, so writes are refused"),
        ("catch-up", &status.catch_up_stalled, "stalled, because the log outgrows the snapshots"),
    ] {
        if !nodes.is_empty() {
            let nodes = nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
            note(name, format!("node {nodes}: {what}"));
        }
    }
    let head = table(&lines.iter().map(|line| line.to_vec()).collect::<Vec<_>>());
    let mut rows = vec![
        ["MEMBER", "ROLE", "MATCHED", "SILENT", "CAUGHT UP", "PEER ADDRESS", "CLIENT ADDRESS"]
            .map(str::to_owned)
            .to_vec(),
    ];
    rows.extend(status.members.iter().map(member_row));
    regions::add_column(&mut rows, status, status.members.iter().map(|member| member.node));
    if status.members.is_empty() { head } else { format!("{head}\n\n{}", table(&rows)) }
}

fn member_row(member: &Member) -> Vec<String> {
    let progress = member.progress.as_ref();
    let of =
        |text: &dyn Fn(&proto::admin::v1::MemberProgress) -> String| progress.map_or("-".to_owned(), text);
    vec![
        member.node.to_string(),
        role(member).to_owned(),
        of(&|progress| progress.matched.to_string()),
        of(&|progress| format!("{} ms", progress.silent_millis)),
        of(&|progress| {
            let text = if progress.receives_snapshot {
                "receiving snapshot"
            } else if progress.caught_up {
                "yes"
            } else {
                "no"
            };
            text.to_owned()
        }),
        member.peer_address.clone(),
        member.client_address.clone(),
    ]
}

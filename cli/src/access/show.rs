//! Shows the policy, and what all members have counted.

use ::access::verb_name;
use admin_client::{Dialer, Node, leader};
use proto::admin::v1::{
    GetReportRequest, GetReportResponse, Grant, MemberTls, PlainCaller, Policy, SecurityStatus,
    UngrantedCalls,
};
use serde_json::Value;
use time::OffsetDateTime;

use super::file::{access_name, tls_name};
use super::{is_in_effect, policy_of};
use crate::bytes::line;
use crate::failure::{Failure, read_failure};
use crate::output::{Format, Object, print, table, tell};

/// What the members have counted, each entry with its node id.
#[derive(Default)]
struct Counted {
    ungranted: Vec<(u64, UngrantedCalls)>,
    plain: Vec<(u64, PlainCaller)>,
    /// The members that did not answer.
    silent: Vec<u64>,
}

pub async fn show(endpoints: &[String], dialer: &Dialer, format: Format) -> Result<(), Failure> {
    let (mut leading, cluster) = leader(endpoints, dialer).await?;
    let (policy, status) = policy_of(&mut leading).await?;
    let mut counted = Counted::default();
    for member in &cluster.members {
        let node = member.node;
        let report = async {
            // Through a tunnel, the leader can only be reached at the address that led to it.
            let mut security = if node == cluster.node {
                leading.security.clone()
            } else {
                Node::new(&member.peer_address, dialer)?.security
            };
            security
                .get_report(GetReportRequest {})
                .await
                .map(tonic::Response::into_inner)
                .map_err(read_failure)
        };
        match report.await {
            Ok(GetReportResponse { ungranted, plain }) => {
                counted.ungranted.extend(ungranted.into_iter().map(|calls| (node, calls)));
                counted.plain.extend(plain.into_iter().map(|caller| (node, caller)));
            }
            Err(failure) => {
                tell(format!("the counts of node {node} are missing: {failure}"));
                counted.silent.push(node);
            }
        }
    }
    Ok(print(format, object(&policy, &status, &counted, format), || {
        text(&policy, &status, &counted, format)
    })?)
}

fn verbs(grant: &Grant) -> Vec<&'static str> {
    grant.verbs().map(verb_name).collect()
}

/// Returns the replaced issuers whose tokens are still accepted, each with the seconds that are left.
fn former_issuers(policy: &Policy) -> impl Iterator<Item = (&str, i64)> {
    let now = OffsetDateTime::now_utc().unix_timestamp();
    let trusted = policy.former_token_issuers.iter().filter(move |former| now < former.until);
    trusted.filter_map(move |former| Some((former.issuer.as_ref()?.issuer.as_str(), former.until - now)))
}

fn object(policy: &Policy, status: &SecurityStatus, counted: &Counted, format: Format) -> Object {
    let grants = policy.grants.iter().map(|grant| {
        let prefixes = grant.prefixes.iter().map(|prefix| Object::default().bytes("prefix", prefix, format));
        Object::default()
            .with("name", grant.name.clone())
            .with("subjects", grant.subjects.clone())
            .with("verbs", verbs(grant))
            .with("prefixes", Value::from_iter(prefixes))
    });
    let seen = |node: u64, count: u64, idle: u64| {
        Object::default().with("node", node).with("count", count).with("idle_seconds", idle)
    };
    let ungranted = counted.ungranted.iter().map(|(node, calls)| {
        seen(*node, calls.count, calls.idle_seconds)
            .with("caller", calls.caller.clone())
            .with("verb", verb_name(calls.verb()))
            .bytes("prefix", &calls.prefix, format)
    });
    let plain = counted.plain.iter().map(|(node, caller)| {
        seen(*node, caller.count, caller.idle_seconds).with("address", caller.address.clone())
    });
    let former = former_issuers(policy)
        .map(|(issuer, left)| Object::default().with("issuer", issuer).with("seconds_left", left));
    Object::default()
        .with("tls", tls_name(policy.tls()))
        .with("access", access_name(policy.access()))
        .with("audit", policy.audit)
        .with("max_token_seconds", policy.max_token_seconds())
        .with("former_issuers", Value::from_iter(former))
        .with("in_effect", is_in_effect(policy, status))
        .with("members_use_tls", status.member_tls() != MemberTls::Unused)
        .with("waiting_for", status.waiting_for.clone())
        .with("grants", Value::from_iter(grants))
        .with("ungranted", Value::from_iter(ungranted))
        .with("plain", Value::from_iter(plain))
        .with("silent", counted.silent.clone())
}

fn text(policy: &Policy, status: &SecurityStatus, counted: &Counted, format: Format) -> String {
    let shown = |text: &str| line(text.as_bytes(), false);
    let quoted = |prefix: &[u8]| format!("\"{}\"", line(prefix, format.hex));
    let members = match status.member_tls() {
        MemberTls::Unused => "do not use TLS",
        MemberTls::Used => "use TLS",
        MemberTls::Only => "use TLS, and their port accepts nothing else",
    };
    let limit = policy.max_token_seconds.filter(|seconds| *seconds > 0);
    let limit = limit.map(|seconds| format!("issued for at most {seconds} s")).unwrap_or_default();
    let former = former_issuers(policy).map(|(issuer, left)| format!("{issuer}, for another {left} s"));
    let former = former.collect::<Vec<_>>().join("; ");
    let modes = [
        ("tls", tls_name(policy.tls())),
        ("access", access_name(policy.access())),
        ("in effect", if is_in_effect(policy, status) { "" } else { "not yet" }),
        ("audit", if policy.audit { "on" } else { "off" }),
        ("audience", policy.token_issuer.as_ref().map_or("", |issuer| &issuer.audience)),
        ("tokens", &limit),
        ("former issuer", &former),
        ("members", members),
        ("waiting", &status.waiting_for),
    ];
    let modes = modes
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| vec![shown(name), shown(value)]);
    let grants = policy.grants.iter().map(|grant| {
        let prefixes: Vec<_> = grant.prefixes.iter().map(|prefix| quoted(prefix)).collect();
        vec![
            shown(&grant.name),
            shown(&grant.subjects.join(", ")),
            verbs(grant).join(", "),
            prefixes.join(", "),
        ]
    });
    let seen =
        |node: u64, count: u64, idle: u64| vec![node.to_string(), count.to_string(), format!("{idle} s ago")];
    let ungranted = counted.ungranted.iter().map(|(node, calls)| {
        let what = vec![shown(&calls.caller), verb_name(calls.verb()).to_owned(), quoted(&calls.prefix)];
        [what, seen(*node, calls.count, calls.idle_seconds)].concat()
    });
    let plain = counted.plain.iter().map(|(node, caller)| {
        [vec![caller.address.clone()], seen(*node, caller.count, caller.idle_seconds)].concat()
    });
    [
        table(&modes.collect::<Vec<_>>()),
        section(&["GRANT", "SUBJECTS", "VERBS", "PREFIXES"], grants),
        section(&["NOT GRANTED", "VERB", "PREFIX", "NODE", "CALLS", "LAST"], ungranted),
        section(&["WITHOUT TLS", "NODE", "CONNECTIONS", "LAST"], plain),
    ]
    .concat()
}

/// Returns a table after an empty line, or nothing if there are no rows.
fn section(headings: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let rows: Vec<_> = [headings.iter().map(ToString::to_string).collect()].into_iter().chain(rows).collect();
    if rows.len() == 1 { String::new() } else { format!("\n\n{}", table(&rows)) }
}

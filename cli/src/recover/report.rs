//! Prints what a recovery would keep and lose, and what it has discarded.

use std::collections::BTreeMap;

use backup::Time;
use proto::admin::v1::KeySpan;
use proto::backup::v1::Row;
use recovery::recovery::{Assessment, Condition, Span};
use serde_json::Value;

use crate::bytes::quoted;
use crate::failure::Failure;
use crate::output::{Format, Object, ids, print, table};

pub const UNNEEDED: &str = "every range has its majority, so no recovery is needed: remove the lost members with \
                            `kvctl admin remove ID --gone`";

fn name(condition: Condition) -> &'static str {
    match condition {
        Condition::Intact => "intact",
        Condition::PossiblyBehind => "possibly behind",
        Condition::Lost => "lost",
    }
}

/// Returns the time of a timestamp, unless it is 0.
fn time(timestamp: u64) -> Option<String> {
    (timestamp > 0).then(|| Time::of(timestamp).to_string())
}

fn bounds(keys: &KeySpan, format: Format) -> [String; 2] {
    [(&keys.start, "first key"), (&keys.end, "last key")]
        .map(|(key, none)| if key.is_empty() { none.to_owned() } else { quoted(key, format.hex) })
}

fn keys(keys: &KeySpan, format: Format) -> Object {
    Object::default().bytes("start", &keys.start, format).bytes("end", &keys.end, format)
}

fn spans(assessment: &Assessment, format: Format) -> Result<(), Failure> {
    let mut rows = vec![["STATE", "START", "END", "LAST WRITE", "COPIES ON"].map(str::to_owned).to_vec()];
    let are_intact = |one: &Span, next: &Span| one.condition.max(next.condition) == Condition::Intact;
    for run in assessment.spans.chunk_by(are_intact) {
        let (Some(first), Some(last)) = (run.first(), run.last()) else { continue };
        let all = KeySpan { start: first.keys.start.clone(), end: last.keys.end.clone() };
        let behind = Some(first).filter(|span| span.condition == Condition::PossiblyBehind);
        let (last_write, holders) =
            (behind.and_then(|span| time(span.last_write)), behind.map(|span| &span.holders[..]));
        if format.json {
            let object = keys(&all, format)
                .with("state", name(first.condition))
                .with("last_write", last_write.clone());
            print(format, object.with("copies_on", holders), String::new)?;
        }
        let [start, end] = bounds(&all, format);
        rows.push(vec![
            name(first.condition).to_owned(),
            start,
            end,
            last_write.unwrap_or_default(),
            holders.map(ids).unwrap_or_default(),
        ]);
    }
    if !format.json {
        print(format, Object::default(), || table(&rows) + "\n")?;
    }
    Ok(())
}

fn transaction(state: &str, id: u64, parts: &[KeySpan], format: Format) -> std::io::Result<()> {
    let object = Object::default().timestamp("transaction", id).with("state", state);
    print(format, object.with("parts", Value::from_iter(parts.iter().map(|part| keys(part, format)))), || {
        let parts: Vec<_> = parts.iter().map(|part| bounds(part, format).join(" to ")).collect();
        format!("transaction {id} is {state}: {}", parts.join(", "))
    })
}

/// Returns what is left of the etcd keyspace and a remark, if any survivor has seen it in use.
fn etcd(
    Assessment { cluster, is_cluster_intact, etcd_revision, .. }: &Assessment,
) -> Option<(&'static str, String)> {
    let kept = format!("at revision {}. It goes on a billion above that", cluster.etcd_revision.max(1));
    (*etcd_revision > 0).then(|| match (cluster.etcd_importing, is_cluster_intact) {
        (true, _) => (
            name(Condition::Lost),
            "because its import is not complete. Import it again afterwards".to_owned(),
        ),
        (false, true) => (name(Condition::Intact), kept),
        (false, false) => (name(Condition::PossiblyBehind), kept),
    })
}

/// Prints the spans and the transactions, and returns the summary.
pub fn plan(assessment: &Assessment, format: Format) -> Result<(Object, String), Failure> {
    let Assessment { cluster_id, lost, cluster, doubtful, torn, .. } = assessment;
    let lost = Vec::from_iter(lost.iter().copied());
    let count = |condition| assessment.spans.iter().filter(|span| span.condition == condition).count();
    let [intact, behind, gone] = [Condition::Intact, Condition::PossiblyBehind, Condition::Lost].map(count);
    let object = Object::default()
        .with("cluster_id", cluster_id.as_str())
        .with("lost_nodes", lost.clone())
        .with("hash", assessment.is_needed().then(|| assessment.hash()))
        .with("intact", intact)
        .with("possibly_behind", behind)
        .with("lost", gone)
        .with("doubtful", doubtful.len())
        .with("torn", torn.len())
        .with("etcd", etcd(assessment).map(|(state, _)| state))
        .with("policy_set", time(cluster.policy_version))
        .with("latest_backup", time(cluster.bookmarked));
    if !assessment.is_needed() {
        return Ok((object, UNNEEDED.to_owned()));
    }
    spans(assessment, format)?;
    doubtful.iter().try_for_each(|(id, parts)| transaction("doubtful", *id, parts, format))?;
    torn.iter().try_for_each(|of| {
        transaction("committed, but possibly incomplete", of.transaction, &of.parts, format)
    })?;

    let mut lines = vec![format!("cluster {cluster_id}, lost members: {}", ids(&lost))];
    let stale =
        if assessment.is_cluster_intact { "" } else { ". Later changes to it and to the layout may be lost" };
    lines.push(format!("policy set: {}{stale}", time(cluster.policy_version).unwrap_or("never".to_owned())));
    lines.push(format!("latest backup: {}", time(cluster.bookmarked).unwrap_or("none is known".to_owned())));
    lines.extend(etcd(assessment).map(|(state, note)| format!("etcd keyspace: {state}, {note}")));
    if !doubtful.is_empty() {
        lines.push(
            "The locks of doubtful transactions are discarded. `kvctl recover discarded` prints their changes afterwards. Staged commits of SQL are not printed: they count if a surviving record says so.".to_owned(),
        );
    }
    if behind + gone > 0 {
        lines.push("Keys that are not intact may hold half a transaction that no survivor knows of. Only a restore is consistent.".to_owned());
    }
    let flag = if assessment.loses_keys() { " --accept-empty" } else { "" };
    lines.push(format!(
        "Switch off the lost nodes, and then run: kvctl recover apply {}{flag}",
        assessment.hash()
    ));
    Ok((object, lines.join("\n")))
}

/// Prints what doubtful transactions would have changed. Each copy of a range reports it. Returns the
/// number of changes.
pub fn discarded(rows: impl Iterator<Item = Row>, format: Format) -> Result<usize, Failure> {
    let rows: BTreeMap<_, _> = rows.map(|row| ((row.version, row.key), row.value)).collect();
    let count = rows.len();
    for ((transaction, key), value) in rows {
        let object = Object::default().timestamp("discarded", transaction).bytes("key", &key, format);
        let (object, change) = match value {
            Some(value) => (
                object.bytes("value", &value, format),
                format!("put {} {}", quoted(&key, format.hex), quoted(&value, format.hex)),
            ),
            None => (object.with("deleted", true), format!("del {}", quoted(&key, format.hex))),
        };
        print(format, object, || format!("discarded from transaction {transaction}: {change}"))?;
    }
    Ok(count)
}

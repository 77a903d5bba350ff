//! Compares the documentation with the program.

use std::collections::BTreeSet;

use testing::{Cluster, Options, get, wait_until};

const CONFIGURATION: &str = include_str!("../../../docs/reference/configuration.md");
const METRICS: &str = include_str!("../../../docs/reference/metrics.md");

#[test]
fn every_setting_is_documented_with_its_default_and_unit() {
    let list = node::config::reference();
    assert!(
        CONFIGURATION.contains(&list),
        "docs/reference/configuration.md: paste `kv-node config reference`:\n{list}"
    );
}

/// Returns the names of the listed metrics, without those of the operator and the gateways.
fn documented() -> BTreeSet<String> {
    let names = METRICS.lines().filter_map(|line| line.strip_prefix("- `")?.split(['`', '{']).next());
    names
        .filter(|name| !name.starts_with("kvcluster_operator_") && !name.starts_with("kvcluster_sql_"))
        .map(str::to_owned)
        .collect()
}

#[tokio::test]
async fn documented_metrics_match_the_served_ones() {
    let folder = tempfile::tempdir().unwrap();
    let cluster =
        Cluster::start(1, Options { authority: Some(folder.path().into()), ..Options::default() }).await;
    let address = cluster.node(1).http_address();
    // Clock offsets and staleness are unknown before the first read or round of heartbeats.
    let seen: BTreeSet<String> = wait_until("the metrics", async || {
        let (status, page) = get(address, "/metrics").unwrap();
        assert_eq!(status, 200);
        assert!(page.ends_with("# EOF\n"));
        let histograms: Vec<&str> = page
            .lines()
            .filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" histogram"))
            .collect();
        // Without this bucket, Prometheus computes no quantiles.
        for name in &histograms {
            let is_last = |line: &str| line.starts_with(name) && line.contains(r#"le="+Inf""#);
            assert!(page.lines().any(is_last), "{name} has no bucket for +Inf");
        }
        let samples = page.lines().filter(|line| !line.starts_with('#'));
        let names = samples.filter_map(|line| line.split(['{', ' ']).next());
        // All samples of a histogram belong to one metric.
        let family = |name: &str| {
            let mut of = ["_bucket", "_sum", "_count"].iter().filter_map(|end| name.strip_suffix(end));
            of.find(|of| histograms.contains(of)).unwrap_or(name).to_owned()
        };
        let names = names.map(family);
        Some(names.collect::<BTreeSet<_>>()).filter(|names| names.contains("kvcluster_clock_offset_seconds"))
    })
    .await;
    let documented = documented();
    let undocumented: Vec<_> = seen.difference(&documented).collect();
    assert!(undocumented.is_empty(), "not in docs/reference/metrics.md: {undocumented:#?}");
    // These metrics only exist with followers or learners, or if there is a problem.
    let sometimes = [
        "follower",
        "disk_reserve_node",
        "staleness",
        "_exporting",
        "_fetching",
        "_installing",
        "snapshot_arrived",
        "snapshot_expected",
    ];
    let missing =
        documented.difference(&seen).filter(|name| !sometimes.iter().any(|part| name.contains(part)));
    let missing: Vec<_> = missing.collect();
    assert!(missing.is_empty(), "in docs/reference/metrics.md only: {missing:#?}");
}

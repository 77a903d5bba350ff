//! Tests on a real Kubernetes. dev/e2e starts the cluster and runs them one after the other. The full set is
//! everything except `measure`. The short set is the modules named `short` and `concurrent_short`. In that set, the tests in
//! `concurrent_short` run side by side, so they must neither change the operator nor check latencies.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests")]

mod backups;
mod bank;
mod crashes;
mod edits;
mod etcd;
mod faults;
mod life;
mod maintenance;
mod manifests;
mod measure;
mod operator;
mod outages;
mod placement;
mod ranges;
mod rebuild;
mod regions;
mod security;
mod short;
mod sql;
mod upgrade;

use e2e::kube::Ended;
use e2e::load::Report;

/// Asserts what every planned change has to guarantee: no request fails.
fn assert_undisturbed(what: &str, report: &Report) {
    assert_correct(what, report);
    assert_eq!((report.failed, report.unknown, report.unread), (0, 0, 0), "{what}: {report:?}");
}

/// Asserts that the history is linearizable and no acknowledged write was lost.
fn assert_correct(what: &str, report: &Report) {
    println!("{what}: {report:?}");
    assert_eq!(report.violation, None, "{what}");
    assert!(report.written > 0, "{what}: no write succeeded");
}

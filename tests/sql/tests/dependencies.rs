//! What the programs and the deterministic crates are built from.

use std::process::Command;

/// Returns the crates that are compiled for a package alone, each as its name and its features.
fn crates_of(package: &str) -> Vec<(String, String)> {
    let arguments = "tree --locked --edges normal,build --prefix none --format {p}|{f} --package".split(' ');
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    let output = command.args(arguments).arg(package).env("CARGO_RESOLVER_FEATURE_UNIFICATION", "selected");
    let output = output.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    let lines = text.lines().map(|line| line.split_once('|').unwrap());
    lines.map(|(name, features)| (name.split(' ').next().unwrap().into(), features.into())).collect()
}

/// Returns those crates of a package whose names begin with one of the prefixes.
fn named(package: &str, prefixes: &[&str]) -> Vec<String> {
    let names = crates_of(package).into_iter().map(|(name, _)| name);
    names.filter(|name| prefixes.iter().any(|prefix| name.starts_with(prefix))).collect()
}

#[test]
fn the_node_has_nothing_of_sql() {
    let sql = ["sql", "pg", "postgres", "bigdecimal"];
    assert_ne!(named("sql", &sql), [""; 0]);
    assert_eq!(named("node", &sql), [""; 0]);
}

#[test]
fn the_gateway_knows_the_cluster_only_through_the_client() {
    assert_eq!(named("sql", &["node", "store", "raft", "rocksdb"]), [""; 0]);
}

#[test]
fn sessions_need_no_runtime() {
    assert_eq!(named("sql-session", &["tokio", "tonic", "client"]), [""; 0]);
}

#[test]
fn the_binder_the_planner_and_the_executor_do_not_know_each_other() {
    let stages = ["sql-bind", "sql-plan", "sql-exec"];
    for stage in stages {
        assert_eq!(named(stage, &stages), [stage]);
    }
}

#[test]
fn the_gateway_ships_without_planted_bugs() {
    let has_bugs = |package| crates_of(package).iter().any(|(_, features)| features.contains("mutant"));
    assert!(has_bugs("sql-tests"));
    assert!(!has_bugs("sql"));
}

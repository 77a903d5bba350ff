//! Scripts that must give the same responses on PostgreSQL and on kv-sql.
//!
//! A statement ends with a semicolon at the end of a line. After the line `-- unsupported`, the next one runs only on
//! kv-sql, which must refuse it with `0A000`.

use std::path::Path;

use crate::{Oracle, Protocol};

/// Runs a script on empty databases, and returns the differences.
pub async fn run(oracle: &Oracle, path: &Path, protocol: Protocol) -> Vec<String> {
    let script = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut pair = oracle.fresh().await;
    let (mut differences, mut sql, mut is_unsupported) = (Vec::new(), String::new(), false);
    for (number, line) in (1..).zip(script.lines().map(str::trim_end)) {
        if sql.is_empty() && (line.is_empty() || line.starts_with("--")) {
            is_unsupported |= line == "-- unsupported";
            continue;
        }
        sql = sql + line + "\n";
        if !line.ends_with(';') {
            continue;
        }
        let statement = std::mem::take(&mut sql);
        let statement = statement.trim_end();
        let difference = if std::mem::take(&mut is_unsupported) {
            let response = pair.gateway.query(statement).await;
            let is_refused = response.state() == Some("0A000");
            (!is_refused).then(|| format!("{statement}\n  expected 0A000, got {:?}", response.failure))
        } else {
            pair.compare(statement, protocol).await.err()
        };
        differences.extend(difference.map(|text| format!("{}:{number}: {text}", path.display())));
    }
    assert!(sql.is_empty(), "{}: the last statement has no semicolon", path.display());
    differences
}

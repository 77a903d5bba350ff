//! Scripts that must give the same responses on PostgreSQL and on kv-sql.
//!
//! A statement ends with a semicolon at the end of a line. After the line `-- unsupported`, the next one runs only on
//! kv-sql, which must refuse it with `0A000`.

use std::path::{Path, PathBuf};

use crate::{Oracle, Protocol, Response};

/// A statement of a script.
pub(crate) struct Statement {
    pub sql: String,
    /// The path of the script, and the line on which the statement ends.
    pub location: String,
    pub is_unsupported: bool,
}

impl Statement {
    /// Describes the problem if kv-sql has not refused this statement as unsupported.
    pub fn check_refusal(&self, response: &Response) -> Option<String> {
        let Self { sql, location, .. } = self;
        (response.state() != Some("0A000"))
            .then(|| format!("{location}: {sql}\n  expected 0A000, got {:?}", response.failure))
    }
}

/// Returns the paths of the scripts in `tests/sql/cases`.
#[must_use]
pub fn all() -> Vec<PathBuf> {
    // Checkouts share their build artifacts, so the folder cannot be fixed at compile time.
    let here = std::env::current_dir().unwrap();
    let folder = here.ancestors().map(|folder| folder.join("tests/sql/cases")).find(|cases| cases.is_dir());
    let files = folder.expect("run this in a checkout").read_dir().unwrap().map(|file| file.unwrap().path());
    let mut scripts = Vec::from_iter(files.filter(|path| path.extension().is_some_and(|end| end == "sql")));
    assert!(!scripts.is_empty());
    scripts.sort();
    scripts
}

pub(crate) fn statements(path: &Path) -> Vec<Statement> {
    let script = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let (mut statements, mut sql, mut is_unsupported) = (Vec::new(), String::new(), false);
    for (number, line) in (1..).zip(script.lines().map(str::trim_end)) {
        if sql.is_empty() && (line.is_empty() || line.starts_with("--")) {
            is_unsupported |= line == "-- unsupported";
            continue;
        }
        sql += line;
        if line.ends_with(';') {
            statements.push(Statement {
                sql: std::mem::take(&mut sql),
                location: format!("{}:{number}", path.display()),
                is_unsupported: std::mem::take(&mut is_unsupported),
            });
        } else {
            sql.push('\n');
        }
    }
    assert!(sql.is_empty(), "{}: the last statement has no semicolon", path.display());
    statements
}

/// Runs a script on both servers, each with an empty database, and returns the differences.
pub async fn run(oracle: &Oracle, path: &Path, protocol: Protocol) -> Vec<String> {
    let (mut pair, mut differences) = (oracle.fresh().await, Vec::new());
    for statement in statements(path) {
        if statement.is_unsupported {
            differences.extend(statement.check_refusal(&pair.gateway.query(&statement.sql).await));
        } else if let Err(difference) = pair.compare(&statement.sql, protocol).await {
            differences.push(format!("{}: {difference}", statement.location));
        }
    }
    differences
}

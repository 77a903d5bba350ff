//! PostgreSQL's responses to a script, in a file beside it, so that kv-sql can be tested without PostgreSQL.
//!
//! A recording has an entry for each statement that PostgreSQL runs. Responses are equal if their entries are.
//!
//! ```text
//! > SELECT id, name FROM t    the start of the statement
//! : id 23, name 1043(14)      the columns, each with the oid and the modifier of its type
//! |1|\N|                      a row; rows are sorted unless the statement orders them
//! # 900 rows, MD5 0cc175b9…   stands for the rows if they are long
//! = INSERT 0 1                the command tags, unless they only count the rows above
//! ! 42P01                     the SQLSTATE of an error, instead of all the above
//! @ T                         the status of the transaction, unless none is open
//! ```

use std::fmt::Write;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use md5::{Digest, Md5};
use sql_spill::Limits;

use crate::oracle::{empty_database, has_inner_query, is_ordered};
use crate::script::{Statement, statements};
use crate::sim::run_in_process;
use crate::{Column, Postgres, Response};

/// How many characters of a statement its entry repeats.
const STATEMENT_CHARACTERS: usize = 40;
/// Rows that take more bytes than this are recorded as a hash.
const ROWS_BYTES: usize = 2048;
/// The memory budget of a gateway with default settings.
const BUDGET_BYTES: usize = 512 << 20;

/// Records PostgreSQL's responses to a script.
pub async fn update(postgres: &Postgres, script: &Path) {
    let responses = run_on_postgres(postgres, script).await;
    let entries = responses.iter().map(|(statement, response)| entry(&statement.sql, response));
    std::fs::write(recording_of(script), String::from_iter(entries)).unwrap();
}

/// Runs a script on PostgreSQL, and returns the differences from its recording.
pub async fn check_postgres(postgres: &Postgres, script: &Path) -> Vec<String> {
    differences(script, &run_on_postgres(postgres, script).await)
}

/// Runs a script on a gateway in this process, and returns the differences from its recording.
#[must_use]
pub fn check_in_process(script: &Path, scratch: Limits) -> Vec<String> {
    run_in_process(BUDGET_BYTES, scratch, async |connect| {
        let (mut client, mut responses, mut problems) = (connect(), Vec::new(), Vec::new());
        // On the real servers, scripts also run in a schema that was created again, with other privileges.
        assert_eq!(client.query("DROP SCHEMA public; CREATE SCHEMA public").await.failure, None);
        for statement in statements(script) {
            let response = client.query(&statement.sql).await;
            if statement.is_unsupported {
                problems.extend(statement.check_refusal(&response));
            } else {
                responses.push((statement, response));
            }
        }
        [differences(script, &responses), problems].concat()
    })
}

async fn run_on_postgres(postgres: &Postgres, script: &Path) -> Vec<(Statement, Response)> {
    let (mut connection, mut responses) = (postgres.connect().await, Vec::new());
    empty_database(&mut connection).await;
    for statement in statements(script).into_iter().filter(|statement| !statement.is_unsupported) {
        let response = connection.query(&statement.sql).await;
        responses.push((statement, response));
    }
    responses
}

fn recording_of(script: &Path) -> PathBuf {
    script.with_extension("out")
}

fn differences(script: &Path, responses: &[(Statement, Response)]) -> Vec<String> {
    let recording = std::fs::read_to_string(recording_of(script)).unwrap_or_default();
    compare(&recording, responses).unwrap_or_else(|| {
        vec![format!("the recording does not match its script: run dev/sql record {}", script.display())]
    })
}

/// Returns the responses that differ from a recording, or `None` if the recording has other statements.
fn compare(recording: &str, responses: &[(Statement, Response)]) -> Option<Vec<String>> {
    let lines = Vec::from_iter(recording.split_inclusive('\n'));
    let mut recorded = lines.chunk_by(|_, next| !next.starts_with('>')).map(<[&str]>::concat);
    let mut differences = Vec::new();
    for (Statement { sql, location, .. }, response) in responses {
        let (expected, got) = (recorded.next()?, entry(sql, response));
        let heading = heading(sql);
        let (expected, got) = (expected.strip_prefix(&heading)?, got.strip_prefix(&heading)?);
        if expected != got {
            let message = response.failure.as_ref().map_or("", |failure| &failure.message);
            differences.push(format!("{location}: {sql}\nrecorded:\n{expected}got:\n{got}{message}"));
        }
    }
    recorded.next().is_none().then_some(differences)
}

fn heading(sql: &str) -> String {
    let start = String::from_iter(sql.lines().next().unwrap_or_default().chars().take(STATEMENT_CHARACTERS));
    format!("> {}\n", start.trim_end())
}

/// Keeps what [`crate::Pair::compare`] compares.
fn entry(sql: &str, response: &Response) -> String {
    let mut entry = heading(sql);
    if let Some(state) = response.state() {
        writeln!(entry, "! {state}").unwrap();
    } else {
        // Whether a modifier gets out of an inner query depends on PostgreSQL's plan.
        let column = |Column { name, ty, modifier }: &Column| match *modifier == -1 || has_inner_query(sql) {
            true => format!("{} {ty}", escape(name.as_bytes())),
            false => format!("{} {ty}({modifier})", escape(name.as_bytes())),
        };
        if !response.columns.is_empty() {
            writeln!(entry, ": {}", Vec::from_iter(response.columns.iter().map(column)).join(", ")).unwrap();
        }
        entry += &rows(&response.rows, is_ordered(sql));
        if response.tags != [format!("SELECT {}", response.rows.len())] {
            writeln!(entry, "{}", format!("= {}", response.tags.join(", ")).trim_end()).unwrap();
        }
    }
    if response.status != 'I' {
        writeln!(entry, "@ {}", response.status).unwrap();
    }
    entry
}

fn rows(rows: &[Vec<Option<Bytes>>], is_ordered: bool) -> String {
    let cell = |cell: &Option<Bytes>| cell.as_deref().map_or_else(|| r"\N".to_owned(), escape) + "|";
    let mut lines =
        Vec::from_iter(rows.iter().map(|row| format!("|{}\n", String::from_iter(row.iter().map(cell)))));
    if !is_ordered {
        lines.sort();
    }
    let text = lines.concat();
    if text.len() <= ROWS_BYTES {
        return text;
    }
    let hash = String::from_iter(Md5::digest(text).iter().map(|byte| format!("{byte:02x}")));
    format!("# {} rows, MD5 {hash}\n", rows.len())
}

/// Returns a line without `|` that differs for any two values.
fn escape(value: &[u8]) -> String {
    let mut text = String::new();
    for chunk in value.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '|' => text.push_str(r"\x7c"),
                _ if character == '\\' || character.is_control() => text.extend(character.escape_default()),
                _ => text.push(character),
            }
        }
        write!(text, "{}", chunk.invalid().escape_ascii()).unwrap();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(sql: &str) -> Response {
        run_in_process(BUDGET_BYTES, Limits::new(u64::MAX), async |connect| connect().query(sql).await)
    }

    #[test]
    fn different_responses_have_different_entries() {
        let queries = [
            "SELECT NULL AS a",
            r"SELECT '\N' AS a",
            "SELECT '' AS a",
            "SELECT '' AS b",
            "SELECT ''::varchar AS a",
            "SELECT ''::varchar(1) AS a",
            "SELECT '' AS a WHERE false",
            "SELECT 'x|' AS a, '' AS b",
            "SELECT 'x' AS a, '|' AS b",
            "SELECT repeat('x', 9999) AS a",
            "SELECT repeat('y', 9999) AS a",
            "VALUES (1), (2)",
            "VALUES (2), (1)",
            "SELECT 1 / 0",
            "SELECT missing",
            "BEGIN; SELECT missing",
            "COMMIT",
            "ROLLBACK",
        ];
        let entries = queries.map(|sql| entry("ORDER BY", &run(sql)));
        assert_eq!(std::collections::BTreeSet::from_iter(&entries).len(), queries.len());
    }

    #[test]
    fn a_difference_or_an_outdated_recording_is_noticed() {
        let statement =
            Statement { sql: "SELECT 1 a".into(), location: String::new(), is_unsupported: false };
        let responses = [(statement, run("SELECT 1 a"))];
        let count = |recording: &str| compare(recording, &responses).map(|differences| differences.len());
        assert_eq!(count("> SELECT 1 a\n: a 23\n|1|\n"), Some(0));
        assert_eq!(count("> SELECT 1 a\n: a 23\n|2|\n"), Some(1));
        assert_eq!(count("> SELECT 2 a\n: a 23\n|1|\n"), None);
        assert_eq!(count("> SELECT 1 a\n: a 23\n|1|\n> COMMIT\n"), None);
        assert_eq!(count(""), None);
    }
}

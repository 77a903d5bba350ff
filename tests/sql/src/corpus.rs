//! Runs files of SQLite's sqllogictest corpus, by D. Richard Hipp (sqlite.org/sqllogictest).

use std::fs::File;
use std::io::read_to_string;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use flate2::read::GzDecoder;
use md5::{Digest, Md5};
use sqllogictest::{Condition, DefaultColumnType, QueryExpect, Record, SortMode, StatementExpect};

use crate::{Oracle, Protocol, Response};

/// The name of our dialect in `skipif` and `onlyif`.
const DIALECT: &str = "postgresql";

/// The result of a file. Records that PostgreSQL fails do not count.
#[derive(Debug, Default)]
pub struct Score {
    /// The records for our dialect.
    pub records: usize,
    /// Those that PostgreSQL passes.
    pub counted: usize,
    /// Those of them that kv-sql fails.
    pub failures: Vec<String>,
}

/// Returns the `.test` and `.test.gz` files at or below a path.
#[must_use]
pub fn files(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = path.read_dir() else {
        let is_test = path.to_string_lossy().trim_end_matches(".gz").ends_with(".test") && path.exists();
        return Vec::from_iter(is_test.then(|| path.to_owned()));
    };
    let mut files = Vec::from_iter(entries.flat_map(|entry| files(&entry.unwrap().path())));
    files.sort();
    files
}

/// Runs a file on empty databases.
pub async fn run(oracle: &Oracle, path: &Path) -> Score {
    let (mut pair, mut score) = (oracle.fresh().await, Score::default());
    for record in records(path) {
        let (Record::Statement { loc, sql, .. } | Record::Query { loc, sql, .. }) = &record else { continue };
        let [expected, got] = pair.responses(sql, Protocol::Simple).await;
        score.records += 1;
        if passes(&record, &expected) {
            score.counted += 1;
            // The corpus does not say which error it expects, and a refusal must not pass for one.
            if !passes(&record, &got) || got.state() != expected.state() {
                let problem = got.failure.map_or("wrong rows".to_owned(), |failure| failure.message);
                score.failures.push(format!("{}:{}: {problem}\n{sql}", path.display(), loc.line()));
            }
        }
    }
    score
}

/// Returns the records for our dialect.
fn records(path: &Path) -> Vec<Record<DefaultColumnType>> {
    let file = File::open(path).unwrap();
    let is_packed = path.extension().is_some_and(|extension| extension == "gz");
    let text = if is_packed { read_to_string(GzDecoder::new(file)) } else { read_to_string(file) }.unwrap();
    // The parser knows no comments after a condition.
    let lines = text.lines().map(|line| match line.split_once('#') {
        Some((condition, _)) if line.starts_with("skipif ") || line.starts_with("onlyif ") => condition,
        _ if line.trim().is_empty() => "",
        _ => line,
    });
    let parsed = sqllogictest::parse(&Vec::from_iter(lines).join("\n"));
    let (mut records, mut is_skipped) = (Vec::new(), false);
    for record in parsed.unwrap_or_else(|error| panic!("{}: {error}", path.display())) {
        match record {
            Record::Condition(Condition::SkipIf { label }) => is_skipped |= label == DIALECT,
            Record::Condition(Condition::OnlyIf { label }) => is_skipped |= label != DIALECT,
            Record::Comment(_) | Record::Newline => {}
            _ if std::mem::take(&mut is_skipped) => {}
            Record::Halt { .. } => break,
            _ => records.push(record),
        }
    }
    records
}

fn passes(record: &Record<DefaultColumnType>, response: &Response) -> bool {
    match record {
        Record::Statement { expected: StatementExpect::Error(_), .. }
        | Record::Query { expected: QueryExpect::Error(_), .. } => response.failure.is_some(),
        Record::Query { expected: QueryExpect::Results { types, sort_mode, results, .. }, .. } => {
            let row = |row: &Vec<Option<Bytes>>| Vec::from_iter(row.iter().zip(types).map(render));
            let mut rows = Vec::from_iter(response.rows.iter().map(row));
            if *sort_mode == Some(SortMode::RowSort) {
                rows.sort();
            }
            let mut values = rows.concat();
            if *sort_mode == Some(SortMode::ValueSort) {
                values.sort();
            }
            // `hash-threshold` only says which of the two forms the author of the file got.
            response.failure.is_none()
                && response.columns.len() == types.len()
                && (values == *results || *results == [hash(&values)])
        }
        _ => response.failure.is_none(),
    }
}

/// Formats a value as the corpus does for a column of this type.
fn render((value, ty): (&Option<Bytes>, &DefaultColumnType)) -> String {
    let Some(text) = value.as_deref().map(String::from_utf8_lossy) else { return "NULL".to_owned() };
    let number = || text.parse().unwrap_or(f64::from(text == "t"));
    match ty {
        DefaultColumnType::Integer => text.parse().unwrap_or(number() as i64).to_string(),
        DefaultColumnType::FloatingPoint => format!("{:.3}", number()),
        _ if text.is_empty() => "(empty)".to_owned(),
        _ => text.replace(|letter| !(' '..='~').contains(&letter), "@"),
    }
}

fn hash(values: &[String]) -> String {
    let digest = values.iter().fold(Md5::new(), |hash, value| hash.chain_update(value).chain_update("\n"));
    let digits: String = digest.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{} values hashing to {digits}", values.len())
}

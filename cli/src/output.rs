//! Prints results.

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args as ClapArgs, ValueHint};
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use serde_json::{Map, Value};

use crate::bytes::insert;
use crate::failure::Failure;
use crate::values;

/// The requested output format.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    pub json: bool,
    pub hex: bool,
}

/// A builder for JSON objects.
#[derive(Debug, Default)]
pub struct Object(Map<String, Value>);

impl Object {
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.0.insert(name.to_owned(), value.into());
        self
    }

    /// Adds a timestamp or version. It becomes a string, as in the JSON form of protobuf, because JavaScript and jq 1.6
    /// round such large numbers.
    pub fn timestamp(self, name: &str, value: u64) -> Self {
        self.with(name, value.to_string())
    }

    /// Adds the TTL of a key, if it has one.
    pub fn ttl(self, ttl: Option<Duration>) -> Self {
        match ttl {
            Some(ttl) => self.with("ttl_millis", u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX)),
            None => self,
        }
    }

    pub fn bytes(mut self, name: &str, bytes: &[u8], format: Format) -> Self {
        insert(&mut self.0, name, bytes, format.hex);
        self
    }
}

impl From<Object> for Value {
    fn from(object: Object) -> Self {
        Value::Object(object.0)
    }
}

/// Prints one line: the object as JSON, or the text.
pub fn print(format: Format, object: Object, text: impl FnOnce() -> String) -> io::Result<()> {
    let line = if format.json { Value::from(object).to_string() } else { text() };
    writeln!(io::stdout().lock(), "{line}")
}

/// The last thing that a long command prints.
#[derive(ClapArgs, Debug)]
pub struct Summary {
    /// Also write the result to this file, as one JSON object
    #[arg(long, value_name = "FILE", global = true, value_parser = values::path(), value_hint = ValueHint::FilePath)]
    summary_file: Option<PathBuf>,
}

impl Summary {
    pub fn print(&self, format: Format, object: Object, text: String) -> Result<ExitCode, Failure> {
        if let Some(file) = &self.summary_file {
            let written = std::fs::write(file, Value::from(object.0.clone()).to_string());
            written.map_err(|error| Failure::local(format!("{text}\nBut {}", file.display()), error))?;
        }
        print(format, object, || text)?;
        Ok(ExitCode::SUCCESS)
    }

    /// Writes an error to the file. Kubernetes keeps 4 KiB of that file, but only the last 2 KiB of a log, which would
    /// cut off a list of choices.
    pub fn fail(&self, failure: &Failure) {
        const MOST_BYTES: usize = 4_096;
        let Some(file) = &self.summary_file else { return };
        let json = |error: String| Value::from(Object::default().with("error", error)).to_string();
        let text =
            failure.advice().map_or_else(|| failure.to_string(), |advice| format!("{failure}; {advice}"));
        let lines: Vec<&str> = text.lines().collect();
        let shortened = (1..lines.len())
            .rev()
            .map(|kept| format!("{}\n  and {} more", lines[..kept].join("\n"), lines.len() - kept));
        let mut summaries = [text.clone()].into_iter().chain(shortened).map(json);
        if let Some(summary) = summaries.find(|summary| summary.len() <= MOST_BYTES) {
            // The error is printed too, and matters more than a failure to write it here.
            std::fs::write(file, summary).ok();
        }
    }
}

/// Prints a message to standard error. If that fails, there is nobody to tell.
pub fn tell(text: impl Display) {
    writeln!(io::stderr().lock(), "kvctl: {text}").ok();
}

/// Returns a progress bar, which is shown if standard error is a terminal.
pub fn progress(template: &str) -> ProgressBar {
    let progress = ProgressBar::new_spinner();
    if let Ok(style) = ProgressStyle::with_template(template) {
        progress.set_style(style);
    }
    progress
}

/// Says how much of the data a node has copied, or returns `None` if it is not copying any or does not know their size.
pub fn copied(bytes: u64, expected_bytes: u64) -> Option<String> {
    let percent = bytes.saturating_mul(100).checked_div(expected_bytes)?;
    Some(format!("{percent} % of {} copied", HumanBytes(expected_bytes)))
}

/// Formats node ids as one word.
pub fn ids(nodes: &[u64]) -> String {
    match nodes {
        [] => "-".to_owned(),
        _ => nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(","),
    }
}

/// Prints raw bytes, followed by a newline if standard output is a terminal.
pub fn raw(bytes: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(bytes)?;
    if out.is_terminal() {
        out.write_all(b"\n")?;
    }
    out.flush()
}

/// Formats rows as a table with aligned columns.
pub fn table(rows: &[Vec<String>]) -> String {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |at: usize| rows.iter().filter_map(|row| row.get(at)).map(|cell| cell.chars().count()).max();
    let widths: Vec<usize> = (0..columns).map(|at| width(at).unwrap_or(0)).collect();
    let line = |row: &Vec<String>| {
        let cells: Vec<String> =
            row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        cells.join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_share_of_copied_data_is_rounded_down() {
        assert_eq!(copied(1_999, 2_000).as_deref(), Some("99 % of 1.95 KiB copied"));
        assert_eq!(copied(0, 0), None);
    }

    #[test]
    fn columns_are_aligned() {
        let rows = [vec!["a".to_owned(), "long".to_owned()], vec!["wide".to_owned(), String::new()]];
        assert_eq!(table(&rows), "a     long\nwide");
    }
}

//! The table of the seeds that catch planted bugs. Each line has the name of a bug and a seed.

use std::collections::BTreeMap;
use std::path::Path;

const HEADING: &str =
    "# The seed that catches each planted bug. Written by the command `mutants --record`.\n";

/// Seeds by the name of the bug that they catch.
pub(super) type Seeds = BTreeMap<String, u64>;

/// Reads a table. A file that does not exist counts as an empty table.
pub(super) fn read(path: &Path) -> Result<Seeds, String> {
    match std::fs::read_to_string(path) {
        Ok(text) => parse(&text),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Seeds::new()),
        Err(error) => Err(error.to_string()),
    }
    .map_err(|error| format!("cannot read {}: {error}", path.display()))
}

pub(super) fn write(path: &Path, seeds: &Seeds) -> Result<(), String> {
    std::fs::write(path, format(seeds)).map_err(|error| format!("cannot write {}: {error}", path.display()))
}

fn parse(text: &str) -> Result<Seeds, String> {
    let entry = |line: &str| {
        let entry = line.split_once(' ').and_then(|(name, seed)| Some((name.to_owned(), seed.parse().ok()?)));
        entry.ok_or_else(|| format!("the line {line:?} is not a name followed by a seed"))
    };
    text.lines().filter(|line| !line.starts_with('#')).map(entry).collect()
}

fn format(seeds: &Seeds) -> String {
    seeds.iter().fold(HEADING.to_owned(), |text, (name, seed)| text + &format!("{name} {seed}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_read_as_it_was_written() {
        let seeds = Seeds::from([("TornBatch".to_owned(), 1_000_007), ("ReadAhead".to_owned(), 3)]);
        assert_eq!(parse(&format(&seeds)), Ok(seeds));
        assert!(parse("TornBatch seven").is_err());
    }
}

//! Parses the lines that `kvctl write` and `kvctl txn` take.

use bytes::Bytes;
use kvcluster::{Scan, Test};

use crate::bytes::parse;
use crate::failure::Failure;

/// What a line says.
#[derive(PartialEq, Eq, Debug)]
pub enum Step {
    Get(Bytes),
    Scan(Scan),
    If(Bytes, Test),
    Put(Bytes, Bytes),
    Delete(Bytes),
    DeleteRange(Bytes, Bytes),
}

impl Step {
    pub fn writes(&self) -> bool {
        matches!(self, Step::Put(..) | Step::Delete(_) | Step::DeleteRange(..))
    }
}

/// Returns the steps with the numbers of their lines.
pub fn steps(text: &str, hex: bool) -> Result<Vec<(usize, Step)>, Failure> {
    let mut steps = Vec::new();
    for (line, number) in text.lines().flat_map(|line| line.split('\r')).zip(1..) {
        let step = step(line, hex).map_err(|wrong| Failure::Usage(format!("line {number}: {wrong}")))?;
        steps.extend(step.map(|step| (number, step)));
    }
    Ok(steps)
}

fn step(line: &str, hex: bool) -> Result<Option<Step>, Failure> {
    let words = words(line)?;
    let Some((verb, rest)) = words.split_first() else { return Ok(None) };
    let bytes = |word: &str| parse(word, hex);
    let key = |word: &str| match word {
        "" => Err(Failure::Usage("a key is empty: keys have at least one byte".to_owned())),
        word => bytes(word),
    };
    let span = |start: &str, end: &str| match (bytes(start)?, bytes(end)?) {
        (start, end) if end.is_empty() || start <= end => Ok((start, end)),
        _ => Err(Failure::Usage("the range ends before its start: swap them".to_owned())),
    };
    let limit = |words: &[String]| words.first().map_or(Ok(0), |word| number(word, "limit"));
    let expected = |form: &str| {
        Err(Failure::Usage(format!("expected `{form}`, with double quotes around words that contain spaces")))
    };
    Ok(Some(match (verb.to_ascii_lowercase().as_str(), rest) {
        ("get", [name]) => Step::Get(key(name)?),
        ("get", _) => return expected("get KEY"),
        ("scan", [start, end, most @ ..]) if most.len() <= 1 => {
            let (start, end) = span(start, end)?;
            Step::Scan(Scan::range(start, end).limit(limit(most)?))
        }
        ("scan", _) => return expected("scan START END [LIMIT]"),
        ("scan-prefix", [prefix, most @ ..]) if most.len() <= 1 => {
            Step::Scan(Scan::prefix(bytes(prefix)?).limit(limit(most)?))
        }
        ("scan-prefix", _) => return expected("scan-prefix PREFIX [LIMIT]"),
        ("if", _) => match (rest.get(1).map(|test| test.to_ascii_lowercase()).as_deref(), rest) {
            (Some("exists"), [name, _]) => Step::If(key(name)?, Test::Exists),
            (Some("absent"), [name, _]) => Step::If(key(name)?, Test::Absent),
            (Some("value"), [name, _, value]) => Step::If(key(name)?, Test::ValueIs(bytes(value)?)),
            (Some("version"), [name, _, version]) => {
                Step::If(key(name)?, Test::VersionIs(number(version, "version")?))
            }
            _ => return expected("if KEY exists | absent | value VALUE | version VERSION"),
        },
        ("put", [name, value]) => Step::Put(key(name)?, bytes(value)?),
        ("put", _) => return expected("put KEY VALUE"),
        ("delete" | "del", [name]) => Step::Delete(key(name)?),
        ("delete" | "del", _) => return expected("delete KEY"),
        ("delete-range" | "del-range", [start, end]) => {
            span(start, end).map(|(start, end)| Step::DeleteRange(start, end))?
        }
        ("delete-range" | "del-range", _) => return expected("delete-range START END"),
        _ => return Err(Failure::Usage(format!("no line can begin with {verb:?}: --help shows the syntax"))),
    }))
}

fn number(word: &str, what: &str) -> Result<u64, Failure> {
    word.parse().map_err(|_| Failure::Usage(format!("{word:?} is not a {what}: {what}s are numbers")))
}

/// Splits a line into words at spaces, except within JSON strings.
fn words(line: &str) -> Result<Vec<String>, Failure> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() && !rest.starts_with('#') {
        let length = if rest.starts_with('"') {
            let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
            let word = strings.next().unwrap_or_else(|| Ok(String::new()));
            words.push(
                word.map_err(|error| Failure::Usage(format!("invalid or unterminated string: {error}")))?,
            );
            strings.byte_offset()
        } else {
            let length = rest.find(char::is_whitespace).unwrap_or(rest.len());
            words.push(rest[..length].to_owned());
            length
        };
        if !rest[length..].chars().next().is_none_or(char::is_whitespace) {
            return Err(Failure::Usage(format!("missing space before {:?}", &rest[length..])));
        }
        rest = rest[length..].trim_start();
    }
    Ok(words)
}

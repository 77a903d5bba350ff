//! Parses the input of `kvctl write`, which is either lines of words or JSON.

use bytes::Bytes;
use kvcluster::{Test, Write};
use serde_json::{Map, Value};

use crate::bytes::take;
use crate::failure::Failure;
use crate::script::{Step, steps};

/// The syntax, as shown in the help.
pub const SYNTAX: &str = r#"Each line has one condition or operation; `#` starts a comment:

  if KEY exists             KEY must have a value
  if KEY absent             KEY must not have a value
  if KEY value VALUE        KEY must have this value
  if KEY version VERSION    the value of KEY must have this version
  put KEY VALUE             set KEY
  delete KEY                delete KEY
  delete-range START END    delete the keys from START (inclusive) to END (exclusive; "" includes the last key)

Write words that contain spaces as JSON strings, such as "two words" or "line\n". With --hex, all keys and values are
hexadecimal digits. The operations are applied atomically, and only if all conditions hold.

The same as JSON; use key_hex, value_hex, start_hex and end_hex for bytes that are not text:

  {"conditions": [{"key": "a", "absent": true}, {"key": "b", "value": "1"}, {"key": "c", "version": 7}],
   "operations": [{"put": {"key": "a", "value": "1"}}, {"delete": {"key": "b"}},
                  {"delete_range": {"start": "x", "end": "y"}}]}

Example:
  printf 'if from exists\ndelete from\nput to value\n' | kvctl write"#;

/// Parses either form.
pub fn read(text: &str, hex: bool) -> Result<Write, Failure> {
    if text.trim_start().starts_with('{') { from_json(text, hex) } else { from_lines(text, hex) }
}

fn from_lines(text: &str, hex: bool) -> Result<Write, Failure> {
    steps(text, hex)?.into_iter().try_fold(Write::new(), |write, (line, step)| match step {
        Step::If(key, test) => Ok(write.when(key, test)),
        Step::Put(key, value) => Ok(write.put(key, value)),
        Step::Delete(key) => Ok(write.delete(key)),
        Step::DeleteRange(start, end) => Ok(write.delete_range(start, end)),
        Step::Get(_) | Step::Scan(_) => {
            Err(Failure::Usage(format!("line {line}: only `kvctl txn` can read")))
        }
    })
}

fn from_json(text: &str, hex: bool) -> Result<Write, Failure> {
    let wrong = |error: serde_json::Error| Failure::Usage(format!("invalid JSON: {error}"));
    let mut whole: Map<String, Value> = serde_json::from_str(text).map_err(wrong)?;
    let mut write = Write::new();
    for mut condition in objects(&mut whole, "conditions")? {
        let key = take(&mut condition, "key", hex)?;
        let test = test(&mut condition, hex)?;
        nothing_else(&condition)?;
        write = write.when(key, test);
    }
    for mut operation in objects(&mut whole, "operations")? {
        write = operation_from(write, &mut operation, hex)?;
        nothing_else(&operation)?;
    }
    nothing_else(&whole)?;
    Ok(write)
}

fn test(condition: &mut Map<String, Value>, hex: bool) -> Result<Test, Failure> {
    if condition.contains_key("value") || condition.contains_key("value_hex") {
        return take(condition, "value", hex).map(Test::ValueIs);
    }
    let tests = ["exists", "absent", "version"].map(|name| condition.remove(name));
    match tests {
        [Some(Value::Bool(true)), None, None] => Ok(Test::Exists),
        [None, Some(Value::Bool(true)), None] => Ok(Test::Absent),
        [None, None, Some(version)] => {
            // Also accepts a string, because that is how results contain versions.
            let number = version.as_u64().or_else(|| version.as_str()?.parse().ok());
            let wrong = || Failure::Usage(format!("{version} is not a version: versions are numbers"));
            number.map(Test::VersionIs).ok_or_else(wrong)
        }
        _ => {
            let message = "a condition needs \"exists\": true, \"absent\": true, \"value\" or \"version\"";
            Err(Failure::Usage(message.to_owned()))
        }
    }
}

fn operation_from(write: Write, operation: &mut Map<String, Value>, hex: bool) -> Result<Write, Failure> {
    let mut part = |name: &str| match operation.remove(name) {
        Some(Value::Object(part)) => Some(part),
        _ => None,
    };
    let bytes =
        |part: &mut Map<String, Value>, name: &str| -> Result<Bytes, Failure> { take(part, name, hex) };
    let (write, rest) = if let Some(mut put) = part("put") {
        (write.put(bytes(&mut put, "key")?, bytes(&mut put, "value")?), put)
    } else if let Some(mut delete) = part("delete") {
        (write.delete(bytes(&mut delete, "key")?), delete)
    } else if let Some(mut span) = part("delete_range") {
        (write.delete_range(bytes(&mut span, "start")?, bytes(&mut span, "end")?), span)
    } else {
        let message = "an operation must be {\"put\": {…}}, {\"delete\": {…}} or {\"delete_range\": {…}}";
        return Err(Failure::Usage(message.to_owned()));
    };
    nothing_else(&rest)?;
    Ok(write)
}

fn objects(whole: &mut Map<String, Value>, name: &str) -> Result<Vec<Map<String, Value>>, Failure> {
    let wrong = || Failure::Usage(format!("{name:?} must be a list of objects"));
    match whole.remove(name) {
        None => Ok(Vec::new()),
        Some(Value::Array(items)) => items
            .into_iter()
            .map(|item| match item {
                Value::Object(object) => Ok(object),
                _ => Err(wrong()),
            })
            .collect(),
        Some(_) => Err(wrong()),
    }
}

fn nothing_else(object: &Map<String, Value>) -> Result<(), Failure> {
    match object.keys().next() {
        None => Ok(()),
        Some(name) => Err(Failure::Usage(format!("unknown field {name:?}: see `kvctl write --help`"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_json_are_equivalent() {
        let lines = "# a comment\n\nif a absent\nif \"b c\" value \"1\\n\" # why\nif d version 7\nif e exists\n  \
                     put a 1\ndelete \"b c\"\ndelete-range x \"\"\n";
        let json = r#"{"conditions": [{"key": "a", "absent": true}, {"key": "b c", "value_hex": "310a"},
                       {"key": "d", "version": "7"}, {"key": "e", "exists": true}],
                       "operations": [{"put": {"key": "a", "value": "1"}}, {"delete": {"key_hex": "622063"}},
                       {"delete_range": {"start": "x", "end": ""}}]}"#;
        let expected = Write::new()
            .when("a", Test::Absent)
            .when("b c", Test::ValueIs("1\n".into()))
            .when("d", Test::VersionIs(7))
            .when("e", Test::Exists)
            .put("a", "1")
            .delete("b c")
            .delete_range("x", "");
        assert_eq!(read(lines, false).unwrap(), expected);
        assert_eq!(read(json, false).unwrap(), expected);
        // With --hex, `key` and `value` are hexadecimal digits, too.
        let json = r#"{"operations": [{"put": {"key": "00", "value_hex": "ff"}}]}"#;
        assert_eq!(read(json, true).unwrap(), Write::new().put(&b"\0"[..], &b"\xff"[..]));
        assert_eq!(read("put 00 ff", true).unwrap(), Write::new().put(&b"\0"[..], &b"\xff"[..]));
    }

    #[test]
    fn errors_name_the_mistake() {
        for (text, named) in [
            ("put a", "line 1"),
            ("get a", "kvctl txn"),
            ("put a 1\nset b 2", "line 2"),
            ("put \"a", "string"),
            ("put \"a\"b", "space"),
            ("if a version x", "version"),
            (r#"{"operations": [{"set": {}}]}"#, "operation"),
            (r#"{"operations": [{"put": {"key": "a", "value": "b", "ttl": 1}}]}"#, "ttl"),
            (r#"{"conditions": [{"key": "a", "exists": false}]}"#, "condition"),
            (r#"{"conditions": [{"key": "a", "version": "x"}]}"#, "version"),
            (r#"{"operation": []}"#, "operation"),
            ("{", "JSON"),
        ] {
            let error = read(text, false).unwrap_err().to_string();
            assert!(error.contains(named), "{text}: {error}");
        }
    }
}

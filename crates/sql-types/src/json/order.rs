//! The order of `jsonb`, and the keys that have it.

use std::cmp::Ordering;

use super::{Json, MAX_DEPTH};
use crate::{Error, Numeric, Result};

// Values sort by these tags first. An empty array sorts before all else, but only as a whole document.
const EMPTY_DOCUMENT: u8 = 0;
const NULL: u8 = 1;
const STRING: u8 = 2;
const NUMBER: u8 = 3;
const FALSE: u8 = 4;
const TRUE: u8 = 5;
const ARRAY: u8 = 6;
const OBJECT: u8 = 7;

impl Json {
    fn tag(&self) -> u8 {
        match self {
            Self::Null => NULL,
            Self::String(_) => STRING,
            Self::Number(_) => NUMBER,
            Self::Bool(false) => FALSE,
            Self::Bool(true) => TRUE,
            Self::Array(_) => ARRAY,
            Self::Object(_) => OBJECT,
        }
    }

    fn is_empty_array(&self) -> bool {
        matches!(self, Self::Array(elements) if elements.is_empty())
    }

    fn compare(&self, other: &Self) -> Ordering {
        let order = match (self, other) {
            (Self::String(left), Self::String(right)) => Some(left.cmp(right)),
            (Self::Number(left), Self::Number(right)) => Some(left.cmp(right)),
            (Self::Array(left), Self::Array(right)) if left.len() == right.len() => {
                left.iter().zip(right).map(|(left, right)| left.compare(right)).find(|order| order.is_ne())
            }
            (Self::Object(left), Self::Object(right)) if left.len() == right.len() => left
                .iter()
                .zip(right)
                .map(|(left, right)| left.0.cmp(&right.0).then_with(|| left.1.compare(&right.1)))
                .find(|order| order.is_ne()),
            (Self::Array(left), Self::Array(right)) => Some(left.len().cmp(&right.len())),
            (Self::Object(left), Self::Object(right)) => Some(left.len().cmp(&right.len())),
            _ => Some(self.tag().cmp(&other.tag())),
        };
        order.unwrap_or(Ordering::Equal)
    }

    /// Appends bytes that sort as the values do, and of which none is a prefix of another.
    pub fn write_key(&self, out: &mut Vec<u8>) {
        if self.is_empty_array() { out.push(EMPTY_DOCUMENT) } else { self.write_part(out) }
    }

    fn write_part(&self, out: &mut Vec<u8>) {
        out.push(self.tag());
        match self {
            Self::Null | Self::Bool(_) => {}
            Self::String(text) => out.extend(text.bytes().chain([0])),
            Self::Number(number) => number.write_key(out),
            Self::Array(elements) => {
                out.extend((elements.len() as u32).to_be_bytes());
                elements.iter().for_each(|element| element.write_part(out));
            }
            Self::Object(members) => {
                out.extend((members.len() as u32).to_be_bytes());
                for (key, value) in members {
                    out.extend(key.bytes().chain([0]));
                    value.write_part(out);
                }
            }
        }
    }

    /// Reads what [`Json::write_key`] wrote from the front of `bytes`.
    pub fn read_key(bytes: &mut &[u8]) -> Result<Self> {
        read_part(bytes, 0).ok_or_else(|| Error::corrupt("a key of type jsonb"))
    }
}

fn read_part(bytes: &mut &[u8], depth: usize) -> Option<Json> {
    Some(match *bytes.split_off_first()? {
        EMPTY_DOCUMENT => Json::Array(Vec::new()),
        NULL => Json::Null,
        STRING => Json::String(read_string(bytes)?),
        NUMBER => Json::Number(Numeric::read_key(bytes).ok()?),
        FALSE => Json::Bool(false),
        TRUE => Json::Bool(true),
        ARRAY if depth < MAX_DEPTH => {
            Json::Array((0..read_count(bytes)?).map(|_| read_part(bytes, depth + 1)).collect::<Option<_>>()?)
        }
        OBJECT if depth < MAX_DEPTH => Json::Object(
            (0..read_count(bytes)?)
                .map(|_| Some((read_string(bytes)?, read_part(bytes, depth + 1)?)))
                .collect::<Option<_>>()?,
        ),
        _ => return None,
    })
}

fn read_count(bytes: &mut &[u8]) -> Option<u32> {
    Some(u32::from_be_bytes(bytes.split_off(..4)?.try_into().ok()?))
}

fn read_string(bytes: &mut &[u8]) -> Option<String> {
    let end = bytes.iter().position(|byte| *byte == 0)?;
    let text = bytes.split_off(..=end)?;
    String::from_utf8(text[..end].to_vec()).ok()
}

impl Ord for Json {
    fn cmp(&self, other: &Self) -> Ordering {
        other.is_empty_array().cmp(&self.is_empty_array()).then_with(|| self.compare(other))
    }
}

impl PartialOrd for Json {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_as_values_do_and_can_be_read() {
        let ascending = r#"[[], null, "", "a", "ab", "b", -1, 0, 2, 10, false, true, [null], [1], [[]], [0, 0], {},
            {"aa": 1}, {"b": 0}, {"b": []}, {"a": 1, "b": 1}]"#;
        let Json::Array(values) = Json::parse(ascending).unwrap() else { panic!("not an array") };
        let mut keys = Vec::new();
        for value in &values {
            let mut key = Vec::new();
            value.write_key(&mut key);
            let mut rest = &key[..];
            assert_eq!((&Json::read_key(&mut rest).unwrap(), rest.len()), (value, 0));
            keys.push(key);
        }
        assert!(values.is_sorted_by(|left, right| left < right));
        assert!(keys.is_sorted_by(|left, right| left < right && !right.starts_with(left)));
    }
}

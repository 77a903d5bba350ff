//! Functions on bytes, their encodings as text, and hashes.

use std::fmt::Write;

use base64::Engine;
use base64::engine::GeneralPurpose;
use base64::engine::general_purpose::PAD;
use md5::{Digest, Md5};
use sha2::{Sha224, Sha256, Sha384, Sha512};
use sql_types::text::{from_bytes, parse};
use sql_types::{Error, Result, Type, Value, bail, error};

use super::results::{bytea, count, text};
use super::slots::{BYTEA, INT4, INT8, NAME, TEXT};
use super::strings::{overlay_range, substring_range};
use crate::{Call, Function};

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar("||", &[BYTEA, BYTEA], BYTEA, |_, a| bytea([bytes(&a[0])?, bytes(&a[1])?].concat())),
    Function::scalar("length", &[BYTEA], INT4, |_, a| count(bytes(&a[0])?.len())),
    Function::scalar("octet_length", &[BYTEA], INT4, |_, a| count(bytes(&a[0])?.len())),
    Function::scalar("bit_length", &[BYTEA], INT4, |_, a| count(bytes(&a[0])?.len() * 8)),
    Function::scalar("substring", &[BYTEA, INT4], BYTEA, substring),
    Function::scalar("substring", &[BYTEA, INT4, INT4], BYTEA, substring),
    Function::scalar("substr", &[BYTEA, INT4], BYTEA, substring),
    Function::scalar("substr", &[BYTEA, INT4, INT4], BYTEA, substring),
    Function::scalar("overlay", &[BYTEA, BYTEA, INT4], BYTEA, overlay),
    Function::scalar("overlay", &[BYTEA, BYTEA, INT4, INT4], BYTEA, overlay),
    Function::scalar("position", &[BYTEA, BYTEA], INT4, position),
    Function::scalar("btrim", &[BYTEA, BYTEA], BYTEA, trim::<true, true>),
    Function::scalar("ltrim", &[BYTEA, BYTEA], BYTEA, trim::<true, false>),
    Function::scalar("rtrim", &[BYTEA, BYTEA], BYTEA, trim::<false, true>),
    Function::scalar("reverse", &[BYTEA], BYTEA, |_, a| bytea(bytes(&a[0])?.iter().rev().copied().collect())),
    Function::scalar("get_byte", &[BYTEA, INT4], INT4, |_, a| count(bytes(&a[0])?[index(a, 1)?].into())),
    Function::scalar("set_byte", &[BYTEA, INT4, INT4], BYTEA, set_byte),
    Function::scalar("get_bit", &[BYTEA, INT8], INT4, get_bit),
    Function::scalar("encode", &[BYTEA, TEXT], TEXT, encode),
    Function::scalar("decode", &[TEXT, TEXT], BYTEA, decode),
    Function::scalar("convert_from", &[BYTEA, NAME], TEXT, |_, a| text(from_bytes(utf8(a)?)?)).stable(),
    Function::scalar("convert_to", &[TEXT, NAME], BYTEA, |_, a| bytea(utf8(a)?.to_vec())).stable(),
    Function::scalar("md5", &[TEXT], TEXT, |_, a| text(hex(&Md5::digest(bytes(&a[0])?)))),
    Function::scalar("md5", &[BYTEA], TEXT, |_, a| text(hex(&Md5::digest(bytes(&a[0])?)))),
    Function::scalar("sha224", &[BYTEA], BYTEA, hash::<Sha224>),
    Function::scalar("sha256", &[BYTEA], BYTEA, hash::<Sha256>),
    Function::scalar("sha384", &[BYTEA], BYTEA, hash::<Sha384>),
    Function::scalar("sha512", &[BYTEA], BYTEA, hash::<Sha512>),
];

const BASE64: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// Returns the bytes of a `bytea` or of a text.
pub(super) fn bytes(value: &Value) -> Result<&[u8]> {
    match value {
        Value::Bytea(bytes) => Ok(bytes),
        _ => value.as_text().map(str::as_bytes),
    }
}

fn substring(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (bytes, range) = (bytes(&arguments[0])?, substring_range(&arguments[1], arguments.get(2))?);
    bytea(bytes[range.start.min(bytes.len())..range.end.min(bytes.len())].to_vec())
}

fn overlay(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (old, inserted) = (bytes(&arguments[0])?, bytes(&arguments[1])?);
    let (start, end) = overlay_range(arguments, inserted.len())?;
    bytea([&old[..start.min(old.len())], inserted, &old[end.min(old.len())..]].concat())
}

fn position(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    // The search for a string takes linear time, and the standard library has none for bytes.
    let latin1 = |value| bytes(value).map(|bytes| bytes.iter().copied().map(char::from).collect::<String>());
    let string = latin1(&arguments[0])?;
    count(string.find(&latin1(&arguments[1])?).map_or(0, |offset| string[..offset].chars().count() + 1))
}

fn trim<const START: bool, const END: bool>(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let mut unwanted = [false; 256];
    bytes(&arguments[1])?.iter().for_each(|byte| unwanted[usize::from(*byte)] = true);
    let all = bytes(&arguments[0])?;
    let rest = &all[all.iter().take_while(|byte| START && unwanted[usize::from(**byte)]).count()..];
    let trailing = rest.iter().rev().take_while(|byte| END && unwanted[usize::from(**byte)]).count();
    bytea(rest[..rest.len() - trailing].to_vec())
}

/// Checks the second argument as an index into the first, each byte of which has `per_byte` places.
fn index(arguments: &[Value], per_byte: i64) -> Result<usize> {
    let (index, length) = (arguments[1].as_int()?, bytes(&arguments[0])?.len() as i64 * per_byte);
    if !(0..length).contains(&index) {
        bail!(ARRAY_SUBSCRIPT_ERROR, "index {index} out of valid range, 0..{}", length - 1);
    }
    Ok(index as usize)
}

fn set_byte(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let mut bytes = bytes(&arguments[0])?.to_vec();
    bytes[index(arguments, 1)?] = arguments[2].as_int()? as u8;
    bytea(bytes)
}

fn get_bit(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let bit = index(arguments, 8)?;
    count(usize::from(bytes(&arguments[0])?[bit / 8] >> (bit % 8)) & 1)
}

fn hash<D: Digest>(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    bytea(D::digest(bytes(&arguments[0])?).to_vec())
}

fn hex(bytes: &[u8]) -> String {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn encode(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (bytes, mut out) = (bytes(&arguments[0])?, String::new());
    match arguments[1].as_text()?.to_ascii_lowercase().as_str() {
        "hex" => {
            Value::check_size(bytes.len() * 2)?;
            out = hex(bytes);
        }
        "base64" => {
            // Each full line of 76 characters is ended.
            for line in bytes.chunks(57) {
                BASE64.encode_string(line, &mut out);
                out.extend((line.len() == 57).then_some('\n'));
            }
        }
        "escape" => {
            for byte in bytes {
                match byte {
                    0 | 0x80.. => _ = write!(out, "\\{byte:03o}"),
                    b'\\' => out.push_str("\\\\"),
                    _ => out.push(char::from(*byte)),
                }
                Value::check_size(out.len())?;
            }
        }
        other => bail!(INVALID_PARAMETER_VALUE, "unrecognized encoding: \"{other}\""),
    }
    text(out)
}

fn decode(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (encoded, context) = (arguments[0].as_text()?, call.environment.context());
    match arguments[1].as_text()?.to_ascii_lowercase().as_str() {
        "hex" => parse(&format!("\\x{encoded}"), Type::BYTEA, context),
        "base64" => bytea(
            BASE64
                .decode(encoded.replace([' ', '\t', '\n', '\r'], ""))
                .map_err(|_| error!(INVALID_PARAMETER_VALUE, "invalid base64 sequence"))?,
        ),
        "escape" if encoded.starts_with("\\x") => {
            bail!(INVALID_TEXT_REPRESENTATION, "invalid input syntax for type bytea")
        }
        "escape" => parse(encoded, Type::BYTEA, context),
        other => bail!(INVALID_PARAMETER_VALUE, "unrecognized encoding: \"{other}\""),
    }
}

/// Returns the bytes of the first argument, if the second names an encoding that needs no conversion.
fn utf8(arguments: &[Value]) -> Result<&[u8]> {
    let name = arguments[1].as_text()?;
    match name.replace(|c: char| !c.is_ascii_alphanumeric(), "").to_ascii_lowercase().as_str() {
        "utf8" | "unicode" | "sqlascii" => bytes(&arguments[0]),
        _ => Err(Error::unsupported(format!("the encoding \"{name}\""))),
    }
}

//! `to_char` for numbers, with the templates that consist of digits, commas, a point and `FM`.

use sql_types::{Error, Numeric, Result, Value, bail};

use crate::library::results::text;
use crate::library::slots::{FLOAT8, INT4, INT8, NUMERIC, TEXT};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("to_char", &[INT4, TEXT], TEXT, to_char).stable(),
    Function::scalar("to_char", &[INT8, TEXT], TEXT, to_char).stable(),
    Function::scalar("to_char", &[NUMERIC, TEXT], TEXT, to_char).stable(),
    Function::scalar("to_char", &[FLOAT8, TEXT], TEXT, to_char).stable(),
];

const MAX_TEMPLATE_BYTES: usize = 1000;

fn is_digit(c: char) -> bool {
    matches!(c, '0' | '9')
}

/// Returns a finite number with this many decimal places.
fn round(value: &Value, places: usize) -> Result<String> {
    let rounded = match value {
        Value::Int(number) => Numeric::from(*number).round(places as i64)?.to_string(),
        Value::Float(number) => format!("{number:.places$}"),
        _ => value.as_numeric()?.round(places as i64)?.to_string(),
    };
    let digits = rounded.bytes().filter(u8::is_ascii_digit).count();
    if digits == 0 || (matches!(value, Value::Float(_)) && digits > f64::DIGITS as usize) {
        return Err(Error::unsupported(format!("to_char for {rounded}")));
    }
    Ok(rounded)
}

fn to_char(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let source = arguments[1].as_text()?;
    let refusal = || Error::unsupported("this template of to_char for numbers");
    if source.len() > MAX_TEMPLATE_BYTES {
        return Err(refusal());
    }
    let unpadded = source.strip_prefix("FM").or(source.strip_prefix("fm"));
    let template = unpadded.unwrap_or(source).replace(['D', 'd'], ".").replace(['G', 'g'], ",");
    let (before, after) = template.split_once('.').unwrap_or((&template, ""));
    if after.contains('.') {
        bail!(SYNTAX_ERROR, "multiple decimal points");
    }
    let has_bare_point = template.contains('.') && !after.contains(is_digit);
    let is_plain = template.chars().all(|c| "09.,$%-:()/ ".contains(c));
    if !is_plain || !before.contains(is_digit) || has_bare_point || after.contains(',') {
        return Err(refusal());
    }

    let (width, places) = (before.matches(is_digit).count(), after.matches(is_digit).count());
    let rounded = round(&arguments[0], places)?;
    let blank = if unpadded.is_some() { "" } else { " " };
    let (sign, unsigned) = rounded.strip_prefix('-').map_or((blank, &*rounded), |unsigned| ("-", unsigned));
    let (mut whole, mut fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let overflow = "#".repeat(width.max(places));
    if whole.len() > width {
        (whole, fraction) = (&overflow[..width], &overflow[..places]);
    }
    if unpadded.is_some() {
        let forced = after.rfind('0').map_or(0, |last| after[..=last].matches(is_digit).count());
        fraction = &fraction[..fraction.trim_end_matches('0').len().max(forced)];
    }
    if whole == "0" && !fraction.is_empty() {
        whole = "";
    }

    // The sign comes right before the first digit, which is a zero from the first `0` of the template on.
    let (mut out, mut sign) = (String::new(), Some(sign));
    let mut digits = std::iter::repeat_n(None, width - whole.len()).chain(whole.chars().map(Some));
    for c in before.chars() {
        match c {
            '0' | '9' => match digits.next().flatten().or((c == '0' || sign.is_none()).then_some('0')) {
                Some(digit) => out.extend(sign.take().unwrap_or("").chars().chain([digit])),
                None => out.push_str(blank),
            },
            ',' if sign.is_some() => out.push_str(blank),
            _ => out.push(c),
        }
    }
    if places > 0 {
        out.extend([sign.unwrap_or(""), "."]);
    }
    let mut digits = fraction.chars();
    out.extend(after.chars().filter_map(|c| if is_digit(c) { digits.next() } else { Some(c) }));
    text(out)
}

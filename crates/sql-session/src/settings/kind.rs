//! Reads the values of settings.

use sql_types::{Error, Result, bail, datetime, error};

/// The length of the longest identifier, in bytes.
const NAME_BYTES: usize = 63;

/// What values a setting takes.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    /// It cannot be changed.
    Constant,
    Bool,
    Integer {
        min: i32,
        max: i32,
        unit: Option<Unit>,
    },
    /// A number that is not negative.
    Cost,
    Choice(&'static [&'static str]),
    Text,
    /// Printable ASCII, as long as an identifier.
    Label,
    Locale,
    Encoding,
    DateStyle,
    TimeZone,
    Schemas,
}

/// What a number without a unit counts.
#[derive(Clone, Copy)]
pub(super) enum Unit {
    Milliseconds,
    Kilobytes,
}

impl Unit {
    pub fn name(self) -> &'static str {
        match self {
            Self::Milliseconds => "ms",
            Self::Kilobytes => "kB",
        }
    }

    /// Returns the units that a value may have, from the largest, with their sizes in this one.
    fn multiples(self) -> &'static [(&'static str, f64)] {
        match self {
            Self::Milliseconds => {
                &[("d", 864e5), ("h", 36e5), ("min", 6e4), ("s", 1e3), ("ms", 1.0), ("us", 1e-3)]
            }
            Self::Kilobytes => &[
                ("TB", 1_073_741_824.0),
                ("GB", 1_048_576.0),
                ("MB", 1024.0),
                ("kB", 1.0),
                ("B", 1.0 / 1024.0),
            ],
        }
    }
}

impl Kind {
    /// Checks a value of the setting `name`, and returns it as `SHOW` spells it.
    pub fn normalize(self, name: &str, text: &str) -> Result<String> {
        let invalid =
            || error!(INVALID_PARAMETER_VALUE, "invalid value for parameter \"{name}\": \"{text}\"");
        Ok(match self {
            Self::Constant => bail!(CANT_CHANGE_RUNTIME_PARAM, "parameter \"{name}\" cannot be changed"),
            Self::Bool => match boolean(text) {
                Some(value) => switch(value).to_owned(),
                None => bail!(INVALID_PARAMETER_VALUE, "parameter \"{name}\" requires a Boolean value"),
            },
            Self::Integer { min, max, unit } => {
                let number = self.number(text).ok_or_else(invalid)?;
                if !(min..=max).contains(&number) {
                    bail!(
                        INVALID_PARAMETER_VALUE,
                        "{number} is outside the valid range for parameter \"{name}\" ({min} .. {max})"
                    );
                }
                let number = f64::from(number);
                let multiples = unit.filter(|_| number > 0.0).map(Unit::multiples).unwrap_or_default();
                let (unit, size) =
                    multiples.iter().find(|(_, size)| number % size == 0.0).unwrap_or(&("", 1.0));
                format!("{}{unit}", number / size)
            }
            Self::Cost => {
                let cost = text.trim().parse::<f64>().ok().filter(|cost| (0.0..=f64::MAX).contains(cost));
                cost.ok_or_else(invalid)?.to_string()
            }
            Self::Choice(choices) => {
                let word = boolean(text).filter(|_| choices.contains(&"on")).map_or(text, |on| switch(on));
                let choice = choices.iter().find(|choice| choice.eq_ignore_ascii_case(word));
                let hint = || format!("Available values: {}.", choices.join(", "));
                (*choice.ok_or_else(|| invalid().with_hint(hint()))?).to_owned()
            }
            Self::Text => text.to_owned(),
            Self::Label => {
                let printable = |byte: u8| match byte {
                    b' '..=b'~' => char::from(byte).to_string(),
                    _ => format!("\\x{byte:02x}"),
                };
                text[..text.floor_char_boundary(NAME_BYTES)].bytes().map(printable).collect()
            }
            Self::Locale => if text == "POSIX" { "C" } else { text }.to_owned(),
            Self::Encoding => encoding(text).ok_or_else(invalid)??.to_owned(),
            Self::DateStyle => date_style(text).ok_or_else(invalid)?,
            Self::TimeZone => datetime::time_zone(text)?.1,
            Self::Schemas => {
                identifiers(text).ok_or_else(|| invalid().with_detail("List syntax is invalid."))?;
                text.to_owned()
            }
        })
    }

    /// Returns the value of an integer setting, in its own unit.
    pub fn number(self, text: &str) -> Option<i32> {
        let Self::Integer { unit, .. } = self else { return None };
        let text = text.trim();
        let digits = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
        let size = match &text[digits.len()..] {
            "" => 1.0,
            suffix => unit?.multiples().iter().find(|(name, _)| *name == suffix)?.1,
        };
        let number = (digits.trim_end().parse::<f64>().ok()? * size).round_ties_even();
        (f64::from(i32::MIN)..=f64::from(i32::MAX)).contains(&number).then_some(number as i32)
    }
}

pub(crate) fn switch(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

pub(crate) fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "" | "o" => None,
        "1" | "on" => Some(true),
        "0" => Some(false),
        word if "true".starts_with(word) || "yes".starts_with(word) => Some(true),
        word if ["false", "no", "off"].iter().any(|no| no.starts_with(word)) => Some(false),
        _ => None,
    }
}

/// Returns the name of an encoding, or `None` if PostgreSQL has none like it.
fn encoding(text: &str) -> Option<Result<&'static str>> {
    const OTHERS: [&str; 16] = [
        "abc", "alt", "big5", "euc", "gb", "iso8859", "johab", "koi8", "latin", "mskanji", "mule",
        "shiftjis", "sjis", "tcvn", "uhc", "win",
    ];
    let letters = text.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase();
    match letters.as_str() {
        "utf8" | "unicode" => Some(Ok("UTF8")),
        "sqlascii" => Some(Ok("SQL_ASCII")),
        _ => OTHERS.iter().any(|other| letters.starts_with(other)).then(|| {
            Err(Error::unsupported(format!("the client encoding \"{text}\"")).with_hint("Use UTF8."))
        }),
    }
}

fn date_style(text: &str) -> Option<String> {
    let (mut style, mut order) = ("ISO", "MDY");
    for word in identifiers(text)? {
        match word.to_ascii_lowercase().as_str() {
            "default" => {}
            "iso" => style = "ISO",
            "sql" => style = "SQL",
            "postgres" => style = "Postgres",
            "german" => style = "German",
            "mdy" | "us" | "noneuro" | "noneuropean" => order = "MDY",
            "dmy" | "euro" | "european" => order = "DMY",
            "ymd" => order = "YMD",
            _ => return None,
        }
    }
    Some(format!("{style}, {order}"))
}

/// Splits a list of names at its commas. Those without double quotes are folded to lower case.
pub(super) fn identifiers(text: &str) -> Option<Vec<String>> {
    let mut names = Vec::new();
    let mut rest = text.trim_ascii();
    while !rest.is_empty() {
        if !names.is_empty() {
            rest = rest.strip_prefix(',')?.trim_ascii_start();
        }
        let mut name = String::new();
        if rest.starts_with('"') {
            while let Some(quoted) = rest.strip_prefix('"') {
                let (part, after) = quoted.split_once('"')?;
                name.push_str(part);
                name.extend(after.starts_with('"').then_some('"'));
                rest = after;
            }
        } else {
            let length = rest.find(|letter: char| letter == ',' || letter.is_ascii_whitespace());
            let (word, after) = rest.split_at(length.unwrap_or(rest.len()));
            name = Some(word.to_ascii_lowercase()).filter(|word| !word.is_empty())?;
            rest = after;
        }
        name.truncate(name.floor_char_boundary(NAME_BYTES));
        names.push(name);
        rest = rest.trim_ascii_start();
    }
    Some(names)
}

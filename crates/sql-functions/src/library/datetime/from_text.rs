//! `to_date` and `to_timestamp`, for templates with calendar dates, times and numeric offsets.

use sql_types::datetime::calendar::{Civil, MONTHS, WEEKDAYS};
use sql_types::datetime::{Date, HOUR, MINUTE, SECOND, zone};
use sql_types::{Error, Result, Scalar, Value, bail, error};

use super::from_local;
use super::template::{Item, Keyword, Template, is_separator};
use crate::library::slots::{DATE, TEXT, TIMESTAMPTZ};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("to_date", &[TEXT, TEXT], DATE, parse).stable(),
    Function::scalar("to_timestamp", &[TEXT, TEXT], TIMESTAMPTZ, parse).stable(),
];

/// The fields so far. Zero stands for one that was not given.
#[derive(Default)]
struct Fields {
    year: i64,
    month: i64,
    day: i64,
    hour: i64,
    minute: i64,
    second: i64,
    millis: i64,
    micros: i64,
    twelve_hours: bool,
    afternoon: i64,
    offset_sign: i64,
    offset_hours: i64,
    offset_minutes: i64,
}

fn parse(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let text = arguments[0].as_text()?;
    let fields = read(text, Template::new(arguments[1].as_text()?))?;
    let Fields { year, month, day, mut hour, minute, second, .. } = fields;
    if fields.twelve_hours {
        if !(1..=12).contains(&hour) {
            bail!(INVALID_DATETIME_FORMAT, "hour \"{hour}\" is invalid for the 12-hour clock");
        }
        hour = hour % 12 + 12 * fields.afternoon;
    }
    let or_first = |number| if number == 0 { 1 } else { number };
    let civil = Civil { year: year + i64::from(year < 0), month: or_first(month), day: or_first(day) };
    let micros = fields.millis * 1000 + fields.micros;
    let limits = [(hour, 24), (minute, 60), (second, 60), (micros, SECOND)];
    if !civil.is_valid() || limits.iter().any(|(value, limit)| !(0..*limit).contains(value)) {
        bail!(DATETIME_FIELD_OVERFLOW, "date/time field value out of range: \"{text}\"");
    }
    if !(0..=15).contains(&fields.offset_hours) || !(0..60).contains(&fields.offset_minutes) {
        bail!(INVALID_TIME_ZONE_DISPLACEMENT_VALUE, "time zone displacement out of range: \"{text}\"");
    }
    if call.result.scalar == Scalar::Date {
        return Date::finite(civil.days()).map(Value::Date);
    }
    let zone = match fields.offset_sign {
        0 => call.environment.context().time_zone.clone(),
        sign => zone::fixed(sign * (fields.offset_hours * 3600 + fields.offset_minutes * 60))?,
    };
    from_local(civil.days(), hour * HOUR + minute * MINUTE + second * SECOND + micros, Some(&zone))
        .map(Value::Timestamp)
}

/// Follows a template until it or the text ends.
fn read(text: &str, template: Template<'_>) -> Result<Fields> {
    let (mut fields, mut template) = (Fields::default(), template.peekable());
    let mut input = Input { rest: text, surplus: 0, is_delimited: false };
    let mut is_first = true;
    while let Some(item) = template.next().filter(|_| !input.rest.is_empty()) {
        if std::mem::take(&mut is_first) || matches!(item, Item::Keyword(_)) {
            input.skip_spaces();
        }
        match item {
            Item::Separator(_) => match input.rest.strip_prefix(is_separator) {
                Some(rest) => input.rest = rest,
                None => input.surplus -= 1,
            },
            Item::Literal(_) if input.surplus > 0 => input.surplus -= 1,
            Item::Literal(_) => input.rest = input.rest.strip_prefix(|_| true).unwrap_or(""),
            Item::Keyword(keyword) => {
                input.is_delimited = keyword.unpadded
                    || keyword.ordinal.is_some()
                    || match template.peek() {
                        Some(Item::Keyword(next)) => !is_number(next.name),
                        Some(Item::Separator(c) | Item::Literal(c)) => !c.is_ascii_digit(),
                        None => true,
                    };
                let follows_minus = input.surplus > 0 && text[..text.len() - input.rest.len()].ends_with('-');
                fields.read(keyword, follows_minus, &mut input)?;
                if keyword.ordinal.is_some() {
                    let mut chars = input.rest.chars();
                    chars.nth(1);
                    input.rest = chars.as_str();
                }
                input.surplus = 0;
                input.skip_spaces();
            }
        }
    }
    Ok(fields)
}

fn is_number(keyword: &str) -> bool {
    !keyword.contains('.') && !matches!(keyword, "AM" | "PM" | "MONTH" | "MON" | "DAY" | "DY" | "TZH" | "OF")
}

struct Input<'a> {
    rest: &'a str,
    /// How many more characters were skipped since the last field than the template has.
    surplus: i64,
    /// Whether the next number ends with its digits. Otherwise, it has a fixed width.
    is_delimited: bool,
}

fn invalid(value: &str, keyword: Keyword) -> Error {
    let value: String = value.chars().take(10).collect();
    error!(INVALID_DATETIME_FORMAT, "invalid value \"{value}\" for \"{}\"", keyword.name)
}

impl Input<'_> {
    fn skip_spaces(&mut self) {
        let rest = self.rest.trim_ascii_start();
        self.surplus += (self.rest.len() - rest.len()) as i64;
        self.rest = rest;
    }

    /// Returns a number, and how many characters it has.
    fn number(&mut self, keyword: Keyword, width: usize) -> Result<(i64, usize)> {
        let sign = usize::from(self.rest.starts_with(['+', '-']));
        let available = sign + self.rest.bytes().skip(sign).take_while(u8::is_ascii_digit).count();
        let length = if self.is_delimited { available } else { width };
        if available == sign || available < length {
            return Err(invalid(self.rest, keyword));
        }
        let digits;
        (digits, self.rest) = self.rest.split_at(length);
        match digits.parse::<i32>() {
            Ok(number) => Ok((number.into(), length)),
            Err(_) => bail!(
                DATETIME_FIELD_OVERFLOW,
                "value for \"{}\" in source string is out of range",
                keyword.name
            ),
        }
    }

    /// Returns the index of the word that comes next. Only the first `letters` of each count.
    fn word(&mut self, keyword: Keyword, words: &[&str], letters: usize) -> Result<i64> {
        for (index, word) in (0..).zip(words) {
            let word = word.get(..letters).unwrap_or(word);
            if self.rest.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word)) {
                self.rest = &self.rest[word.len()..];
                return Ok(index);
            }
        }
        Err(invalid(self.rest, keyword))
    }
}

impl Fields {
    fn read(&mut self, keyword: Keyword, follows_minus: bool, input: &mut Input<'_>) -> Result<()> {
        self.twelve_hours |= matches!(keyword.name, "HH" | "HH12" | "AM" | "PM" | "A.M." | "P.M.");
        let (field, value) = match keyword.name {
            "YYYY" => (&mut self.year, input.number(keyword, 4)?.0),
            // A short year is the one nearest to 2020.
            "YY" => match input.number(keyword, 2)? {
                (year @ ..70, ..4) => (&mut self.year, year + 2000),
                (year @ ..100, ..4) => (&mut self.year, year + 1900),
                (year @ ..520, ..4) => (&mut self.year, year + 2000),
                (year, ..4) => (&mut self.year, year + 1000),
                (year, _) => (&mut self.year, year),
            },
            "MM" => (&mut self.month, input.number(keyword, 2)?.0),
            "MONTH" => (&mut self.month, input.word(keyword, &MONTHS, usize::MAX)? + 1),
            "MON" => (&mut self.month, input.word(keyword, &MONTHS, 3)? + 1),
            "DD" => (&mut self.day, input.number(keyword, 2)?.0),
            "DAY" => return input.word(keyword, &WEEKDAYS, usize::MAX).map(drop),
            "DY" => return input.word(keyword, &WEEKDAYS, 3).map(drop),
            "HH24" | "HH12" | "HH" => (&mut self.hour, input.number(keyword, 2)?.0),
            "MI" => (&mut self.minute, input.number(keyword, 2)?.0),
            "SS" => (&mut self.second, input.number(keyword, 2)?.0),
            "MS" => (&mut self.millis, fraction(input.number(keyword, 3)?, 3)),
            "US" | "FF6" => (&mut self.micros, fraction(input.number(keyword, 6)?, 6)),
            "AM" | "PM" => (&mut self.afternoon, input.word(keyword, &["am", "pm"], 2)?),
            "A.M." | "P.M." => (&mut self.afternoon, input.word(keyword, &["a.m.", "p.m."], 4)?),
            "TZH" => {
                // A separator of the template may have taken the sign.
                let is_negative =
                    input.rest.starts_with('-') || (follows_minus && !input.rest.starts_with('+'));
                self.offset_sign = if is_negative { -1 } else { 1 };
                input.rest = input.rest.strip_prefix(['+', '-']).unwrap_or(input.rest);
                (&mut self.offset_hours, input.number(keyword, 2)?.0)
            }
            "TZM" => {
                self.offset_sign |= 1;
                (&mut self.offset_minutes, input.number(keyword, 2)?.0)
            }
            name => return Err(Error::unsupported(format!("\"{name}\" in to_date and to_timestamp"))),
        };
        if *field != 0 && *field != value {
            bail!(
                INVALID_DATETIME_FORMAT,
                "conflicting values for \"{}\" field in formatting string",
                keyword.name
            );
        }
        *field = value;
        Ok(())
    }
}

/// Fills up the digits after a decimal point with zeros.
fn fraction((number, digits): (i64, usize), places: usize) -> i64 {
    number * 10_i64.pow(places.saturating_sub(digits) as u32)
}

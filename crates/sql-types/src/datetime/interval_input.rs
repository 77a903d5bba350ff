//! Reads intervals: with units, as in the SQL standard, or as in ISO 8601.

use super::token::{self, Fault, Kind, Parsed, Token};
use super::{DAY, HOUR, Interval, LastField, MINUTE, SECOND, Unit};
use crate::{Context, Error, Result};

/// The fields of `interval minute to second`, as in the upper half of a modifier.
const MINUTE_TO_SECOND: i32 = (1 << 11) | (1 << 12);

impl Interval {
    /// Reads an `interval`.
    pub fn parse(text: &str, _: Context<'_>) -> Result<Self> {
        Self::parse_with_modifier(text, -1)
    }

    /// Reads a literal whose type says what a bare number means, as in `interval '1' year`. It is not yet rounded.
    pub fn parse_with_modifier(text: &str, modifier: i32) -> Result<Self> {
        let lower = text.to_ascii_lowercase();
        let sum = match text.strip_prefix('P') {
            Some(designators) => read_iso(designators),
            None => match token::split(&lower).map_err(|fault| fault.describe("interval", text))?[..] {
                [Token { text: "infinity", negative, .. }] => {
                    return Ok(if negative { Self::NEG_INFINITY } else { Self::INFINITY });
                }
                ref tokens => read_tokens(tokens, modifier),
            },
        };
        let sum = sum.map_err(|fault| fault.describe("interval", text))?;
        Self::finite(sum.years * 12 + sum.months, sum.days, sum.micros)
    }
}

#[derive(Default)]
struct Sum {
    years: i128,
    months: i128,
    days: i128,
    micros: i128,
}

impl Sum {
    /// Adds a number of units. Its fraction spills into the smaller fields.
    fn add(&mut self, whole: i64, fraction: f64, unit: Unit) -> Parsed<()> {
        let (field, scale) = match unit {
            Unit::Microsecond => (&mut self.micros, 1),
            Unit::Millisecond => (&mut self.micros, 1000),
            Unit::Second => (&mut self.micros, SECOND),
            Unit::Minute => (&mut self.micros, MINUTE),
            Unit::Hour => (&mut self.micros, HOUR),
            Unit::Day => (&mut self.days, 1),
            Unit::Week => (&mut self.days, 7),
            Unit::Month => (&mut self.months, 1),
            Unit::Quarter => return Err(Fault::Syntax),
            Unit::Year => (&mut self.years, 1),
            Unit::Decade => (&mut self.years, 10),
            Unit::Century => (&mut self.years, 100),
            Unit::Millennium => (&mut self.years, 1000),
        };
        *field += i128::from(whole) * i128::from(scale);
        let fraction = fraction * scale as f64;
        if unit >= Unit::Year {
            self.months += (fraction * 12.0).round_ties_even() as i128;
        } else if unit >= Unit::Day {
            let days = if unit == Unit::Month { fraction * 30.0 } else { fraction };
            self.days += days as i128;
            self.add_micros(days.fract() * DAY as f64);
        } else {
            self.add_micros(fraction);
        }
        self.check()
    }

    /// Rounds a half toward zero.
    fn add_micros(&mut self, micros: f64) {
        self.micros += if micros.fract().abs() > 0.5 { micros.round() } else { micros } as i128;
    }

    fn check(&self) -> Parsed<()> {
        let fits = [self.years, self.months, self.days].iter().all(|field| i32::try_from(*field).is_ok());
        if fits && i64::try_from(self.micros).is_ok() { Ok(()) } else { Err(Fault::Range) }
    }
}

/// Reads the tokens from the last to the first, so that a unit is known before its number.
fn read_tokens(tokens: &[Token<'_>], modifier: i32) -> Parsed<Sum> {
    let (tokens, ago) = match tokens {
        [.., Token { kind: Kind::Number | Kind::Signed, text, .. }, Token { text: "ago", .. }]
            if !text.contains([':', '-']) =>
        {
            return Err(Fault::Syntax);
        }
        [tokens @ .., Token { text: "ago", .. }] => (tokens, true),
        _ => (tokens, false),
    };
    let mut unit = match LastField::of(modifier) {
        LastField::Year => Unit::Year,
        LastField::Month => Unit::Month,
        LastField::Day => Unit::Day,
        LastField::Hour => Unit::Hour,
        LastField::Minute => Unit::Minute,
        LastField::Second => Unit::Second,
    };
    // Each unit may occur once. These are the bits of the units from `smallest` to `largest`.
    let bits = |smallest: Unit, largest: Unit| (2_u16 << largest as u16) - (1 << smallest as u16);
    let (mut sum, mut seen, mut lacks_number) = (Sum::default(), 0, false);
    for &Token { kind, negative, text } in tokens.iter().rev() {
        let sign = if negative { -1 } else { 1 };
        let units = if kind == Kind::Word {
            unit = Unit::named(text).filter(|_| !lacks_number).ok_or(Fault::Syntax)?;
            0
        } else if kind == Kind::Clock || (kind == Kind::Signed && text.contains(':')) {
            let (hours, micros) = token::clock(text, modifier >> 16 == MINUTE_TO_SECOND)
                .map_err(|fault| if kind == Kind::Signed { Fault::Syntax } else { fault })?;
            sum.micros = i128::from(sign) * (i128::from(hours * HOUR) + i128::from(micros));
            sum.check()?;
            unit = Unit::Day;
            bits(Unit::Microsecond, Unit::Hour)
        } else {
            let (mut whole, mut rest) = token::integer(text)?;
            if let Some(months) = rest.strip_prefix('-') {
                let (months @ ..12, after) = token::integer(months)? else { return Err(Fault::Range) };
                if !after.is_empty() {
                    return Err(Fault::Syntax);
                }
                (whole, rest, unit) = (whole.saturating_mul(12).saturating_add(months), after, Unit::Month);
            }
            let fraction = token::fraction(rest)?;
            sum.add(sign * whole, sign as f64 * fraction, unit)?;
            let units =
                bits(if unit == Unit::Second && fraction != 0.0 { Unit::Microsecond } else { unit }, unit);
            if unit == Unit::Hour {
                unit = Unit::Day;
            }
            units
        };
        if seen & units != 0 {
            return Err(Fault::Syntax);
        }
        seen |= units;
        lacks_number = kind == Kind::Word;
    }
    if seen == 0 || lacks_number {
        return Err(Fault::Syntax);
    }
    if ago {
        sum = Sum { years: -sum.years, months: -sum.months, days: -sum.days, micros: -sum.micros };
    }
    sum.check().map(|()| sum)
}

/// Reads what follows the `P` in `P1Y2M3DT4H5M6S`.
fn read_iso(mut text: &str) -> Parsed<Sum> {
    let (mut sum, mut in_time) = (Sum::default(), false);
    if text.is_empty() {
        return Err(Fault::Syntax);
    }
    while !text.is_empty() {
        if let Some(rest) = text.strip_prefix('T') {
            (text, in_time) = (rest, true);
            continue;
        }
        let sign = usize::from(text.starts_with('-'));
        let length =
            sign + text.bytes().skip(sign).take_while(|byte| matches!(byte, b'0'..=b'9' | b'.')).count();
        let (number, rest) = text.split_at(length);
        let number: f64 = number.parse().map_err(|_| Fault::Syntax)?;
        if number.abs() > 1e15 {
            return Err(Fault::Range);
        }
        let unit = match (rest.bytes().next(), in_time) {
            (Some(b'Y'), false) => Unit::Year,
            (Some(b'M'), false) => Unit::Month,
            (Some(b'W'), false) => Unit::Week,
            (Some(b'D'), false) => Unit::Day,
            (Some(b'H'), true) => Unit::Hour,
            (Some(b'M'), true) => Unit::Minute,
            (Some(b'S'), true) => Unit::Second,
            (None | Some(b'-' | b':' | b'T' | b'e' | b'E'), _) => {
                return Err(Error::unsupported("an ISO 8601 interval without a letter for each unit").into());
            }
            _ => return Err(Fault::Syntax),
        };
        sum.add(number as i64, number.fract(), unit)?;
        text = &rest[1..];
    }
    Ok(sum)
}

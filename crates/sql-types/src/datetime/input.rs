//! Reads dates, times and timestamps. Where the order of the fields is open, it is month, day, year.

use super::calendar::{Civil, JULIAN_EPOCH};
use super::token::{self, Fault, Kind, Parsed, Token};
use super::{DAY, Date, HOUR, MINUTE, SECOND, Time, TimeZone, Timestamp, zone};
use crate::{Context, Error, Result, error};

impl Date {
    /// Reads a `date`.
    pub fn parse(text: &str, context: Context<'_>) -> Result<Self> {
        match read(text, context).map_err(|fault| fault.describe("date", text))? {
            Moment::Special(timestamp) => Ok(timestamp.date()),
            Moment::Local { days, .. } => Self::finite(days)
                .map_err(|_| error!(DATETIME_FIELD_OVERFLOW, "date out of range: \"{text}\"")),
        }
    }
}

impl Time {
    /// Reads a `time`.
    pub fn parse(text: &str, context: Context<'_>) -> Result<Self> {
        read_time(text, context).map_err(|fault| fault.describe("time", text))
    }
}

impl Timestamp {
    /// Reads a `timestamp`, and ignores any zone in the text.
    pub fn parse(text: &str, context: Context<'_>) -> Result<Self> {
        match read(text, context).map_err(|fault| fault.describe("timestamp", text))? {
            Moment::Special(timestamp) => Ok(timestamp),
            Moment::Local { days, micros, .. } => {
                Self::finite(join(days, micros)).map_err(|_| out_of_range(text))
            }
        }
    }

    /// Reads a `timestamptz`. Without a zone in the text, that of the session applies.
    pub fn parse_zoned(text: &str, context: Context<'_>) -> Result<Self> {
        match read(text, context).map_err(|fault| fault.describe("timestamp with time zone", text))? {
            Moment::Special(timestamp) => Ok(timestamp),
            Moment::Local { days, micros, zone } => {
                Self::of_local(join(days, micros), zone.as_ref().unwrap_or(context.time_zone))
                    .map_err(|_| out_of_range(text))
            }
        }
    }
}

fn join(days: i64, micros: i64) -> i128 {
    i128::from(days) * i128::from(DAY) + i128::from(micros)
}

fn out_of_range(text: &str) -> Error {
    error!(DATETIME_FIELD_OVERFLOW, "timestamp out of range: \"{text}\"")
}

enum Moment {
    /// `epoch` or an infinity, which are the same in all zones.
    Special(Timestamp),
    Local {
        days: i64,
        micros: i64,
        zone: Option<TimeZone>,
    },
}

fn read(text: &str, context: Context<'_>) -> Parsed<Moment> {
    let text = text.to_ascii_lowercase();
    let tokens = token::split(&text)?;
    match tokens[..] {
        [Token { text: "epoch", .. }] => return Ok(Moment::Special(Timestamp::UNIX_EPOCH)),
        [Token { text: "infinity", negative, .. }] => {
            return Ok(Moment::Special(if negative { Timestamp::NEG_INFINITY } else { Timestamp::INFINITY }));
        }
        _ => {}
    }
    let fields = Fields::of(&tokens, false, context)?;
    let (days, micros) = (fields.days()?, fields.micros()?);
    Ok(Moment::Local { days: days.ok_or(Fault::Syntax)?, micros: micros.unwrap_or(0), zone: fields.zone })
}

fn read_time(text: &str, context: Context<'_>) -> Parsed<Time> {
    let text = text.to_ascii_lowercase();
    let fields = Fields::of(&token::split(&text)?, true, context)?;
    let (days, micros) = (fields.days()?, fields.micros()?);
    // The offset of such a zone depends on the day, even though it is then dropped.
    if days.is_none() && fields.zone.is_some_and(|zone| zone.following(jiff::Timestamp::MIN).next().is_some())
    {
        return Err(Fault::Syntax);
    }
    Time(micros.ok_or(Fault::Syntax)?).checked().map_err(|_| Fault::Range)
}

/// What the tokens so far have said. Each field may be given once.
#[derive(Default)]
struct Fields {
    /// Whether bare numbers are times, and never parts of a date.
    time_only: bool,
    year: Option<i64>,
    year_is_short: bool,
    /// Whether the date was computed, so that its year has no era.
    year_is_exact: bool,
    month: Option<i64>,
    month_is_named: bool,
    day: Option<i64>,
    day_of_year: Option<i64>,
    weekday: Option<()>,
    before_christ: Option<bool>,
    /// The hour, and the microseconds within it.
    clock: Option<(i64, i64)>,
    afternoon: Option<bool>,
    zone: Option<TimeZone>,
}

fn set<T>(field: &mut Option<T>, value: T) -> Parsed<()> {
    if field.replace(value).is_some() { Err(Fault::Syntax) } else { Ok(()) }
}

impl Fields {
    fn of(tokens: &[Token<'_>], time_only: bool, context: Context<'_>) -> Parsed<Self> {
        let mut fields = Self { time_only, ..Self::default() };
        let starts_with_date = match tokens {
            [_, second, ..] => {
                second.kind == Kind::Clock || tokens.last().is_some_and(|last| last.kind == Kind::Compound)
            }
            _ => false,
        };
        let mut tokens = tokens.iter().enumerate();
        while let Some((index, &Token { kind, negative, text })) = tokens.next() {
            let expects_date = match time_only {
                true => index == 0 && starts_with_date,
                false => fields.month.is_none() || fields.day.is_none(),
            };
            match kind {
                Kind::Word if text == "t" => match tokens.next() {
                    Some(_) if !time_only && !fields.has_date() => return Err(Fault::Syntax),
                    Some((_, next)) if next.kind == Kind::Clock => fields.read_clock(next.text)?,
                    Some((_, next)) if matches!(next.kind, Kind::Number | Kind::Compound) => {
                        fields.read_packed_clock(next.text)?
                    }
                    _ => return Err(Fault::Syntax),
                },
                Kind::Word if matches!(text, "j" | "jd" | "julian") => match tokens.next() {
                    Some((_, next)) => fields.read_julian(next.text)?,
                    None => return Err(Fault::Syntax),
                },
                Kind::Word => fields.read_word(text, context)?,
                Kind::Clock => fields.read_clock(text)?,
                Kind::Signed => set(&mut fields.zone, offset(negative, text)?)?,
                Kind::Compound if expects_date => fields.read_date(text)?,
                Kind::Compound if text.starts_with(|c: char| c.is_ascii_digit()) => {
                    match text.contains('-') {
                        true => fields.read_packed_clock(text)?,
                        false => return Err(Fault::Syntax),
                    }
                }
                Kind::Compound => {
                    set(&mut fields.zone, zone::named(text)?.ok_or_else(|| zone::unknown(text))?)?
                }
                Kind::Number if time_only => fields.read_packed_clock(text)?,
                Kind::Number => fields.read_number(text)?,
            }
        }
        Ok(fields)
    }

    fn has_date(&self) -> bool {
        self.year.is_some() && self.month.is_some() && self.day.is_some()
    }

    fn set_date(&mut self, days: i64) -> Parsed<()> {
        let civil = Civil::of(days);
        self.year_is_exact = true;
        set(&mut self.year, civil.year)?;
        set(&mut self.month, civil.month)?;
        set(&mut self.day, civil.day)
    }

    fn set_time(&mut self, micros: i64) -> Parsed<()> {
        set(&mut self.clock, (micros / HOUR, micros % HOUR))
    }

    fn read_word(&mut self, word: &str, context: Context<'_>) -> Parsed<()> {
        let now = || context.now.to_local(context.time_zone);
        match word {
            "at" | "on" => Ok(()),
            "am" | "pm" => set(&mut self.afternoon, word == "pm"),
            "ad" | "bc" => set(&mut self.before_christ, word == "bc"),
            "now" => {
                self.set_date(now().date().0.into())?;
                self.set_time(now().time().0)?;
                set(&mut self.zone, zone::fixed(context.now.offset(context.time_zone))?)
            }
            "allballs" => self.set_time(0).and_then(|()| set(&mut self.zone, TimeZone::UTC)),
            "yesterday" | "today" | "tomorrow" if !self.time_only => {
                let shift = i64::from(word == "tomorrow") - i64::from(word == "yesterday");
                self.set_date(i64::from(now().date().0) + shift)
            }
            "dst" => Err(Error::unsupported("\"dst\" in a date or a time").into()),
            _ => {
                if let Some(month) = token::month(word).filter(|_| !self.time_only) {
                    // In "8 January", the number was taken for the month.
                    if !self.month_is_named && self.day.is_none() {
                        self.day = self.month.take_if(|number| (1..=31).contains(number));
                    }
                    self.month_is_named = true;
                    set(&mut self.month, month)
                } else if token::is_weekday(word) && !self.time_only {
                    set(&mut self.weekday, ())
                } else if let Some(zone) = zone::abbreviated(word, context.time_zone)? {
                    set(&mut self.zone, zone)
                } else {
                    set(&mut self.zone, zone::named(word)?.ok_or(Fault::Syntax)?)
                }
            }
        }
    }

    fn read_clock(&mut self, text: &str) -> Parsed<()> {
        let (hours, micros) = token::clock(text, false)?;
        if hours > 24 || hours * HOUR + micros > DAY {
            return Err(Fault::Range);
        }
        set(&mut self.clock, (hours, micros))
    }

    /// Reads `hhmm` or `hhmmss`, which a fraction and a negative offset may follow.
    fn read_packed_clock(&mut self, text: &str) -> Parsed<()> {
        let (text, west) = text.split_once('-').map_or((text, None), |(text, west)| (text, Some(west)));
        if let Some(west) = west {
            set(&mut self.zone, offset(true, west)?)?;
        }
        let (number, rest) = token::integer(text)?;
        let number = match text.len() - rest.len() {
            6 => number,
            4 => number * 100,
            _ => return Err(Fault::Syntax),
        };
        let (minutes, seconds) = (number / 100 % 100, number % 100);
        if self.time_only && (minutes > 59 || seconds > 60) {
            return Err(Fault::Range);
        }
        set(&mut self.clock, (number / 10_000, minutes * MINUTE + seconds * SECOND + token::micros(rest)?))
    }

    fn read_julian(&mut self, text: &str) -> Parsed<()> {
        let (days, rest) = small_integer(text)?;
        self.set_date(days - JULIAN_EPOCH)?;
        match rest.strip_prefix('-') {
            Some(west) => set(&mut self.zone, offset(true, west)?),
            None if rest.is_empty() => Ok(()),
            None => self.set_time((token::fraction(rest)? * DAY as f64) as i64),
        }
    }

    /// Reads a whole date with separators.
    fn read_date(&mut self, text: &str) -> Parsed<()> {
        let parts = text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|part| !part.is_empty());
        let is_word = |part: &&str| part.starts_with(|c: char| c.is_ascii_alphabetic());
        for word in parts.clone().filter(is_word) {
            self.month_is_named = true;
            set(&mut self.month, token::month(word).ok_or(Fault::Syntax)?)?;
        }
        for number in parts.filter(|part| !is_word(part)) {
            self.read_date_part(number)?;
        }
        let is_alone = self.clock.is_none() && self.weekday.is_none() && self.before_christ.is_none();
        if self.has_date() && is_alone { Ok(()) } else { Err(Fault::Syntax) }
    }

    fn read_number(&mut self, text: &str) -> Parsed<()> {
        let is_first = self.year.is_none() && self.month.is_none() && self.day.is_none();
        match text.find('.') {
            Some(_) if is_first => self.read_date(text),
            Some(_) => self.read_packed_clock(text),
            None if self.has_date() => self.read_packed_clock(text),
            None if text.len() >= 6 && (is_first || self.clock.is_none()) => {
                let (year, rest) = text.split_at(text.len() - 4);
                let (rest, _) = token::integer(rest)?;
                self.year_is_short = year.len() == 2;
                set(&mut self.year, small_integer(year)?.0)?;
                set(&mut self.month, rest / 100)?;
                set(&mut self.day, rest % 100)
            }
            None => self.read_date_part(text),
        }
    }

    /// Decides from its length and from the fields so far whether a number is the year, the month or the day.
    fn read_date_part(&mut self, text: &str) -> Parsed<()> {
        let (number, "") = small_integer(text)? else { return Err(Fault::Syntax) };
        let is_long = text.len() >= 3;
        match (self.year, self.month, self.day) {
            (Some(_), None, None) if text.len() == 3 && (1..=366).contains(&number) => {
                (self.day_of_year, self.month, self.day) = (Some(number), Some(1), Some(1));
            }
            (None, None, None) if is_long => self.year = Some(number),
            (None, Some(_), None) if is_long && self.month_is_named => self.year = Some(number),
            (None, Some(_), Some(_)) => (self.year, self.year_is_short) = (Some(number), !is_long),
            (_, None, None) => self.month = Some(number),
            (_, Some(_), None) => self.day = Some(number),
            _ => return Err(Fault::Syntax),
        }
        Ok(())
    }

    /// Returns the number of the day, if the date is complete.
    fn days(&self) -> Parsed<Option<i64>> {
        let year = match self.year {
            Some(year) if self.year_is_exact => Some(year),
            Some(0) if self.before_christ == Some(true) || !self.year_is_short => return Err(Fault::Range),
            Some(year) if self.before_christ == Some(true) => Some(1 - year),
            Some(year) if self.year_is_short => Some(year + if year < 70 { 2000 } else { 1900 }),
            year => year,
        };
        let civil =
            Civil { year: year.unwrap_or(0), month: self.month.unwrap_or(1), day: self.day.unwrap_or(1) };
        if !civil.is_valid() {
            return Err(Fault::Range);
        }
        Ok(self.has_date().then(|| civil.days() + self.day_of_year.map_or(0, |day| day - 1)))
    }

    /// Returns the time of day, if there is one.
    fn micros(&self) -> Parsed<Option<i64>> {
        match (self.clock, self.afternoon) {
            (None, None | Some(false)) => Ok(None),
            (None, Some(true)) => Ok((!self.time_only).then_some(12 * HOUR)),
            (Some((hours, micros)), None) => Ok(Some(hours * HOUR + micros)),
            (Some((13.., _)), Some(_)) => Err(Fault::Range),
            (Some((hours, micros)), Some(pm)) => Ok(Some((hours % 12 + 12 * i64::from(pm)) * HOUR + micros)),
        }
    }
}

fn small_integer(text: &str) -> Parsed<(i64, &str)> {
    let (number, rest) = token::integer(text)?;
    if rest.len() == text.len() {
        return Err(Fault::Syntax);
    }
    if number > i32::MAX.into() { Err(Fault::Range) } else { Ok((number, rest)) }
}

/// Reads `h`, `hhmm`, `h:m` or `h:m:s`.
fn offset(negative: bool, text: &str) -> Parsed<TimeZone> {
    let (mut parts, mut rest) = ([0; 3], text);
    for (index, part) in parts.iter_mut().enumerate() {
        if let Some(digits) = if index == 0 { Some(rest) } else { rest.strip_prefix(':') } {
            (*part, rest) = token::integer(digits).map_err(|_| Fault::Offset)?;
        }
    }
    if text.len() > 2 && rest.is_empty() && !text.contains(':') {
        parts = [parts[0] / 100, parts[0] % 100, 0];
    }
    let [hours @ ..=15, minutes @ ..=59, seconds @ ..=59] = parts else { return Err(Fault::Offset) };
    if !rest.is_empty() {
        return Err(Fault::Syntax);
    }
    let seconds = hours * 3600 + minutes * 60 + seconds;
    Ok(zone::fixed(if negative { -seconds } else { seconds })?)
}

//! Time zones: their names, and conversions between instants and local times. Offsets are seconds east of Greenwich.

use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

use super::calendar::CYCLE;
use super::{DAY, Interval, SECOND, Timestamp};
use crate::{Error, Result, bail, error};

/// The common abbreviations, with their offsets in minutes.
#[rustfmt::skip]
const ABBREVIATIONS: &[(&str, i32)] = &[
    ("acdt", 630), ("acst", 570), ("adt", -180), ("aedt", 660), ("aest", 600), ("akdt", -480), ("akst", -540),
    ("ast", -240), ("awst", 480), ("brt", -180), ("bst", 60), ("cdt", -300), ("cest", 120), ("cet", 60),
    ("cst", -360), ("eat", 180), ("edt", -240), ("eest", 180), ("eet", 120), ("est", -300), ("gmt", 0),
    ("hkt", 480), ("hst", -600), ("ict", 420), ("idt", 180), ("ist", 120), ("jst", 540), ("kst", 540),
    ("mdt", -360), ("mest", 120), ("mesz", 120), ("met", 60), ("mez", 60), ("mst", -420), ("ndt", -150),
    ("nst", -210), ("nzdt", 780), ("nzst", 720), ("pdt", -420), ("pht", 480), ("pkt", 300), ("pst", -480),
    ("sast", 120), ("uct", 0), ("ut", 0), ("utc", 0), ("wat", 60), ("wet", 0), ("z", 0), ("zulu", 0),
];

/// The other abbreviations that PostgreSQL knows. The meaning of many has changed over the years.
const REFUSED_ABBREVIATIONS: &str = "acsst act acwst aesst aft almst almt amst amt anast anat arst art awsst azost \
    azot azst azt bdst bdt bnt bort bot bra brst btt cadt cast cct cetdst chadt chast chut ckt clst clt cot cxt \
    davt ddut easst east eetdst egst egt fet fjst fjt fkst fkt fnst fnt galt gamt gest get gft gilt gyt iot irkst \
    irkt irt jayt kdt kgst kgt kost krast krat lhdt lhst ligt lint lkt magst magt mart mawt metdst mht mmt mpt msd \
    msk must mut mvt myt nft novst novt npt nut nzt omsst omst pet petst pett pgt pkst pmdt pmst pont pwt pyst pyt \
    ret sadt sct sgt taht tft tjt tkt tmt tot trut tvt ulast ulat uyst uyt uzst uzt vet vlast vlat volt vut wadt \
    wakt wast wdt wetdst wft wgst wgt xjt yakst yakt yapt yekst yekt";

/// Returns the zone for a value of the setting `TimeZone`, and its name as `SHOW` spells it.
pub fn time_zone(name: &str) -> Result<(TimeZone, String)> {
    let invalid = || error!(INVALID_PARAMETER_VALUE, "invalid value for parameter \"TimeZone\": \"{name}\"");
    let lower = name.to_ascii_lowercase();
    let seconds = if let Some(literal) = lower.strip_prefix("interval") {
        let text = literal.trim_start().strip_prefix('\'').and_then(|text| text.strip_suffix('\''));
        match Interval::parse_with_modifier(text.ok_or_else(invalid)?, -1)? {
            Interval { months: 0, days: 0, micros } => micros / SECOND,
            _ => return Err(invalid()),
        }
    } else if let Some(hours) = name.trim_start().parse::<f64>().ok().filter(|hours| hours.is_finite()) {
        (hours * 3600.0) as i64
    } else {
        let zone = named(name)?.ok_or_else(invalid)?;
        let name = zone.iana_name().map_or_else(|| name.to_ascii_uppercase(), str::to_owned);
        return Ok((zone, name));
    };
    if seconds.unsigned_abs() >= 168 * 3600 {
        return Err(invalid());
    }
    let mut east = String::new();
    super::output::write_offset(seconds, &mut east);
    let west = format!("{}{}", if seconds < 0 { '+' } else { '-' }, &east[1..]);
    Ok((fixed(seconds)?, format!("<{east}>{west}")))
}

/// Returns the zone that `AT TIME ZONE` means: an abbreviation comes before a name.
pub fn find(name: &str, session: &TimeZone) -> Result<TimeZone> {
    match abbreviated(&name.to_ascii_lowercase(), session)? {
        Some(zone) => Ok(zone),
        None => named(name)?.ok_or_else(|| unknown(name)),
    }
}

pub(super) fn unknown(name: &str) -> Error {
    error!(INVALID_PARAMETER_VALUE, "time zone \"{name}\" not recognized")
}

/// Returns the zone that always has this offset.
pub fn fixed(seconds: i64) -> Result<TimeZone> {
    let offset = i32::try_from(seconds).ok().and_then(|seconds| Offset::from_seconds(seconds).ok());
    offset.map(TimeZone::fixed).ok_or_else(|| Error::unsupported("a time zone 26 hours or more from UTC"))
}

/// Returns the zone for an abbreviation in lower case. What it means in the zone of the session comes first.
pub(super) fn abbreviated(word: &str, session: &TimeZone) -> Result<Option<TimeZone>> {
    let refusal = || Error::unsupported(format!("the time zone abbreviation \"{word}\""));
    let mut meanings: Vec<Offset> = Vec::new();
    if !matches!(word, "z" | "utc") && word.len() <= 6 {
        // The rules of today repeat forever, and no zone has had this many transitions.
        let transitions =
            session.following(jiff::Timestamp::MIN).take(400).map(|transition| transition.timestamp());
        let periods =
            [jiff::Timestamp::MIN].into_iter().chain(transitions).map(|at| session.to_offset_info(at));
        meanings.extend(
            periods.filter(|info| info.abbreviation().eq_ignore_ascii_case(word)).map(|info| info.offset()),
        );
        meanings.dedup();
    }
    match (&meanings[..], ABBREVIATIONS.iter().find(|(name, _)| *name == word)) {
        ([offset], _) => Ok(Some(TimeZone::fixed(*offset))),
        ([], Some((_, minutes))) => fixed(i64::from(*minutes) * 60).map(Some),
        ([], None) if !REFUSED_ABBREVIATIONS.split(' ').any(|name| name == word) => Ok(None),
        _ => Err(refusal()),
    }
}

/// Returns a zone of the IANA database, or one in the notation of POSIX, whose offsets count westward.
pub(super) fn named(name: &str) -> Result<Option<TimeZone>> {
    if let Some(zone) = jiff::tz::db().get(name).ok().filter(|zone| !zone.is_unknown()) {
        return Ok(Some(zone));
    }
    if let Ok(zone) = TimeZone::posix(&name.to_ascii_uppercase()) {
        return Ok(Some(zone));
    }
    // An abbreviation in angle brackets can have digits and signs.
    let offset =
        name.strip_prefix('<').and_then(|name| name.split_once('>')).map_or(name, |(_, offset)| offset);
    let offset = offset.trim_start_matches(|c: char| !c.is_ascii_digit() && !matches!(c, '+' | '-' | ','));
    let digits = offset.strip_prefix(['+', '-']).unwrap_or(offset);
    let end = digits.find(|c: char| !c.is_ascii_digit() && c != ':').unwrap_or(digits.len());
    let parts: Option<Vec<u8>> = digits[..end].split(':').map(|part| part.parse().ok()).collect();
    let (hours, minutes, seconds) = match parts.as_deref() {
        Some(&[hours]) => (hours, 0, 0),
        Some(&[hours, minutes]) => (hours, minutes, 0),
        Some(&[hours, minutes, seconds]) => (hours, minutes, seconds),
        _ => return Ok(None),
    };
    if hours >= 168 || minutes >= 60 || seconds > 60 {
        return Ok(None);
    }
    if end < digits.len() {
        bail!(
            FEATURE_NOT_SUPPORTED,
            "time zone \"{name}\" is not supported without rules for daylight saving time"
        );
    }
    let west = i64::from(hours) * 3600 + i64::from(minutes) * 60 + i64::from(seconds);
    fixed(if offset.starts_with('-') { west } else { -west }).map(Some)
}

/// Returns an instant that every zone treats like this one. `jiff` ends with the year 9999, but rules repeat.
fn equivalent(micros: i128) -> jiff::Timestamp {
    let cycle = CYCLE * (DAY / SECOND);
    let seconds = (micros - i128::from(Timestamp::UNIX_EPOCH.0)).div_euclid(SECOND.into()) as i64;
    let seconds = if seconds > 2 * cycle { cycle + seconds % cycle } else { seconds };
    jiff::Timestamp::from_second(seconds).unwrap_or(jiff::Timestamp::MIN)
}

/// Returns the offset that applies to a local time. Around a transition, that is the one that gives the later instant.
#[must_use]
pub fn offset_of_local(micros: i128, zone: &TimeZone) -> i64 {
    match zone.to_ambiguous_timestamp(Offset::UTC.to_datetime(equivalent(micros))).offset() {
        AmbiguousOffset::Unambiguous { offset }
        | AmbiguousOffset::Gap { before: offset, .. }
        | AmbiguousOffset::Fold { after: offset, .. } => offset.seconds().into(),
    }
}

impl Timestamp {
    /// Returns the offset of a zone at this instant.
    #[must_use]
    pub fn offset(self, zone: &TimeZone) -> i64 {
        zone.to_offset(equivalent(self.0.into())).seconds().into()
    }

    /// Returns the abbreviation of a zone at this instant.
    #[must_use]
    pub fn abbreviation(self, zone: &TimeZone) -> String {
        zone.to_offset_info(equivalent(self.0.into())).abbreviation().to_owned()
    }

    /// Returns the local time of this instant. It can lie up to a day outside the range of timestamps.
    #[must_use]
    pub fn to_local(self, zone: &TimeZone) -> Self {
        if self.is_finite() { Self(self.0.saturating_add(self.offset(zone) * SECOND)) } else { self }
    }

    /// Returns the instant of this local time.
    pub fn to_instant(self, zone: &TimeZone) -> Result<Self> {
        if self.is_finite() { Self::of_local(self.0.into(), zone) } else { Ok(self) }
    }

    /// Returns the instant of a finite local time, in microseconds.
    pub fn of_local(micros: i128, zone: &TimeZone) -> Result<Self> {
        Self::finite(micros - i128::from(offset_of_local(micros, zone) * SECOND))
    }
}

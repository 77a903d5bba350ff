//! Parses moments as people type them, and as kvctl, psql, `date`, kubectl and logs print them.

use backup::{At, Time};
use jiff::Timestamp;
use jiff::civil::DateTime;

/// Numbers in these ranges are seconds, milliseconds, microseconds or nanoseconds since 1970.
const UNIX_TIMES: [std::ops::Range<u64>; 2] =
    [1_000_000_000..1 << 56, 1_500_000_000_000_000_000..4_000_000_000_000_000_000];

/// The layouts besides that of ISO 8601, without the zone. None has the month as a number next to the day, because
/// countries differ on their order.
const LAYOUTS: [&str; 11] = [
    // `date` in several locales.
    "%a %b %e %H:%M:%S %Y",
    "%a %b %e %I:%M:%S %p %Y",
    "%a %e %b %H:%M:%S %Y",
    "%a %e %b %Y %H:%M:%S",
    "%a %e %b %Y %I:%M:%S %p",
    // `kubectl describe`, `date -R` and HTTP.
    "%a, %e %b %Y %H:%M:%S",
    "%e %b %Y %H:%M:%S",
    "%e %b %Y %H:%M",
    // systemd.
    "%a %Y-%m-%d %H:%M:%S",
    // The logs of web servers and of Go.
    "%d/%b/%Y:%H:%M:%S",
    "%Y/%m/%d %H:%M:%S%.f",
];

const NO_ZONE: &str = "add the time's zone as Z, UTC or an offset, as in 2026-03-01T10:30+01:00. Names such as CST \
                       stand for several zones";
const NO_MOMENT: &str = "use latest, a timestamp of the cluster, or a date and a time with its zone, as in \
                         2026-03-01T09:30:00Z or 2026-03-01T10:30+01:00";

/// Removes what surrounds a value in JSON, SQL and logs.
fn unwrapped(text: &str) -> &str {
    let text = text.trim_matches(|letter: char| letter.is_whitespace() || "\u{feff}\"'“”,".contains(letter));
    text.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')).unwrap_or(text)
}

/// Parses a timestamp or a version of the cluster.
pub fn timestamp(text: &str) -> Result<u64, &'static str> {
    match unwrapped(text).parse() {
        Ok(number) if UNIX_TIMES.iter().any(|times| times.contains(&number)) => {
            Err("this is a time since 1970, and not a timestamp of the cluster as `-o json` shows it")
        }
        Ok(timestamp) => Ok(timestamp),
        Err(_) => {
            Err("use a timestamp or a version of the cluster, with all the digits that `-o json` shows")
        }
    }
}

/// Parses which state of a backup is meant.
pub fn state(text: &str) -> Result<At, &'static str> {
    let text = unwrapped(text);
    if text.eq_ignore_ascii_case("latest") {
        return Ok(At::Latest);
    }
    if text.parse::<u64>().is_ok() {
        let timestamp = timestamp(text).ok().filter(|number| *number >= UNIX_TIMES[0].end);
        return timestamp.map(At::Timestamp).ok_or(
            "this is not a timestamp of the cluster. For seconds since 1970, put @ before them, as in @1772357400",
        );
    }
    let time = match text.strip_prefix('@') {
        Some(seconds) => {
            Timestamp::strptime("%s", seconds).map_err(|_| "put whole seconds since 1970 after @")?
        }
        None => time(text)?,
    };
    time.as_millisecond().try_into().map(|millis| At::Time(Time(millis))).map_err(|_| NO_MOMENT)
}

fn time(text: &str) -> Result<Timestamp, &'static str> {
    let text = text.to_uppercase().replace(['−', '–', '‑'], "-");
    // Go adds a reading of its monotonic clock.
    let mut words = Vec::from_iter(text.split_whitespace().filter(|word| !word.starts_with("M=")));
    if let Ok(time) = words.join(" ").parse() {
        return Ok(time);
    }
    let offset = take_zone(&mut words);
    let local = words.join(" ");
    let mut layouts = LAYOUTS.into_iter();
    let local = layouts.find_map(|of| DateTime::strptime(of, &local).ok()).map_or(local, |of| of.to_string());
    match offset {
        Some(offset) => format!("{local}{offset}").parse().map_err(|_| NO_MOMENT),
        None if local.contains(':') => Err(NO_ZONE),
        None => Err(NO_MOMENT),
    }
}

/// Removes the zone from some words, and returns it as in ISO 8601.
fn take_zone<'a>(words: &mut Vec<&'a str>) -> Option<&'a str> {
    let is_offset = |word: &&str| word.starts_with(['+', '-']);
    if let Some(at) = words.iter().position(is_offset) {
        // Go repeats the zone by its name.
        let is_name = |word: &&str| is_offset(word) || word.bytes().all(|letter| letter.is_ascii_uppercase());
        if at + 2 == words.len()
            && words.last().is_some_and(|last| is_name(last) && !["AM", "PM"].contains(last))
        {
            words.pop();
        }
        return Some(words.remove(at));
    }
    let at = words.iter().position(|word| ["UTC", "GMT", "Z"].contains(word))?;
    words.remove(at);
    Some("Z")
}

/// Returns the time on the clock of this machine.
pub fn wall_time() -> Time {
    Time(Timestamp::now().as_millisecond().try_into().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_read_as_programs_print_it() {
        for text in [
            "2026-03-01T21:30:00Z",
            "2026-03-01T21:30:00.000Z\r\n",
            " 2026-03-01t21:30z",
            "\"2026-03-01T21:30:00Z\",",
            "2026-03-01 21:30:00.000456+00",
            "'2026-03-01 22:30:00+01:00'",
            "2026-03-01T16:30:00−05:00",
            "2026-03-01T22:30:00,000000001+01:00",
            "2026-03-01 21:30:00.000 UTC",
            "2026-03-01\u{a0}21:30 utc",
            "2026-03-01 22:30:00 +0100",
            "2026-03-01 21:30:00 +0000 UTC",
            "2026-03-01 22:30:00.0001 +0100 CET m=+0.001",
            "2026-03-02 00:30:00 +0300 +03",
            "Sun Mar  1 21:30:00 UTC 2026",
            "Mon Mar  2 00:30:00 +03 2026",
            "Sun Mar 1 22:30:00 2026 +0100",
            "Sun Mar  1 09:30:00 PM UTC 2026",
            "Sun  1 Mar 21:30:00 GMT 2026",
            "Sun 01 Mar 2026 09:30:00\u{202f}PM UTC",
            "Sun, 01 Mar 2026 16:30:00 -0500",
            "Sun 2026-03-01 21:30:00 UTC",
            "[01/Mar/2026:21:30:00 +0000]",
            "2026/03/01 21:30:00 UTC",
            "@1772400600",
        ] {
            assert_eq!(state(text), Ok(At::Time(Time(1_772_400_600_000))), "{text}");
        }
        assert_eq!(state("Latest"), Ok(At::Latest));
        assert_eq!(state("\"464612858265600000\""), Ok(At::Timestamp(464_612_858_265_600_000)));
    }

    #[test]
    fn what_is_ambiguous_is_refused_with_its_cause() {
        for (text, cause) in [
            ("2026-03-01 09:30:00", "add the time's zone"),
            ("Sun Mar  1 09:30:00 CST 2026", "several zones"),
            ("2026-03-01 09:30:00 GMT+1", "an offset"),
            ("2026-03-01 09:30:00 +0100 PM", "a date and a time"),
            ("2026-03-01T09:30+01:00 UTC", "a date and a time"),
            ("Mon Mar  1 09:30:00 UTC 2026", "a date and a time"),
            ("01/03/2026 09:30 UTC", "a date and a time"),
            ("01/03/26 09:30:00 UTC", "a date and a time"),
            ("01-03-26 09:30 UTC", "a date and a time"),
            ("2026-03-01 UTC", "a date and a time"),
            ("2026-03-01", "a date and a time"),
            ("yesterday", "a date and a time"),
            ("", "a date and a time"),
            ("@1772357400000", "whole seconds"),
            ("20260301", "put @"),
            ("1772357400", "put @"),
            ("1772357400000", "put @"),
            ("1772357400000000000", "put @"),
        ] {
            assert!(state(text).is_err_and(|error| error.contains(cause)), "{text}: {:?}", state(text));
        }
    }

    #[test]
    fn a_time_since_1970_is_not_taken_for_a_timestamp() {
        assert_eq!(
            [timestamp("0"), timestamp("\"464612858265600000\"\n")],
            [Ok(0), Ok(464_612_858_265_600_000)]
        );
        for text in
            ["1772357400", "1772357400000", "1772357400000000000", "4.646128582656e+17", "2026-03-01T09:30Z"]
        {
            assert!(timestamp(text).is_err(), "{text}");
        }
    }
}

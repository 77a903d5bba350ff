//! Parses the values of flags as people type them.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use backup::{At, Time};
use clap::builder::{OsStringValueParser, TypedValueParser};

use crate::failure::Failure;

/// Returns the entries of a list whose entries have no spaces, however they are separated.
pub fn entries(list: &[String]) -> impl Iterator<Item = &str> {
    list.iter().flat_map(|text| spelling::list(text)).flat_map(str::split_whitespace)
}

/// Returns the addresses in a list as host:port.
pub fn addresses(list: &[String]) -> Result<Vec<String>, Failure> {
    let addresses = entries(list).map(address).collect::<Result<Vec<_>, _>>()?;
    if addresses.is_empty() {
        // A shell variable may not be set, and the default may be another cluster.
        return Err(Failure::Usage("the list of endpoints is empty: name a node as host:port".to_owned()));
    }
    Ok(addresses)
}

/// Returns an address as host:port.
pub fn address(text: &str) -> Result<String, Failure> {
    let wrong = |right| Failure::Usage(format!("{text:?} is not an address: {right}"));
    spelling::address(text).map(str::to_owned).map_err(wrong)
}

/// Parses a path that may come from a variable or a setting, where no shell has expanded `~`.
pub fn path() -> impl TypedValueParser<Value = PathBuf> {
    OsStringValueParser::new().try_map(|given| {
        let Some(text) = given.to_str().map(str::trim) else { return Ok(PathBuf::from(given)) };
        match text.strip_prefix("~/").zip(std::env::home_dir()) {
            Some((rest, home)) => Ok(home.join(rest)),
            None if text.is_empty() => Err("name a file, or unset the variable of this flag"),
            None => Ok(text.into()),
        }
    })
}

/// Parses a TTL. Its limits are left to the cluster, because they depend on its settings.
pub fn ttl(text: &str) -> Result<Duration, String> {
    match spelling::duration(text).map_err(|error| error.to_string())? {
        Duration::ZERO => Err("a TTL must be longer than 0, such as 10s".to_owned()),
        ttl => Ok(ttl),
    }
}

/// Parses how long backups are kept, which may also be in days.
pub fn retention(text: &str) -> Result<Duration, String> {
    let days = text.trim().to_lowercase();
    let days =
        ["d", "day", "days"].into_iter().find_map(|unit| days.strip_suffix(unit)?.trim().parse::<u32>().ok());
    let parsed =
        days.map(|days| Duration::from_secs(86_400) * days).or_else(|| spelling::duration(text).ok());
    parsed
        .filter(|parsed| !parsed.is_zero())
        .ok_or_else(|| "use a number of days or hours, as in 30d or 12h".to_owned())
}

pub fn size(text: &str) -> Result<NonZeroU64, String> {
    NonZeroU64::new(spelling::size(text).map_err(|error| error.to_string())?)
        .ok_or_else(|| "it must be above 0".to_owned())
}

/// Parses which state of a backup is meant.
pub fn moment(text: &str) -> Result<At, &'static str> {
    /// Lower numbers are seconds, milliseconds or microseconds since 1970.
    const LOWEST_TIMESTAMP: u64 = 1 << 56;
    let text = text.trim();
    let time = text.to_uppercase().replace(" UTC", "Z").parse::<jiff::Timestamp>().ok();
    match (text.parse(), time.and_then(|time| time.as_millisecond().try_into().ok())) {
        _ if text.eq_ignore_ascii_case("latest") => Ok(At::Latest),
        (Ok(timestamp @ LOWEST_TIMESTAMP..), _) => Ok(At::Timestamp(timestamp)),
        (_, Some(millis)) => Ok(At::Time(Time(millis))),
        _ => Err(
            "use latest, a timestamp of the cluster, or a time with its zone, as in 2026-03-01T09:30:00Z or 2026-03-01T10:30+01:00",
        ),
    }
}

/// Parses the id of a layer.
pub fn id(text: &str) -> Result<String, &'static str> {
    let id = text.trim().to_lowercase();
    let is_id = id.len() == 32 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
    if is_id { Ok(id) } else { Err("use the 32 hexadecimal digits that `kvctl backup list` shows") }
}

pub fn node_ids(list: &[String]) -> Result<Vec<u64>, Failure> {
    let wrong =
        |entry: &str| Failure::Usage(format!("{entry:?} is not a node id: use numbers from 1 on, as in 2,3"));
    entries(list).map(|entry| entry.parse().ok().filter(|id| *id > 0).ok_or_else(|| wrong(entry))).collect()
}

pub fn name(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("give a name, or unset the variable of this flag"),
        name => Ok(name.to_owned()),
    }
}

pub fn switch(text: &str) -> Result<bool, &'static str> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "on" | "1" => Ok(true),
        "false" | "f" | "no" | "n" | "off" | "0" => Ok(false),
        _ => Err("use true or false"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_its_zone() {
        let expected = Ok(At::Time(Time(1_772_357_400_000)));
        for text in [
            "2026-03-01T09:30:00Z",
            " 2026-03-01t09:30z",
            "2026-03-01 10:30:00+01:00",
            "2026-03-01 09:30:00 UTC",
        ] {
            assert_eq!(moment(text), expected, "{text}");
        }
        assert_eq!(moment("Latest"), Ok(At::Latest));
        assert_eq!(moment("464612858265600000"), Ok(At::Timestamp(464_612_858_265_600_000)));
        for text in ["", "2026-03-01", "2026-03-01 09:30:00", "1772357400", "1772357400000", "yesterday"] {
            assert!(moment(text).is_err(), "{text}");
        }
    }

    #[test]
    fn backups_are_kept_for_days_or_hours() {
        for text in ["2d", " 2 Days", "48h"] {
            assert_eq!(retention(text), Ok(Duration::from_secs(172_800)), "{text}");
        }
        for text in ["", "30", "0d", "-1d", "1M"] {
            assert!(retention(text).is_err(), "{text}");
        }
    }
}

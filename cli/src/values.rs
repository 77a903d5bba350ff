//! Parses the values of flags as people type them.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{OsStringValueParser, TypedValueParser};

use crate::failure::Failure;

/// Returns the entries of a list whose entries have no spaces, however they are separated.
pub fn entries(list: &[String]) -> impl Iterator<Item = &str> {
    list.iter().flat_map(|text| user_input::list(text)).flat_map(str::split_whitespace)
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
    user_input::address(text).map(str::to_owned).map_err(wrong)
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
    match user_input::duration(text).map_err(|error| error.to_string())? {
        Duration::ZERO => Err("a TTL must be longer than 0, such as 10s".to_owned()),
        ttl => Ok(ttl),
    }
}

pub fn size(text: &str) -> Result<NonZeroU64, String> {
    NonZeroU64::new(user_input::size(text).map_err(|error| error.to_string())?)
        .ok_or_else(|| "it must be above 0".to_owned())
}

/// Parses the id of a backup.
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

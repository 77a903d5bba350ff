//! The arguments of the commands that read and write keys.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args as ClapArgs};

use crate::values;

#[derive(ClapArgs, Debug)]
pub struct Get {
    /// The key
    #[arg(allow_negative_numbers = true)]
    pub key: String,
    #[command(flatten)]
    pub freshness: Freshness,
    /// Write the raw value to this file; `-` writes to standard output
    #[arg(long)]
    pub file: Option<PathBuf>,
}

/// How fresh a read must be.
#[derive(ClapArgs, Debug)]
pub struct Freshness {
    /// Read the state at this timestamp
    #[arg(long, conflicts_with = "stale", value_parser = crate::moment::timestamp)]
    pub at: Option<u64>,
    /// Accept a result that is out of date by up to this duration, such as 2s, and ask the nearest node
    #[arg(long, value_parser = user_input::duration)]
    pub stale: Option<Duration>,
}

#[derive(ClapArgs, Debug)]
#[command(group(ArgGroup::new("given").required(true).args(["value", "file"])))]
pub struct Put {
    /// The key
    #[arg(allow_negative_numbers = true)]
    pub key: String,
    /// The value
    #[arg(allow_negative_numbers = true)]
    pub value: Option<String>,
    /// Read the raw value from this file; `-` reads standard input
    #[arg(long)]
    pub file: Option<PathBuf>,
    /// Delete the key after this time, such as 10s, unless `kvctl keep-alive` renews it
    #[arg(long, value_parser = values::ttl)]
    pub ttl: Option<Duration>,
}

#[derive(ClapArgs, Debug)]
#[command(group(ArgGroup::new("test").required(true).args(["if_absent", "if_exists", "if_value", "if_version"])))]
pub struct Cas {
    #[command(flatten)]
    pub put: Put,
    /// Set the key only if it has no value
    #[arg(long)]
    pub if_absent: bool,
    /// Set the key only if it has a value
    #[arg(long)]
    pub if_exists: bool,
    /// Set the key only if it has this value
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub if_value: Option<String>,
    /// Set the key only if its value has this version
    #[arg(long, value_name = "VERSION")]
    pub if_version: Option<u64>,
}

#[derive(ClapArgs, Debug)]
pub struct DelRange {
    #[command(flatten)]
    pub span: Span,
    /// Delete any number of keys, page by page; only each page is atomic
    #[arg(long)]
    pub paged: bool,
}

/// A range of keys.
#[derive(ClapArgs, Debug)]
#[command(group(ArgGroup::new("some").required(true).multiple(true).args(["start", "end", "prefix", "all"])))]
pub struct Span {
    /// Start of the range (inclusive)
    #[arg(allow_negative_numbers = true)]
    pub start: Option<String>,
    /// End of the range (exclusive); if omitted, the range includes the last key
    #[arg(requires = "start", allow_negative_numbers = true)]
    pub end: Option<String>,
    /// Select the keys that begin with this prefix
    #[arg(long, conflicts_with_all = ["start", "end", "all"], allow_negative_numbers = true)]
    pub prefix: Option<String>,
    /// Select all keys
    #[arg(long, conflicts_with_all = ["start", "end"])]
    pub all: bool,
}

#[derive(ClapArgs, Debug)]
pub struct Scan {
    #[command(flatten)]
    pub span: Span,
    /// List keys in descending order, from the end of the range
    #[arg(long)]
    pub reverse: bool,
    /// Maximum number of keys; 0 means no limit
    #[arg(long, default_value_t = 0)]
    pub limit: u64,
    /// Omit the values
    #[arg(long)]
    pub keys_only: bool,
    #[command(flatten)]
    pub freshness: Freshness,
}

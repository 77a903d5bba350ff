//! Parses and formats the values of settings, in the same way for the file, the environment and the flags.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raft::ReadMode;

/// The type of a setting.
pub trait Value: Sized {
    /// The format, for the reference.
    const KIND: &'static str;
    /// Parses a value.
    ///
    /// # Errors
    /// Returns how to correct the text.
    fn parse(text: &str) -> Result<Self, String>;
    /// Formats the value so that it can be parsed again.
    fn show(&self) -> String;
}

/// A number of bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Size(pub usize);

/// The format of log lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LogFormat {
    /// Lines for people.
    Text,
    /// One JSON object per line.
    Json,
}

/// Whether clients must use TLS.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TlsMode {
    /// They may.
    Permissive,
    /// They must.
    Required,
}

/// When a leader that is down is replaced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failover {
    /// As soon as that is noticed, and the promises allow.
    Early,
    /// After the election timeout.
    Timeout,
}

/// What a node does if the disks of its cluster were restored from different moments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TornRestore {
    /// It serves one whole state, or nothing.
    Refuse,
    /// It serves whatever each range recovers.
    Serve,
}

const SIZES: [(&str, usize); 3] = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
const TIMES: [(&str, u64); 4] = [("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

fn number<T: std::str::FromStr>(text: &str, what: &str) -> Result<T, String> {
    text.trim().parse().map_err(|_| format!("use {what}"))
}

/// Returns a name without letter case and separators, so that `ReadIndex` and `read-index` equal `read_index`.
pub(super) fn folded(name: &str) -> String {
    name.trim().replace(['_', '-', '.'], "").to_ascii_lowercase()
}

impl Value for Size {
    const KIND: &'static str = "size";

    fn parse(text: &str) -> Result<Self, String> {
        let size =
            user_input::size(text).and_then(|size| size.try_into().map_err(|_| user_input::Misspelt::Size));
        size.map(Size).map_err(|right| right.to_string())
    }

    fn show(&self) -> String {
        match SIZES.iter().find(|(_, size)| self.0 > 0 && self.0.is_multiple_of(*size)) {
            Some((unit, size)) => format!("{}{unit}", self.0 / size),
            None => self.0.to_string(),
        }
    }
}

impl Value for Duration {
    const KIND: &'static str = "time";

    fn parse(text: &str) -> Result<Self, String> {
        user_input::duration(text).map_err(|right| right.to_string())
    }

    fn show(&self) -> String {
        let millis = u64::try_from(self.as_millis()).unwrap_or(u64::MAX);
        let whole = TIMES.iter().find(|(_, unit)| millis > 0 && millis.is_multiple_of(*unit));
        let (unit, size) = whole.unwrap_or(&TIMES[3]);
        format!("{}{unit}", millis / size)
    }
}

macro_rules! plain {
    ($($kind:ty: $name:literal, $what:literal;)+) => {
        $(impl Value for $kind {
            const KIND: &'static str = $name;

            fn parse(text: &str) -> Result<Self, String> {
                number(text, $what)
            }

            fn show(&self) -> String {
                self.to_string()
            }
        })+
    };
}

plain! {
    u32: "number", "a whole number, with digits only";
    u64: "number", "a whole number, with digits only";
    usize: "number", "a whole number, with digits only";
    bool: "true or false", "true or false";
    SocketAddr: "IP:port", "an IP address and a port, as in 0.0.0.0:7400 or [::]:7400";
}

impl Value for String {
    const KIND: &'static str = "text";

    fn parse(text: &str) -> Result<Self, String> {
        Ok(text.trim().to_owned())
    }

    fn show(&self) -> String {
        self.clone()
    }
}

impl Value for PathBuf {
    const KIND: &'static str = "path";

    fn parse(text: &str) -> Result<Self, String> {
        let right = match text {
            // A node may already have its data in a folder of that very name. Correcting it would start an empty one.
            _ if Path::new(text).exists() => return Ok(text.into()),
            _ if text.trim().is_empty() => "use a path",
            _ if text.trim() != text => "remove the space or line break around it",
            _ if text == "~" || text.starts_with("~/") => {
                "write the home folder out, because only a shell expands ~"
            }
            _ => return Ok(text.into()),
        };
        Err(right.to_owned())
    }

    fn show(&self) -> String {
        self.display().to_string()
    }
}

/// An empty value means that the setting is not set.
impl<T: Value> Value for Option<T> {
    const KIND: &'static str = T::KIND;

    fn parse(text: &str) -> Result<Self, String> {
        if text.trim().is_empty() { Ok(None) } else { T::parse(text).map(Some) }
    }

    fn show(&self) -> String {
        self.as_ref().map_or_else(String::new, Value::show)
    }
}

/// Settings with two possible values.
macro_rules! either {
    ($($kind:ident: $first:ident $first_name:literal, $second:ident $second_name:literal;)+) => {
        $(impl Value for $kind {
            const KIND: &'static str = concat!($first_name, " or ", $second_name);

            fn parse(text: &str) -> Result<Self, String> {
                match folded(text) {
                    text if text == folded($first_name) => Ok($kind::$first),
                    text if text == folded($second_name) => Ok($kind::$second),
                    _ => Err(concat!("use ", $first_name, " or ", $second_name).to_owned()),
                }
            }

            fn show(&self) -> String {
                match self {
                    $kind::$first => $first_name,
                    $kind::$second => $second_name,
                }
                .to_owned()
            }
        })+
    };
}

either! {
    ReadMode: Lease "lease", ReadIndex "read_index";
    Failover: Early "early", Timeout "timeout";
    LogFormat: Text "text", Json "json";
    TlsMode: Permissive "permissive", Required "required";
    TornRestore: Refuse "refuse", Serve "serve";
}

/// Addresses by node id: `1=host:port,2=host:port`. The file may also use a map or a list.
impl Value for BTreeMap<u64, String> {
    const KIND: &'static str = "1=host:port,2=host:port";

    fn parse(text: &str) -> Result<Self, String> {
        let what = "a comma-separated list of node=host:port, as in 1=a:7401,2=b:7401";
        let mut addresses = BTreeMap::new();
        for pair in user_input::list(text) {
            let split = pair.split_once('=').and_then(|(node, address)| {
                Some((node.trim().parse().ok().filter(|node| *node > 0)?, address))
            });
            let (node, address) = split.ok_or_else(|| format!("use {what}"))?;
            let address =
                user_input::address(address).map_err(|right| format!("for node {node}, {right}"))?;
            if addresses.insert(node, address.to_owned()).is_some() {
                return Err(format!("node {node} is listed twice"));
            }
        }
        Ok(addresses)
    }

    fn show(&self) -> String {
        let pairs: Vec<_> = self.iter().map(|(node, address)| format!("{node}={address}")).collect();
        pairs.join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn same<T: Value + PartialEq + std::fmt::Debug>(text: &str, value: T) {
        assert_eq!(T::parse(text).as_ref(), Ok(&value), "{text}");
        assert_eq!(T::parse(&value.show()), Ok(value), "{text}");
    }

    #[test]
    fn formatted_values_can_be_parsed_again() {
        same("64MiB", Size(64 << 20));
        same("64Mi", Size(64 << 20));
        same(" 64 MiB ", Size(64 << 20));
        same("4097", Size(4097));
        same("0", Size(0));
        same("100ms", Duration::from_millis(100));
        same("90s", Duration::from_secs(90));
        same("1h", Duration::from_secs(3600));
        same("0ms", Duration::ZERO);
        same(" 7 ", 7_u64);
        same("lease", ReadMode::Lease);
        same("read_index", ReadMode::ReadIndex);
        same("json", LogFormat::Json);
        same("required", TlsMode::Required);
        same("", None::<String>);
        same("1=a:1, 20=[::1]:7401", BTreeMap::from([(1, "a:1".to_owned()), (20, "[::1]:7401".to_owned())]));
    }

    #[test]
    fn errors_show_how_to_correct_the_value() {
        for text in ["", "1,5s", "10", "s", "-1s", "99999999999999999999s"] {
            assert!(Duration::parse(text).unwrap_err().contains("as in 100ms"), "{text}");
        }
        for text in ["", "-1", "1TB", "64MB", "64M", "MiB", "99999999999999999999GiB"] {
            assert!(Size::parse(text).unwrap_err().contains("as in 64MiB"), "{text}");
        }
        for text in ["a:1", "0=a:1", "1=a", "1=a:0", "1=https://a:1", "1=::1:80", "1=a:1,1=b:1"] {
            assert!(BTreeMap::<u64, String>::parse(text).is_err(), "{text}");
        }
    }
}

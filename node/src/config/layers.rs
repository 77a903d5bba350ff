//! Merges the configuration file, the environment and the flags.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use serde_yaml::Value as Yaml;

use super::error::ConfigError;
use super::settings::{Config, SETTINGS};
use super::value::folded;

const PREFIX: &str = "KV_NODE_";
/// The largest configuration file, in bytes.
const MAX_BYTES: u64 = 1 << 20;

/// Where a value comes from. Later variants take precedence.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Origin {
    /// The default of the setting.
    Default,
    /// The configuration file.
    File(PathBuf),
    /// An environment variable, by name.
    Environment(String),
    /// A command-line flag.
    Flag(String),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Default => write!(f, "the default"),
            Origin::File(path) => write!(f, "the file {}", path.display()),
            Origin::Environment(name) => write!(f, "the environment, {name}"),
            Origin::Flag(flag) => write!(f, "the flag {flag}"),
        }
    }
}

/// A configuration, and where each of its values comes from.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Effective {
    /// The values.
    pub config: Config,
    origins: BTreeMap<&'static str, Origin>,
}

impl Effective {
    /// Merges the file, the environment and the flags, in this order, and checks the result. `environment` and
    /// `flags` are pairs of a name and a value; flags have the names of their settings.
    ///
    /// # Errors
    /// Returns the first problem that is found.
    pub fn load(
        path: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        flags: impl IntoIterator<Item = (String, String)>,
    ) -> Result<Self, ConfigError> {
        let mut effective = Self::default();
        if let Some(path) = path {
            effective.take_file(path)?;
        }
        for (variable, value) in environment {
            if let Some(name) = variable.strip_prefix(PREFIX) {
                let origin = Origin::Environment(variable.clone());
                effective.set(&name.to_ascii_lowercase(), &value, origin)?;
            }
        }
        for (name, value) in flags {
            let origin = Origin::Flag(flag(&name));
            effective.set(&name, &value, origin)?;
        }
        effective.tidy();
        effective.fit_batch_operations();
        effective.fit_to_round_trip();
        effective.fit_failover();
        effective.check()?;
        Ok(effective)
    }

    /// Returns where the value of a setting comes from.
    #[must_use]
    pub fn origin(&self, name: &str) -> Origin {
        self.origins.get(name).cloned().unwrap_or(Origin::Default)
    }

    /// Sets one value.
    ///
    /// # Errors
    /// There is no such setting, or the value cannot be parsed.
    pub fn set(&mut self, name: &str, value: &str, origin: Origin) -> Result<(), ConfigError> {
        let setting = SETTINGS.iter().find(|setting| setting.name == name);
        let (Some(setting), Some(set)) = (setting, self.config.set(name, value)) else {
            return Err(ConfigError::Unknown { name: name.to_owned(), hint: hint(name, &origin), origin });
        };
        match set {
            Ok(()) => {
                self.origins.insert(setting.name, origin);
                Ok(())
            }
            Err(right) => {
                let (name, value) = (name.to_owned(), value.to_owned());
                Err(ConfigError::Value { name, value, origin, right })
            }
        }
    }

    fn take_file(&mut self, path: &Path) -> Result<(), ConfigError> {
        for (name, value) in file(path)? {
            self.set(&name, &value, Origin::File(path.to_owned()))?;
        }
        Ok(())
    }
}

/// Reads the names and values in a YAML file. It must be a flat mapping, except that the addresses of peers may be a
/// mapping or a list themselves.
///
/// # Errors
/// The file cannot be read, or holds something else.
pub fn file(path: &Path) -> Result<Vec<(String, String)>, ConfigError> {
    let wrong = |problem: String| ConfigError::File { path: path.to_owned(), problem };
    let length = std::fs::metadata(path).map_err(|error| wrong(error.to_string()))?.len();
    if length > MAX_BYTES {
        return Err(wrong(format!("it has {length} bytes, the limit is {MAX_BYTES}")));
    }
    let contents = std::fs::read(path).map_err(|error| wrong(error.to_string()))?;
    let text = user_input::file_text(&contents).map_err(|error| wrong(error.to_string()))?;
    let pairs =
        match serde_yaml::from_str(&text).map_err(|error| wrong(user_input::explain_yaml(&text, error)))? {
            Yaml::Null => return Ok(Vec::new()),
            Yaml::Mapping(pairs) => pairs,
            _ => return Err(wrong("use lines of the form name: value".to_owned())),
        };
    let read = |(name, value): (Yaml, Yaml)| {
        let name = scalar(&name).ok_or_else(|| wrong("a name is not a string".to_owned()))?;
        let value = text_of(&value)
            .ok_or_else(|| wrong(format!("{name}: use a single value, or pairs as in {{1: a:7401}}")));
        Ok((name, value?))
    };
    pairs.into_iter().map(read).collect()
}

fn text_of(value: &Yaml) -> Option<String> {
    let pairs: Option<Vec<_>> = match value {
        Yaml::Mapping(pairs) => {
            pairs.iter().map(|(name, value)| Some(format!("{}={}", scalar(name)?, scalar(value)?))).collect()
        }
        Yaml::Sequence(pairs) => {
            pairs.iter().map(|pair| text_of(pair).filter(|pair| pair.contains('='))).collect()
        }
        _ => return scalar(value),
    };
    Some(pairs?.join(","))
}

fn scalar(value: &Yaml) -> Option<String> {
    match value {
        Yaml::Null => Some(String::new()),
        Yaml::Bool(value) => Some(value.to_string()),
        Yaml::Number(value) => Some(value.to_string()),
        Yaml::String(value) => Some(value.clone()),
        Yaml::Sequence(_) | Yaml::Mapping(_) | Yaml::Tagged(_) => None,
    }
}

/// Returns the flag of a setting.
pub(super) fn flag(name: &str) -> String {
    format!("--{}", name.replace('_', "-"))
}

/// Returns the environment variable of a setting.
pub(super) fn variable(name: &str) -> String {
    format!("{PREFIX}{}", name.to_ascii_uppercase())
}

fn hint(name: &str, origin: &Origin) -> String {
    if let Some(near) = SETTINGS.iter().find(|setting| folded(setting.name) == folded(name)) {
        return format!("; did you mean {}?", near.name);
    }
    if matches!(origin, Origin::Environment(_)) {
        if name == "config" {
            return "; name the file with --config".to_owned();
        }
        return format!(
            "; remove it. Kubernetes sets variables that begin with {PREFIX} for a Service named kv-node: \
             set enableServiceLinks to false"
        );
    }
    "; `kv-node config reference` lists all settings".to_owned()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use super::*;
    use crate::config::{Budget, MIN_MEMORY, Size};

    fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn load(
        file: impl AsRef<[u8]>,
        environment: &[(&str, &str)],
        flags: &[(&str, &str)],
    ) -> Result<Effective, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("config.yaml");
        fs::write(&path, file).unwrap();
        let loaded = Effective::load(Some(&path), pairs(environment), pairs(flags));
        loaded.map_err(|error| error.to_string())
    }

    #[test]
    fn sizes_that_were_chosen_for_1000_operations_stay_valid() {
        let load =
            |flags| Effective::load(None, [], pairs(flags)).map(|loaded| loaded.config.batch_operations);
        assert_eq!(load(&[]).unwrap(), 10_000);
        assert_eq!(load(&[("entry_bytes", "5MiB")]).unwrap(), 8_192);
        assert_eq!(load(&[("entry_bytes", "4221KiB")]).unwrap(), 1_000);
        assert!(load(&[("entry_bytes", "4220KiB")]).is_err());
        assert!(load(&[("entry_bytes", "5MiB"), ("batch_operations", "10000")]).is_err());
    }

    #[test]
    fn flags_win_over_the_environment_over_the_file_over_the_defaults() {
        let file = "heartbeat: 50ms\nretention: 2m\ndeadline: 1s\n";
        let environment = [("KV_NODE_RETENTION", "3m"), ("KV_NODE_DEADLINE", "2s"), ("HOME", "/")];
        let effective = load(file, &environment, &[("deadline", "3s")]).unwrap();
        let Config { heartbeat, retention, deadline, session_expiry, .. } = effective.config;
        assert_eq!(heartbeat, Duration::from_millis(50));
        assert_eq!(retention, Duration::from_secs(180));
        assert_eq!(deadline, Duration::from_secs(3));
        assert_eq!(session_expiry, Config::default().session_expiry);
        let origins =
            ["heartbeat", "retention", "deadline", "session_expiry"].map(|name| effective.origin(name));
        assert!(matches!(&origins[0], Origin::File(_)));
        assert_eq!(
            origins[1..],
            [
                Origin::Environment("KV_NODE_RETENTION".into()),
                Origin::Flag("--deadline".into()),
                Origin::Default,
            ]
        );
    }

    #[test]
    fn a_file_saved_by_windows_is_read() {
        let text = "\u{feff}# für Köln\r\nheartbeat: 50ms\r\npeer_addresses: 1=a:7401, 2=b:7401\r\n";
        let utf_16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for contents in [text.as_bytes(), &utf_16] {
            let config = load(contents, &[], &[]).unwrap().config;
            assert_eq!((config.heartbeat, config.peer_addresses.len()), (Duration::from_millis(50), 2));
        }
        let error = load(b"# f\xFCr K\xF6ln\r\nheartbeat: 50ms\r\n", &[], &[]).unwrap_err();
        assert!(error.contains("save the file as UTF-8"), "{error}");
    }

    #[test]
    fn values_are_read_as_people_type_them() {
        for (name, typed, meant) in [
            ("read_mode", "ReadIndex", "read_index"),
            ("log_format", "JSON\r", "json"),
            ("log_level", "Warning, raft=debug,\n", "warn,raft=debug"),
            ("log_level", "", "info"),
            ("log_bytes", "128 mib", "128MiB"),
            ("key_bytes", "512B", "512"),
            ("retention", "1h30m0s", "90m"),
            ("deadline", "1.5S", "1500ms"),
            ("memory_bytes", "\r", ""),
            ("client_advertise", "a:7400\n", "a:7400"),
            ("peer_address_template", "http://m{node}:7401/", "m{node}:7401"),
            ("peer_addresses", "1=http://a:1\r\n2 = b:1;\r\n", "1=a:1,2=b:1"),
        ] {
            let effective = load("", &[(&variable(name), typed)], &[]).unwrap();
            assert_eq!(effective.config.show(name).unwrap(), meant);
        }
    }

    #[test]
    fn unknown_settings_are_refused_by_name() {
        for (found, shown) in [
            (load("hearbeat: 1s", &[], &[]), "\"hearbeat\""),
            (load("", &[("KV_NODE_NONSENSE", "1")], &[]), "KV_NODE_NONSENSE"),
            (load("HeartBeat: 1s", &[], &[]), "did you mean heartbeat?"),
            (load("heartbeat: [1]", &[], &[]), "heartbeat: use"),
            (load("peer_addresses:\n\t1: a:1", &[], &[]), "line 2 is indented with a tab"),
            (load("```yaml\nheartbeat: 1s\n```", &[], &[]), "line 1 is a fence"),
            (load("- heartbeat", &[], &[]), "name: value"),
            (load("heartbeat: 1s\nheartbeat: 2s", &[], &[]), "duplicate"),
        ] {
            let error = found.unwrap_err();
            assert!(error.contains(shown), "{error}");
        }
    }

    #[test]
    fn an_error_names_the_setting_its_value_and_the_fix() {
        for (file, shown) in [
            ("election_timeout: 0s", "election_timeout is zero"),
            ("heartbeat: 900ms", "heartbeat (900ms) must be at most half of election_timeout"),
            ("heartbeat: fast", "heartbeat is \"fast\""),
            ("memory_bytes: 1MiB", "at least 192MiB"),
            ("split_bytes: 512", "at least 1MiB"),
            ("transfers: 0", "transfers is \"0\""),
            ("replace_after: 0s", "outlast a restart"),
            ("merge_after: 0s", "--merges off"),
            ("retention: 1s", "at least 1m"),
            ("message_bytes: 1MiB", "entry_bytes and 1MiB"),
            ("entry_bytes: 16MiB\nmessage_bytes: 32MiB", "entry_bytes is \"16MiB\""),
            ("append_bytes: 16MiB\nwindow_bytes: 64MiB", "append_bytes is \"16MiB\""),
            ("value_bytes: 8MiB", "request_bytes is \"4MiB\""),
            ("page_keys: 0", "page_keys is \"0\""),
            ("peer_listen: 0.0.0.0:7401", "peer_advertise is \"\""),
            ("client_listen: 127.0.0.1:7401", "peer_listen is \"127.0.0.1:7401\""),
            ("peer_address_template: kv:7401", "{node}"),
            ("client_advertise: http://a", "host:port"),
            ("log_level: 'a=b=c'", "log_level is"),
            ("peer_advertise: https://a:1", "without https://"),
            ("peer_advertise: a,b:1", "host:port"),
            ("data_dir: ~/kv", "only a shell expands ~"),
            ("data_dir: \"kv\\r\"", "line break"),
            ("client_listen: 192.0.2.1:7400", "allow_insecure"),
            ("peer_listen: '[::]:7401'\npeer_advertise: a:1", "allow_insecure"),
            ("etcd_listen: 192.0.2.1:2379\ntls_cert_file: a\ntls_key_file: a", "allow_insecure"),
            ("allow_insecure: maybe", "true or false"),
            ("tls_cert_file: a", "tls_key_file is \"\""),
            ("tls_key_file: a", "tls_cert_file is \"\""),
            ("tls_mode: required", "tls_cert_file is \"\""),
        ] {
            let error = load(file, &[], &[]).unwrap_err();
            assert!(error.contains(shown), "{file}: {error}");
        }
    }

    #[test]
    fn peer_addresses_can_be_a_map_or_a_list_in_the_file() {
        for pairs in ["\n  1: a:7401\n  2: b:7401", "[1=a:7401, 2=b:7401,]", "\n- 1: a:7401\n- 2: b:7401"] {
            let effective = load(format!("peer_addresses: {pairs}\n"), &[], &[]).unwrap();
            assert_eq!(effective.config.show("peer_addresses").unwrap(), "1=a:7401,2=b:7401");
        }
    }

    #[test]
    fn the_printed_configuration_can_be_loaded_again() {
        let effective = load("log_bytes: 48MiB\npeer_addresses: {1: 'a:1'}", &[], &[]).unwrap();
        let again = load(effective.to_string(), &[], &[]).unwrap();
        assert_eq!(again.config, effective.config);
        assert_eq!(again.config.log_bytes, Size(48 << 20));
    }

    #[test]
    fn setting_the_election_timeout_turns_early_failover_off() {
        let files =
            ["", "round_trip: 150ms", "election_timeout: 1s", "election_timeout: 1s\nfailover: Early"];
        let failovers = files.map(|file| load(file, &[], &[]).unwrap().config.show("failover").unwrap());
        assert_eq!(failovers, ["early", "early", "timeout", "early"]);
    }

    #[test]
    fn the_round_trip_raises_only_the_timeouts_that_are_not_set() {
        let millis = |flags: &[(&str, &str)]| {
            let config = Effective::load(None, Vec::new(), pairs(flags)).unwrap().config;
            let core = config.core(&Budget::of(&config, MIN_MEMORY, 0));
            [core.heartbeat, core.election_timeout, core.promise, config.write_wait].map(|of| of.as_millis())
        };
        assert_eq!(millis(&[("round_trip", "150ms")]), [150, 1_500, 1_500, 1_800]);
        assert_eq!(millis(&[("round_trip", "2ms")]), millis(&[]));
        assert_eq!(
            millis(&[("round_trip", "150ms"), ("election_timeout", "1s")]),
            [150, 1_000, 1_000, 1_800]
        );
        let refused = Effective::load(None, Vec::new(), pairs(&[("round_trip", "150s")])).unwrap_err();
        assert!(refused.to_string().contains("at most 400ms"), "{refused}");
    }
}

//! The settings file: defaults for the flags that also have an environment variable.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::{Arg, Command, ValueHint};
use serde_yaml::{Mapping, Value};

use crate::failure::Failure;

/// Names another file.
const VARIABLE: &str = "KVCTL_CONFIG";

/// Returns `command` with the defaults from the settings file, if there is one.
pub fn apply(command: Command) -> Result<Command, Failure> {
    let named = env::var_os(VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
    let Some(path) = named.clone().or_else(usual) else { return Ok(command) };
    match std::fs::read(&path) {
        Ok(content) => with_defaults(command, &path, &content),
        // Nobody has asked for this file, and some users have no readable home folder.
        Err(error)
            if named.is_none()
                && matches!(
                    error.kind(),
                    ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::PermissionDenied
                ) =>
        {
            Ok(command)
        }
        Err(error) => Err(Failure::local(path.display(), error)),
    }
}

/// Returns where the file is if nothing else is set.
fn usual() -> Option<PathBuf> {
    let folder = |name: &str| env::var_os(name).filter(|folder| !folder.is_empty()).map(PathBuf::from);
    let config = folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")))?;
    Some(config.join("kvctl/config.yaml"))
}

fn with_defaults(command: Command, path: &Path, content: &[u8]) -> Result<Command, Failure> {
    let wrong = |problem: String| Failure::Usage(format!("{}: {problem}", path.display()));
    let content = user_input::file_text(content).map_err(|error| wrong(error.to_string()))?;
    let mut settings = BTreeMap::new();
    let pairs = match serde_yaml::from_str(&content)
        .map_err(|error| wrong(user_input::explain_yaml(&content, error)))?
    {
        Value::Null => Mapping::new(),
        Value::Mapping(pairs) => pairs,
        _ => return Err(wrong("use lines of the form name: value".to_owned())),
    };
    for (name, value) in pairs {
        let name = text(&name).unwrap_or_default().to_lowercase().replace('-', "_");
        let value = text(&value).filter(|value| !value.trim().is_empty());
        let value = value.ok_or_else(|| wrong(format!("{name} must be a single value or a list")))?;
        if settings.insert(name.clone(), value).is_some() {
            return Err(wrong(format!("{name} is set twice")));
        }
    }
    let folder = path.parent().unwrap_or(Path::new(""));
    let take = |argument: Arg| {
        let Some(value) = name(&argument).and_then(|name| settings.get(&name)) else { return argument };
        let is_relative = argument.get_value_hint() == ValueHint::FilePath && !value.starts_with("~/");
        argument.default_value(if is_relative {
            folder.join(value).into_os_string()
        } else {
            OsString::from(value)
        })
    };
    let of = |subcommand| command.find_subcommand(subcommand).into_iter().flat_map(Command::get_arguments);
    let mut known: Vec<String> = command.get_arguments().chain(of("admin")).filter_map(name).collect();
    known.extend(Vec::from_iter(of("backup").filter_map(name).filter(|name| !known.contains(name))));
    if let Some(unknown) = settings.keys().find(|setting| !known.contains(setting)) {
        return Err(wrong(format!("there is no setting {unknown:?}; there are {}", known.join(", "))));
    }
    let within = |subcommand: Command| subcommand.mut_args(take);
    let administering = ["admin", "access", "ranges", "backup", "restore", "recover", "status"].into_iter();
    Ok(administering.fold(command.mut_args(take), |command, name| command.mut_subcommand(name, within)))
}

/// Returns the name of the setting for an argument: that of its environment variable, without the prefix.
fn name(argument: &Arg) -> Option<String> {
    Some(argument.get_env()?.to_str()?.strip_prefix("KVCTL_")?.to_lowercase())
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(value) => Some(value.to_string()),
        Value::Number(number) => Some(number.to_string()),
        Value::Sequence(items) => {
            let items = items.iter().filter(|item| !item.is_null());
            Some(items.map(text).collect::<Option<Vec<_>>>()?.join(","))
        }
        Value::Null | Value::Mapping(_) | Value::Tagged(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, FromArgMatches};

    use super::*;
    use crate::args::Args;
    use crate::connection::Connection;

    fn read(content: &str) -> Result<Connection, String> {
        let command = with_defaults(Args::command(), Path::new("/etc/kvctl.yaml"), content.as_bytes());
        let matches =
            command.map_err(|failure| failure.to_string())?.try_get_matches_from(["kvctl", "status"]);
        let mut args = Args::from_arg_matches(&matches.map_err(|error| error.to_string())?).unwrap();
        args.read_endpoints().unwrap();
        Ok(args.connection)
    }

    #[test]
    fn a_file_is_read_as_people_write_it() {
        read("---\n# endpoints: a:1\n").unwrap();
        let file = "endpoints:\n- a:1\n-\n- b:1,\ntls: Yes\ntls_ca_file: ~/ca.crt\ntoken_file: token\n";
        let Connection { endpoints, tls, .. } = read(file).unwrap();
        assert_eq!((endpoints, tls.on), (vec!["a:1".to_owned(), "b:1".to_owned()], true));
        assert_eq!(tls.ca_file, Some(env::home_dir().unwrap().join("ca.crt")));
        assert_eq!(tls.token_file, Some("/etc/token".into()));
    }

    #[test]
    fn mistakes_are_refused_with_their_cause() {
        for (file, cause) in [
            ("endpoints: a:1\nendpoints: b:1", "duplicate"),
            ("tls-name: a\ntls_name: b", "set twice"),
            ("endpoints=a:1", "name: value"),
            ("tls_ca_file: ''", "single value"),
            ("tls: on\ntimeout:\u{a0}5s\n", "line 2 has a no-break space"),
            ("timeout: 5", "followed by ms"),
        ] {
            let refusal = read(file).unwrap_err();
            assert!(refusal.contains(cause), "{file}: {refusal}");
        }
    }
}

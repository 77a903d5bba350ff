//! The settings file: defaults for the flags that also have an environment variable.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::{Arg, Command, ValueHint};
use serde_yaml::Value;

use crate::failure::Failure;

/// Names another file.
const VARIABLE: &str = "KVCTL_CONFIG";

/// Returns `command` with the defaults from the settings file, if there is one.
pub fn apply(command: Command) -> Result<Command, Failure> {
    let named = env::var_os(VARIABLE).map(PathBuf::from);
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
    let content = charset::decode(content).map_err(|error| wrong(error.to_string()))?;
    let mut settings = BTreeMap::new();
    for (name, value) in
        serde_yaml::from_str::<BTreeMap<String, Value>>(&content).map_err(|error| wrong(error.to_string()))?
    {
        let value = text(&value).ok_or_else(|| wrong(format!("{name} must be a single value or a list")))?;
        settings.insert(name.to_lowercase().replace('-', "_"), value);
    }
    let folder = path.parent().unwrap_or(Path::new(""));
    let take = |argument: Arg| {
        let Some(value) = name(&argument).and_then(|name| settings.get(&name)) else { return argument };
        let is_path = argument.get_value_hint() == ValueHint::FilePath;
        argument.default_value(if is_path {
            folder.join(value).into_os_string()
        } else {
            OsString::from(value)
        })
    };
    let admin = command.find_subcommand("admin").into_iter().flat_map(Command::get_arguments);
    let known: Vec<String> = command.get_arguments().chain(admin).filter_map(name).collect();
    if let Some(unknown) = settings.keys().find(|setting| !known.contains(setting)) {
        return Err(wrong(format!("there is no setting {unknown:?}; there are {}", known.join(", "))));
    }
    let within = |subcommand: Command| subcommand.mut_args(take);
    Ok(command
        .mut_args(take)
        .mut_subcommand("admin", within)
        .mut_subcommand("access", within)
        .mut_subcommand("ranges", within))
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
        Value::Sequence(items) => Some(items.iter().map(text).collect::<Option<Vec<_>>>()?.join(",")),
        Value::Null | Value::Mapping(_) | Value::Tagged(_) => None,
    }
}

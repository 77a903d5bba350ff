//! Generates the list of all settings in `docs/reference/configuration.md`.

use std::fmt::Write;

use super::layers::variable;
use super::settings::{Config, SETTINGS, Setting};

const INTRODUCTION: &str = "\
Each setting is followed by its format and its default. A time is a number with `ms`, `s`, `m` or `h`, as in `1.5s` or
`1h30m`. A size is a whole number of bytes, or of `KiB`, `MiB` or `GiB`.

";

/// Returns the list in Markdown.
#[must_use]
pub fn reference() -> String {
    let config = Config::default();
    let mut list = String::from(INTRODUCTION);
    for Setting { name, about, kind } in SETTINGS {
        let default = config.show(name).filter(|value| !value.is_empty());
        let default = default.map(|value| format!(", `{value}`")).unwrap_or_default();
        // Writing to a string does not fail.
        let _ = writeln!(list, "- `{name}` ({kind}{default}): {}", about.trim());
    }
    list
}

/// Prints one line for each setting: its value, and where it comes from.
impl std::fmt::Display for super::Effective {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for setting in SETTINGS {
            let value = self.config.show(setting.name).unwrap_or_default();
            // Quoted as in JSON, which is also valid YAML, so that the output is a configuration file.
            let value = serde_json::Value::from(value);
            writeln!(f, "{}: {value} # from {}", setting.name, self.origin(setting.name))?;
        }
        let example = SETTINGS.first().map_or("", |setting| setting.name);
        writeln!(
            f,
            "# Any of these can also be set by a flag, or by a variable such as {}.",
            variable(example)
        )
    }
}

//! The settings that the sessions of a database start with.

use sql_catalog::{DEFAULT_DATABASE, Database};
use sql_types::{Error, Result};

use super::{MODES, Settings};

/// Where the built-in defaults of all other databases differ from those of the default database, which the definitions
/// have. These are PostgreSQL's values, and the default database keeps what programs have come to rely on.
const OTHER_DATABASES: &[(&str, &str)] =
    &[("kv.minimum_isolation", "read committed"), ("statement_timeout", "0")];

/// Returns the names and values that replace the defaults of the definitions, in the order in which they apply.
pub(super) fn defaults(database: &Database) -> impl Iterator<Item = (&str, &str)> {
    let built_in = if database.id == DEFAULT_DATABASE { &[] } else { OTHER_DATABASES };
    built_in
        .iter()
        .copied()
        .chain(database.settings.iter().map(|(name, value)| (name.as_str(), value.as_str())))
}

impl Settings {
    /// Returns a name and a value as a database stores them, if a session could start with them.
    pub fn for_database(&self, name: &str, value: Option<&str>) -> Result<(String, String)> {
        let mut trial = self.clone();
        let value = trial.set(name, value, false)?;
        let name = trial.get(name)?.0;
        if ["role", "session_authorization"].contains(&&*name) || MODES.iter().any(|(mode, _)| *mode == name)
        {
            return Err(Error::unsupported(format!("setting {name} for a database")));
        }
        Ok((name, value))
    }
}

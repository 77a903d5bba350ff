//! The settings of a session. Like rows, they return to their earlier values when a transaction is rolled back.

mod databases;
mod definitions;
mod kind;

use std::sync::Arc;
use std::time::Duration;

use imbl::OrdMap;
use sql_catalog::{Database, SearchPath};
use sql_functions::Setting;
use sql_txn::{Isolation, Rules};
use sql_types::datetime::{self, TimeZone};
use sql_types::{Budget, Error, Reservation, Result, Severity, bail, error};

use self::definitions::{DEFINITIONS, REPORTED, TIMEOUT};
use self::kind::Kind;
pub(crate) use self::kind::{boolean, switch};
use crate::Login;

/// The settings that last for one transaction, each with the one that gives its first value.
const MODES: [(&str, &str); 3] = [
    ("transaction_isolation", "default_transaction_isolation"),
    ("transaction_read_only", "default_transaction_read_only"),
    ("transaction_deferrable", "default_transaction_deferrable"),
];
/// The length of the longest list of schemas, in bytes.
const PATH_BYTES: usize = 16 << 10;

struct Text {
    text: String,
    _memory: Reservation,
}

/// The values of all settings at one time.
#[derive(Clone)]
pub(crate) struct Values {
    /// Those that were set, by the name of the definition, or else in lower case.
    texts: OrdMap<Arc<str>, Arc<Text>>,
    pub time_zone: TimeZone,
    /// It lacks the temporary schema.
    pub search_path: Arc<SearchPath>,
    /// What `SET ROLE` has chosen.
    pub role: Option<Arc<str>>,
    pub extra_float_digits: i32,
    pub has_iso_intervals: bool,
    pub is_read_only: bool,
    pub rules: Rules,
    /// Whether the floor of the database has raised the level in `rules`.
    pub is_level_raised: bool,
    pub statement_timeout: Option<Duration>,
    /// Whether that is as the default database has it.
    pub has_default_timeout: bool,
    pub idle_timeout: Option<Duration>,
    pub idle_in_transaction_timeout: Option<Duration>,
}

impl Values {
    fn get(&self, name: &str) -> Option<&str> {
        if let Some(value) = self.texts.get(name) {
            return Some(&value.text);
        }
        match MODES.iter().find(|(mode, _)| *mode == name) {
            Some((_, default)) => self.get(default),
            None => definitions::find(name).map(|definition| definition.default),
        }
    }

    /// Sets a value that has been normalized.
    fn put(&mut self, name: &str, value: Arc<Text>) -> Result<()> {
        let text = value.text.as_str();
        let timeout = || TIMEOUT.number(text).filter(|ms| *ms > 0).map(|ms| Duration::from_millis(ms as u64));
        match name {
            "TimeZone" => self.time_zone = datetime::time_zone(text)?.0,
            "extra_float_digits" => self.extra_float_digits = text.parse().map_err(Error::internal)?,
            "IntervalStyle" if matches!(text, "postgres" | "iso_8601") => {
                self.has_iso_intervals = text == "iso_8601"
            }
            "IntervalStyle" => return Err(Error::unsupported(format!("setting {name} to \"{text}\""))),
            "statement_timeout" => {
                self.statement_timeout = timeout();
                self.has_default_timeout =
                    definitions::find(name).is_some_and(|definition| definition.default == text);
            }
            "lock_timeout" => self.rules.timeouts.lock = timeout(),
            "deadlock_timeout" => self.rules.timeouts.deadlock = timeout().unwrap_or_default(),
            "idle_session_timeout" => self.idle_timeout = timeout(),
            "idle_in_transaction_session_timeout" => self.idle_in_transaction_timeout = timeout(),
            "search_path" if text.len() > PATH_BYTES => {
                bail!(PROGRAM_LIMIT_EXCEEDED, "search_path is longer than {PATH_BYTES} bytes");
            }
            "role" => self.role = (text != "none").then(|| text.into()),
            _ => {}
        }
        self.texts.insert(name.into(), value);
        if matches!(name, "search_path" | "role") {
            let user = self.role.as_deref().or(self.get("session_authorization")).unwrap_or_default();
            let names = self.get("search_path").and_then(kind::identifiers).unwrap_or_default().into_iter();
            let schemas = names.map(|name| if name == "$user" { user.to_owned() } else { name }).collect();
            self.search_path = Arc::new(SearchPath { schemas, temporary: None });
        }
        self.is_read_only = self.get("transaction_read_only") == Some("on");
        if name.ends_with("isolation") {
            let [asked, floor] =
                ["transaction_isolation", "kv.minimum_isolation"].map(|name| match self.get(name) {
                    Some("serializable") => Isolation::Serializable,
                    Some("repeatable read") => Isolation::RepeatableRead,
                    _ => Isolation::ReadCommitted,
                });
            (self.rules.isolation, self.is_level_raised) = (asked.max(floor), asked < floor);
            self.rules.has_weak_neighbours = floor < Isolation::Serializable;
        }
        Ok(())
    }

    /// Returns the settings that clients are told about, unless they have the same value in `known`.
    pub fn news<'a>(&'a self, known: Option<&'a Self>) -> impl Iterator<Item = (&'static str, &'a str)> {
        let values = REPORTED.into_iter().filter_map(|name| Some((name, self.get(name)?)));
        values.filter(move |(name, value)| known.and_then(|known| known.get(name)) != Some(value))
    }

    /// Returns whether the client wants messages of this kind.
    pub fn shows(&self, severity: Severity) -> bool {
        match self.get("client_min_messages") {
            Some("error") => severity == Severity::Error,
            Some("warning") => severity != Severity::Notice,
            _ => true,
        }
    }
}

/// What a rollback returns to.
#[derive(Clone)]
pub(crate) struct Saved {
    current: Arc<Values>,
    lasting: Arc<Values>,
}

/// The settings of a session. Clones are cheap.
#[derive(Clone)]
pub(crate) struct Settings {
    pub current: Arc<Values>,
    /// What remains after a commit: all but `SET LOCAL`.
    lasting: Arc<Values>,
    /// The values at the start of the transaction.
    committed: Arc<Values>,
    /// What `RESET` returns to. A custom setting that was ever set is empty here.
    initial: Arc<Values>,
    budget: Budget,
}

impl Settings {
    pub fn new(login: &Login, database: &Database, connections: usize, budget: &Budget) -> Result<Self> {
        let mut values = Values {
            texts: OrdMap::new(),
            time_zone: TimeZone::UTC,
            search_path: Arc::default(),
            role: None,
            extra_float_digits: 1,
            has_iso_intervals: false,
            is_read_only: false,
            rules: Rules::default(),
            is_level_raised: true,
            statement_timeout: None,
            has_default_timeout: true,
            idle_timeout: None,
            idle_in_transaction_timeout: None,
        };
        values.put("session_authorization", counted("", login.user.clone(), budget)?)?;
        for (name, is_on) in [("is_superuser", login.is_superuser), ("ssl", login.is_encrypted)] {
            values.put(name, counted("", switch(is_on).to_owned(), budget)?)?;
        }
        values.put("max_connections", counted("", connections.to_string(), budget)?)?;
        for name in ["search_path", "statement_timeout"] {
            values.put(name, counted(name, values.get(name).unwrap_or_default().to_owned(), budget)?)?;
        }
        let values = Arc::new(values);
        let [current, lasting, committed, initial] = [(); 4].map(|()| values.clone());
        let mut settings = Self { current, lasting, committed, initial, budget: budget.clone() };
        for (name, value) in databases::defaults(database) {
            settings.set(name, Some(value), false)?;
        }
        for (name, value) in &login.settings {
            settings.set(name, Some(value), false)?;
        }
        settings.commit();
        settings.initial = settings.current.clone();
        Ok(settings)
    }

    /// Returns the name of a setting as `SHOW` spells it, and its value.
    pub fn get(&self, name: &str) -> Result<(String, &str)> {
        let key =
            definitions::find(name).map_or_else(|| name.to_ascii_lowercase(), |found| found.name.to_owned());
        let value = self
            .current
            .get(&key)
            .or_else(|| self.initial.get(&key))
            .ok_or_else(|| sql_system::missing_setting(name))?;
        Ok((key, value))
    }

    /// Changes a setting, or resets it, and returns the new value.
    pub fn set(&mut self, name: &str, value: Option<&str>, is_local: bool) -> Result<String> {
        let (name, text) = self.check(name, value)?;
        if self.initial.get(&name).is_none() {
            Arc::make_mut(&mut self.initial).put(&name, counted(&name, String::new(), &self.budget)?)?;
        }
        if let Some((mode, _)) = MODES.iter().find(|(_, default)| *default == name) {
            // The present transaction keeps its mode.
            let kept = counted(mode, self.get(mode)?.1.to_owned(), &self.budget)?;
            Arc::make_mut(&mut self.current).put(mode, kept)?;
        }
        if name == "session_authorization" {
            self.set("role", None, is_local)?;
        }
        let value = counted(&name, text.clone(), &self.budget)?;
        Arc::make_mut(&mut self.current).put(&name, value.clone())?;
        if !is_local && !MODES.iter().any(|(mode, _)| *mode == name) {
            Arc::make_mut(&mut self.lasting).put(&name, value)?;
        }
        Ok(text)
    }

    /// Returns the name and the value as they are stored.
    fn check(&self, name: &str, value: Option<&str>) -> Result<(String, String)> {
        let Some(definition) = definitions::find(name) else {
            let name = custom_name(name)?;
            let text = value.or_else(|| self.initial.get(&name)).unwrap_or_default().to_owned();
            return Ok((name, text));
        };
        let name = definition.name;
        if value.is_none() && MODES.iter().any(|(mode, _)| *mode == name) {
            bail!(FEATURE_NOT_SUPPORTED, "parameter \"{name}\" cannot be reset");
        }
        let initial = self.initial.get(name).unwrap_or_default();
        let text = definition.kind.normalize(name, value.unwrap_or(initial))?;
        if definition.is_pinned && text != initial {
            return Err(Error::unsupported(format!("setting {name} to \"{text}\""))
                .with_hint(format!("Only \"{initial}\" is supported.")));
        }
        Ok((name.to_owned(), text))
    }

    /// Refuses to change a mode of a transaction that has run a query or has a savepoint, unless to read only.
    pub fn check_late_change(&self, name: &str, value: Option<&str>) -> Result<()> {
        let (name, text) = self.check(name, value)?;
        let is_same = self.current.get(&name) == Some(&text);
        let message = match name.as_str() {
            "transaction_isolation" if !is_same => "SET TRANSACTION ISOLATION LEVEL must be called",
            "kv.minimum_isolation" if !is_same => "kv.minimum_isolation must be set",
            "transaction_read_only" if !is_same && text == "off" => "transaction read-write mode must be set",
            "transaction_deferrable" => "SET TRANSACTION [NOT] DEFERRABLE must be called",
            _ => return Ok(()),
        };
        bail!(ACTIVE_SQL_TRANSACTION, "{message} before any query")
    }

    /// Resets all settings but the role, and the modes of the transaction.
    pub fn reset_all(&mut self) -> Result<()> {
        let (modes, floor) = (self.modes(), self.get("kv.minimum_isolation")?.1.to_owned());
        for values in [&mut self.current, &mut self.lasting] {
            if let Some(role) = std::mem::replace(values, self.initial.clone()).texts.get("role") {
                Arc::make_mut(values).put("role", role.clone())?;
            }
        }
        self.set("kv.minimum_isolation", Some(&floor), true)?;
        self.set_modes(&modes)
    }

    /// Returns the values of [`MODES`].
    pub fn modes(&self) -> [String; 3] {
        MODES.map(|(mode, _)| self.current.get(mode).unwrap_or_default().to_owned())
    }

    pub fn set_modes(&mut self, modes: &[String; 3]) -> Result<()> {
        MODES.iter().zip(modes).try_for_each(|((mode, _), value)| self.set(mode, Some(value), true).map(drop))
    }

    pub fn save(&self) -> Saved {
        Saved { current: self.current.clone(), lasting: self.lasting.clone() }
    }

    pub fn restore(&mut self, saved: Saved) {
        Saved { current: self.current, lasting: self.lasting } = saved;
    }

    /// Keeps the changes since a savepoint, except that a transaction is only read-only up to the end of that.
    pub fn release(&mut self, saved: &Saved) -> Result<()> {
        if self.current.is_read_only && !saved.current.is_read_only {
            self.set("transaction_read_only", Some("off"), true)?;
        }
        Ok(())
    }

    pub fn commit(&mut self) {
        (self.current, self.committed) = (self.lasting.clone(), self.lasting.clone());
    }

    pub fn roll_back(&mut self) {
        (self.current, self.lasting) = (self.committed.clone(), self.committed.clone());
    }

    /// Returns the values after a rollback, to a savepoint or to the start.
    pub fn rolled_back<'a>(&'a self, savepoint: Option<&'a Saved>) -> &'a Arc<Values> {
        savepoint.map_or(&self.committed, |saved| &saved.current)
    }

    /// Returns the built-in settings in the order of their names, each also with its value as `SHOW` spells it.
    pub fn list(&self) -> Vec<(Setting, String)> {
        let mut list = Vec::from_iter(DEFINITIONS.iter().map(|definition| {
            let (name, kind) = (definition.name, definition.kind);
            let plain =
                |text: &str| kind.number(text).map_or_else(|| text.to_owned(), |number| number.to_string());
            let [shown, default] =
                [&self.current, &self.initial].map(|values| values.get(name).unwrap_or_default());
            let unit = if let Kind::Integer { unit, .. } = kind { unit.map(kind::Unit::name) } else { None };
            (
                Setting { name: name.to_owned(), value: plain(shown), unit, default: plain(default) },
                shown.to_owned(),
            )
        }));
        list.sort_by_cached_key(|(setting, _)| setting.name.to_ascii_lowercase());
        list
    }
}

fn counted(name: &str, text: String, budget: &Budget) -> Result<Arc<Text>> {
    /// Roughly the size of an entry of the map, in bytes.
    const ENTRY_BYTES: usize = 256;
    let memory = crate::reserve(budget, ENTRY_BYTES + name.len() + text.len())?;
    Ok(Arc::new(Text { text, _memory: memory }))
}

/// Checks the name of a setting that an application makes up, and returns it in lower case.
fn custom_name(name: &str) -> Result<String> {
    let is_letter = |letter: char| letter == '_' || letter.is_ascii_alphabetic() || !letter.is_ascii();
    let is_identifier = |part: &str| {
        part.starts_with(is_letter)
            && part.chars().all(|next| is_letter(next) || matches!(next, '$' | '0'..='9'))
    };
    if !name.contains('.') {
        return Err(sql_system::missing_setting(name));
    }
    if !name.split('.').all(is_identifier) {
        return Err(error!(INVALID_NAME, "invalid configuration parameter name \"{name}\"").with_detail(
            "Custom parameter names must be two or more simple identifiers separated by dots.",
        ));
    }
    Ok(name.to_ascii_lowercase())
}

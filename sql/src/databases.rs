//! Creates the databases that a file lists, each with its owner. Nothing is dropped when a line goes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sql_catalog::{Database as Descriptor, Object, Role, SUPERUSER_NAME, keys};
use sql_txn::{Database, Transaction};
use sql_types::{Budget, Result, bail};

use crate::failure::Failure;
use crate::file_passwords::{self, Change};

/// The longest name, in bytes.
const NAME_BYTES: usize = 63;

/// A line of the file.
#[derive(Clone, PartialEq, Debug)]
struct Entry {
    database: String,
    owner: String,
    password: String,
}

pub struct Databases {
    file: PathBuf,
    /// The lines that this gateway has dealt with.
    seen: Vec<Entry>,
}

impl Databases {
    pub fn new(file: &Path) -> Result<Self, Failure> {
        read(file).map_err(|error| Failure::Databases(file.to_owned(), error))?;
        Ok(Self { file: file.to_owned(), seen: Vec::new() })
    }

    /// Applies the lines that have changed. A failure is logged, and the next call tries again.
    pub async fn update(&mut self, database: &Database, budget: &Budget) {
        let entries = match read(&self.file) {
            Ok(entries) => entries,
            Err(error) => return tracing::warn!("{}", Failure::Databases(self.file.clone(), error)),
        };
        let before = std::mem::take(&mut self.seen);
        for entry in entries {
            let seen =
                before.iter().find(|seen| (&seen.database, &seen.owner) == (&entry.database, &entry.owner));
            if seen != Some(&entry)
                && let Err(error) =
                    file_passwords::commit(database, budget, &Line { entry: &entry, seen }).await
            {
                tracing::warn!(
                    "cannot create the database {} with its owner: {}",
                    entry.database,
                    error.message
                );
                self.seen.extend(seen.cloned());
            } else {
                self.seen.push(entry);
            }
        }
    }
}

/// A line, and what this gateway has last found in its place.
struct Line<'a> {
    entry: &'a Entry,
    seen: Option<&'a Entry>,
}

impl Change for Line<'_> {
    /// What is missing is always created. What exists is changed only by a password that is new.
    async fn apply(&self, transaction: &mut Transaction) -> Result<()> {
        let Entry { database, owner, password } = self.entry;
        let (key, seen) =
            (keys::owner_passwords(database, owner), self.seen.map(|seen| seen.password.as_str()));
        let verifier = file_passwords::take_if_new(key, password, seen, transaction).await?;
        let is_new = verifier.is_some();
        let role = match transaction.catalog().role_named(owner).map(|role| Role::clone(role)) {
            // Whoever has the password of one database must not get all others with it.
            Some(role) if role.is_superuser => {
                bail!(DUPLICATE_OBJECT, "the role {owner} is a superuser: choose another owner")
            }
            Some(role) => role,
            None => Role { id: transaction.new_ids(1).await?, name: owner.clone(), ..Role::default() },
        };
        let owner = role.id;
        if is_new || transaction.catalog().role(owner).is_err() {
            let verifier = verifier.or_else(|| Some(file_passwords::new_verifier(password)));
            transaction.put_object(Object::Role(Arc::new(Role { can_login: true, verifier, ..role })))?;
        }
        let descriptor = match transaction.catalog().database_named(database) {
            Ok(found) if !is_new || found.access.owner == owner => return Ok(()),
            Ok(found) => {
                Descriptor { access: found.access.clone().given_to(owner), ..Descriptor::clone(found) }
            }
            Err(_) => Descriptor::new(transaction.new_ids(1).await?, database, owner),
        };
        transaction.put_object(Object::Database(Arc::new(descriptor)))
    }
}

fn read(file: &Path) -> io::Result<Vec<Entry>> {
    parse(&user_input::file_text(&std::fs::read(file)?).map_err(io::Error::other)?).map_err(io::Error::other)
}

/// Errors name only the number of a line, because it has a password.
fn parse(text: &str) -> Result<Vec<Entry>, String> {
    let mut entries = Vec::<Entry>::new();
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let [database, owner, password] = Vec::from_iter(line.splitn(3, ' '))[..] else {
            return Err(format!(
                "line {number} must have a database, its owner and a password, with a space between them"
            ));
        };
        let is_name = |name: &str| (1..=NAME_BYTES).contains(&name.len());
        let flaws = [
            (!is_name(database) || !is_name(owner), "a name must have from 1 to 63 bytes"),
            (password.is_empty(), "the password is empty"),
            (line.contains('\0'), "clients cannot send a zero byte"),
            (
                [SUPERUSER_NAME, "public", "none"].contains(&owner) || owner.starts_with("pg_"),
                "the name of the owner is reserved",
            ),
            (entries.iter().any(|it| it.database == database), "an earlier line has the same database"),
            (
                entries.iter().any(|it| it.owner == owner && it.password != password),
                "an earlier line gives the owner another password",
            ),
        ];
        if let Some((_, flaw)) = flaws.into_iter().find(|(is_present, _)| *is_present) {
            return Err(format!("in line {number}, {flaw}"));
        }
        entries.push(Entry { database: database.into(), owner: owner.into(), password: password.into() });
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_the_rest_of_its_line() {
        let entries = parse("shop app two words\r\n\nblog app two words\n").unwrap();
        assert_eq!(
            entries[1],
            Entry { database: "blog".into(), owner: "app".into(), password: "two words".into() }
        );
    }

    #[test]
    fn flawed_lines_are_refused_without_their_passwords() {
        for text in [
            "a secret",
            "a  secret",
            "a b ",
            "a postgres secret",
            "a b secret\na c secret",
            "a b secret\nc b other",
        ] {
            assert!(!parse(text).unwrap_err().contains("secret"), "{text}");
        }
    }
}

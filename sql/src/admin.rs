//! Gives the first superuser the password in a file.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sql_catalog::{Object, Role, keys};
use sql_txn::{Database, Transaction};
use sql_types::{Budget, Error, Result, SqlState, bail};

use crate::failure::Failure;
use crate::file_passwords::{self, Change, fits};

const NAME: &str = "admin";

pub struct Admin {
    file: PathBuf,
    /// The content of the file that this gateway has dealt with last.
    seen: Option<String>,
}

impl Admin {
    pub fn new(file: &Path) -> Result<Self, Failure> {
        read(file).map_err(|error| Failure::Password(file.to_owned(), error))?;
        Ok(Self { file: file.to_owned(), seen: None })
    }

    /// Applies the file if it has changed. A failure is logged, and the next call tries again.
    pub async fn update(&mut self, database: &Database, budget: &Budget) {
        if let Err(error) = self.try_update(database, budget).await {
            tracing::warn!("cannot set the password of {NAME}: {}", error.message);
        }
    }

    async fn try_update(&mut self, database: &Database, budget: &Budget) -> Result<()> {
        let password =
            read(&self.file).map_err(|error| Error::new(SqlState::SYSTEM_ERROR, error.to_string()))?;
        if self.seen.as_ref() != Some(&password) {
            file_passwords::commit(database, budget, &NewContent { admin: self, password: &password })
                .await?;
            self.seen = Some(password);
        }
        Ok(())
    }

    fn explain_if_unused(&self, password: &str, transaction: &Transaction) {
        let verifier = transaction.catalog().role_named(NAME).and_then(|role| role.verifier.as_deref());
        if !verifier.is_some_and(|verifier| fits(verifier, password)) {
            tracing::warn!(
                "the password in {} was replaced by SQL or by a newer file, so {NAME} cannot log in with it; to set the \
                 password from the file again, put a new one there",
                self.file.display()
            );
        }
    }
}

struct NewContent<'a> {
    admin: &'a Admin,
    password: &'a str,
}

impl Change for NewContent<'_> {
    async fn apply(&self, transaction: &mut Transaction) -> Result<()> {
        let (key, seen) = (keys::FILE_PASSWORDS.into(), self.admin.seen.as_deref());
        let verifier = file_passwords::take_if_new(key, self.password, seen, transaction).await?;
        if verifier.is_none() {
            self.admin.explain_if_unused(self.password, transaction);
            return Ok(());
        }
        let role = Role { verifier, ..role(transaction).await? };
        transaction.put_object(Object::Role(Arc::new(role)))
    }
}

/// Editors end the file with a line break, and some on Windows write a byte order mark or UTF-16.
fn read(file: &Path) -> io::Result<String> {
    let bytes = std::fs::read(file)?;
    match user_input::file_text(&bytes).map_err(io::Error::other)?.trim_end_matches(['\r', '\n']) {
        "" => Err(io::Error::other("it is empty")),
        password if password.contains('\0') => {
            Err(io::Error::other("it has a zero byte, which clients cannot send"))
        }
        password => Ok(password.to_owned()),
    }
}

/// Returns the role as it is, or a new one.
async fn role(transaction: &mut Transaction) -> Result<Role> {
    match transaction.catalog().role_named(NAME) {
        Some(role) if role.is_superuser => Ok(Role::clone(role)),
        // Its members would become superusers with it.
        Some(_) => bail!(DUPLICATE_OBJECT, "that role is no superuser: rename or drop it"),
        None => {
            let id = transaction.new_ids(1).await?;
            Ok(Role { id, name: NAME.to_owned(), is_superuser: true, can_login: true, ..Role::default() })
        }
    }
}

//! Gives the first superuser the password in a file.
//!
//! Each content of the file is applied once, by whichever gateway sees it first. So neither a restart nor a gateway that
//! still has an older file undoes `ALTER ROLE`, `DROP ROLE` or a newer file.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use scram::Verifier;
use sql_catalog::{FilePasswords, Object, Role, keys};
use sql_txn::{Database, Mark, Transaction};
use sql_types::{Budget, Error, Result, SqlState, bail};

use crate::failure::Failure;

const NAME: &str = "admin";
/// How often a change is tried while other schema changes come first.
const TRIES: u32 = 5;
/// How many contents of the file are remembered.
const REMEMBERED: usize = 32;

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
        for _ in (0..TRIES).take_while(|_| self.seen.as_ref() != Some(&password)) {
            match self.apply(&password, &mut database.begin(budget)).await {
                Err(error) if error.state.is_conflict() => database.refresh().await.map(drop)?,
                result => return result.map(|()| self.seen = Some(password)),
            }
        }
        Ok(())
    }

    async fn apply(&self, password: &str, transaction: &mut Transaction) -> Result<()> {
        let stored = transaction.get(keys::FILE_PASSWORDS.into(), Mark::LATEST).await?;
        let mut verifiers =
            stored.as_deref().map(FilePasswords::decode).transpose()?.unwrap_or_default().verifiers;
        if let Some(position) = verifiers.iter().position(|verifier| fits(verifier, password)) {
            // Only a gateway that has seen the latest password in its own file can tell that the file was changed back.
            if !self.seen.as_ref().is_some_and(|seen| fits(&verifiers[0], seen)) {
                self.explain_if_unused(password, transaction);
                return Ok(());
            }
            verifiers.remove(position);
        }
        let verifier = Verifier::new(password, rand::random()).to_string();
        let role = Role { verifier: Some(verifier.clone()), ..role(transaction).await? };
        transaction.put_object(Object::Role(Arc::new(role)))?;
        verifiers.insert(0, verifier);
        verifiers.truncate(REMEMBERED);
        transaction.put_file_passwords(&FilePasswords { verifiers })?;
        transaction.commit().await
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

fn fits(verifier: &str, password: &str) -> bool {
    Verifier::parse(verifier).is_some_and(|verifier| verifier.is_of(password))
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

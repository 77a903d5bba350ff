//! Keeps the password of the first superuser equal to a file.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use scram::Verifier;
use sql_catalog::{Object, Role};
use sql_txn::{Database, Transaction};
use sql_types::{Budget, Error, Result, SqlState};

use crate::failure::Failure;

const NAME: &str = "admin";
/// How often a change is tried while other schema changes come first.
const TRIES: u32 = 5;

pub struct Admin {
    file: PathBuf,
    /// What the role is known to have had. Only a change of the file sets the password again.
    applied: Option<String>,
}

impl Admin {
    pub fn new(file: &Path) -> Result<Self, Failure> {
        read(file).map_err(|error| Failure::Password(file.to_owned(), error))?;
        Ok(Self { file: file.to_owned(), applied: None })
    }

    /// Creates the role, or gives it the password. A failure is logged, and the next call tries again.
    pub async fn update(&mut self, database: &Database, budget: &Budget) {
        if let Err(error) = self.try_update(database, budget).await {
            tracing::warn!("cannot set the password of {NAME}: {}", error.message);
        }
    }

    async fn try_update(&mut self, database: &Database, budget: &Budget) -> Result<()> {
        let password =
            read(&self.file).map_err(|error| Error::new(SqlState::SYSTEM_ERROR, error.to_string()))?;
        for _ in (0..TRIES).take_while(|_| self.applied.as_ref() != Some(&password)) {
            match set_password(&password, &mut database.begin(budget)).await {
                Err(error) if error.state.is_conflict() => database.refresh().await.map(drop)?,
                result => return result.map(|()| self.applied = Some(password)),
            }
        }
        Ok(())
    }
}

/// Editors end the file with a line break, and some begin it with a byte order mark.
fn read(file: &Path) -> io::Result<String> {
    match std::fs::read_to_string(file)?.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']) {
        "" => Err(io::Error::other("it is empty")),
        password => Ok(password.to_owned()),
    }
}

async fn set_password(password: &str, transaction: &mut Transaction) -> Result<()> {
    let role = match transaction.catalog().role_named(NAME) {
        Some(role) if role.is_superuser => Role::clone(role),
        // Its members would become superusers with it.
        Some(_) => {
            return Err(Error::new(
                SqlState::DUPLICATE_OBJECT,
                "that role is no superuser: rename or drop it",
            ));
        }
        None => {
            let id = transaction.new_ids(1).await?;
            Role { id, name: NAME.to_owned(), is_superuser: true, can_login: true, ..Role::default() }
        }
    };
    if !role.verifier.as_deref().and_then(Verifier::parse).is_some_and(|it| it.is_of(password)) {
        let verifier = Some(Verifier::new(password, rand::random()).to_string());
        transaction.put_object(Object::Role(Arc::new(Role { verifier, ..role })))?;
    }
    transaction.commit().await
}

//! Applies each password from a file once, whichever gateway sees it first.
//!
//! So neither a restart nor a gateway that still has an older file undoes `ALTER ROLE` or a newer file.

use bytes::Bytes;
use scram::Verifier;
use sql_catalog::FilePasswords;
use sql_txn::{Database, Mark, Transaction};
use sql_types::{Budget, Result};

/// How often a change is tried while other schema changes come first.
const TRIES: u32 = 5;
/// How many passwords are remembered.
const REMEMBERED: usize = 32;

/// Returns the verifier of a password and remembers it under a key, unless it has been applied before. `seen` is the
/// password that this gateway has found in the same place last.
pub async fn take_if_new(
    key: Bytes,
    password: &str,
    seen: Option<&str>,
    transaction: &mut Transaction,
) -> Result<Option<String>> {
    let stored = transaction.get(key.clone(), Mark::LATEST).await?;
    let mut verifiers =
        stored.as_deref().map(FilePasswords::decode).transpose()?.unwrap_or_default().verifiers;
    if let Some(position) = verifiers.iter().position(|verifier| fits(verifier, password)) {
        // Only a gateway that has seen the latest password in its own file can tell that the file was changed back.
        if !seen.is_some_and(|seen| fits(&verifiers[0], seen)) {
            return Ok(None);
        }
        verifiers.remove(position);
    }
    let verifier = new_verifier(password);
    verifiers.insert(0, verifier.clone());
    verifiers.truncate(REMEMBERED);
    transaction.put_file_passwords(key, &FilePasswords { verifiers })?;
    Ok(Some(verifier))
}

pub fn new_verifier(password: &str) -> String {
    Verifier::new(password, rand::random()).to_string()
}

pub fn fits(verifier: &str, password: &str) -> bool {
    Verifier::parse(verifier).is_some_and(|verifier| verifier.is_of(password))
}

/// Makes a change in a transaction of its own, and commits that.
pub async fn commit(database: &Database, budget: &Budget, change: &impl Change) -> Result<()> {
    let mut tries = 1;
    loop {
        let mut transaction = database.begin(budget);
        let result = async {
            change.apply(&mut transaction).await?;
            transaction.commit().await
        };
        match result.await {
            Err(error) if error.state.is_conflict() && tries < TRIES => database.refresh().await.map(drop)?,
            result => return result,
        }
        tries += 1;
    }
}

/// What a file asks for.
pub trait Change: Sync {
    /// Does whatever of it is due.
    fn apply(&self, transaction: &mut Transaction) -> impl Future<Output = Result<()>> + Send;
}

//! The Secrets of the databases in `spec.sql.databases`, and the file from which the gateways create those.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;

use super::keyring::Keyring;
use super::superuser::{BOUND, Login};
use super::{Outcome, Security, secret};
use crate::api::SqlDatabase;
use crate::error::Error;
use crate::objects::gateways::metadata;
use crate::objects::names;

impl Security<'_> {
    /// Returns a line for each database whose Secret is in place. The gateways never drop what has no line.
    pub(super) async fn keep_databases(
        self,
        keyring: &Keyring,
        outcome: &mut Outcome,
    ) -> Result<String, Error> {
        let cluster = self.live.cluster;
        let Some(sql) = cluster.spec.sql.as_ref().filter(|sql| !sql.databases.is_empty()) else {
            return Ok(String::new());
        };
        // Earlier gateways would lead every name to the same tables, and stop working once there is another database.
        if self.parameters(self.live.read::<Secret>(&names::gateways(cluster)).await?.as_ref()).await?
            != BOUND
        {
            outcome
                .findings
                .waiting
                .push("waiting for the upgrade of the SQL gateways to create the databases".to_owned());
            return Ok(String::new());
        }
        let (mut passwords, mut lines) = (BTreeMap::new(), String::new());
        for database in &sql.databases {
            let kept = self
                .keep_database(database, passwords.get(database.owner()).cloned(), keyring, outcome)
                .await;
            if let Some(password) = outcome.note(kept).flatten() {
                lines += &format!("{} {} {password}\n", database.name, database.owner());
                passwords.insert(database.owner(), password);
            }
        }
        Ok(lines)
    }

    /// Returns the password of the owner, unless the user has to correct it first. It is `shared` if the owner has an
    /// earlier database.
    async fn keep_database(
        self,
        database: &SqlDatabase,
        shared: Option<String>,
        keyring: &Keyring,
        outcome: &mut Outcome,
    ) -> Result<Option<String>, Error> {
        let name = names::database_secret(self.live.cluster, &database.name);
        let found = self.live.read::<Secret>(&name).await?;
        let password = match shared {
            Some(password) => Some(password),
            None => self.password(&name, database.password_secret.as_deref(), found.as_ref(), outcome).await,
        };
        let Some(password) = password else { return Ok(None) };
        let login = Login { user: database.owner(), password: &password, database: &database.name };
        let mut entries = self.login_entries(login, BOUND, keyring);
        entries.insert("dbname", database.name.clone());
        secret::write(self.live, found.as_ref(), metadata(self.live.cluster, name), entries).await?;
        Ok(Some(password))
    }
}

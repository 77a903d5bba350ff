//! What the sessions of one gateway share.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use sql_catalog::{Object, Schema};
use sql_txn::Database;
use sql_types::{Budget, Result, SqlState};

use crate::cache::Cache;
use crate::lock;

/// The database, the memory and the plans that sessions share.
pub struct Gateway {
    pub(crate) database: Database,
    pub(crate) budget: Budget,
    pub(crate) cache: Cache,
    pub(crate) connections: usize,
    sessions: AtomicU64,
    /// The names of temporary schemas whose sessions have ended without dropping them.
    abandoned: Mutex<BTreeSet<String>>,
}

impl Gateway {
    /// Returns a gateway that caches up to `cache_bytes` of plans. `connections` is what `max_connections` shows.
    #[must_use]
    pub fn new(database: Database, budget: Budget, cache_bytes: usize, connections: usize) -> Arc<Self> {
        let (sessions, abandoned) = Default::default();
        Arc::new(Self { database, budget, cache: Cache::new(cache_bytes), connections, sessions, abandoned })
    }

    /// Drops the temporary schemas of sessions that could not do so, those of dead gateways, and the builds of indexes
    /// that have stopped. Call it now and then.
    pub async fn sweep(&self) -> Result<()> {
        let (names, dead) = (lock(&self.abandoned).clone(), self.database.dead_gateways());
        if names.is_empty() && dead.is_empty() {
            return Ok(());
        }
        let is_over = |schema: &Schema| {
            schema.gateway.is_some_and(|id| dead.contains(&id) || names.contains(&schema.name))
        };
        self.drop_schemas(is_over).await?;
        for owner in &dead {
            sql_schema::drop_builds(*owner, &self.database, &self.budget).await?;
        }
        lock(&self.abandoned).retain(|name| !names.contains(name));
        Ok(())
    }

    /// Returns a name for the temporary schema of a new session.
    pub(crate) fn temporary_name(&self) -> String {
        format!("pg_temp_{:x}_{}", self.database.gateway(), self.sessions.fetch_add(1, Relaxed))
    }

    /// Leaves a temporary schema to [`Gateway::sweep`].
    pub(crate) fn abandon(&self, name: String) {
        lock(&self.abandoned).insert(name);
    }

    /// Drops the temporary schemas that pass a test, in as many transactions as that takes.
    pub(crate) async fn drop_schemas(&self, is_over: impl Fn(&Schema) -> bool) -> Result<()> {
        let mut transaction = self.database.begin(&self.budget);
        loop {
            let found = transaction.catalog().objects().find_map(|object| match object {
                Object::Schema(schema) if is_over(schema) => Some(schema.id),
                _ => None,
            });
            if let Some(schema) = found {
                sql_schema::shrink_temporary_schema(schema, &mut transaction)?;
            }
            match transaction.commit().await {
                Err(error) if error.state == SqlState::SERIALIZATION_FAILURE => {
                    transaction.start_over().await?
                }
                Ok(()) if found.is_some() => transaction = self.database.begin(&self.budget),
                result => return result,
            }
        }
    }
}

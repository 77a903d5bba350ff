//! What the sessions of one gateway share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use sql_catalog::{Object, Schema};
use sql_txn::Database;
use sql_types::{Budget, Result};

use crate::cache::Cache;
use crate::lock;
use crate::scope::Identity;

/// The database, the memory and the plans that sessions share.
pub struct Gateway {
    pub(crate) database: Database,
    pub(crate) budget: Budget,
    /// The share of `budget` that cursors may hold between fetches.
    pub(crate) idle_cursors: Budget,
    pub(crate) cache: Cache,
    pub(crate) connections: usize,
    next_session: AtomicU64,
    /// The open sessions, by the names of their temporary schemas.
    sessions: Mutex<BTreeMap<String, Arc<Identity>>>,
    /// The names of temporary schemas whose sessions have ended without dropping them.
    abandoned: Mutex<BTreeSet<String>>,
}

impl Gateway {
    /// Returns a gateway that caches up to `cache_bytes` of plans. `connections` is what `max_connections` shows.
    #[must_use]
    pub fn new(database: Database, budget: Budget, cache_bytes: usize, connections: usize) -> Arc<Self> {
        let (next_session, sessions, abandoned) = Default::default();
        Arc::new(Self {
            database,
            idle_cursors: budget.for_idle_cursors(),
            budget,
            cache: Cache::new(cache_bytes),
            connections,
            next_session,
            sessions,
            abandoned,
        })
    }

    /// Drops the temporary schemas of sessions that could not do so, and those of dead gateways. Call it now and then.
    pub async fn sweep(&self) -> Result<()> {
        let (names, dead) = (lock(&self.abandoned).clone(), self.database.dead_gateways());
        if names.is_empty() && dead.is_empty() {
            return Ok(());
        }
        let is_over = |schema: &Schema| {
            schema.gateway.is_some_and(|id| dead.contains(&id) || names.contains(&schema.name))
        };
        self.drop_schemas(is_over).await?;
        lock(&self.abandoned).retain(|name| !names.contains(name));
        Ok(())
    }

    /// Adds a session, and returns the name of its temporary schema.
    pub(crate) fn register(&self, session: Arc<Identity>) -> String {
        let name =
            format!("pg_temp_{:x}_{}", self.database.gateway(), self.next_session.fetch_add(1, Relaxed));
        lock(&self.sessions).insert(name.clone(), session);
        name
    }

    pub(crate) fn unregister(&self, name: &str) {
        lock(&self.sessions).remove(name);
    }

    pub(crate) fn sessions(&self) -> Vec<Arc<Identity>> {
        lock(&self.sessions).values().cloned().collect()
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
                Err(error) if error.state.is_conflict() => transaction.start_over().await?,
                Ok(()) if found.is_some() => transaction = self.database.begin(&self.budget),
                result => return result,
            }
        }
    }
}

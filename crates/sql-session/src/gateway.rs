//! What the sessions of one gateway share.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::sync::{Arc, Mutex};

use futures_util::future::join;
use sql_catalog::{Class, Object};
use sql_txn::{Database, Peers};
use sql_types::{Budget, Result};

use crate::cache::Cache;
use crate::lock;
use crate::notify::Listeners;
use crate::scope::Identity;

/// The database, the memory and the plans that sessions share.
pub struct Gateway {
    pub(crate) database: Database,
    pub(crate) budget: Budget,
    /// The share of `budget` that cursors may hold between fetches.
    pub(crate) idle_cursors: Budget,
    pub(crate) cache: Cache,
    pub(crate) connections: usize,
    pub(crate) peers: Peers,
    pub(crate) listeners: Listeners,
    pub(crate) next_process: AtomicU32,
    next_session: AtomicU64,
    /// The open sessions, by the names of their temporary schemas.
    sessions: Mutex<BTreeMap<String, Arc<Identity>>>,
}

impl Gateway {
    /// Returns a gateway that caches up to `cache_bytes` of plans. `connections` is what `max_connections` shows.
    #[must_use]
    pub fn new(database: Database, budget: Budget, cache_bytes: usize, connections: usize) -> Arc<Self> {
        let (listeners, next_process, next_session, sessions) = Default::default();
        Arc::new(Self {
            peers: Peers::new(&database),
            database,
            idle_cursors: budget.for_idle_cursors(),
            budget,
            cache: Cache::new(cache_bytes),
            connections,
            listeners,
            next_process,
            next_session,
            sessions,
        })
    }

    /// Answers other gateways, and passes notifications on to the sessions. It never returns.
    pub async fn serve(&self) {
        join(self.answer_peers(), self.listeners.serve(&self.database)).await;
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

    /// Drops the temporary schemas that dead gateways of version 0.2.0 have left in the catalog, in as many transactions
    /// as that takes. Call it now and then.
    pub async fn sweep(&self) -> Result<()> {
        let dead = self.database.dead_gateways();
        if dead.is_empty() {
            return Ok(());
        }
        let mut transaction = self.database.begin(&self.budget);
        loop {
            let found = transaction.catalog().objects_of(Class::Schema).find_map(|object| match object {
                Object::Schema(schema) if schema.gateway.is_some_and(|id| dead.contains(&id)) => {
                    Some(schema.id)
                }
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

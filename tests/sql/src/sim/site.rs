//! Three gateways that talk to each other, for schedules with logins, several databases, and gateways that die.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{AbortHandle, abortable, join, join_all, select};
use sql_catalog::SUPERUSER;
use sql_session::{Gateway, Login};
use sql_txn::{Database, Peers};
use sql_types::{Budget, Result};

use super::client::Client;
use super::store::{Cluster, Link};
use super::{maintain, stored};

/// What a cancel request must know about any session.
pub const SECRET: i32 = 7;

pub struct Site {
    pub cluster: Cluster,
    pub gateways: [Member; 3],
}

pub struct Member {
    cluster: Cluster,
    database: Database,
    pub gateway: Arc<Gateway>,
    pub link: Arc<Link>,
    background: AbortHandle,
}

impl Member {
    /// Logs in as a gateway does, without a password.
    pub async fn try_login(&self, user: &str, database: &str) -> Result<Client> {
        let catalog = self.database.refresh().await?;
        let role = catalog.role_named(user).map_or(SUPERUSER, |role| role.id);
        let (database, process_id) = (catalog.admit(role, database)?, self.gateway.new_process_id().await?);
        let login =
            Login { user: user.into(), role, database, process_id, secret: Some(SECRET), ..Login::default() };
        Ok(Client::new(&self.cluster, &self.gateway, login, false))
    }

    /// Logs in as the superuser.
    pub async fn login(&self, database: &str) -> Client {
        self.try_login("postgres", database).await.unwrap()
    }

    /// Returns the SQLSTATE of a login that has to fail.
    pub async fn refusal(&self, user: &str, database: &str) -> &'static str {
        self.try_login(user, database).await.err().expect("the login fails").state.0
    }

    /// Stops all that it does in the background.
    pub fn kill(&self) {
        self.background.abort();
    }
}

impl Site {
    pub async fn sleep(&self, seconds: u64) {
        self.cluster.clock.sleep(Duration::from_secs(seconds)).await;
    }

    /// Returns how many keys with a prefix the store has.
    pub fn count(&self, prefix: &[u8]) -> usize {
        let data = &self.cluster.state().data;
        data.with_prefix(prefix, data.latest).len()
    }
}

/// Runs a test, and then checks the indexes. All gateways would like to have the same number.
pub fn with_site(test: impl AsyncFnOnce(&Site)) {
    let (cluster, mut tasks) = (Cluster::new(0), Vec::new());
    let gateways = [1, 2, 3].map(|id| {
        let link = Arc::new(Link::new(&cluster));
        let database =
            Database::new(link.clone(), cluster.new_scratch(), (id * u64::from(Peers::MAX_NUMBER)) << 32);
        let gateway = Gateway::new(database.clone(), Budget::new(256 << 20), 16 << 20, 100);
        let parts = (cluster.clone(), database.clone(), gateway.clone());
        let (task, background) =
            abortable(async move { join(maintain(&parts.0, &parts.1, &parts.2), parts.2.serve()).await });
        tasks.push(task);
        Member { cluster: cluster.clone(), database, gateway, link, background }
    });
    let site = Site { cluster: cluster.clone(), gateways };
    cluster.clock.run(select(pin!(test(&site)), join_all(tasks)));
    let data = &cluster.state().data;
    assert_eq!(stored::check_indexes(data, [data.latest].into_iter()), Ok(()));
}

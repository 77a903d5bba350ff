//! `spec.sql`, with the programs of PostgreSQL on this machine.

use std::error::Error;
use std::path::Path;
use std::process::{Output, Stdio};

use e2e::kube::{KvCluster, LocalKube, Namespace, Operator, image, scene, scene_of_release};
use serde_json::json;
use tempfile::NamedTempFile;
use tokio::process::{Child, Command};

use crate::Ended;

const BALANCES: &str = "SELECT count(DISTINCT total), min(total) IS NOT NULL FROM (
    SELECT sum(abalance) FROM pgbench_accounts UNION ALL SELECT sum(tbalance) FROM pgbench_tellers UNION ALL
    SELECT sum(bbalance) FROM pgbench_branches UNION ALL SELECT sum(delta) FROM pgbench_history UNION ALL
    SELECT sum(total) FROM totals) sums (total)";

/// How to reach the gateways.
pub struct Sql {
    uri: String,
    authority: Option<NamedTempFile>,
    /// The address of the Service, whose name this machine cannot resolve.
    address: String,
}

impl Sql {
    /// Copies what an application needs from the Secret of the gateways.
    pub async fn of(namespace: &Namespace) -> Result<Self, Box<dyn Error>> {
        Self::from_secret(namespace, "secret/kv-sql").await
    }

    /// The same for gateways of the last release, whose Secret has no authority.
    async fn of_release(namespace: &Namespace) -> Result<Self, Box<dyn Error>> {
        let uri = entry(namespace, "secret/kv-sql", "uri").await?;
        let mut sql = Self { uri, authority: None, address: String::new() };
        sql.resolve(namespace).await?;
        Ok(sql)
    }

    async fn from_secret(namespace: &Namespace, secret: &str) -> Result<Self, Box<dyn Error>> {
        let (uri, authority) = (entry(namespace, secret, "uri").await?, NamedTempFile::new()?);
        std::fs::write(&authority, entry(namespace, secret, "ca.crt").await?)?;
        let mut sql = Self { uri, authority: Some(authority), address: String::new() };
        sql.resolve(namespace).await?;
        Ok(sql)
    }

    /// Looks up the address of the Service.
    pub async fn resolve(&mut self, namespace: &Namespace) -> Ended {
        self.address =
            namespace.kubectl(&["get", "service/kv-sql", "-o", "jsonpath={.spec.clusterIP}"]).await?;
        Ok(())
    }

    fn start(&self, program: &str, arguments: &[&str]) -> Child {
        let mut command = Command::new(Path::new(&std::env::var("POSTGRES_BIN").unwrap()).join(program));
        command.args(arguments).arg(&self.uri).kill_on_drop(true);
        command.env("PGHOSTADDR", &self.address);
        command.envs(self.authority.as_ref().map(|authority| ("PGSSLROOTCERT", authority.path())));
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    async fn try_query(&self, sql: &str) -> Output {
        self.start("psql", &["-XAt", "-c", sql]).wait_with_output().await.unwrap()
    }

    pub async fn query(&self, sql: &str) -> String {
        succeeded(self.try_query(sql).await)
    }

    /// Runs pgbench until it is killed. Like a pool, it connects anew, so it ends only if a transaction fails.
    fn pgbench(&self) -> Child {
        self.start("pgbench", &["--no-vacuum", "--connect", "--client=4", "--time=3600"])
    }

    /// Waits until pgbench has committed some more transactions.
    async fn progress(&self, pgbench: &mut Child) {
        let count = async || self.query("SELECT count(*) FROM pgbench_history").await.parse::<u64>().unwrap();
        let wanted = count().await + 50;
        while count().await < wanted {
            assert_running(pgbench);
        }
        assert_running(pgbench);
    }
}

async fn entry(namespace: &Namespace, secret: &str, name: &str) -> Result<String, Box<dyn Error>> {
    let content = format!("go-template={{{{index .data {name:?} | base64decode}}}}");
    Ok(namespace.kubectl(&["get", secret, "-o", &content]).await?)
}

fn succeeded(output: Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn assert_running(pgbench: &mut Child) {
    assert_eq!(pgbench.try_wait().unwrap(), None, "pgbench has ended");
}

/// Kills pgbench, which must not have lost a client.
async fn assert_undisturbed(mut pgbench: Child) {
    pgbench.start_kill().unwrap();
    assert_eq!(String::from_utf8_lossy(&pgbench.wait_with_output().await.unwrap().stderr), "");
}

async fn gateways(namespace: &Namespace) -> Vec<String> {
    let get =
        ["get", "pods", "-l", "kvcluster.dev/gateway-of=kv", "-o", "jsonpath={.items[*].metadata.name}"];
    namespace.kubectl(&get).await.unwrap().split_whitespace().map(str::to_owned).collect()
}

#[tokio::test]
async fn pgbench_keeps_its_balances_through_builds_scaling_and_kills() {
    scene("sql", async |namespace| -> Ended {
        let cluster = KvCluster::with_defaults(namespace, 3, "sql: {}").await?;
        cluster.wait("condition=Ready", 240).await?;
        let mut sql = Sql::of(namespace).await?;
        succeeded(sql.start("pgbench", &["--initialize"]).wait_with_output().await?);

        let mut pgbench = sql.pgbench();
        sql.progress(&mut pgbench).await;
        let old = gateways(namespace).await;
        cluster.patch(r#"{"spec": {"replicas": 4, "sql": {"resources": {"limits": {"memory": "600Mi"}}}}}"#).await?;
        cluster.wait("condition=Ready", 300).await?;
        for pod in old {
            namespace.wait(&format!("pod/{pod}"), "delete", 120).await?;
        }
        sql.query("CREATE MATERIALIZED VIEW totals AS SELECT bid, sum(abalance) AS total FROM pgbench_accounts GROUP BY bid").await;
        sql.progress(&mut pgbench).await;
        assert_undisturbed(pgbench).await;

        // The Service keeps this machine with one gateway, so the build dies with the clients.
        let (mut pgbench, pods) = (sql.pgbench(), gateways(namespace).await);
        sql.progress(&mut pgbench).await;
        let build = sql.start("psql", &["-c", "CREATE INDEX by_balance ON pgbench_accounts (abalance)"]);
        let has_begun = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'CREATE%' AND query_start < now() - interval '0.5 s'";
        while sql.query(has_begun).await == "0" {}
        LocalKube::find()?.kill(&pods, "kv-sql")?;
        assert!(!build.wait_with_output().await?.status.success(), "the build was too quick");
        cluster.kill(&[cluster.leader().await?]).await?;
        while !sql.try_query("SELECT").await.status.success() {}
        let mut pgbench = sql.pgbench();
        while sql.try_query("SELECT 'by_balance'::regclass").await.stdout.is_empty() {
            assert_running(&mut pgbench);
        }
        cluster.wait("condition=Ready", 300).await?;
        sql.progress(&mut pgbench).await;
        pgbench.kill().await?;

        assert_eq!(sql.query(BALANCES).await, "1|t");
        assert_eq!(sql.query("CALL kv_check()").await, "by_balance|100000\ntotals|100000");
        cluster.patch(r#"{"spec": {"sql": null}}"#).await?;
        for object in ["deployment", "pdb", "service"] {
            namespace.wait(&format!("{object}/kv-sql"), "delete", 60).await?;
        }
        cluster.patch(r#"{"spec": {"sql": {}}}"#).await?;
        cluster.wait("condition=Ready", 120).await?;
        sql.resolve(namespace).await?;
        assert_eq!(sql.query(BALANCES).await, "1|t");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn released_gateways_are_upgraded_under_load() {
    scene_of_release("sql-from-release", async |namespace| -> Ended {
        let cluster = KvCluster::released(namespace, "sql: {}\naccess: Enforced\ntls: {mode: Required}").await?;
        let sql = Sql::of_release(namespace).await?;
        succeeded(sql.start("pgbench", &["--initialize"]).wait_with_output().await?);
        let mut pgbench = sql.pgbench();
        sql.progress(&mut pgbench).await;

        Operator::install(&[]).await?;
        // The released operator does not have this condition.
        cluster.wait("condition=Open=False", 120).await?;
        cluster.wait("condition=Ready", 120).await?;
        let old = gateways(namespace).await;
        cluster.patch(&json!({ "spec": { "image": image("kv-node") } }).to_string()).await?;
        for pod in old {
            namespace.wait(&format!("pod/{pod}"), "delete", 400).await?;
        }
        cluster.wait("condition=Ready", 300).await?;
        sql.progress(&mut pgbench).await;
        assert_undisturbed(pgbench).await;

        let sql = Sql::of(namespace).await?;
        sql.query("CREATE MATERIALIZED VIEW totals AS SELECT bid, sum(abalance) AS total FROM pgbench_accounts GROUP BY bid").await;
        assert_eq!(sql.query(BALANCES).await, "1|t");
        assert_eq!(sql.query("UPDATE pgbench_accounts SET filler = 'staged'").await, "UPDATE 100000");
        Ok(())
    })
    .await;
}

/// It belongs to the short set.
mod concurrent_short {
    use super::*;

    #[tokio::test]
    async fn tables_outlive_their_gateways() {
        scene("gateways", async |namespace| {
            let cluster =
                KvCluster::with_defaults(namespace, 1, "sql: {databases: [{name: web_shop}]}").await?;
            cluster.wait("condition=Ready", 240).await?;
            let (admin, old) = (Sql::of(namespace).await?, gateways(namespace).await);
            let sql = Sql::from_secret(namespace, "secret/kv-sql-db-web-shop").await?;
            assert_eq!(
                sql.query("SELECT user, current_database(), current_setting('is_superuser')").await,
                "web_shop|web_shop|off"
            );
            assert_eq!(old.len(), 2, "{old:?}");
            sql.query("CREATE TABLE orders (id serial PRIMARY KEY, item text)").await;
            sql.query("INSERT INTO orders (item) SELECT 'tea' FROM generate_series(1, 100)").await;
            sql.query("CREATE INDEX by_item ON orders (item)").await;
            assert_eq!(admin.query("SELECT to_regclass('orders') IS NULL").await, "t");

            // The database and its login outlive the entry too.
            cluster
                .patch(
                    r#"{"spec": {"sql": {"databases": null, "resources": {"limits": {"memory": "600Mi"}}}}}"#,
                )
                .await?;
            cluster.wait("condition=Ready", 240).await?;
            for pod in old {
                namespace.wait(&format!("pod/{pod}"), "delete", 120).await?;
            }
            sql.query("INSERT INTO orders (item) VALUES ('milk')").await;
            assert_eq!(sql.query("SELECT count(DISTINCT id) FROM orders").await, "101");
            assert_eq!(sql.query("CALL kv_check()").await, "by_item|101");
            Ok(())
        })
        .await;
    }
}

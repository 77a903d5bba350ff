//! The loss of a whole namespace.

/// It belongs to the short set.
mod concurrent_short {
    use e2e::kube::{KvCluster, Namespace, scene};
    use serde_json::{Value, json};
    use tls::certificates::Authority;

    use crate::Ended;
    use crate::backups::back_up;
    use crate::security::turns_strangers_away;
    use crate::sql::Sql;

    fn secret(name: &str, entries: &Value) -> Value {
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": entries })
    }

    async fn install(namespace: &Namespace, objects: &[Value], place: &Value) -> Ended {
        let spec = format!(
            "tls: {{secrets: {{authority: authority}}}}\nsql: {{replicas: 1, passwordSecret: password}}\nrestoreFrom: {}",
            json!({ "place": place, "ifExists": true })
        );
        // The Secrets come last, and the cluster has to wait for them.
        let cluster = KvCluster::with_defaults(namespace, 1, &spec).await?;
        namespace.apply(&json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string()).await?;
        Ok(cluster.wait("condition=Ready", 300).await?)
    }

    #[tokio::test]
    async fn the_same_manifests_bring_an_application_back_to_its_data() {
        scene("rebuild", async |namespace| {
            let outside = Namespace::create("rebuild-outside").await?;
            let place = outside.start_bucket().await?;
            let authority = Authority::new("shop", time::Duration::days(365))?.pair().clone();
            let mut objects = vec![
                secret("authority", &json!({ "tls.crt": authority.certificate, "tls.key": authority.key })),
                secret("password", &json!({ "password": "correct horse\n" })),
                json!({ "apiVersion": "kvcluster.dev/v1alpha1", "kind": "KvBackupSchedule",
                    "metadata": { "name": "regular" },
                    "spec": { "cluster": "kv", "place": place, "bases": "0 3 * * *" } }),
            ];
            for name in
                ["credentialsSecret", "keySecret"].into_iter().filter_map(|field| place[field].as_str())
            {
                let mut found: Value =
                    serde_json::from_str(&outside.kubectl(&["get", "secret", name, "-o", "json"]).await?)?;
                found["metadata"] = json!({ "name": name });
                objects.push(found);
            }

            install(namespace, &objects, &place).await?;
            let mut application = Sql::of(namespace).await?;
            application.query("CREATE TABLE orders (id serial PRIMARY KEY, item text)").await;
            application.query("INSERT INTO orders (item) SELECT 'tea' FROM generate_series(1, 100)").await;
            turns_strangers_away(namespace, &outside).await?;
            namespace.wait("kvbackupschedule/regular", "condition=Ready", 180).await?;
            // The next run of the schedule is hours away.
            back_up(namespace, "latest", &place, "Changes").await?;

            // This deletes the namespace first.
            Namespace::create("rebuild").await?;
            install(namespace, &objects, &place).await?;
            application.resolve(namespace).await?;
            application.query("INSERT INTO orders (item) VALUES ('milk')").await;
            assert_eq!(application.query("SELECT count(DISTINCT id) FROM orders").await, "101");
            turns_strangers_away(namespace, &outside).await?;
            namespace.wait("kvbackupschedule/regular", "condition=Ready", 180).await?;
            Ok(outside.delete().await?)
        })
        .await;
    }
}

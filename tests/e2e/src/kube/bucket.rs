//! A real S3 server, SeaweedFS, in a pod of the test's namespace.

use serde_json::{Value, json};

use super::command::{CommandError, image, kubectl_stdin};
use super::namespace::Namespace;

const PORT: u16 = 8333;

impl Namespace {
    /// Starts the server with an empty bucket, and stores its credentials and a key in Secrets. Returns the `place` for a
    /// spec.
    ///
    /// # Errors
    /// Fails if the server does not listen within two minutes.
    pub async fn start_bucket(&self) -> Result<Value, CommandError> {
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "bucket" }, "stringData": {
            "AWS_ACCESS_KEY_ID": "e2e", "AWS_SECRET_ACCESS_KEY": "e2e-secret", "AWS_REGION": "us-east-1",
            "AWS_ENDPOINT_URL": format!("http://s3.{}.svc:{PORT}", self.name()),
        }});
        let keys = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "backup-keys" },
            "stringData": { "keys": "5a".repeat(32) } });
        let metadata = json!({ "name": "s3", "labels": { "app": "s3" } });
        let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata,
            "spec": { "selector": { "app": "s3" }, "ports": [{ "port": PORT }] } });
        let arguments = "server -s3 -dir=/tmp -ip=127.0.0.1 -s3.ip.bind=0.0.0.0 -master.telemetry=false \
                         -master.volumeSizeLimitMB=64 -volume.max=50 -volume.preStopSeconds=0";
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {
            "automountServiceAccountToken": false, "enableServiceLinks": false, "terminationGracePeriodSeconds": 1,
            "securityContext": { "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
            "volumes": [{ "name": "data", "emptyDir": {} }],
            "containers": [{
                "name": "s3", "image": image("weed"), "imagePullPolicy": "IfNotPresent",
                "args": Vec::from_iter(arguments.split(' ')),
                "envFrom": [{ "secretRef": { "name": "bucket" } }],
                "volumeMounts": [{ "name": "data", "mountPath": "/tmp" }],
                "readinessProbe": { "tcpSocket": { "port": PORT }, "periodSeconds": 1 },
                "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
            }],
        }});
        self.apply(
            &json!({ "apiVersion": "v1", "kind": "List", "items": [secret, keys, service, pod] }).to_string(),
        )
        .await?;
        self.wait("pod/s3", "condition=Ready", 120).await?;
        let shell =
            ["--namespace", self.name(), "exec", "-i", "s3", "--", "weed", "shell", "-master=127.0.0.1:9333"];
        kubectl_stdin(&shell, "s3.bucket.create -name backups\n").await?;
        Ok(json!({ "url": "s3://backups/kv", "credentialsSecret": "bucket", "keySecret": "backup-keys" }))
    }
}

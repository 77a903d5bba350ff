//! Pods of applications, with the credentials that docs/develop/connect.md describes.

use serde_json::{Value, json};

use super::command::{CommandError, image};
use super::namespace::Namespace;

/// A file that a pod gets for the cluster `kv`.
#[derive(Clone, Copy, Debug)]
pub enum Credential<'a> {
    /// The cluster's own authority.
    Authority,
    /// The authority in a Secret.
    AuthorityOf(&'a str),
    /// The certificate and the key in a Secret.
    Certificate(&'a str),
    /// A token of the ServiceAccount `default` for the cluster.
    Token,
    /// A token for the API server, like the one that pods get by default.
    DefaultToken,
}

impl Credential<'_> {
    /// Returns the source of a projected volume, and the flags that name its files.
    fn source(self, namespace: &str) -> (Value, &'static [&'static str]) {
        const AUTHORITY: &[&str] = &["--tls-ca-file=/kv/ca.crt"];
        const CERTIFICATE: &[&str] = &["--tls-cert-file=/kv/tls.crt", "--tls-key-file=/kv/tls.key"];
        const TOKEN: &[&str] = &["--token-file=/kv/token"];
        let secret = |name: &str, keys: &[&str]| {
            let items: Vec<Value> = keys.iter().map(|key| json!({ "key": key, "path": key })).collect();
            json!({ "secret": { "name": name, "items": items } })
        };
        let token =
            |audience: &str| json!({ "serviceAccountToken": { "path": "token", "audience": audience } });
        match self {
            Self::Authority => (json!({ "configMap": { "name": "kv-authority" } }), AUTHORITY),
            Self::AuthorityOf(name) => (secret(name, &["ca.crt"]), AUTHORITY),
            Self::Certificate(name) => (secret(name, &["tls.crt", "tls.key"]), CERTIFICATE),
            Self::Token => (token(&format!("kv.{namespace}.svc")), TOKEN),
            Self::DefaultToken => (token(""), TOKEN),
        }
    }
}

impl Namespace {
    /// Creates a pod that runs a command once, with the flags for its credentials.
    pub(super) async fn start_pod(
        &self,
        name: &str,
        image: &str,
        command: &[&str],
        credentials: &[Credential<'_>],
    ) -> Result<(), CommandError> {
        let (sources, flags): (Vec<_>, Vec<_>) =
            credentials.iter().map(|one| one.source(self.name())).unzip();
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name }, "spec": {
            "restartPolicy": "Never", "automountServiceAccountToken": false, "enableServiceLinks": false,
            "securityContext": { "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
            "volumes": [{ "name": "kv", "projected": { "sources": sources } }],
            "containers": [{
                "name": "application", "image": image, "imagePullPolicy": "IfNotPresent",
                "command": command, "args": flags.concat(),
                "volumeMounts": [{ "name": "kv", "mountPath": "/kv" }],
                "resources": { "limits": { "memory": "512Mi" } },
                "securityContext": { "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
                    "capabilities": { "drop": ["ALL"] } },
            }],
        }});
        self.apply(&pod.to_string()).await.map(drop)
    }

    /// Runs kvctl against the cluster `kv` in a pod of its own. Returns whether it succeeded, and its output.
    ///
    /// # Errors
    /// Fails if it does not end within two minutes.
    pub async fn call(
        &self,
        credentials: &[Credential<'_>],
        arguments: &[&str],
    ) -> Result<(bool, String), CommandError> {
        let endpoints = format!("--endpoints=kv.{}.svc:7400", self.name());
        self.kvctl(credentials, &[&[endpoints.as_str()], arguments].concat()).await
    }

    /// Like [`Namespace::call`], for arguments that name the cluster.
    ///
    /// # Errors
    /// Fails if kvctl does not end within two minutes.
    pub async fn kvctl(
        &self,
        credentials: &[Credential<'_>],
        arguments: &[&str],
    ) -> Result<(bool, String), CommandError> {
        const EXIT_CODE: &str = "jsonpath={.status.containerStatuses[0].state.terminated.exitCode}";
        let name = format!("kvctl-{:08x}", rand::random::<u32>());
        let pod = format!("pod/{name}");
        self.start_pod(&name, &image("kv-node"), &[&["kvctl"], arguments].concat(), credentials).await?;
        self.wait(&pod, EXIT_CODE, 120).await?;
        Ok((
            self.kubectl(&["get", &pod, "-o", EXIT_CODE]).await? == "0",
            self.kubectl(&["logs", &pod]).await?,
        ))
    }
}

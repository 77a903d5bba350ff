//! The namespace of a test.

use std::path::{Path, PathBuf};

use super::command::{CommandError, kubectl, kubectl_stdin};
use super::helm::Operator;

/// The namespace of a test. It enforces the pod security standard `restricted`.
pub struct Namespace {
    name: String,
}

impl Namespace {
    /// Creates an empty namespace, replacing one that an earlier run left behind.
    ///
    /// # Errors
    /// See [`CommandError`].
    pub async fn create(name: &str) -> Result<Self, CommandError> {
        let name = format!("e2e-{name}");
        kubectl(&["delete", "namespace", &name, "--ignore-not-found", "--timeout=180s"]).await?;
        let manifest = format!(
            "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: {name}\n  labels:\n    \
             pod-security.kubernetes.io/enforce: restricted\n    \
             pod-security.kubernetes.io/warn: restricted\n    kvcluster.dev/e2e: \"true\"\n"
        );
        kubectl_stdin(&["apply", "-f", "-"], &manifest).await?;
        let namespace = Self { name };
        // Pods can only be created once there is a service account.
        namespace.wait("serviceaccount/default", "create", 60).await?;
        Ok(namespace)
    }

    /// Returns the name of the namespace.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Runs kubectl in this namespace.
    ///
    /// # Errors
    /// See [`CommandError`].
    pub async fn kubectl(&self, arguments: &[&str]) -> Result<String, CommandError> {
        kubectl(&[&["--namespace", &self.name], arguments].concat()).await
    }

    /// Waits until `what` is true for `object`, such as `condition=Ready` for `pod/NAME`.
    ///
    /// # Errors
    /// Fails after `seconds`.
    pub async fn wait(&self, object: &str, what: &str, seconds: u32) -> Result<(), CommandError> {
        let (what, seconds) = (format!("--for={what}"), format!("--timeout={seconds}s"));
        self.kubectl(&["wait", object, &what, &seconds]).await.map(drop)
    }

    /// Applies a manifest.
    ///
    /// # Errors
    /// Fails if Kubernetes refuses it.
    pub async fn apply(&self, manifest: &str) -> Result<String, CommandError> {
        kubectl_stdin(&["--namespace", &self.name, "apply", "-f", "-"], manifest).await
    }

    /// Writes objects, events and logs to a folder, for debugging a failure. If something cannot be collected, its file
    /// has the error. Returns the folder.
    pub async fn collect(&self, folder: &Path) -> PathBuf {
        let folder = folder.join(&self.name);
        let wanted: [(&str, &[&str]); 4] = [
            (
                "objects.yaml",
                &["get", "kvc,kva,kvb,kvbs,jobs,statefulsets,pods,pvc,services,pdb", "-o", "yaml"],
            ),
            ("events", &["get", "events", "--sort-by=.lastTimestamp"]),
            ("pods", &["describe", "pods"]),
            (
                "logs",
                &[
                    "logs",
                    "--all-containers",
                    "--prefix",
                    "--tail=2000",
                    "-l",
                    "app.kubernetes.io/name in (kvcluster, kvcluster-worker)",
                ],
            ),
        ];
        for (file, arguments) in wanted {
            keep(&folder, file, self.kubectl(arguments).await);
        }
        keep(&folder, "operator", Operator::kubectl(&["logs", "deployment/kvcluster", "--tail=5000"]).await);
        keep(
            &folder,
            "operator-before",
            Operator::kubectl(&["logs", "deployment/kvcluster", "--previous"]).await,
        );
        folder
    }

    /// Deletes the namespace with everything in it.
    ///
    /// # Errors
    /// Fails if this takes longer than three minutes.
    pub async fn delete(self) -> Result<(), CommandError> {
        kubectl(&["delete", "namespace", &self.name, "--timeout=180s"]).await.map(drop)
    }

    /// Like [`Namespace::delete`], but does not wait until the namespace is gone.
    pub(super) async fn begin_to_delete(self) -> Result<(), CommandError> {
        kubectl(&["delete", "namespace", &self.name, "--wait=false"]).await.map(drop)
    }
}

fn keep(folder: &Path, file: &str, printed: Result<String, CommandError>) {
    let text = printed.unwrap_or_else(|error| error.to_string());
    let kept = std::fs::create_dir_all(folder).and_then(|()| std::fs::write(folder.join(file), text));
    if let Err(error) = kept {
        eprintln!("cannot write {}: {error}", folder.join(file).display());
    }
}

//! A `KvCluster` and the things that its users do with it.

use std::path::PathBuf;

use serde_json::Value;

use super::command::{CommandError, image, kubectl, repository};
use super::load_pod::LoadPod;
use super::local::LocalKube;
use super::namespace::Namespace;

/// Requests per second of a normal load.
const RATE: u32 = 200;
/// Number of writes after which a load counts as started.
const ENOUGH: u64 = 300;
/// Requests per second of a slow load that runs next to normal ones.
const SLOW_RATE: u32 = 20;
/// JSONPath of the restart count of a member's container.
const RESTARTS: &str = "jsonpath={.status.containerStatuses[0].restartCount}";

/// A `KvCluster` in a namespace.
pub struct KvCluster<'a> {
    namespace: &'a Namespace,
    name: String,
}

impl<'a> KvCluster<'a> {
    /// Applies a `KvCluster`. `more` has additional lines for its spec. Unless they set `tls` or `access`, clients need
    /// no TLS and no grant, like the loads of most tests.
    ///
    /// # Errors
    /// Fails if Kubernetes refuses it.
    pub async fn apply(
        namespace: &'a Namespace,
        name: &str,
        replicas: u32,
        more: &str,
    ) -> Result<Self, CommandError> {
        let mut lines: Vec<&str> = more.lines().collect();
        for (field, open) in [("tls:", "tls: {mode: Permissive}"), ("access:", "access: Open")] {
            if !lines.iter().any(|line| line.starts_with(field)) {
                lines.push(open);
            }
        }
        Self::apply_image(namespace, name, replicas, &image("kv-node"), &lines.join("\n")).await
    }

    /// Applies a `KvCluster` named `kv` with the product's defaults for whatever `more` does not set.
    ///
    /// # Errors
    /// Fails if Kubernetes refuses it.
    pub async fn with_defaults(
        namespace: &'a Namespace,
        replicas: u32,
        more: &str,
    ) -> Result<Self, CommandError> {
        Self::apply_image(namespace, "kv", replicas, &image("kv-node"), more).await
    }

    /// Applies a `KvCluster` named `kv` with three members of the last release, and waits until it is ready. By the defaults
    /// of that release, clients need no TLS and no grant. `more` has additional lines for its spec.
    ///
    /// # Errors
    /// Fails if Kubernetes refuses it, or if it is not ready within three minutes.
    pub async fn released(namespace: &'a Namespace, more: &str) -> Result<Self, CommandError> {
        let image = format!("{}:released", repository("kv-node"));
        let cluster = Self::apply_image(namespace, "kv", 3, &image, more).await?;
        cluster.wait("condition=Ready", 180).await?;
        Ok(cluster)
    }

    /// Waits until the current operator has taken a [released](Self::released) cluster over, and finds it ready.
    ///
    /// # Errors
    /// Fails after three minutes.
    pub async fn wait_for_current_operator(&self) -> Result<(), CommandError> {
        // The released operator does not have this condition.
        self.wait("condition=Open", 120).await?;
        self.wait("condition=Ready", 60).await
    }

    /// Returns the `KvCluster` named `kv` that a manifest has created.
    #[must_use]
    pub fn existing(namespace: &'a Namespace) -> Self {
        Self { namespace, name: "kv".to_owned() }
    }

    /// Applies a `KvCluster` with any image, and with only these additional lines in its spec.
    async fn apply_image(
        namespace: &'a Namespace,
        name: &str,
        replicas: u32,
        image: &str,
        more: &str,
    ) -> Result<Self, CommandError> {
        let more: String = more.lines().map(|line| format!("  {line}\n")).collect();
        let manifest = format!(
            "apiVersion: kvcluster.dev/v1alpha1\nkind: KvCluster\nmetadata:\n  name: {name}\nspec:\n  \
             replicas: {replicas}\n  image: {image}\n  storage:\n    size: 1Gi\n{more}"
        );
        namespace.apply(&manifest).await?;
        Ok(Self { namespace, name: name.to_owned() })
    }

    /// Applies a `KvCluster` named `kv` and waits until it is available.
    ///
    /// # Errors
    /// Fails if Kubernetes refuses it, or if it is not available within `seconds`.
    pub async fn running(
        namespace: &'a Namespace,
        replicas: u32,
        seconds: u32,
    ) -> Result<Self, CommandError> {
        let cluster = Self::apply(namespace, "kv", replicas, "").await?;
        cluster.wait_available(seconds).await?;
        Ok(cluster)
    }

    /// Starts a load and waits for its first writes.
    ///
    /// # Errors
    /// See [`LoadPod::start`] and [`LoadPod::more`].
    pub async fn under_load(&self, load: &str) -> Result<LoadPod<'a>, CommandError> {
        let load = LoadPod::start(self.namespace, load, &self.endpoint(), RATE).await?;
        load.more(ENOUGH).await?;
        Ok(load)
    }

    /// Starts a slow load that runs through all steps of a test, next to the separate load of each step. It reads
    /// everything after the last step, so it notices a lost write no matter which step lost it.
    ///
    /// # Errors
    /// See [`LoadPod::start`] and [`LoadPod::more`].
    pub async fn under_slow_load(&self) -> Result<LoadPod<'a>, CommandError> {
        let load = LoadPod::start(self.namespace, "load-slow", &self.endpoint(), SLOW_RATE).await?;
        load.more(1).await?;
        Ok(load)
    }

    /// Returns the name of the cluster.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the address of the client Service (host:port) for pods.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("{}.{}.svc:7400", self.name, self.namespace.name())
    }

    fn resource(&self) -> String {
        format!("kvcluster/{}", self.name)
    }

    /// Waits until the current spec is rolled out and the cluster is available. kubectl ignores conditions that were
    /// observed for an older generation.
    ///
    /// # Errors
    /// Fails after `seconds`.
    pub async fn wait_available(&self, seconds: u32) -> Result<(), CommandError> {
        self.wait("condition=Available", seconds).await
    }

    /// Runs `kubectl wait --for`.
    ///
    /// # Errors
    /// Fails after `seconds`.
    pub async fn wait(&self, condition: &str, seconds: u32) -> Result<(), CommandError> {
        self.namespace.wait(&self.resource(), condition, seconds).await
    }

    /// Runs `kubectl scale`.
    ///
    /// # Errors
    /// Fails if Kubernetes refuses the change.
    pub async fn scale(&self, replicas: u32) -> Result<(), CommandError> {
        let replicas = format!("--replicas={replicas}");
        self.namespace.kubectl(&["scale", &self.resource(), &replicas]).await.map(drop)
    }

    /// Changes the cluster with a merge patch.
    ///
    /// # Errors
    /// Fails if Kubernetes refuses the change.
    pub async fn patch(&self, patch: &str) -> Result<(), CommandError> {
        self.namespace.kubectl(&["patch", &self.resource(), "--type=merge", "--patch", patch]).await.map(drop)
    }

    /// Returns the current object from the API server.
    ///
    /// # Errors
    /// Fails if the cluster does not exist.
    pub async fn get(&self) -> Result<Value, CommandError> {
        let printed = self.namespace.kubectl(&["get", &self.resource(), "-o", "json"]).await?;
        serde_json::from_str(&printed).map_err(|error| CommandError::Failed {
            command: format!("kubectl get {}", self.resource()),
            message: error.to_string(),
        })
    }

    /// Returns the node ids of the members in the status.
    ///
    /// # Errors
    /// Fails if the cluster does not exist.
    pub async fn members(&self) -> Result<Vec<u64>, CommandError> {
        let object = self.get().await?;
        let members = object["status"]["members"].as_array().into_iter().flatten();
        Ok(members.filter_map(|member| member["node"].as_u64()).collect())
    }

    /// Returns the node id of the leader in the status, or 0 if there is none.
    ///
    /// # Errors
    /// Fails if the cluster does not exist.
    pub async fn leader(&self) -> Result<u64, CommandError> {
        Ok(self.get().await?["status"]["leader"].as_u64().unwrap_or_default())
    }

    /// Returns each pod's name, together with its UID and restart count.
    ///
    /// # Errors
    /// See [`CommandError`].
    pub async fn pods(&self) -> Result<Vec<(String, String)>, CommandError> {
        let selector = format!("kvcluster.dev/cluster={}", self.name);
        let columns = "jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} \
                       {.status.containerStatuses[0].restartCount}{\"\\n\"}{end}";
        let printed = self.namespace.kubectl(&["get", "pods", "-l", &selector, "-o", columns]).await?;
        let mut pods: Vec<_> = printed
            .lines()
            .filter_map(|line| line.split_once(' '))
            .map(|(name, life)| (name.to_owned(), life.to_owned()))
            .collect();
        pods.sort();
        Ok(pods)
    }

    /// Waits until the operator has nothing left to do for this cluster.
    ///
    /// # Errors
    /// Fails after `seconds`.
    pub async fn wait_at_rest(&self, seconds: u32) -> Result<(), CommandError> {
        self.wait("condition=Progressing=False", seconds).await
    }

    /// Returns the folder on this machine that is the volume of a member.
    ///
    /// # Errors
    /// Fails if the member has no volume or the volume is not a local folder.
    pub async fn volume(&self, node: u64) -> Result<PathBuf, CommandError> {
        let (claim, name) = (self.member(node), "jsonpath={.spec.volumeName}");
        let volume = self.namespace.kubectl(&["get", "pvc", &claim, "-o", name]).await?;
        let path = kubectl(&["get", "pv", &volume, "-o", "jsonpath={.spec.local.path}"]).await?;
        if path.is_empty() {
            let message = "it is not a folder on this machine".to_owned();
            return Err(CommandError::Failed { command: format!("look for volume {volume}"), message });
        }
        Ok(path.into())
    }

    /// Returns the name of a member's StatefulSet, which is also that of its volume claim.
    #[must_use]
    pub fn member(&self, node: u64) -> String {
        format!("{}-m{node}", self.name)
    }

    /// Kills the processes of these members (SIGKILL) at the same time, so that none can hand over its leadership.
    /// Returns once their containers have been restarted in the same pods, which nothing else may delete in the
    /// meantime. If the processes do not run on this machine, deletes the pods instead.
    ///
    /// # Errors
    /// Fails if a member is not running or is not restarted within two minutes.
    pub async fn kill(&self, nodes: &[u64]) -> Result<(), CommandError> {
        let Ok(kube) = LocalKube::find() else { return self.delete_pods(nodes).await };
        let pods: Vec<String> = nodes.iter().map(|node| self.pod(*node)).collect();
        let mut restarts = Vec::new();
        for pod in &pods {
            let printed = self.namespace.kubectl(&["get", "pod", pod, "-o", RESTARTS]).await?;
            restarts.push(printed.parse::<u32>().unwrap_or_default());
        }
        kube.kill(&pods, "kv-node")
            .map_err(|source| CommandError::NotRun { command: format!("kill {}", pods.join(" ")), source })?;
        for (pod, before) in pods.iter().zip(restarts) {
            let restarted = format!("{RESTARTS}={}", before + 1);
            self.namespace.wait(&format!("pod/{pod}"), &restarted, 120).await?;
        }
        Ok(())
    }

    /// Deletes the pods of these members without a grace period. The kubelet still gives their processes two seconds to
    /// stop. Returns once there are new pods.
    ///
    /// # Errors
    /// Fails if a member has no pod or does not get a new one within a minute.
    pub async fn delete_pods(&self, nodes: &[u64]) -> Result<(), CommandError> {
        let pods: Vec<String> = nodes.iter().map(|node| format!("pod/{}", self.pod(*node))).collect();
        let names: Vec<&str> = pods.iter().map(String::as_str).collect();
        self.namespace.kubectl(&[&["delete", "--grace-period=0", "--force"], &names[..]].concat()).await?;
        for pod in names {
            self.namespace.wait(pod, "create", 60).await?;
        }
        Ok(())
    }

    /// Runs kvctl in the pod of the leader. Returns its output.
    ///
    /// # Errors
    /// Fails if kvctl does.
    pub async fn kvctl(&self, arguments: &[&str]) -> Result<String, CommandError> {
        let pod = self.pod(self.leader().await?);
        self.namespace.kubectl(&[&["exec", &pod, "--", "kvctl"], arguments].concat()).await
    }

    /// Returns the name of a member's pod.
    #[must_use]
    pub fn pod(&self, node: u64) -> String {
        format!("{}-m{node}-0", self.name)
    }
}

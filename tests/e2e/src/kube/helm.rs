//! The operator, installed from its Helm chart.

use serde_json::Value;
use tokio::sync::Mutex;

use super::command::{CommandError, image, kubectl, repository, run};

/// The namespace of the operator.
const NAMESPACE: &str = "kvcluster-system";
const RELEASE: &str = "kvcluster";
const SELECTOR: &str = "app.kubernetes.io/name=kvcluster-operator";

/// Helm refuses to upgrade a release while another upgrade is in progress.
static HELM: Mutex<()> = Mutex::const_new(());

/// The release of the chart. All tests share it, so a test that changes it has to run alone.
pub struct Operator;

impl Operator {
    /// The user name under which the operator calls the API server.
    pub const USER: &str = "system:serviceaccount:kvcluster-system:kvcluster";

    /// Installs or upgrades the release and waits until the operator is ready. `values` are arguments for `--set`.
    ///
    /// # Errors
    /// Fails if Helm does, or if the operator is not ready within two minutes.
    pub async fn install(values: &[&str]) -> Result<(), CommandError> {
        // Cargo runs tests in the folder of their package.
        Self::install_chart("../../charts/kvcluster", values).await
    }

    /// Installs the last release, which `dev/e2e` has built. Returns once no other operator runs.
    ///
    /// # Errors
    /// See [`Operator::install`].
    pub(super) async fn install_released() -> Result<(), CommandError> {
        let folder = std::env::var("KVCLUSTER_RELEASED").map_err(|_| CommandError::Failed {
            command: "install the released operator".to_owned(),
            message: "run this test with \"dev/e2e\"".to_owned(),
        })?;
        Self::install_chart(&format!("{folder}/charts/kvcluster"), &["image.tag=released"]).await?;
        Self::wait_replaced().await
    }

    async fn install_chart(chart: &str, values: &[&str]) -> Result<(), CommandError> {
        let operator = format!("image.repository={}", repository("kv-operator"));
        let members = format!("test.image={}", image("kv-node"));
        let mut arguments = vec![
            "upgrade",
            "--install",
            RELEASE,
            chart,
            "--namespace",
            NAMESPACE,
            "--create-namespace",
            "--wait",
            "--timeout=120s",
            "--set",
            &operator,
            "--set",
            &members,
        ];
        for value in values {
            arguments.extend(["--set", value]);
        }
        let _only = HELM.lock().await;
        run("helm", &arguments, "").await.map(drop)
    }

    /// Uninstalls the release. KvClusters stay.
    ///
    /// # Errors
    /// Fails if Helm does.
    pub async fn uninstall() -> Result<(), CommandError> {
        run("helm", &["uninstall", RELEASE, "--namespace", NAMESPACE, "--wait"], "").await.map(drop)
    }

    /// Runs `helm test`. Returns its output.
    ///
    /// # Errors
    /// Fails if the test does.
    pub async fn test() -> Result<String, CommandError> {
        run("helm", &["test", RELEASE, "--namespace", NAMESPACE, "--timeout=400s"], "").await
    }

    /// Restarts the operator so that it exits right after every action of this name, or never for `None`.
    ///
    /// # Errors
    /// Fails if the new operator does not start within two minutes.
    pub async fn crash_after(action: Option<&str>) -> Result<(), CommandError> {
        let variable = "KV_OPERATOR_EXIT_AFTER";
        let change = action.map_or_else(|| format!("{variable}-"), |action| format!("{variable}={action}"));
        Self::kubectl(&["set", "env", "deployment/kvcluster", &change]).await?;
        Self::wait_replaced().await
    }

    /// Waits until all pods of the operator have the current template.
    async fn wait_replaced() -> Result<(), CommandError> {
        Self::kubectl(&["rollout", "status", "deployment/kvcluster", "--timeout=120s"]).await?;
        // The rollout does not wait for the old pod to exit, and the old pod acts until then.
        let ending = "jsonpath={range .items[?(@.metadata.deletionTimestamp)]}pod/{.metadata.name} {end}";
        let ending = Self::kubectl(&["get", "pods", "-l", SELECTOR, "-o", ending]).await?;
        for pod in ending.split_whitespace() {
            Self::kubectl(&["wait", pod, "--for=delete", "--timeout=60s"]).await?;
        }
        Ok(())
    }

    /// Waits until the operator has exited as requested by [`Operator::crash_after`].
    ///
    /// # Errors
    /// Fails if this takes longer than a minute.
    pub async fn crashed() -> Result<(), CommandError> {
        let code = "--for=jsonpath={.status.containerStatuses[0].lastState.terminated.exitCode}=86";
        Self::kubectl(&["wait", "pods", "-l", SELECTOR, code, "--timeout=60s"]).await.map(drop)
    }

    /// Returns the names of the operator's pods.
    ///
    /// # Errors
    /// See [`CommandError`].
    pub async fn pods() -> Result<Vec<String>, CommandError> {
        let names = "jsonpath={.items[*].metadata.name}";
        let printed = Self::kubectl(&["get", "pods", "-l", SELECTOR, "-o", names]).await?;
        Ok(printed.split_whitespace().map(str::to_owned).collect())
    }

    /// Returns the name of the pod that holds the Lease.
    ///
    /// # Errors
    /// See [`CommandError`].
    pub async fn holder() -> Result<String, CommandError> {
        Self::kubectl(&["get", "lease/kvcluster-operator", "-o", "jsonpath={.spec.holderIdentity}"]).await
    }

    /// Returns the log lines of all actions that the operator has taken so far.
    ///
    /// # Errors
    /// Fails if the operator is not running.
    pub async fn actions() -> Result<Vec<Value>, CommandError> {
        Self::actions_in(&["deployment/kvcluster"]).await
    }

    /// Returns the log lines of all actions in a log. `log` are arguments for `kubectl logs`.
    ///
    /// # Errors
    /// Fails if there is no such log.
    pub async fn actions_in(log: &[&str]) -> Result<Vec<Value>, CommandError> {
        let log = Self::kubectl(&[&["logs"], log].concat()).await?;
        let lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        Ok(lines.filter(|line| line["message"] == "acts").collect())
    }

    /// Runs kubectl in the operator's namespace.
    ///
    /// # Errors
    /// See [`CommandError`].
    pub async fn kubectl(arguments: &[&str]) -> Result<String, CommandError> {
        kubectl(&[&["--namespace", NAMESPACE], arguments].concat()).await
    }
}

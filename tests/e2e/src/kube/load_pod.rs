//! Runs kv-load in a pod, where it uses the client Service and the cluster's DNS like an application.

use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use tokio::time::sleep;

use super::application::Credential;
use super::command::{CommandError, image};
use super::namespace::Namespace;
use crate::load::Report;

/// Time limit for further writes, apart from the time that they take at `SLOWEST`.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Minimum number of writes per second that is expected of a load.
const SLOWEST: u64 = 100;

/// A running kv-load.
pub struct LoadPod<'a> {
    namespace: &'a Namespace,
    name: String,
}

impl<'a> LoadPod<'a> {
    /// Starts a load of at most `rate` requests per second. Returns once its pod is running.
    ///
    /// # Errors
    /// Fails if the pod is not running within two minutes.
    pub async fn start(
        namespace: &'a Namespace,
        name: &str,
        endpoint: &str,
        rate: u32,
    ) -> Result<Self, CommandError> {
        Self::start_with(namespace, name, endpoint, rate, &[]).await
    }

    /// Starts a load that uses TLS with these credentials.
    ///
    /// # Errors
    /// See [`LoadPod::start`].
    pub async fn start_with(
        namespace: &'a Namespace,
        name: &str,
        endpoint: &str,
        rate: u32,
        credentials: &[Credential<'_>],
    ) -> Result<Self, CommandError> {
        Self::run(namespace, name, endpoint, rate, credentials, &[]).await
    }

    /// Starts a load that also scans its keys.
    ///
    /// # Errors
    /// See [`LoadPod::start`].
    pub async fn start_scanning(
        namespace: &'a Namespace,
        name: &str,
        endpoint: &str,
        rate: u32,
    ) -> Result<Self, CommandError> {
        Self::run(namespace, name, endpoint, rate, &[], &["--scan"]).await
    }

    /// Starts a bank. Its transfers count as writes.
    ///
    /// # Errors
    /// See [`LoadPod::start`].
    pub async fn start_bank(
        namespace: &'a Namespace,
        name: &str,
        endpoint: &str,
    ) -> Result<Self, CommandError> {
        Self::run_command(namespace, name, &["kv-load", "bank", "--endpoints", endpoint], &[]).await
    }

    async fn run(
        namespace: &'a Namespace,
        name: &str,
        endpoint: &str,
        rate: u32,
        credentials: &[Credential<'_>],
        flags: &[&str],
    ) -> Result<Self, CommandError> {
        let (prefix, rate) = (format!("{name}/"), rate.to_string());
        let command = ["kv-load", "run", "--endpoints", endpoint, "--prefix", &prefix, "--rate", &rate];
        Self::run_command(namespace, name, &[&command, flags].concat(), credentials).await
    }

    async fn run_command(
        namespace: &'a Namespace,
        name: &str,
        command: &[&str],
        credentials: &[Credential<'_>],
    ) -> Result<Self, CommandError> {
        namespace.start_pod(name, &image("kv-load"), command, credentials).await?;
        let load = Self { namespace, name: name.to_owned() };
        namespace.wait(&load.resource(), "jsonpath={.status.phase}=Running", 120).await?;
        Ok(load)
    }

    fn resource(&self) -> String {
        format!("pod/{}", self.name)
    }

    /// Waits until `writes` more writes have been acknowledged.
    ///
    /// # Errors
    /// Fails after one minute plus one second per 100 writes, or if the log cannot be read.
    pub async fn more(&self, writes: u64) -> Result<(), CommandError> {
        let wanted = self.written().await? + writes;
        let (begun, allowed) = (Instant::now(), TIMEOUT + Duration::from_secs(writes / SLOWEST));
        while self.written().await? < wanted {
            if begun.elapsed() > allowed {
                let message = format!("did not reach {wanted} writes within {} s", allowed.as_secs());
                return Err(CommandError::Failed { command: format!("pod {}", self.name), message });
            }
            // kv-load reports its progress once a second, and kubectl cannot wait for a log line.
            sleep(Duration::from_millis(500)).await;
        }
        Ok(())
    }

    async fn written(&self) -> Result<u64, CommandError> {
        let log = self.namespace.kubectl(&["logs", &self.name, "--tail=100"]).await?;
        let last = log.lines().rev().find_map(|line| line.split_once(" writes acknowledged")?.0.parse().ok());
        Ok(last.unwrap_or_default())
    }

    /// Writes `values` values of `bytes` bytes each, while the load continues.
    ///
    /// # Errors
    /// Fails if a write is refused.
    pub async fn fill(&self, endpoint: &str, values: u64, bytes: u64) -> Result<(), CommandError> {
        let [values, bytes] = [format!("--values={values}"), format!("--bytes={bytes}")];
        let fill = ["kv-load", "fill", &format!("--endpoints={endpoint}"), &values, &bytes];
        self.namespace.kubectl(&[&["exec", &self.name, "--"], &fill[..]].concat()).await.map(drop)
    }

    /// Stops the load. Returns its report, including the result of its check.
    ///
    /// # Errors
    /// Fails if the load does not end within two minutes or leaves no report.
    pub async fn stop(self) -> Result<Report, CommandError> {
        self.stop_as().await
    }

    /// Stops a load that has another kind of report.
    ///
    /// # Errors
    /// See [`LoadPod::stop`].
    pub async fn stop_as<R: DeserializeOwned>(self) -> Result<R, CommandError> {
        self.namespace.kubectl(&["exec", &self.name, "--", "kv-load", "stop"]).await?;
        let ended = "jsonpath={.status.containerStatuses[0].state.terminated}";
        self.namespace.wait(&self.resource(), ended, 120).await?;
        let log = self.namespace.kubectl(&["logs", &self.name]).await?;
        let report = log.lines().next_back().and_then(|line| serde_json::from_str(line).ok());
        report.ok_or_else(|| CommandError::Failed {
            command: format!("kv-load in pod {}", self.name),
            message: log.lines().rev().take(20).collect::<Vec<_>>().join("\n"),
        })
    }
}

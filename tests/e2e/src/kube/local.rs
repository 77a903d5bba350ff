//! Access to the processes and files of the Kubernetes that dev/kube runs on this machine.

use std::path::PathBuf;
use std::{fs, io};

use rustix::process::{Pid, Signal, kill_process};

use super::audit::AuditLog;

/// Environment variable with the state folder of dev/kube. dev/e2e sets it if the tests run there.
const STATE: &str = "KVCLUSTER_KUBE_STATE";

/// The Kubernetes of dev/kube, which runs on this machine.
pub struct LocalKube {
    state: PathBuf,
}

impl LocalKube {
    /// Returns the Kubernetes that the tests run on.
    ///
    /// # Errors
    /// Fails if it is not that of dev/kube.
    pub fn find() -> io::Result<Self> {
        let state = std::env::var_os(STATE);
        let state = state.ok_or_else(|| io::Error::other("this test needs the Kubernetes of dev/kube"))?;
        Ok(Self { state: state.into() })
    }

    /// Returns the audit log of the API server, starting now.
    ///
    /// # Errors
    /// Fails if the log cannot be read.
    pub fn audit_log(&self) -> io::Result<AuditLog> {
        AuditLog::from_now(self.state.join("log/audit.log"))
    }

    /// Returns the process of a component, such as `kube-apiserver`.
    ///
    /// # Errors
    /// Fails if there is no component of that name.
    pub fn part(&self, name: &str) -> io::Result<Pid> {
        let text = fs::read_to_string(self.state.join("pid").join(name))?;
        pid(text.trim()).ok_or_else(|| io::Error::other(format!("{text:?} is not a process id")))
    }

    /// Returns the process of a program in a pod. Pod names have to be unique across namespaces.
    ///
    /// # Errors
    /// Fails if the program is not running.
    pub fn process(&self, pod: &str, program: &str) -> io::Result<Pid> {
        // The container runtime sets HOSTNAME to the name of the pod.
        let host = format!("HOSTNAME={pod}");
        let runs_there = |folder: &PathBuf| {
            let name = fs::read_to_string(folder.join("comm")).unwrap_or_default();
            let environment = fs::read(folder.join("environ")).unwrap_or_default();
            name.trim() == program && environment.split(|byte| *byte == 0).any(|set| set == host.as_bytes())
        };
        let folders = fs::read_dir("/proc")?.filter_map(|entry| Some(entry.ok()?.path()));
        let found = folders.filter(runs_there).find_map(|folder| pid(folder.file_name()?.to_str()?));
        found.ok_or_else(|| io::Error::other(format!("no {program} runs in pod {pod}")))
    }

    /// Kills a program in each of these pods.
    ///
    /// # Errors
    /// Fails without killing any if the program is not running in one of the pods.
    pub fn kill(&self, pods: &[String], program: &str) -> io::Result<()> {
        // Finds all processes first, which is slow, so that they die at the same time.
        let found: io::Result<Vec<Pid>> = pods.iter().map(|pod| self.process(pod, program)).collect();
        for process in found? {
            kill_process(process, Signal::KILL)?;
        }
        Ok(())
    }
}

fn pid(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok()?)
}

/// A suspended process. Dropping this resumes it.
pub struct Stopped(Pid);

impl Stopped {
    /// Suspends a process (SIGSTOP).
    ///
    /// # Errors
    /// Fails if the process has exited.
    pub fn new(process: Pid) -> io::Result<Self> {
        kill_process(process, Signal::STOP)?;
        Ok(Self(process))
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        if let Err(error) = kill_process(self.0, Signal::CONT) {
            eprintln!("cannot resume process {:?}: {error}", self.0);
        }
    }
}

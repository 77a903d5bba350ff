//! Simulates a failing or stalling disk for a single process: strace makes its syncs fail or delays them.

use std::fs;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use testing::{NodeProcess, wait_until};

/// Makes the syncs of a node fail or stall until this is dropped.
pub struct BadSyncs {
    strace: Child,
}

impl BadSyncs {
    /// Makes every sync fail with an I/O error before it reaches the disk.
    pub async fn that_fail(node: &NodeProcess) -> Self {
        Self::begin(node, "error=EIO").await
    }

    /// Delays every sync by `delay`.
    pub async fn that_wait(node: &NodeProcess, delay: Duration) -> Self {
        Self::begin(node, &format!("delay_enter={}", delay.as_micros())).await
    }

    async fn begin(node: &NodeProcess, what: &str) -> Self {
        let process = node.id();
        let strace = Command::new("strace")
            .args(["-f", "-qq", "-o", "/dev/null", "-p", &process.to_string()])
            .args(["-e", "trace=fsync,fdatasync", "-e", &format!("inject=fsync,fdatasync:{what}")])
            .stdin(Stdio::null())
            .spawn()
            .unwrap_or_else(|error| panic!("strace: {error}; run dev/setup tests"));
        wait_until("strace traces every thread", async || is_traced(process).then_some(())).await;
        Self { strace }
    }
}

impl Drop for BadSyncs {
    fn drop(&mut self) {
        // Killing strace releases the process at once. On SIGTERM, it would first wait for the end of a delay if the
        // process has exited.
        let _ = (self.strace.kill(), self.strace.wait());
    }
}

/// Returns whether every thread of a process is traced. Exited threads count as traced, since a sync may already have
/// failed.
fn is_traced(process: u32) -> bool {
    let threads = fs::read_dir(format!("/proc/{process}/task")).unwrap();
    threads.flatten().all(|thread| {
        let status = fs::read_to_string(thread.path().join("status")).unwrap_or_default();
        let is_free = status.lines().any(|line| line == "TracerPid:\t0");
        !is_free || status.lines().any(|line| line.starts_with("State:\tZ"))
    })
}

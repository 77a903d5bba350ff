//! A real limit on the memory of a node, like that of a container.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use tempfile::TempDir;

const CGROUPS: &str = "/sys/fs/cgroup";

/// A cgroup of version 1 or 2. The kernel kills a node in it that exceeds the limit. Drop the node first.
#[derive(Debug)]
pub struct MemoryCap {
    group: PathBuf,
    folder: TempDir,
}

impl MemoryCap {
    /// Creates a limit of `bytes`. If that is not possible here, prints that the test is skipped.
    #[must_use]
    pub fn of(bytes: u64, test: &str) -> Option<Self> {
        let skip = |error: &io::Error| {
            crate::say(&format!("{test}: SKIPPED, needs root and a cgroup for memory: {error}"))
        };
        Self::create(bytes).inspect_err(skip).ok()
    }

    fn create(bytes: u64) -> io::Result<Self> {
        static LAST: AtomicU32 = AtomicU32::new(0);
        let own = fs::read_to_string("/proc/self/cgroup")?;
        let version_1 = own.lines().find_map(|line| line.split_once(":memory:/")).map(|(_, path)| path);
        let (parent, limit, swap) = match version_1 {
            Some(path) => (
                Path::new(CGROUPS).join("memory").join(path),
                "memory.limit_in_bytes",
                ("memory.memsw.limit_in_bytes", bytes),
            ),
            // In version 2, a group with processes cannot limit groups below it.
            None => (PathBuf::from(CGROUPS), "memory.max", ("memory.swap.max", 0)),
        };
        let name = format!("kvcluster-test-{}-{}", std::process::id(), LAST.fetch_add(1, Ordering::Relaxed));
        let cap = Self { group: parent.join(name), folder: TempDir::new()? };
        fs::create_dir(&cap.group)?;
        // The kernel makes these files if it has the controller.
        fs::metadata(cap.group.join(limit))?;
        fs::write(cap.group.join(limit), bytes.to_string())?;
        if cap.group.join(swap.0).exists() {
            fs::write(cap.group.join(swap.0), swap.1.to_string())?;
        }
        let (members, node) = (cap.group.join("cgroup.procs"), testing::kv_node());
        let script =
            format!("#!/bin/sh\necho $$ >'{}' && exec '{}' \"$@\"\n", members.display(), node.display());
        fs::write(cap.program(), script)?;
        fs::set_permissions(cap.program(), Permissions::from_mode(0o755))?;
        Ok(cap)
    }

    /// Returns a program that runs kv-node under this limit.
    #[must_use]
    pub fn program(&self) -> PathBuf {
        self.folder.path().join("kv-node")
    }
}

impl Drop for MemoryCap {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.group);
    }
}

//! Finds and signals the processes that descend from this one.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use rustix::process::{Pid, Signal, getpid, kill_process, kill_process_group};
use tokio::time::{sleep, timeout};

use crate::output::tell;

/// The pause between two rounds of SIGKILL.
const KILL_INTERVAL: Duration = Duration::from_millis(10);
/// How long to keep sending SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// A process that has not been waited for.
#[derive(Clone, Copy, Debug)]
pub struct Process {
    pub id: Pid,
    parent: Pid,
    pub group: Pid,
    pub is_zombie: bool,
}

impl Process {
    /// Reads a line of `/proc/PID/stat`. The name in its parentheses may contain anything.
    fn parse(stat: &str) -> Option<Self> {
        let pid = |text: &str| Pid::from_raw(text.parse().ok()?);
        let mut fields = stat.rsplit_once(") ")?.1.split(' ');
        let is_zombie = fields.next()? == "Z";
        let (parent, group) = (pid(fields.next()?)?, pid(fields.next()?)?);
        Some(Self { id: pid(stat.split_once(' ')?.0)?, parent, group, is_zombie })
    }
}

/// Returns all descendants of this process, parents first. Orphans are among them if this process is a subreaper.
pub fn descendants() -> Vec<Process> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let folders = entries.filter(|entry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit));
    let stats = folders.filter_map(|folder| fs::read(folder.path().join("stat")).ok());
    let mut others = Vec::from_iter(stats.filter_map(|stat| Process::parse(&String::from_utf8_lossy(&stat))));
    let mut found = Vec::from_iter(others.extract_if(.., |other| other.parent == getpid()));
    let mut next = 0;
    while let Some(parent) = found.get(next).map(|process| process.id) {
        found.extend(others.extract_if(.., |other| other.parent == parent));
        next += 1;
    }
    found
}

/// Sends a signal to each process once. Whole groups get it, so that a child which is forked meanwhile is not missed.
/// The exception is `shared_group`, which has other processes too.
pub fn send(signal: Signal, processes: &[Process], shared_group: Pid) {
    let mut groups = BTreeSet::new();
    for process in processes {
        // A process may have ended, or belong to another user.
        if process.group == shared_group {
            kill_process(process.id, signal).ok();
        } else if groups.insert(process.group.as_raw_pid()) {
            kill_process_group(process.group, signal).ok();
        }
    }
}

/// Sends SIGKILL to the processes that `left` returns until it returns `None`, because they may fork meanwhile. Gives up
/// with a warning if some cannot be killed.
pub async fn kill_all(shared_group: Pid, mut left: impl FnMut() -> Option<Vec<Process>>) {
    let killed = async {
        while let Some(processes) = left() {
            send(Signal::KILL, &processes, shared_group);
            sleep(KILL_INTERVAL).await;
        }
    };
    if timeout(KILL_TIMEOUT, killed).await.is_err()
        && let Some(survivors) = left()
    {
        tell(format!(
            "these processes cannot be killed, as under sudo, and run on without the lock: {}",
            ids(&survivors)
        ));
    }
}

/// Lists the ids of the first ten processes.
pub fn ids(processes: &[Process]) -> String {
    Vec::from_iter(processes.iter().take(10).map(|process| process.id.to_string())).join(", ")
}

//! Resource usage of a process's control group.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Pid;

/// Mount point of the control groups.
const ROOT: &str = "/sys/fs/cgroup";

/// Resource usage of a control group, version 1 or 2. Memory is in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Usage {
    /// Total CPU time.
    pub cpu: Duration,
    /// Current memory, without the page cache.
    pub memory: u64,
    /// Peak memory, including the page cache.
    pub most_memory: u64,
}

impl Usage {
    /// Reads the usage of the group that a process belongs to.
    ///
    /// # Errors
    /// Fails if the process has exited.
    pub fn of(process: Pid) -> io::Result<Self> {
        let lines = fs::read_to_string(format!("/proc/{}/cgroup", process.as_raw_pid()))?;
        match (folder(&lines, "cpuacct"), folder(&lines, "memory")) {
            (Some(cpu), Some(memory)) => Ok(Self {
                cpu: Duration::from_nanos(number(&cpu, "cpuacct.usage", "")?),
                memory: number(&memory, "memory.usage_in_bytes", "")?
                    - number(&memory, "memory.stat", "cache")?,
                most_memory: number(&memory, "memory.max_usage_in_bytes", "")?,
            }),
            _ => {
                let group = folder(&lines, "").ok_or_else(|| io::Error::other("no control group"))?;
                Ok(Self {
                    cpu: Duration::from_micros(number(&group, "cpu.stat", "usage_usec")?),
                    memory: number(&group, "memory.current", "")? - number(&group, "memory.stat", "file")?,
                    most_memory: number(&group, "memory.peak", "")?,
                })
            }
        }
    }
}

/// Returns the group's folder for a version 1 controller, or that of version 2 if `controller` is empty.
fn folder(lines: &str, controller: &str) -> Option<PathBuf> {
    let path = lines.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        controllers.split(',').any(|one| one == controller).then_some(path)
    })?;
    Some(Path::new(ROOT).join(controller).join(path.trim_start_matches('/')))
}

/// Reads the number in a file, or the number after `name` if the file has several.
fn number(folder: &Path, file: &str, name: &str) -> io::Result<u64> {
    let text = fs::read_to_string(folder.join(file))?;
    let mut numbers = text.lines().map(|line| line.rsplit_once(' ').unwrap_or(("", line)));
    let found = numbers.find(|(of, _)| *of == name).and_then(|(_, number)| number.trim().parse().ok());
    found.ok_or_else(|| io::Error::other(format!("{} has no number {name:?}", folder.join(file).display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_folder_of_each_controller() {
        let lines = "4:memory:/pod/a\n2:cpu,cpuacct:/pod/b\n0::/pod/c\n";
        assert_eq!(folder(lines, "memory"), Some("/sys/fs/cgroup/memory/pod/a".into()));
        assert_eq!(folder(lines, "cpuacct"), Some("/sys/fs/cgroup/cpuacct/pod/b".into()));
        assert_eq!(folder(lines, ""), Some("/sys/fs/cgroup/pod/c".into()));
        assert_eq!(folder(lines, "pids"), None);
    }
}

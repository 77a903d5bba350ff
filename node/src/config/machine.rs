//! Determines how much memory and processor time this process may use.

use std::fs;
use std::path::{Path, PathBuf};

use super::Size;

/// A memory limit, and where it comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MemoryLimit {
    /// The limit in bytes.
    pub size: Size,
    /// The source of the limit, for the log.
    pub from: &'static str,
}

/// Returns the lowest memory limit of this process's cgroup (version 1 or 2) and its parents, or else the memory of
/// the machine.
#[must_use]
pub fn memory_limit() -> MemoryLimit {
    let machine = machine();
    let cgroup = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    // Without a limit, the file holds a word, or a number larger than any machine.
    match cgroup_limit(Path::new("/sys/fs/cgroup"), &cgroup).filter(|limit| *limit < machine) {
        Some(limit) => MemoryLimit { size: Size(limit), from: "the limit of the cgroup" },
        None => MemoryLimit { size: Size(machine), from: "the memory of the machine" },
    }
}

fn machine() -> usize {
    let info = rustix::system::sysinfo();
    let unit = (info.mem_unit as usize).max(1);
    usize::try_from(info.totalram).unwrap_or(usize::MAX).saturating_mul(unit)
}

/// Returns how many cores this process may use. The limit of its cgroup may be a fraction.
#[must_use]
pub fn cpu_limit() -> f64 {
    let cores = std::thread::available_parallelism().map_or(1.0, |cores| cores.get() as f64);
    let cgroup = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    cpu_quotas(Path::new("/sys/fs/cgroup"), &cgroup).fold(cores, f64::min)
}

fn cpu_quotas(root: &Path, groups: &str) -> impl Iterator<Item = f64> {
    folders(root, groups, "cpu").into_iter().filter_map(|folder| {
        let files = ["cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"];
        let text = files.map(|file| fs::read_to_string(folder.join(file)).unwrap_or_default()).join(" ");
        // Without a limit, the quota is a word or negative.
        let mut micros = text.split_whitespace().map(|word| word.parse::<u32>().ok().map(f64::from));
        Some(micros.next()?? / micros.next()??)
    })
}

/// Returns the lowest memory limit.
fn cgroup_limit(root: &Path, groups: &str) -> Option<usize> {
    let folders = folders(root, groups, "memory").into_iter();
    let files =
        folders.flat_map(|folder| ["memory.max", "memory.limit_in_bytes"].map(|file| folder.join(file)));
    files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min()
}

/// Returns the folders of a controller, from the group of this process up to the root of the hierarchy.
fn folders(root: &Path, groups: &str, controller: &str) -> Vec<PathBuf> {
    let hierarchies = groups.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let (controllers, group) = (parts.next()?, parts.next()?);
        let root = match controllers {
            "" => root.to_owned(),
            _ if controllers.split(',').any(|name| name == controller) => root.join(controller),
            _ => return None,
        };
        // In a container, the path is the one on the host, which is not visible: the root is then this group.
        Some(Path::new(group.trim_start_matches('/')).ancestors().map(move |group| root.join(group)))
    });
    hierarchies.flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(root: &Path, file: &str, text: &str) {
        let path = root.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    #[test]
    fn the_lowest_limit_of_a_group_and_its_parents_counts() {
        let root = tempfile::tempdir().unwrap();
        write(root.path(), "a/memory.max", "4096\n");
        write(root.path(), "a/b/memory.max", "max\n");
        write(root.path(), "memory/x/memory.limit_in_bytes", "1024\n");
        assert_eq!(cgroup_limit(root.path(), "0::/a/b\n"), Some(4096));
        assert_eq!(cgroup_limit(root.path(), "0::/\n"), None);
        assert_eq!(cgroup_limit(root.path(), "5:cpu,memory:/x\n0::/a\n"), Some(1024));
        assert_eq!(cgroup_limit(root.path(), "5:cpu:/x\nnonsense\n"), None);
    }

    #[test]
    fn a_container_sees_its_own_group_as_the_root() {
        let root = tempfile::tempdir().unwrap();
        write(root.path(), "memory.max", "8192");
        assert_eq!(cgroup_limit(root.path(), "0::/kubepods/pod1/c\n"), Some(8192));
    }

    #[test]
    fn a_cpu_quota_may_be_a_fraction() {
        let root = tempfile::tempdir().unwrap();
        write(root.path(), "a/cpu.max", "50000 100000\n");
        write(root.path(), "a/b/cpu.max", "max 100000\n");
        for (group, quota) in [("cpu", "-1\n"), ("cpu/x", "150000\n")] {
            write(root.path(), &format!("{group}/cpu.cfs_quota_us"), quota);
            write(root.path(), &format!("{group}/cpu.cfs_period_us"), "100000\n");
        }
        assert_eq!(Vec::from_iter(cpu_quotas(root.path(), "0::/a/b\n")), [0.5]);
        assert_eq!(Vec::from_iter(cpu_quotas(root.path(), "5:cpu,cpuacct:/x\n")), [1.5]);
    }

    #[test]
    fn this_machine_has_memory() {
        assert!(memory_limit().size > Size(64 << 20));
    }
}

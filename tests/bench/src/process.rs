//! Resource usage of a process, read from `/proc`.

use std::path::Path;
use std::time::Duration;

use serde::Serialize;

/// Length of a tick in `/proc/PID/stat`: Linux reports 100 per second on every architecture.
const TICK_MICROS: u64 = 10_000;
/// Interval at which [`until_calm`] looks.
const CALM: Duration = Duration::from_secs(2);
/// How much calm processes may write to storage in this interval. An idle kv-node or etcd writes less.
const CALM_BYTES: u64 = 1 << 20;
/// How much CPU time idle processes may use in this interval: a tenth of a core.
const IDLE_MICROS: u64 = 200_000;
/// How often [`until_calm`] looks at most.
const LOOKS: usize = 30;

/// Resource usage of a process.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize)]
pub struct Usage {
    /// User and system CPU time.
    pub cpu_micros: u64,
    /// Bytes written to storage on behalf of the process.
    pub written_bytes: u64,
    /// Resident memory.
    pub rss_bytes: u64,
    /// Highest resident memory so far.
    pub rss_most_bytes: u64,
    /// Resident memory that is not backed by files.
    pub rss_anon_bytes: u64,
}

impl Usage {
    /// Returns the current usage of the process `pid`, or zeros if it has exited or may not be inspected.
    #[must_use]
    pub fn of(pid: u32) -> Self {
        let read = |name: &str| {
            std::fs::read_to_string(Path::new("/proc").join(pid.to_string()).join(name)).unwrap_or_default()
        };
        Usage::parse(&read("stat"), &read("io"), &read("status"))
    }

    /// Returns the usage since `earlier`. Memory figures are the current ones.
    #[must_use]
    pub fn since(self, earlier: Usage) -> Usage {
        Usage {
            cpu_micros: self.cpu_micros.saturating_sub(earlier.cpu_micros),
            written_bytes: self.written_bytes.saturating_sub(earlier.written_bytes),
            ..self
        }
    }

    fn parse(stat: &str, io: &str, status: &str) -> Usage {
        // The program name is in parentheses and may itself contain parentheses.
        let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
        let ticks: u64 = after_name
            .split_ascii_whitespace()
            .skip(11)
            .take(2)
            .filter_map(|field| field.parse::<u64>().ok())
            .sum();
        Usage {
            cpu_micros: ticks * TICK_MICROS,
            written_bytes: field(io, "write_bytes:"),
            rss_bytes: field(status, "VmRSS:") * 1024,
            rss_most_bytes: field(status, "VmHWM:") * 1024,
            rss_anon_bytes: field(status, "RssAnon:") * 1024,
        }
    }
}

/// Waits until these processes write next to nothing, for example because compactions have ended, but at most a minute.
pub async fn until_calm(pids: &[u32]) {
    until(pids, |used| used.written_bytes < CALM_BYTES).await;
}

/// Like [`until_calm`], but also waits for work that only takes CPU time, such as a sweep.
pub async fn until_idle(pids: &[u32]) {
    until(pids, |used| used.written_bytes < CALM_BYTES && used.cpu_micros < IDLE_MICROS).await;
}

/// Waits until the processes together use little in one interval.
async fn until(pids: &[u32], is_little: impl Fn(Usage) -> bool) {
    let total = || {
        pids.iter().map(|pid| Usage::of(*pid)).fold(Usage::default(), |sum, one| Usage {
            cpu_micros: sum.cpu_micros + one.cpu_micros,
            written_bytes: sum.written_bytes + one.written_bytes,
            ..sum
        })
    };
    let mut before = total();
    for _ in 0..LOOKS {
        tokio::time::sleep(CALM).await;
        let now = total();
        if is_little(now.since(before)) {
            return;
        }
        before = now;
    }
}

/// Returns the number after `name` at the start of a line, or 0 if there is none.
fn field(text: &str, name: &str) -> u64 {
    text.lines()
        .find_map(|line| line.strip_prefix(name))
        .and_then(|rest| rest.split_ascii_whitespace().next())
        .and_then(|number| number.parse().ok())
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_files_of_proc() {
        let stat = "4242 (a (b) c) S 1 4242 4242 0 -1 4194560 5 0 0 0 123 45 6 7 20 0 9 0 100 1 2 3";
        let io = "rchar: 1\nwchar: 22\nread_bytes: 3\nwrite_bytes: 8192\ncancelled_write_bytes: 5\n";
        let status =
            "Name:\tx\nVmHWM:\t    4096 kB\nVmRSS:\t    2048 kB\nRssAnon:\t    1024 kB\nRssFile:\t 1024 kB\n";
        let usage = Usage::parse(stat, io, status);
        assert_eq!((usage.cpu_micros, usage.rss_most_bytes), (1_680_000, 4 << 20));
        assert_eq!((usage.written_bytes, usage.rss_bytes, usage.rss_anon_bytes), (8192, 2 << 20, 1 << 20));
        assert_eq!(Usage::parse("", "", ""), Usage::default());
    }

    #[test]
    fn reads_memory_and_cpu_time_of_this_process() {
        let before = Usage::of(std::process::id());
        let start = std::time::Instant::now();
        while Usage::of(std::process::id()).since(before).cpu_micros == 0 {
            assert!(start.elapsed().as_secs() < 10, "the CPU time of this process does not increase");
        }
        assert!(before.rss_bytes > before.rss_anon_bytes && before.rss_anon_bytes > 0);
    }
}

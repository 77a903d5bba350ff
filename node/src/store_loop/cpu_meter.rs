//! Measures how close the node is to the limit of its processor time, which decides whether it leads all ranges.

use std::time::Duration;

use super::clock;

/// The interval between two readings.
const PERIOD: Duration = Duration::from_secs(1);
/// The weight of the last reading in the average. A node must be fully used for five periods to reach 75 %.
const WEIGHT: f64 = 0.25;

/// The clocks at the last reading.
#[derive(Default)]
pub(super) struct CpuMeter {
    /// How many cores the process may use, which may be a fraction.
    pub(super) limit: f64,
    read_at: Duration,
    thread: Duration,
    process: Duration,
    average: f64,
    cores_used: f64,
}

impl CpuMeter {
    pub(super) fn new(limit: f64) -> Self {
        Self { limit, ..Self::default() }
    }

    /// Returns the use of the calling thread or of all cores in percent, whichever is higher, if a reading is due. The
    /// time that the thread has `waited` for its helpers counts as used.
    pub(super) fn read(&mut self, now: Duration, waited: Duration) -> Option<u32> {
        let is_due = now >= self.read_at + PERIOD;
        is_due.then(|| self.note(now, (clock::thread_cpu_time() + waited, clock::process_cpu_time())))
    }

    /// Returns how many cores the process used between the last two readings.
    pub(super) fn cores_used(&self) -> f64 {
        self.cores_used
    }

    fn note(&mut self, now: Duration, (thread, process): (Duration, Duration)) -> u32 {
        let share = |used: Duration, before| used.saturating_sub(before).div_duration_f64(now - self.read_at);
        let cores_used = share(process, self.process);
        let used = share(thread, self.thread).max(cores_used / self.limit).min(1.0);
        *self = Self {
            limit: self.limit,
            read_at: now,
            thread,
            process,
            average: self.average + WEIGHT * (used - self.average),
            cores_used,
        };
        (100.0 * self.average) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_thread_or_the_cores_can_be_the_limit() {
        let after = |seconds, cores, thread: f64, process: f64| {
            let mut meter = CpuMeter::new(cores);
            let times = (1..=seconds).map(|second| second * PERIOD);
            times.map(|now| meter.note(now, (now.mul_f64(thread), now.mul_f64(process)))).fold(0, u32::max)
        };
        assert_eq!(after(5, 16.0, 1.0, 3.0), 76);
        assert_eq!(after(5, 0.5, 0.2, 0.5), 76);
        assert_eq!(after(1, 16.0, 1.0, 3.0), 25, "a burst");
        assert_eq!(after(20, 2.0, 0.4, 1.0), 49);
    }
}

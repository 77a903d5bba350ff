//! The clocks of the machine.

use std::time::{Duration, UNIX_EPOCH};

use raft::Time;
use rustix::time::{ClockId, Timespec, clock_gettime};
use store::replica::Now;

/// Readings within this time, in nanoseconds, belong together: a slewed clock drifts by at most a tenth of it.
const TOGETHER: u64 = 1_000_000;
/// Added to the result, because time namespaces shift each clock on its own, and the sum of several must stay
/// positive.
const SHIFT: u64 = 1 << 62;

/// Returns the current time.
#[must_use]
pub fn now() -> Now {
    let time = Time::from_nanos(unslewed(|clock| nanos(clock_gettime(clock))));
    // By way of the C library, so that tests can shift it with libfaketime.
    let wall = UNIX_EPOCH.elapsed().unwrap_or_default();
    Now { time, wall_millis: u64::try_from(wall.as_millis()).unwrap_or(u64::MAX) }
}

/// Returns the time for leases and promises, in nanoseconds. chrony can make every clock except the raw one run 8.3 %
/// too fast or too slow, which on two machines would exceed the drift margin. But the raw clock stops during suspend,
/// so a lease would outlive the promises that it is based on. The time spent suspended is the difference between the
/// other two clocks, and is added.
fn unslewed(read: impl Fn(ClockId) -> u64) -> u64 {
    loop {
        let raw = read(ClockId::MonotonicRaw);
        let (monotonic, boot) = (read(ClockId::Monotonic), read(ClockId::Boottime));
        if read(ClockId::MonotonicRaw).saturating_sub(raw) < TOGETHER {
            return (SHIFT + raw + boot).saturating_sub(monotonic);
        }
    }
}

/// Returns the time for measuring durations, in nanoseconds, without the time spent suspended.
pub(super) fn monotonic_nanos() -> u64 {
    nanos(clock_gettime(ClockId::Monotonic))
}

/// Returns the same as [`monotonic_nanos`], as a `Duration`.
pub(super) fn monotonic() -> Duration {
    duration(clock_gettime(ClockId::Monotonic))
}

/// Returns the time on a clock that continues while the machine is suspended. Unlike [`now`], it takes one reading, and may
/// be slewed.
pub(crate) fn uptime() -> Duration {
    duration(clock_gettime(ClockId::Boottime))
}

/// Returns the processor time that the calling thread has used.
pub(super) fn thread_cpu_time() -> Duration {
    duration(clock_gettime(ClockId::ThreadCPUTime))
}

/// Returns the processor time that the whole process has used.
pub(super) fn process_cpu_time() -> Duration {
    duration(clock_gettime(ClockId::ProcessCPUTime))
}

fn nanos(reading: Timespec) -> u64 {
    u64::try_from(duration(reading).as_nanos()).unwrap_or(u64::MAX)
}

/// Converts a reading. Negative ones become zero.
fn duration(reading: Timespec) -> Duration {
    Duration::try_from(reading).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// The clocks of a machine, slewed by a time service.
    struct Machine {
        slewed_ppm: i64,
        awake: Cell<u64>,
        asleep: Cell<u64>,
        /// The pauses before the next readings, in reverse order.
        pauses: Cell<Vec<u64>>,
    }

    impl Machine {
        fn new(slewed_ppm: i64) -> Self {
            Self { slewed_ppm, awake: SECOND.into(), asleep: 0.into(), pauses: Cell::default() }
        }

        fn read(&self, clock: ClockId) -> u64 {
            let mut pauses = self.pauses.take();
            self.awake.update(|awake| awake + pauses.pop().unwrap_or_default());
            self.pauses.set(pauses);
            let awake = self.awake.get();
            let slewed = awake.strict_add_signed(awake.cast_signed() / 1_000_000 * self.slewed_ppm);
            match clock {
                ClockId::MonotonicRaw => awake,
                ClockId::Monotonic => slewed,
                ClockId::Boottime => slewed + self.asleep.get(),
                other => panic!("{other:?} does not measure elapsed time"),
            }
        }

        fn now(&self) -> u64 {
            unslewed(|clock| self.read(clock))
        }
    }

    #[test]
    fn slewing_does_not_change_the_length_of_a_second_and_suspend_counts() {
        for slewed_ppm in [-83_333, 0, 83_333] {
            let machine = Machine::new(slewed_ppm);
            let begin = machine.now();
            machine.awake.update(|awake| awake + SECOND);
            assert_eq!(machine.now() - begin, SECOND, "{slewed_ppm} ppm");
            machine.asleep.set(5 * SECOND);
            assert_eq!(machine.now() - begin, 6 * SECOND, "{slewed_ppm} ppm");
        }
    }

    #[test]
    fn a_pause_between_readings_does_not_mix_them() {
        for paused in 1..4 {
            let machine = Machine::new(83_333);
            let begin = machine.now();
            let mut pauses = vec![0; 4];
            pauses[paused] = 2 * SECOND;
            pauses.reverse();
            machine.pauses.set(pauses);
            assert_eq!(machine.now() - begin, 2 * SECOND, "before reading {paused}");
        }
    }

    #[test]
    fn time_advances_and_the_wall_clock_counts_from_1970() {
        let (first, second) = (now(), now());
        assert!(first.time > Time::ZERO && first.time <= second.time);
        // 2020.
        assert!(first.wall_millis > 1_577_836_800_000);
    }
}

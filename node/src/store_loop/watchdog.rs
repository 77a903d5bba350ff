//! Detects threads that make no progress. If the disk does not answer, the process is of no use and must exit. If the
//! disk is only slow, a new process would have to wait even longer.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use super::fault::{Fault, Faults};
use super::probe;

/// The interval between checks.
const PERIOD: Duration = Duration::from_secs(1);
/// A process whose disk has not answered for this long exits.
pub const STUCK: Duration = Duration::from_secs(20);
/// Even if the disk answers, no operation takes this long: a restart may help.
const HELD_UP: Duration = Duration::from_secs(1_800);

/// Counts the operations of a thread.
#[derive(Default)]
pub(super) struct Pulse {
    begun: AtomicU64,
    ended: AtomicU64,
}

impl Pulse {
    pub(super) fn begin(&self) {
        self.begun.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn end(&self) {
        self.ended.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of the operation in progress.
    fn under_way(&self) -> Option<u64> {
        let ended = self.ended.load(Ordering::Relaxed);
        let begun = self.begun.load(Ordering::Relaxed);
        (begun != ended).then_some(begun)
    }
}

/// A watched thread.
pub(super) struct Watched {
    pulse: Arc<Pulse>,
    /// What the operation is, for messages.
    what: &'static str,
    /// The operation in progress at the last check, and for how many checks it has been the same.
    seen: (Option<u64>, u32),
}

impl Watched {
    pub(super) fn new(pulse: Arc<Pulse>, what: &'static str) -> Self {
        Self { pulse, what, seen: (None, 0) }
    }

    /// Returns for how many checks in a row the same operation has been in progress. Checks are counted, not seconds,
    /// because nothing is stuck while the whole process is paused.
    fn look(&mut self) -> u32 {
        let under_way = self.pulse.under_way();
        let (seen, looks) = self.seen;
        let looks = if under_way.is_some() && under_way == seen { looks + 1 } else { 0 };
        self.seen = (under_way, looks);
        looks
    }
}

/// Watches threads until the sender of `ended` is dropped.
pub(super) fn watch(watched: Vec<Watched>, ended: &Receiver<()>, data: &Path, faults: &Faults) {
    let pulse = Arc::new(Pulse::default());
    let (ask, questions) = mpsc::sync_channel(1);
    let mut watchdog = Watchdog { watched, disk: Watched::new(Arc::clone(&pulse), "a small write") };
    thread::scope(|threads| {
        let probe = thread::Builder::new().name("probe".into());
        if let Err(error) = probe.spawn_scoped(threads, || probe::respond(&{ questions }, data, &pulse)) {
            return faults.raise(Fault::NoThread { thread: "probe", detail: error.to_string() });
        }
        // Dropped at the end of the scope, which ends the probe.
        let ask = ask;
        while ended.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout) {
            let (is_held_up, fault) = watchdog.look();
            if is_held_up {
                // Only one question at a time.
                let _ = ask.try_send(());
            }
            if let Some(fault) = fault {
                faults.raise(fault);
            }
        }
    });
}

/// The watched threads, and the disk that they may wait for.
struct Watchdog {
    watched: Vec<Watched>,
    disk: Watched,
}

impl Watchdog {
    /// Returns whether a thread is held up, in which case the disk should be probed, and a fault if the process must
    /// exit.
    fn look(&mut self) -> (bool, Option<Fault>) {
        let silent = seconds(self.disk.look());
        let (mut is_held_up, mut fault) = (false, None);
        for thread in &mut self.watched {
            let (what, held_up) = (thread.what, seconds(thread.look()));
            is_held_up |= !held_up.is_zero();
            if held_up >= STUCK && silent >= STUCK {
                fault.get_or_insert(Fault::Stuck { what, stuck_for: held_up });
            } else if held_up >= HELD_UP {
                fault.get_or_insert(Fault::HeldUp { what, held_up_for: held_up });
            } else if held_up >= STUCK && held_up.as_secs() % STUCK.as_secs() == 0 {
                tracing::warn!(what, seconds = held_up.as_secs(), "held up: the disk answers, but is slow");
            }
        }
        (is_held_up, fault)
    }
}

fn seconds(looks: u32) -> Duration {
    PERIOD * looks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_operation_counts() {
        let pulse = Arc::new(Pulse::default());
        let mut watched = Watched::new(Arc::clone(&pulse), "a write");
        assert_eq!(watched.look(), 0, "it is idle");
        pulse.begin();
        assert_eq!(watched.look(), 0);
        assert_eq!(watched.look(), 1);
        assert_eq!(watched.look(), 2);
        pulse.end();
        pulse.begin();
        assert_eq!(watched.look(), 0, "another operation");
        assert_eq!(watched.look(), 1);
        pulse.end();
        assert_eq!(watched.look(), 0);
        assert_eq!(watched.look(), 0);
    }
    fn watched() -> (Watched, Arc<Pulse>) {
        let pulse = Arc::new(Pulse::default());
        (Watched::new(Arc::clone(&pulse), "a write"), pulse)
    }

    /// Returns the first fault of a write that never finishes, and after how many checks it is reported. `responses`
    /// tells whether the disk answers the probe.
    fn of_an_endless_write(responses: bool) -> (u64, Fault) {
        let ((thread, write), (disk, probe)) = (watched(), watched());
        let mut watchdog = Watchdog { watched: vec![thread], disk };
        write.begin();
        for looks in 0.. {
            let (is_held_up, fault) = watchdog.look();
            if let Some(fault) = fault {
                return (looks, fault);
            }
            if is_held_up && probe.under_way().is_none() {
                probe.begin();
                if responses {
                    probe.end();
                }
            }
        }
        unreachable!("the watchdog must report it")
    }

    #[test]
    fn a_disk_that_does_not_answer_stops_the_process() {
        let (looks, fault) = of_an_endless_write(false);
        assert!(looks <= STUCK.as_secs() + 3, "{looks}");
        assert!(matches!(fault, Fault::Stuck { what: "a write", .. }), "{fault:?}");
    }

    #[test]
    fn a_slow_disk_gets_more_time() {
        let (looks, fault) = of_an_endless_write(true);
        assert_eq!(looks, HELD_UP.as_secs());
        assert!(matches!(fault, Fault::HeldUp { .. }), "{fault:?}");
    }
}

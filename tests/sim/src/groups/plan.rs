//! The plan that a seed draws before the run: sizes, settings, load and faults.

use raft::Settings;

use super::machine::KEYS;
use crate::kit::fault::{self, Fault};
use crate::kit::{Rng, Weather, core_settings};

const MILLI: u64 = 1_000_000;

/// The parameters of a run, all fixed before it begins. Times are in nanoseconds.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Number of groups.
    pub groups: usize,
    /// Initial number of voters in each group.
    pub voters: usize,
    /// Number of learners that the operator adds at the start.
    pub learners: usize,
    /// Number of hosts, including spare ones.
    pub hosts: usize,
    /// The settings of every replica.
    pub settings: Settings,
    /// The election timeout, which all other durations scale with.
    pub election: u64,
    /// The network conditions outside of storms.
    pub weather: Weather,
    /// Minimum duration of a sync.
    pub sync: u64,
    /// Maximum additional duration of a sync.
    pub sync_jitter: u64,
    /// Maximum delay before the state machine applies entries; 0 to apply them immediately.
    pub apply_delay: u64,
    /// Probability, in parts per thousand, of flushing the state machine after it applied entries.
    pub flush_per_mille: u64,
    /// Number of log entries that triggers a compaction.
    pub compact_at: u64,
    /// Number of entries that a compaction keeps.
    pub compact_tail: u64,
    /// Size of the snapshot parts, in bytes.
    pub chunk: usize,
    /// Number of clients.
    pub clients: usize,
    /// Number of registers in use per group.
    pub keys: u64,
    /// Share of reads among the operations, in parts per thousand.
    pub reads: u64,
    /// Share of operations that go to an arbitrary node instead of the leader, in parts per thousand.
    pub stray: u64,
    /// Maximum pause of a client between two operations.
    pub think: u64,
    /// Time after which a client gives up.
    pub client_timeout: u64,
    /// Maximum padding of a command, in bytes.
    pub padding: u64,
    /// Maximum delay of a timer.
    pub tick_late: u64,
    /// The time at which the faults end.
    pub end: u64,
    /// The faults.
    pub faults: Vec<Fault>,
}

impl Plan {
    /// Draws the plan of `seed`.
    #[must_use]
    pub fn draw(seed: u64) -> Plan {
        let rng = &mut Rng::new(seed, 0);
        let election = rng.range(100, 300) * MILLI;
        let groups = if rng.per_mille(150) { rng.range(2, 3) as usize } else { 1 };
        let voters = rng.pick(&[1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7]);
        let learners = rng.pick(&[0, 0, 0, 1, 2]);
        let end = election * rng.range(24, 40);
        let settings = core_settings(rng, election);
        let tiny = rng.coin();
        let (compact_at, compact_tail) =
            if tiny { (rng.range(4, 25), rng.range(0, 6)) } else { (rng.range(30, 200), rng.range(0, 40)) };
        let weather = Weather {
            delay: rng.range(100_000, 2 * MILLI),
            jitter: rng.pick(&[100_000, MILLI, 3 * MILLI]),
            loss: rng.pick(&[0, 0, 0, 5, 20, 60]),
            duplicate: rng.pick(&[0, 0, 5, 50]),
            reorder: rng.pick(&[0, 0, 20, 200]),
            straggle: rng.pick(&[0, 0, 1, 5, 20]),
        };
        let count = rng.range(9, 26) as usize;
        let faults = fault::schedule(rng, &fault::OF_GROUPS, count, (election * 2, end), election);
        Plan {
            groups,
            voters,
            learners,
            hosts: voters.max(3) + learners + 4,
            settings,
            election,
            weather,
            sync: rng.range(50_000, MILLI),
            sync_jitter: rng.pick(&[50_000, MILLI, 5 * MILLI]),
            apply_delay: rng.pick(&[0, 0, 500_000, 5 * MILLI]),
            flush_per_mille: rng.pick(&[20, 100, 500]),
            compact_at,
            compact_tail,
            chunk: rng.pick(&[8, 32, 1000]),
            clients: rng.range(3, 7) as usize * groups.min(2),
            keys: rng.range(2, KEYS as u64),
            reads: rng.pick(&[100, 300, 500, 700]),
            stray: rng.pick(&[20, 100, 400]),
            think: rng.pick(&[5 * MILLI, 15 * MILLI, 30 * MILLI]),
            client_timeout: election * rng.range(1, 4),
            padding: rng.pick(&[0, 0, 20, 200]),
            tick_late: rng.pick(&[0, 0, MILLI, election / 20]),
            end,
            faults,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_seed_draws_valid_settings() {
        for seed in 0..2_000 {
            let plan = Plan::draw(seed);
            assert_eq!(plan.settings.validate(), Ok(()), "seed {seed}");
            assert!(plan.faults.len() >= 9);
        }
    }
}

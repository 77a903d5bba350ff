//! The clock and the random numbers of a session, which give a replay the same values again.

use sql_types::datetime::Timestamp;

/// How many readings of the clock a transaction keeps. A replay gets new ones after these.
const READINGS: usize = 1024;

#[derive(Default)]
pub(crate) struct Inputs {
    readings: Vec<Timestamp>,
    next_reading: usize,
    /// Random numbers are hashes of their positions. This is that of the transaction's first.
    first_random: u64,
    next_random: u64,
    /// The first position that no try has used.
    unused_random: u64,
}

impl Inputs {
    pub fn clock(&mut self, now: Timestamp) -> Timestamp {
        if self.next_reading == READINGS {
            return now;
        }
        if self.next_reading == self.readings.len() {
            self.readings.push(now);
        }
        self.next_reading += 1;
        self.readings[self.next_reading - 1]
    }

    pub fn random(&mut self, seed: &[u8; 32]) -> u64 {
        let hash = blake3::keyed_hash(seed, &self.next_random.to_le_bytes());
        self.next_random += 1;
        self.unused_random = self.unused_random.max(self.next_random);
        u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
    }

    /// Returns to the start of the transaction.
    pub fn rewind(&mut self) {
        (self.next_reading, self.next_random) = (0, self.first_random);
    }

    /// Goes on to the next transaction.
    pub fn advance(&mut self) {
        self.readings.clear();
        self.first_random = self.unused_random;
        self.rewind();
    }
}

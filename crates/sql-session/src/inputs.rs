//! The clock, the random numbers and the signals of a session, which give a replay the same results again.

use sql_functions::Signal;
use sql_types::datetime::Timestamp;

/// How many readings of the clock a transaction keeps, and how many signals. A replay starts afresh after these.
const KEPT: usize = 1024;

#[derive(Default)]
pub(crate) struct Inputs {
    readings: Vec<Timestamp>,
    next_reading: usize,
    /// Random numbers are hashes of their positions. This is that of the transaction's first.
    first_random: u64,
    next_random: u64,
    /// The first position that no try has used.
    unused_random: u64,
    /// The signals that were delivered, each with its session, and whether this attempt has asked for it.
    signals: Vec<(i32, Signal, bool)>,
}

impl Inputs {
    pub fn clock(&mut self, now: Timestamp) -> Timestamp {
        if self.next_reading == KEPT {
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

    /// Returns whether an earlier try has delivered a signal that this one asks for.
    pub fn repeats_signal(&mut self, process_id: i32, signal: Signal) -> bool {
        self.signals
            .iter_mut()
            .find(|sent| **sent == (process_id, signal, false))
            .map(|sent| sent.2 = true)
            .is_some()
    }

    /// Notes that a signal was delivered.
    pub fn note_signal(&mut self, process_id: i32, signal: Signal) {
        if self.signals.len() < KEPT {
            self.signals.push((process_id, signal, true));
        }
    }

    /// Returns the position of the next random number.
    pub fn position(&self) -> u64 {
        self.next_random
    }

    /// Skips the random numbers that something has used which is not repeated.
    pub fn skip_to(&mut self, position: u64) {
        self.next_random = self.next_random.max(position);
    }

    /// Lets the rest of this attempt read the clock anew.
    pub fn discard_readings(&mut self) {
        self.readings.truncate(self.next_reading);
    }

    /// Returns to the start of the transaction.
    pub fn rewind(&mut self) {
        self.signals.iter_mut().for_each(|sent| sent.2 = false);
        (self.next_reading, self.next_random) = (0, self.first_random);
    }

    /// Goes on to the next transaction.
    pub fn advance(&mut self) {
        self.readings.clear();
        self.signals.clear();
        self.first_random = self.unused_random;
        self.rewind();
    }
}

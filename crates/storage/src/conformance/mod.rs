//! Conformance suites for the storage traits. Each runs random operations with crashes in between, and compares an
//! implementation with a simple model. The seed determines all choices.
//!
//! An implementation provides a small harness that opens and crashes it, and passes it to [`engine`],
//! [`engine_damage`], [`tables`], [`log_store`] and [`log_damage`].

mod engine;
mod engine_damage;
mod ingest;
mod log;
mod log_batches;
mod log_model;
mod staging;
mod tables;

#[cfg(test)]
mod broken_engine;
#[cfg(test)]
mod broken_log;
#[cfg(test)]
mod in_memory;

pub use engine::{EngineHarness, engine};
pub use engine_damage::engine_damage;
pub use log::{LogHarness, log_damage, log_store};
pub use tables::tables;

use thiserror::Error;

/// A violation of a storage trait's contract.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{suite} with seed {seed}, operation {operation}: {detail}")]
pub struct Failure {
    /// The suite that found the violation.
    pub suite: &'static str,
    /// The seed that reproduces it.
    pub seed: u64,
    /// The number of the operation, counted from 1.
    pub operation: usize,
    /// A description of the violation.
    pub detail: String,
}

/// The random numbers of a run, from `SplitMix64`.
struct Rng(u64);

impl Rng {
    fn new(seed: u64) -> Self {
        Self(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a number below `bound`, or 0 if `bound` is 0. The modulo bias of 64 bits does not matter here.
    fn below(&mut self, bound: usize) -> usize {
        self.next().checked_rem(bound as u64).and_then(|drawn| usize::try_from(drawn).ok()).unwrap_or(0)
    }

    /// Returns `true` with a probability of one in `times`.
    fn once_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }

    fn pick<'a, T>(&mut self, from: &'a [T]) -> Option<&'a T> {
        from.get(self.below(from.len()))
    }

    /// Returns up to `longest` bytes, drawn from a few values that include the lowest and the highest.
    fn bytes(&mut self, longest: usize) -> Vec<u8> {
        (0..self.below(longest + 1)).map(|_| [0, 1, b'a', b'b', 0xff][self.below(5)]).collect()
    }
}

/// Returns an error unless `found` equals `expected`.
fn expect<T: PartialEq + std::fmt::Debug>(what: &str, found: &T, expected: &T) -> Result<(), String> {
    if found == expected {
        return Ok(());
    }
    Err(format!("{what}: found {found:?}, expected {expected:?}"))
}

/// Turns an unexpected error into a description of the violation.
fn unexpected<T>(what: &str, result: Result<T, impl std::fmt::Display>) -> Result<T, String> {
    result.map_err(|error| format!("{what} failed: {error}"))
}

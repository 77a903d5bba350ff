//! The threads that share the work of a store. They take turns at random, a range at a time.

use storage::engine::Engine;
use storage::log_store::LogReader;
use store::store::{Work, Workers};

use super::coverage::{Coverage, Mark};
use crate::kit::Rng;

/// The threads of one host.
pub struct Threads<'a> {
    pub count: usize,
    pub rng: &'a mut Rng,
    pub coverage: &'a mut Coverage,
}

impl<L: LogReader, E: Engine> Workers<L, E> for Threads<'_> {
    fn help(&mut self, work: &mut Work<'_, L, E>) {
        if self.count < 2 || work.ranges() < 2 {
            return;
        }
        self.coverage.hit(Mark::WorkShared);
        work.divide(self.count, |parts| {
            let mut busy: Vec<_> = parts.iter_mut().collect();
            while !busy.is_empty() {
                let next = self.rng.index(busy.len());
                if !busy[next].do_next() {
                    busy.swap_remove(next);
                }
            }
        });
    }
}

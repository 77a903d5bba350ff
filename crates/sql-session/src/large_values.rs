//! Counts the large values that expressions compute against the memory of their session.
//!
//! Such a value may stay in an operand, a variable, a plan or a cursor, and none of these reserves memory. So this keeps
//! a clone of it, and gives back its memory once that is the only one left.

use sql_types::{Budget, Reservation, Result, Value};

/// Values that nobody uses may pile up to this many bytes, or to as many as are in use.
const SLACK_BYTES: usize = 256 << 10;

pub(crate) struct LargeValues {
    values: Vec<(Value, Reservation)>,
    /// How many bytes may be added before the next sweep.
    allowance: usize,
}

impl LargeValues {
    pub fn new() -> Self {
        Self { values: Vec::new(), allowance: SLACK_BYTES }
    }

    /// Adds a value that has no clones yet, or fails with `53200`.
    pub fn add(&mut self, value: &Value, bytes: usize, budget: &Budget) -> Result<()> {
        let mut memory = budget.reserve();
        if bytes > self.allowance || memory.grow(bytes).is_err() {
            self.sweep();
            memory.grow(bytes)?;
        }
        self.allowance = self.allowance.saturating_sub(bytes);
        self.values.push((value.clone(), memory));
        Ok(())
    }

    /// Frees the values that nobody uses.
    pub fn sweep(&mut self) {
        self.allowance = SLACK_BYTES;
        // Dropping an array frees its elements, which are older.
        for position in (0..self.values.len()).rev() {
            let (value, memory) = &mut self.values[position];
            if value.is_unique() {
                *value = Value::Null;
            } else {
                self.allowance += memory.bytes();
            }
        }
        self.values.retain(|(value, _)| !value.is_null());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_counts_for_as_long_as_it_is_used() {
        let budget = Budget::new(8 << 20);
        let mut values = LargeValues::new();
        let mut compute = || {
            let value = Value::text("x");
            values.add(&value, 1 << 20, &budget).map(|()| value)
        };
        assert!((0..100).all(|_| compute().is_ok()));
        let kept = Vec::from_iter(std::iter::from_fn(|| compute().ok()));
        assert_eq!(kept.len(), 7);
        drop(kept);
        values.sweep();
        assert_eq!(budget.used(), 0);
    }
}

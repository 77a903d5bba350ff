//! Limits the depth and the size of a bound statement.

use sql_types::{Reservation, Result, bail};

use super::Binder;
use crate::parse::too_deep;

/// The height of a bound tree, which the planner and the executor walk by recursion. The parser's limit is not enough,
/// because views, `WITH` queries and the items of `FROM` nest without nesting in the text.
const MAX_DEPTH: usize = 200;

/// How many columns and nodes a statement may get from tables, views and defaults, which its own text does not bound.
const MAX_EXPANSION: usize = 500_000;
/// The memory that each such column or node takes while the statement is bound, in bytes.
const EXPANSION_BYTES: usize = 512;
/// Memory is reserved for this many columns and nodes at a time.
const EXPANSION_STEP: usize = 1024;

pub(super) struct Limits {
    /// The height of the tree above what is being bound.
    depth: usize,
    /// The greatest `depth` so far.
    deepest: usize,
    /// The number of columns and nodes that count against [`MAX_EXPANSION`].
    expansion: usize,
    memory: Reservation,
}

impl Limits {
    pub(super) fn new(memory: Reservation) -> Self {
        Self { depth: 0, deepest: 0, expansion: 0, memory }
    }
}

impl Binder<'_> {
    /// Binds something that lies `height` nodes deeper in the tree.
    pub(crate) fn nested<T>(
        &mut self,
        height: usize,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        self.limits.depth += height;
        self.limits.deepest = self.limits.deepest.max(self.limits.depth);
        let result = if self.limits.depth > MAX_DEPTH { Err(too_deep()) } else { bind(self) };
        self.limits.depth -= height;
        result
    }

    /// Binds something, and also returns the height of its tree.
    pub(crate) fn with_height<T>(&mut self, bind: impl FnOnce(&mut Self) -> T) -> (T, usize) {
        let deepest_before = std::mem::replace(&mut self.limits.deepest, self.limits.depth);
        let result = bind(self);
        let height = self.limits.deepest - self.limits.depth;
        self.limits.deepest = self.limits.deepest.max(deepest_before);
        (result, height)
    }

    /// Reserves memory until the statement is bound, or fails with `53200`.
    pub(crate) fn reserve(&mut self, bytes: usize) -> Result<()> {
        self.limits.memory.grow(bytes)
    }

    /// Accounts for columns or nodes that the text of the statement does not spell out.
    pub(crate) fn expand(&mut self, count: usize) -> Result<()> {
        let steps_before = self.limits.expansion / EXPANSION_STEP;
        self.limits.expansion = self.limits.expansion.saturating_add(count);
        if self.limits.expansion > MAX_EXPANSION {
            bail!(
                STATEMENT_TOO_COMPLEX,
                "the statement is too large with its columns, views and defaults expanded"
            );
        }
        if let steps @ 1.. = self.limits.expansion / EXPANSION_STEP - steps_before {
            self.environment.check_interrupt()?;
            self.limits.memory.grow(steps * EXPANSION_STEP * EXPANSION_BYTES)?;
        }
        Ok(())
    }
}

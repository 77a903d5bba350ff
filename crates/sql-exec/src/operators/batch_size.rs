//! Chooses how many rows to read at once.

/// The size of the next batch. It starts low, because the reader may stop early, and then grows.
pub(super) struct BatchSize {
    pub rows: usize,
}

impl BatchSize {
    pub const FIRST_ROWS: usize = 128;
    const MAX_ROWS: usize = 1024;
    pub const MAX_BYTES: usize = 1 << 20;
    /// The size at which a batch is cut off, because its rows are wider than the earlier rows.
    pub const CUT_BYTES: usize = 2 * Self::MAX_BYTES;

    pub fn new(expected: Option<usize>) -> Self {
        Self { rows: expected.unwrap_or(Self::FIRST_ROWS).clamp(1, Self::MAX_ROWS) }
    }

    /// Takes note of the size of the last batch.
    pub fn grow(&mut self, rows: usize, bytes: usize) {
        let fitting = Self::MAX_BYTES / bytes.checked_div(rows).unwrap_or(0).max(1);
        self.rows = (self.rows * 4).min(fitting).clamp(1, Self::MAX_ROWS);
    }
}

//! The cost of reading versions. It limits the work of requests and sweeps, so that they do not delay others.

/// Reading this many bytes of a value takes about as long as reading another version.
const PIECE: usize = 4 << 10;
/// The limit of bytes that are read at once, however many keys may be examined. A slow disk needs a heartbeat for it.
const MOST_BYTES: usize = 8 << 20;

/// Returns the cost of reading a version whose value has this many bytes, in units of versions with small values.
#[must_use]
pub(crate) fn effort(bytes: usize) -> usize {
    1 + bytes / PIECE
}

/// Limits how much a request may read.
#[derive(Debug)]
pub(crate) struct ReadBudget {
    keys: usize,
    bytes: usize,
    effort: usize,
}

impl ReadBudget {
    /// Allows `keys` keys, but at least one, and an equivalent number of value bytes.
    pub(crate) fn of_scan(keys: usize) -> Self {
        let keys = keys.max(1);
        Self { keys, bytes: keys.saturating_mul(PIECE).min(MOST_BYTES), effort: 0 }
    }

    /// Allows `keys` keys with values of any size.
    pub(crate) fn of_keys(keys: usize) -> Self {
        Self { keys, bytes: usize::MAX, effort: 0 }
    }

    /// Starts a scan over with the budget of [`ReadBudget::of_scan`]. The cost so far still counts.
    pub(crate) fn renew(&mut self, keys: usize) {
        *self = Self { effort: self.effort, ..Self::of_scan(keys) };
    }

    /// Takes another key from the budget. Returns false if the budget is used up.
    pub(crate) fn takes_key(&mut self) -> bool {
        let takes = self.keys > 0 && self.bytes > 0;
        if takes {
            self.keys -= 1;
            self.effort += 1;
        }
        takes
    }

    pub(crate) fn is_out_of_bytes(&self) -> bool {
        self.bytes == 0
    }

    /// Counts a version that was read, whose value has this many bytes.
    pub(crate) fn read(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes);
        self.effort += bytes / PIECE;
    }

    /// Returns the cost so far, in units of versions with small values.
    pub(crate) fn effort(&self) -> usize {
        self.effort
    }
}

//! How much of its fair share a node carries, in fixed point.

/// The fill of a node that carries exactly its share.
const FAIR: u64 = 1 << 32;

/// What is balanced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Measure {
    Space,
    Load,
}

/// The space or the load of one node.
#[derive(Clone, Copy, Default)]
pub(crate) struct Gauge {
    used: u64,
    /// The node's fraction of the cluster, in units of 2^-32.
    part: u128,
    /// Fill for each unit used, in units of 2^-63. It saves a division in the inner loops.
    scale: u128,
    /// How far the fill may be from fair.
    band: u64,
}

impl Gauge {
    /// Returns the empty gauge of a node whose share of `total` bytes goes by its capacity.
    pub fn of_space(total: u64, capacity: u64, all_capacity: u128) -> Self {
        Self::new(total, (u128::from(capacity) << 32) / all_capacity.max(1), FAIR / 20)
    }

    /// Returns the empty gauge of one of `nodes` that share a load equally. Load is noisy, so its band is
    /// wide.
    pub fn of_load(total: u64, nodes: usize, least_load: u64) -> Self {
        let gauge = Self::new(total, u128::from(FAIR) / nodes.max(1) as u128, FAIR / 4);
        Self { band: gauge.band.max(gauge.fill_at(least_load)), ..gauge }
    }

    fn new(total: u64, part: u128, band: u64) -> Self {
        let part = part.clamp(1, u128::from(FAIR));
        Self { used: 0, part, scale: (1 << 127) / (u128::from(total.max(1)) * part), band }
    }

    pub fn add(&mut self, amount: u64) {
        self.used = self.used.saturating_add(amount);
    }

    pub fn subtract(&mut self, amount: u64) {
        self.used = self.used.saturating_sub(amount);
    }

    pub fn fill(&self) -> u64 {
        self.fill_at(self.used)
    }

    /// Returns whether `amount` more would stay below the top of the band.
    pub fn can_bear(&self, amount: u64) -> bool {
        self.fill_at(self.used.saturating_add(amount)) <= FAIR.saturating_add(self.band)
    }

    /// Returns whether one of the two is outside the band, and `other` is emptier by enough to matter. Uneven
    /// zones can keep whole groups of nodes outside the band, and those are still balanced among themselves.
    pub fn is_far_above(&self, other: &Self) -> bool {
        let (high, low) = (self.fill(), other.fill());
        high.saturating_sub(low) > self.band
            && (high.saturating_sub(FAIR) > self.band || FAIR.saturating_sub(low) > self.band)
    }

    /// Returns whether this stays at least as full as `other` after giving it `amount`. Then it takes an
    /// error of a whole range in the reported figures to send the range back.
    pub fn stays_above(&self, other: &Self, amount: u64) -> bool {
        self.fill_at(self.used.saturating_sub(amount)) >= other.fill_at(other.used.saturating_add(amount))
    }

    /// Returns how much the strain falls without `amount`. It is negative if the node is too empty then.
    pub fn relief(&self, amount: u64) -> i128 {
        self.strain_at(self.used) - self.strain_at(self.used.saturating_sub(amount))
    }

    /// Returns how much the strain of both together falls if this gives `amount` to `other`.
    pub fn gain(&self, other: &Self, amount: u64) -> i128 {
        let burden = other.strain_at(other.used.saturating_add(amount)) - other.strain_at(other.used);
        self.relief(amount).saturating_sub(burden)
    }

    fn fill_at(&self, used: u64) -> u64 {
        u64::try_from(u128::from(used).saturating_mul(self.scale) >> 63).unwrap_or(u64::MAX)
    }

    /// Zero inside the band, and growing with the square of the distance from it. Balancing lowers the sum.
    fn strain_at(&self, used: u64) -> i128 {
        let excess = u128::from(self.fill_at(used).abs_diff(FAIR).saturating_sub(self.band));
        i128::try_from(((excess * self.part) >> 8).saturating_mul(excess)).unwrap_or(i128::MAX)
    }
}

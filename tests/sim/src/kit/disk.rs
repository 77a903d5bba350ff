//! Common to all simulated disks: their id and their condition.

use raft::DiskId;

use super::Rng;

/// The condition of a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Condition {
    /// Healthy.
    Fine,
    /// Damaged, and the damage was detected: the process does not start.
    Corrupt,
    /// Rolled back, as a leader has reported.
    Lost,
}

/// Draws a random id, as a new disk does.
pub fn random_disk(rng: &mut Rng) -> DiskId {
    DiskId((u128::from(rng.next()) << 64) | u128::from(rng.next()))
}

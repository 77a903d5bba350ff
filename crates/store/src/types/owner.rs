//! The owners of sessions and holds.

/// Stands for the name of whoever opened a session or placed a hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Owner(pub [u8; 16]);

impl Owner {
    /// Returns the owner with this name. The hash is part of the format.
    #[must_use]
    pub fn named(name: &str) -> Self {
        let hash = blake3::hash(name.as_bytes());
        Self(std::array::from_fn(|at| hash.as_bytes()[at]))
    }
}

//! Who makes a request, as far as the store needs to know.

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

/// Who makes a request. The default has no name, and may use all sessions and holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Requester {
    /// The owner of what the request creates. `None` for all callers without a name.
    pub owner: Option<Owner>,
    /// Whether the request may only use sessions and holds of this owner.
    pub confined: bool,
}

//! The violation of an invariant, which fails a run.

/// A violated invariant.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// The name of the invariant.
    pub invariant: String,
    /// The observation that contradicts it.
    pub detail: String,
}

impl Violation {
    /// Returns a violation of `invariant`, described by `detail`.
    #[must_use]
    pub fn new(invariant: &str, detail: String) -> Self {
        Self { invariant: invariant.to_owned(), detail }
    }
}

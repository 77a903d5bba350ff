//! Why a pass ended early.

/// Why a pass ended early, as far as it matters to later passes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Failure {
    /// Something changed after it was observed. Nothing is wrong: the next pass plans on the new state.
    Race,
    /// The request was refused and may stay refused for long, for example because of a quota, missing permissions or a
    /// name that is taken.
    Refused {
        /// Explanation for people.
        why: String,
        /// Whether the missing permission is the one to delete.
        is_deletion: bool,
    },
    /// Any other failure, such as a call without a response.
    Other,
}

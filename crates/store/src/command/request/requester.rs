//! Who makes a request, as far as the store needs to know.

use crate::types::Owner;

/// Who makes a request. The default has no name, and may use all sessions and holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Requester {
    /// The owner of what the request creates. `None` for all callers without a name.
    pub owner: Option<Owner>,
    /// Whether the request may only use sessions and holds of this owner.
    pub confined: bool,
}

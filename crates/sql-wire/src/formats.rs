//! The choice between text and binary values.

use std::sync::Arc;

/// Which values of a row, or which parameters, are binary.
#[derive(Clone, Debug)]
pub enum Formats {
    /// Whether all values are binary.
    All(bool),
    /// Whether each value is binary.
    Each(Arc<[bool]>),
}

impl Formats {
    /// All values are text.
    pub const TEXT: Self = Self::All(false);

    /// Returns whether the value at a position is binary.
    #[must_use]
    pub fn is_binary(&self, position: usize) -> bool {
        match self {
            Self::All(is_binary) => *is_binary,
            Self::Each(list) => list.get(position) == Some(&true),
        }
    }

    /// Returns the number of formats if they do not fit this number of values.
    #[must_use]
    pub fn misfit(&self, values: usize) -> Option<usize> {
        match self {
            Self::Each(list) if list.len() != values => Some(list.len()),
            _ => None,
        }
    }

    /// Returns the memory that the list takes, in bytes.
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::All(_) => 0,
            Self::Each(list) => list.len(),
        }
    }
}

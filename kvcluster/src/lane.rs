//! Keeps the calls for different leaders apart.

use std::ops::Index;

use proto::LINKED_MEMBERS;

/// The calls whose keys have the same leader. Each lane has its own sessions and retry budget, so that calls which are
/// stuck cannot use up those of the others. A cluster that was never split has only one lane.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lane {
    /// The call has no key, or the client knows no route for it.
    Cluster,
    /// The key has no known leader.
    Leaderless,
    /// The key is led by the member at this position, which is below `LINKED_MEMBERS`.
    Member(usize),
}

/// One `T` for each lane.
#[derive(Debug)]
pub(crate) struct Lanes<T>(Vec<T>);

impl<T> Lanes<T> {
    pub(crate) fn new(make: impl FnMut() -> T) -> Self {
        Self(std::iter::repeat_with(make).take(2 + LINKED_MEMBERS).collect())
    }
}

impl<T> Index<Lane> for Lanes<T> {
    type Output = T;

    fn index(&self, lane: Lane) -> &T {
        &self.0[match lane {
            Lane::Cluster => 0,
            Lane::Leaderless => 1,
            Lane::Member(position) => 2 + position,
        }]
    }
}

//! Counts the objects that lookups visit, so that tests can check how the work of a statement grows with the catalog.

#[cfg(feature = "visits")]
thread_local! {
    static VISITS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// Returns how many objects this thread has visited since the last call.
#[cfg(feature = "visits")]
#[must_use]
pub fn take_visits() -> usize {
    VISITS.take()
}

/// Counts a visit. Without the feature `visits`, this does nothing.
pub(crate) fn count_visit() {
    #[cfg(feature = "visits")]
    VISITS.set(VISITS.get().wrapping_add(1));
}

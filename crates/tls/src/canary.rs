//! Known bugs that the tests have to catch.

canaries::canaries! {
    /// A certificate is not read again when its file changes.
    NotReadAgain,
}

canaries::planting!();

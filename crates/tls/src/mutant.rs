//! Known bugs that the tests have to catch.

mutants::mutants! {
    /// A certificate is not read again when its file changes.
    NotReadAgain,
}

mutants::planting!();

//! Prints results. `println!` would panic if the reader has gone away, as `head` does.

use std::fmt::Arguments;
use std::io::{self, Write};

use tokio::sync::SetOnce;

use crate::error::BenchError;

/// The first error of the standard output.
static FAILURE: SetOnce<io::ErrorKind> = SetOnce::const_new();

/// Like `println!`, but an error ends the benchmark: see [`failed`].
macro_rules! say {
    ($($argument:tt)*) => {
        $crate::output::write(format_args!("{}\n", format_args!($($argument)*)))
    };
}

/// Like [`say!`], without the line break.
pub fn write(text: Arguments<'_>) {
    if let Err(error) = io::stdout().write_fmt(text) {
        // An earlier error stays.
        let _ = FAILURE.set(error.kind());
    }
}

/// Fails if something could not be printed.
pub fn check() -> Result<(), BenchError> {
    FAILURE.get().map_or(Ok(()), |kind| Err(BenchError::Output(*kind)))
}

/// Waits until something cannot be printed.
pub async fn failed() -> BenchError {
    BenchError::Output(*FAILURE.wait().await)
}

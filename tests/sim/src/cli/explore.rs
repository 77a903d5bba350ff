//! `sim explore`.

use std::io::stdout;

use super::pool::now;

/// Returns true if every model was explored completely without a violation and every planted bug was found.
pub fn explore() -> bool {
    let began = now();
    crate::explore::run_all(&mut stdout(), &|| began.elapsed().as_secs_f64()).unwrap_or_else(|error| {
        eprintln!("cannot print the results: {error}");
        false
    })
}

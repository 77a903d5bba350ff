//! Measures CPU time and summarises figures.

use std::fmt;
use std::time::Duration;

/// Returns the CPU time that this thread has used, which does not depend on how busy the machine is
/// otherwise.
///
/// # Errors
/// Returns an error if the kernel does not provide the figure.
pub fn cpu_time() -> Result<Duration, String> {
    let path = "/proc/thread-self/schedstat";
    let text = std::fs::read_to_string(path).map_err(|error| format!("{path}: {error}"))?;
    let nanos = text.split_whitespace().next().and_then(|word| word.parse().ok());
    nanos.map(Duration::from_nanos).ok_or_else(|| format!("{path} does not start with a number"))
}

/// The same figure from several rounds.
#[derive(Default)]
pub struct Rounds(Vec<f64>);

impl Rounds {
    pub fn add(&mut self, value: f64) {
        self.0.push(value);
        self.0.sort_by(f64::total_cmp);
    }

    pub fn median(&self) -> f64 {
        self.0[self.0.len() / 2]
    }
}

/// Shows the median, the minimum and the maximum.
impl fmt::Display for Rounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = f.precision().unwrap_or(0);
        let (min, max) = (self.0[0], self.0[self.0.len() - 1]);
        write!(f, "{:.digits$} ({min:.digits$}-{max:.digits$})", self.median())
    }
}

//! The deadline that a caller sets for a call.

use std::time::Duration;

use tokio::time::Instant;
use tonic::codegen::http::HeaderMap;

/// The node gives up at most this much earlier than the client, so that its error still arrives in time.
const WAY_BACK: Duration = Duration::from_millis(20);

/// When the node gives up a call.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(pub Instant);

impl Deadline {
    /// Returns the deadline of a call that begins now, if its headers set one.
    #[must_use]
    pub fn of(headers: &HeaderMap) -> Option<Self> {
        Self::earlier_by(WAY_BACK, headers)
    }

    /// The same for callers that expect to notice the deadline by themselves.
    #[must_use]
    pub fn exactly(headers: &HeaderMap) -> Option<Self> {
        Self::earlier_by(Duration::ZERO, headers)
    }

    fn earlier_by(most: Duration, headers: &HeaderMap) -> Option<Self> {
        let timeout = parse_timeout(headers.get("grpc-timeout")?.to_str().ok()?)?;
        Instant::now().checked_add(timeout - most.min(timeout / 10)).map(Self)
    }
}

/// Parses a timeout in the format of gRPC: at most eight digits, and a unit.
fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let count: u64 = digits.parse().ok().filter(|_| digits.len() <= 8)?;
    match unit {
        "H" => Some(Duration::from_secs(count * 3_600)),
        "M" => Some(Duration::from_secs(count * 60)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grpc_timeouts_are_parsed() {
        assert_eq!(parse_timeout("5S"), Some(Duration::from_secs(5)));
        assert_eq!(parse_timeout("250m"), Some(Duration::from_millis(250)));
        assert_eq!(parse_timeout("1H"), Some(Duration::from_secs(3_600)));
        for wrong in ["", "S", "5", "5x", "-1S", "é", "99999999999999999999H", "18446744073709551615H"] {
            assert_eq!(parse_timeout(wrong), None, "{wrong}");
        }
    }
}

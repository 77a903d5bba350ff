//! Settings of the consensus core.

use std::time::Duration;

use raft::{ReadMode, Settings};

use super::Rng;

/// Draws settings for a core. Most of the time, some of the limits are tiny.
pub fn core_settings(rng: &mut Rng, election: u64) -> Settings {
    let heartbeat = election / rng.range(3, 10);
    let promise = rng.pick(&[election, election, election * 2 / 3]);
    let entry_bytes = rng.pick(&[200, 400, 1 << 20]);
    let roomy = 1 << 20;
    Settings {
        heartbeat: Duration::from_nanos(heartbeat),
        election_timeout: Duration::from_nanos(election),
        promise: Duration::from_nanos(promise),
        longest_promise: Duration::from_nanos(election * 2),
        drift_margin_percent: 10,
        read_mode: if rng.per_mille(650) { ReadMode::Lease } else { ReadMode::ReadIndex },
        append_bytes: rng.pick(&[1, 150, 400, 2_000, roomy]),
        window_messages: rng.pick(&[1, 2, 4, 64]),
        window_bytes: rng.pick(&[100, 1_000, roomy]),
        entry_bytes,
        uncommitted_bytes: rng.pick(&[entry_bytes, entry_bytes * 3, roomy.max(entry_bytes)]),
        unpersisted_bytes: rng.pick(&[entry_bytes, entry_bytes * 4, roomy.max(entry_bytes)]),
        cache_bytes: rng.pick(&[0, 0, 500, roomy]),
        apply_bytes: rng.pick(&[1, 500, roomy]),
        pending_reads: rng.pick(&[1, 4, 1_000, 1_000]),
        caught_up_entries: rng.pick(&[3, 20, 1_000]),
        transfer_log_bytes: rng.pick(&[1_000, 10_000, roomy]),
        term_steps: rng.pick(&[1, 3, roomy as u64]),
    }
}

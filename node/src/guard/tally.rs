//! Counts refusals, missing rights, and callers without TLS.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use access::{Caller, Missing, Port, Refusal, Verdict};
use bytes::Bytes;
use proto::admin::v1::{GetReportResponse, PlainCaller, UngrantedCalls, Verb};

/// The maximum number of entries in each list of a report.
const MAX_ENTRIES: usize = 1_000;

/// The counts of one node.
#[derive(Debug, Default)]
pub(crate) struct Tally(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    totals: Totals,
    ungranted: BTreeMap<(Caller, Verb, Bytes), Seen>,
    plain: BTreeMap<IpAddr, Seen>,
}

/// The counts for metrics. Arrays are indexed by [`Port`].
#[derive(Clone, Debug, Default)]
pub(crate) struct Totals {
    pub(crate) refusals: BTreeMap<&'static str, u64>,
    pub(crate) ungranted: u64,
    pub(crate) plain: [u64; 2],
    pub(crate) failed_handshakes: [u64; 2],
}

#[derive(Debug)]
struct Seen {
    count: u64,
    last: Instant,
}

/// Adds to an entry. A full list drops its oldest tenth, so that few calls have to search it.
fn note<K: Ord>(list: &mut BTreeMap<K, Seen>, key: K, count: u64) {
    if list.len() >= MAX_ENTRIES && !list.contains_key(&key) {
        let mut times: Vec<Instant> = list.values().map(|seen| seen.last).collect();
        let (_, old, _) = times.select_nth_unstable(MAX_ENTRIES / 10);
        list.retain(|_, seen| seen.last > *old);
    }
    let last = Instant::now();
    let seen = list.entry(key).or_insert(Seen { count: 0, last });
    *seen = Seen { count: seen.count + count, last };
}

impl Tally {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts what a verdict objects to, and returns the refusal, if it is one.
    pub(crate) fn count(&self, verdict: Verdict) -> Result<(), Refusal> {
        if let Some(missing) = verdict.inspect_err(|refusal| self.refused(refusal))? {
            self.ungranted(&missing);
        }
        Ok(())
    }

    pub(crate) fn refused(&self, refusal: &Refusal) {
        *self.state().totals.refusals.entry(refusal.reason()).or_default() += 1;
        if let Refusal::Missing(missing) = refusal {
            self.ungranted(missing);
        }
    }

    fn ungranted(&self, missing: &Missing) {
        let key = missing.key.clone().unwrap_or_default();
        let end = key.iter().position(|byte| b"/:".contains(byte)).map_or(0, |at| at + 1);
        let mut state = self.state();
        state.totals.ungranted += 1;
        note(&mut state.ungranted, (missing.caller.clone(), missing.verb, key.slice(..end)), 1);
    }

    pub(super) fn connected_plain(&self, port: Port, address: Option<IpAddr>) {
        let mut state = self.state();
        state.totals.plain[port as usize] += 1;
        if let Some(address) = address {
            note(&mut state.plain, address, 1);
        }
    }

    /// Notes that a plain connection is still open.
    pub(super) fn still_plain(&self, address: Option<IpAddr>) {
        if let Some(address) = address {
            note(&mut self.state().plain, address, 0);
        }
    }

    pub(crate) fn handshake_failed(&self, port: Port) {
        self.state().totals.failed_handshakes[port as usize] += 1;
    }

    pub(crate) fn totals(&self) -> Totals {
        self.state().totals.clone()
    }

    pub(crate) fn report(&self) -> GetReportResponse {
        let state = self.state();
        let ungranted = state.ungranted.iter().map(|((caller, verb, prefix), seen)| UngrantedCalls {
            caller: caller.to_string(),
            verb: (*verb).into(),
            prefix: prefix.clone(),
            count: seen.count,
            idle_seconds: seen.last.elapsed().as_secs(),
        });
        let plain = state.plain.iter().map(|(address, seen)| PlainCaller {
            address: address.to_string(),
            count: seen.count,
            idle_seconds: seen.last.elapsed().as_secs(),
        });
        GetReportResponse { ungranted: ungranted.collect(), plain: plain.collect() }
    }
}

#[cfg(test)]
mod tests {
    use access::Need;

    use super::*;

    #[test]
    fn a_report_is_bounded_and_has_no_whole_keys() {
        let tally = Tally::default();
        for number in 0..3 * MAX_ENTRIES {
            let key = format!("{number}/secret");
            tally.ungranted(&Missing::new(&Caller::Anonymous, Need::Key(Verb::Read, key.as_bytes())));
        }
        let ungranted = tally.report().ungranted;
        assert!(ungranted.len() <= MAX_ENTRIES && ungranted.iter().any(|calls| calls.prefix == "2999/"));
        assert_eq!(tally.totals().ungranted, 3_000);
    }
}

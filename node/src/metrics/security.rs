//! Metrics of certificates and access.

use std::fmt;

use access::Refusal;

use super::page::{Labels, Page};
use super::traffic;
use crate::guard::{Certificates, Guard};

pub(super) fn write(page: &mut Page<'_>, guard: &Guard) -> fmt::Result {
    let Certificates { member, server, authorities, problem } = guard.certificates();
    // While an authority is being replaced, the old one may run out.
    let authority = authorities.into_iter().max_by_key(|authority| authority.expires);
    let all = [("member", member), ("server", server), ("authority", authority)];
    let all = all.iter().filter_map(|(name, about)| Some((label("certificate", name), about.as_ref()?)));
    let starts = all.clone().map(|(labels, about)| (labels, about.begins as f64));
    page.gauges("certificate_start_timestamp_seconds", "When a certificate became valid", starts)?;
    let ends = all.map(|(labels, about)| (labels, about.expires as f64));
    page.gauges("certificate_expiry_timestamp_seconds", "When a certificate expires", ends)?;
    page.gauge(
        "certificate_problem",
        "1 if changed certificate files cannot be used",
        problem.is_some().into(),
    )?;
    page.gauge(
        "access_enforced",
        "1 if calls that are not granted are refused",
        guard.gate().enforces().into(),
    )?;

    let totals = guard.tally().totals();
    let refusals = Refusal::REASONS
        .map(|reason| (label("reason", reason), totals.refusals.get(reason).copied().unwrap_or(0) as f64));
    page.counters("access_refusals", "Calls and connections that were refused", refusals)?;
    let ungranted = [(Labels::new(), totals.ungranted as f64)];
    page.counters(
        "access_ungranted",
        "Calls that lacked a right, whether they were refused or not",
        ungranted,
    )?;
    let by_port = |counts: [u64; 2]| traffic::by_port(counts.map(|count| count as f64));
    page.counters("plain_connections", "Connections that arrived without TLS", by_port(totals.plain))?;
    page.counters(
        "failed_handshakes",
        "Connections that could not be made secure",
        by_port(totals.failed_handshakes),
    )
}

fn label(name: &'static str, value: &str) -> Labels {
    vec![(name, value.to_owned())]
}

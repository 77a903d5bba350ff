//! What the status says about certificates.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator_plan::security::{Rotation, Trouble, Trust, Validity};

use super::custom::Custom;
use super::keyring::Keyring;
use super::{Outcome, Security};
use crate::api::{FormerAuthority, SecurityStatus};
use crate::objects::{annotations, names};

pub(super) fn add(
    security: Security<'_>,
    keyring: &Keyring,
    trust: &Trust,
    custom: &Custom,
    outcome: &mut Outcome,
) {
    let Security { live, observations, .. } = security;
    if trust.has_lost_key()
        && let Some(lost) = trust.former.first()
    {
        let secret = names::keyring(&live.cluster.namespace().unwrap_or_default(), &live.cluster.name_any());
        let why = format!(
            "the key of the authority is lost, and applications may not trust its successor: restore the Secret {secret} in \
             namespace {}, or give them the new ca.crt and set the annotation {}={}",
            live.kube.home(),
            annotations::RETIRE_AUTHORITY,
            lost.0
        );
        outcome.stall(Trouble::AuthorityLost, why);
    }
    let trouble = &mut outcome.findings.trouble;
    let reports = || {
        observations.members.iter().filter_map(|(node, observation)| Some((node, observation.security()?)))
    };
    for (node, report) in reports() {
        if !report.certificate_problem.is_empty() {
            let why = format!("member {node} keeps its earlier certificates: {}", report.certificate_problem);
            trouble.push((Trouble::FilesRefused, why));
        }
        // A node does not report when its certificate was made, so that is inferred from when its successor was.
        let renewed = trust.holders.get(node).and_then(|holder| holder.certificate.as_ref());
        let stale = report
            .member_certificate
            .as_ref()
            .zip(renewed)
            .filter(|(used, renewed)| used.fingerprint != renewed.id.0);
        if let Some((used, renewed)) = stale {
            let expires = used.expires.clamp(0, u32::MAX.into());
            let issued = expires - (expires - renewed.validity.issued) * 3;
            if (Validity { issued, expires }).expires_soon(trust.now) {
                let why = format!(
                    "member {node} has not loaded its renewed certificate: check the kubelet of its machine"
                );
                trouble.push((Trouble::ExpiresSoon, why));
            }
        }
    }
    let replacement = match trust.rotation() {
        Rotation::Wait(why) => Some(why),
        _ => None,
    };
    if let (Some(current), Some(why)) = (&trust.current, &replacement)
        && current.validity.expires_soon(trust.now)
    {
        trouble.push((Trouble::ExpiresSoon, format!("the authority is near the end of its life: {why}")));
    }
    let used =
        reports().flat_map(|(_, report)| report.member_certificate.iter().chain(&report.server_certificate));
    let expires = used.map(|certificate| certificate.expires).min();
    let time = |second| Timestamp::from_second(second).ok().map(Time);
    let former = custom.client_authorities.iter().flat_map(|authorities| &authorities.former);
    let former = former.filter_map(|one| {
        Some(FormerAuthority { fingerprint: one.fingerprint.clone(), until: time(one.until)? })
    });
    outcome.status = Some(SecurityStatus {
        members_use_tls: keyring.kept.uses_tls,
        tls_required: keyring.kept.tls_required,
        access_enforced: keyring.kept.access_enforced,
        authority: trust.signer().map(|signer| signer.id.0.clone()),
        trusted_authorities: keyring.trusted.keys().map(|id| id.0.clone()).collect(),
        replacement,
        certificates_expire: expires.and_then(time),
        former_client_authorities: former.collect(),
    });
}

//! Converts the spec, the Secrets and the reports of nodes to the input of `operator_plan::security`.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator_plan::security::{
    Access, Authority, Holder, Lifetimes, Loaded, MemberModes, Modes, Situation, Source, Tls, Trust,
};
use operator_plan::{Fingerprint, NodeId};
use proto::admin::v1 as pb;
use tls::certificates::Pair;

use super::keyring::{self, Keyring};
use super::stored::{Stored, kept_in_status};
use crate::api::{self, KvCluster};
use crate::objects::annotations;
use crate::observe::{MemberObservation, Observations};

/// Returns the authorities, without what members and clients know of them.
pub(super) fn authorities(cluster: &KvCluster, keyring: &Keyring) -> Trust {
    let described = |pair: &Option<Pair>| {
        keyring::about(&pair.as_ref()?.certificate).map(|(id, validity)| Authority { id, validity })
    };
    let (current, next) = (described(&keyring.current), described(&keyring.next));
    let is_former = |id: &&Fingerprint| current.iter().chain(&next).all(|own| own.id != **id);
    let named = |key| cluster.annotations().get(key).map(|text| fingerprint(text));
    Trust {
        now: Timestamp::now().as_second(),
        lifetimes: lifetimes(cluster),
        former: keyring.trusted.keys().filter(is_former).cloned().collect(),
        source: Source::Operator,
        current,
        next,
        changed: keyring.changed,
        published: Vec::new(),
        replace: named(annotations::REPLACE_AUTHORITY),
        retire: named(annotations::RETIRE_AUTHORITY),
        holders: BTreeMap::new(),
    }
}

/// Reads a fingerprint as the status shows it, or as `openssl x509 -fingerprint -sha256` prints it.
fn fingerprint(text: &str) -> Fingerprint {
    let digits = text.rsplit('=').next().unwrap_or(text);
    Fingerprint(digits.trim().replace(':', "").to_ascii_lowercase())
}

fn lifetimes(cluster: &KvCluster) -> Lifetimes {
    let tls = cluster.spec.tls.clone().unwrap_or_default();
    let seconds = |time: Option<kube::core::Duration>, default_hours: i64| {
        let given = time.and_then(|time| u32::try_from(std::time::Duration::from(time).as_secs()).ok());
        given.map_or(default_hours * 3_600, i64::from)
    };
    Lifetimes {
        certificate: seconds(tls.certificate_lifetime, api::CERTIFICATE_HOURS),
        authority: seconds(tls.authority_lifetime, api::AUTHORITY_HOURS),
    }
}

pub(super) fn holders(observations: &Observations, stored: &Stored) -> BTreeMap<NodeId, Holder> {
    let holders = stored.members.iter().map(|(node, secret)| {
        let trusts = secret.iter().flat_map(|secret| keyring::trusted_in(secret).into_keys()).collect();
        // Nothing depends on a node that has not joined, and its pod may never start.
        let is_outside = observations
            .leader_status()
            .is_some_and(|leader| leader.members.iter().all(|one| one.node != node.0));
        let loaded = match observations.members.get(node).map_or(Loaded::Unknown, loaded) {
            Loaded::Unknown if is_outside => Loaded::Nothing,
            loaded => loaded,
        };
        (*node, Holder { trusts, certificate: stored.certificates.get(node).cloned(), loaded })
    });
    holders.collect()
}

fn loaded(observation: &MemberObservation) -> Loaded {
    let id = |certificate: &pb::Certificate| Fingerprint(certificate.fingerprint.clone());
    match observation.security() {
        Some(pb::SecurityStatus { member_certificate: Some(own), authorities, .. }) => {
            Loaded::Files { trusts: authorities.iter().map(id).collect(), certificate: id(own) }
        }
        _ if observation.status.is_some() => Loaded::Nothing,
        _ => Loaded::Unknown,
    }
}

pub(super) fn situation(
    cluster: &KvCluster,
    observations: &Observations,
    policy: Option<&pb::GetPolicyResponse>,
) -> Situation {
    let bootstrapped = cluster.status.as_ref().is_some_and(|status| status.bootstrapped);
    let members = observations.members.iter().filter(|(_, observation)| observation.set.is_some());
    let reported = |observation: &MemberObservation| {
        observation.status.as_ref().map(|_| in_effect(observation.security()))
    };
    Situation {
        wanted: if cluster.spec.paused && bootstrapped { Modes::default() } else { wanted(cluster) },
        bootstrapped,
        paused: cluster.spec.paused,
        kept: observations
            .stored
            .as_ref()
            .map_or_else(|_| kept_in_status(cluster), |stored| stored.keyring.kept),
        leader: policy.map(|found| {
            (found.policy.as_ref().map(modes).unwrap_or_default(), in_effect(found.status.as_ref()))
        }),
        members: members.map(|(node, observation)| (*node, reported(observation))).collect(),
    }
}

fn wanted(cluster: &KvCluster) -> Modes {
    Modes {
        tls: cluster.spec.tls.as_ref().and_then(|tls| tls.mode).map(|mode| match mode {
            api::TlsMode::Off => Tls::Off,
            api::TlsMode::Permissive => Tls::Permissive,
            api::TlsMode::Required => Tls::Required,
        }),
        access: cluster.spec.access.map(|access| match access {
            api::Access::Open => Access::Open,
            api::Access::Report => Access::Report,
            api::Access::Enforced => Access::Enforced,
        }),
    }
}

pub(super) fn modes(policy: &pb::Policy) -> Modes {
    Modes {
        tls: match policy.tls() {
            pb::TlsMode::Unspecified => None,
            pb::TlsMode::Off => Some(Tls::Off),
            pb::TlsMode::Permissive => Some(Tls::Permissive),
            pb::TlsMode::Required => Some(Tls::Required),
        },
        access: match policy.access() {
            pb::AccessMode::Unspecified => None,
            pb::AccessMode::Open => Some(Access::Open),
            pb::AccessMode::Report => Some(Access::Report),
            pb::AccessMode::Enforced => Some(Access::Enforced),
        },
    }
}

fn in_effect(status: Option<&pb::SecurityStatus>) -> MemberModes {
    status.map_or_else(MemberModes::default, |status| MemberModes {
        uses_tls: status.member_tls() != pb::MemberTls::Unused,
        peers_closed: status.member_tls() == pb::MemberTls::Only,
        tls_required: status.tls_required,
        access_enforced: status.access_enforced,
    })
}

//! What a policy takes over from the one that it replaces.

use prost::Message;
use proto::admin::v1::{FormerTokenIssuer, Policy, TokenIssuer};

use crate::mutant::{Mutant, planted};
use crate::policy::MAX_BYTES;
use crate::token::public_keys;

/// How long a replaced issuer stays trusted, in seconds. The kubelet renews every projected token within a day.
const OVERLAP_SECONDS: i64 = 25 * 3_600;
/// Limits the number of signatures that are checked for one token.
const MOST_FORMER: usize = 3;

/// Completes a policy that replaces `before`: what it does not specify stays as it is, and a replaced issuer stays
/// trusted for a while. `now` is in seconds since 1970.
#[must_use]
pub fn succeed(before: &Policy, mut policy: Policy, now: i64) -> Policy {
    for (mode, before) in [(&mut policy.tls, before.tls), (&mut policy.access, before.access)] {
        if *mode == 0 {
            *mode = before;
        }
    }
    policy.max_token_seconds = policy.max_token_seconds.or(before.max_token_seconds);
    policy.former_token_issuers = match (&before.token_issuer, &policy.token_issuer) {
        (Some(old), Some(new)) => former_issuers(old, new, &before.former_token_issuers, now),
        _ => Vec::new(),
    };
    while policy.encoded_len() > MAX_BYTES && policy.former_token_issuers.pop().is_some() {}
    policy
}

fn former_issuers(
    old: &TokenIssuer,
    new: &TokenIssuer,
    earlier: &[FormerTokenIssuer],
    now: i64,
) -> Vec<FormerTokenIssuer> {
    let is_new = |one: &TokenIssuer| (&one.issuer, &one.audience) == (&new.issuer, &new.audience);
    // A key that an issuer gives up may have leaked, so it must not live on under an earlier name.
    let (mut withdrawn, kept) = (public_keys(old), public_keys(new));
    let is_same_signer = old.issuer == new.issuer || withdrawn.iter().any(|key| kept.contains(key));
    withdrawn.retain(|key| is_same_signer && !kept.contains(key) && !planted(Mutant::WithdrawnKeyInherited));
    let stays = |former: &FormerTokenIssuer| {
        let is_sound =
            |one: &TokenIssuer| !is_new(one) && !public_keys(one).iter().any(|key| withdrawn.contains(key));
        now < former.until && former.issuer.as_ref().is_some_and(is_sound)
    };
    let replaced =
        FormerTokenIssuer { issuer: Some(old.clone()), until: now.saturating_add(OVERLAP_SECONDS) };
    [replaced].into_iter().chain(earlier.iter().cloned()).filter(stays).take(MOST_FORMER).collect()
}

//! Removes messages that can no longer have any effect from the network, so that states which differ only in such
//! messages become one.
//!
//! No schedule is lost: delivering a message that is removed here, now or at any later time, would leave the receiver
//! unchanged, or make it send only a reply that has no effect either. The proofs rest on these facts:
//!
//! 1. Within one boot, the term never falls. Across boots, it never falls below the durable term.
//! 2. A reply names the boot that it answers, and every other boot drops it. So a reply that no longer has any effect
//!    on that boot has none at all.
//! 3. Within one boot, a replica that is a follower in a term can lead or campaign only in a later term, and each
//!    campaign has its own number.
//! 4. Even a message that is dropped may tell the receiver of a new boot of the sender. The receiver then drops
//!    messages of earlier boots, which a lossy network may do anyway. A leader also starts to doubt what the earlier
//!    boot acknowledged, but before the first boot there was none.

use raft::RoleKind;

use super::local::{Kind, LetterSummary, Summary};

/// Returns whether a message can no longer have any effect. `last_term` is the highest term that the limits
/// allow.
pub(super) fn is_spent(letter: LetterSummary, sender: &Summary, receiver: &Summary, last_term: u8) -> bool {
    let is_late = letter.term < receiver.term;
    match letter.kind {
        // In a later term, it is refused without a look at the candidate's log.
        Kind::PreVote => {
            letter.term <= receiver.durable_term
                && is_unanswerable(letter, sender, last_term)
                && is_of_first_boot(letter)
        }
        // A refusal with a higher term makes the receiver follow in that term. Otherwise, a reply only counts
        // in its campaign.
        Kind::PreVoteReply { to_boot, campaign, granted } => {
            let counts = asks_for_pre_votes(receiver, campaign) || !granted && letter.term > receiver.term;
            to_boot != receiver.boot || !counts && is_of_first_boot(letter)
        }
        Kind::Request => letter.term < receiver.durable_term && is_unanswerable(letter, sender, last_term),
        Kind::VoteReply { to_boot } => {
            let counts = letter.term > receiver.term || receiver.role == RoleKind::Candidate;
            let is_news = receiver.role == RoleKind::Leader && !is_of_first_boot(letter);
            to_boot != receiver.boot || is_late || !counts && !is_news
        }
        // In the receiver's term, it is meant for a leader. A candidate may still become one.
        Kind::ReplyToLeader { to_boot } => {
            to_boot != receiver.boot || is_late || letter.term == receiver.term && is_idle(receiver)
        }
        Kind::ReadReply { to_boot } => to_boot != receiver.boot || is_late,
        Kind::Notice => letter.term < receiver.durable_term,
    }
}

/// Returns whether the reply to a request can have no effect, given that the request does nothing but trigger
/// that reply. No reply reaches a boot that did not ask, and a follower in the last possible term can neither
/// learn a higher term nor become leader.
fn is_unanswerable(letter: LetterSummary, sender: &Summary, last_term: u8) -> bool {
    sender.boot != letter.from_boot || sender.term >= last_term && sender.role == RoleKind::Follower
}

/// Returns whether a node neither leads nor campaigns, and will not do so in its current term.
fn is_idle(node: &Summary) -> bool {
    matches!(node.role, RoleKind::Follower | RoleKind::PreCandidate)
}

fn asks_for_pre_votes(node: &Summary, campaign: u64) -> bool {
    node.role == RoleKind::PreCandidate && node.campaign == campaign
}

fn is_of_first_boot(letter: LetterSummary) -> bool {
    letter.from_boot == 1
}

//! Chooses the copy that each key is taken from.

use std::cmp::Reverse;

use bytes::Bytes;
use proto::admin::v1::{CopyId, KeySpan, RangeCopy, SurveyedIntents};

use super::logs::{Held, Logs, id_of};
use crate::keys::Keys;
use crate::mutant::{Mutant, planted};

/// What is left of some keys, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Condition {
    /// Every acknowledged write.
    Intact,
    /// A copy that may lack the latest writes.
    PossiblyBehind,
    /// Nothing.
    Lost,
}

/// Consecutive keys that are taken from the same copy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Span {
    /// The keys.
    pub keys: KeySpan,
    /// What is left of them.
    pub condition: Condition,
    /// The timestamp of the copy's last write.
    pub last_write: u64,
    /// The nodes that have the copy, in the order of their ids.
    pub holders: Vec<u64>,
    pub(super) source: Option<CopyId>,
    pub(super) is_pinned: bool,
    pub(super) bytes: u64,
    /// The intents that the copy has on these keys.
    pub(super) intents: Vec<SurveyedIntents>,
}

/// Divides all keys among the copies. Each split and each merge raises the epoch, so the highest one is the newest.
pub(super) fn divide(logs: &Logs<'_>) -> Vec<Span> {
    let mut copies: Vec<_> =
        logs.copies().filter_map(|Held { copy, .. }| Some((copy.keys.as_ref()?, copy))).collect();
    copies.sort_by_key(|(_, copy)| {
        (planted(Mutant::ParentHidesChild).then_some(copy.range), Reverse((copy.epoch, copy.timestamp)))
    });
    let bounds = copies.iter().flat_map(|(keys, _)| [keys.start.clone(), keys.end.clone()]);
    let mut starts: Vec<_> = bounds.chain([Bytes::new()]).collect();
    starts.sort_unstable();
    starts.dedup();
    let mut winners: Vec<(Bytes, Option<&RangeCopy>)> =
        starts.into_iter().map(|start| (start, None)).collect();
    for (keys, copy) in copies {
        let first = winners.partition_point(|(start, _)| *start < keys.start);
        for (_, winner) in winners[first..].iter_mut().take_while(|(start, _)| keys.contains(start)) {
            winner.get_or_insert(copy);
        }
    }
    winners.dedup_by_key(|(_, winner)| winner.map(id_of));

    let mut spans = Vec::new();
    for (at, (start, winner)) in winners.iter().enumerate() {
        let end = winners.get(at + 1).map(|(next, _)| next.clone()).unwrap_or_default();
        spans.push(span(logs, KeySpan { start: start.clone(), end }, *winner, spans.last()));
    }
    spans
}

fn span(logs: &Logs<'_>, keys: KeySpan, winner: Option<&RangeCopy>, before: Option<&Span>) -> Span {
    let Some(copy) = winner else {
        let (condition, holders, intents) = (Condition::Lost, Vec::new(), Vec::new());
        return Span {
            keys,
            condition,
            last_write: 0,
            holders,
            source: None,
            is_pinned: false,
            bytes: 0,
            intents,
        };
    };
    let source = Some(id_of(copy));
    let is_same = |held: &&Held<'_>| Some(id_of(held.copy)) == source || planted(Mutant::StaleCopyVotes);
    let mut holders: Vec<_> =
        logs.copies_of(copy.range).iter().filter(is_same).map(|held| held.log.node).collect();
    holders.sort_unstable();
    holders.dedup();
    // Only the range before a frozen one knows whether it has taken over the keys, and written to them.
    let is_current = copy.frozen_for == 0
        || before.is_some_and(|left| {
            left.condition == Condition::Intact && left.source.is_some_and(|of| of.range == copy.frozen_for)
        });
    let condition =
        if is_current && logs.newest(copy.range).map(id_of) == source && logs.has_majority(copy.range) {
            Condition::Intact
        } else if copy.last_write > 0 {
            Condition::PossiblyBehind
        } else {
            Condition::Lost
        };
    let is_pinned = copy.pinned && copy.keys.as_ref().is_some_and(|own| own.start == keys.start);
    let part = |of: &SurveyedIntents| {
        Some(SurveyedIntents { keys: Some(of.keys.as_ref()?.intersection(&keys)?), ..of.clone() })
    };
    let intents = copy.intents.iter().filter_map(part).collect();
    Span {
        keys,
        condition,
        last_write: copy.last_write,
        holders,
        source,
        is_pinned,
        bytes: copy.bytes,
        intents,
    }
}

/// Returns the span that has a key.
pub(super) fn at<'a>(spans: &'a [Span], key: &[u8]) -> Option<&'a Span> {
    spans[..spans.partition_point(|span| *span.keys.start <= *key)].last()
}

/// Returns the spans that have some of these keys.
pub(super) fn within<'a>(spans: &'a [Span], keys: &KeySpan) -> impl Iterator<Item = &'a Span> {
    let first = spans.partition_point(|span| span.keys.start <= keys.start).saturating_sub(1);
    spans[first..].iter().take_while(|span| span.keys.overlaps(keys))
}

//! Checks that every answer is that of the model at some moment of its command, and that every entry has a cause.

use std::collections::BTreeSet;

use store::command::etcd::{Answer, Command, Response};
use store::replica::Settings;

use super::model::{Effect, Model, Outcome, State};
use crate::kit::Violation;
use crate::nodes::check::ensure;
use crate::nodes::coverage::{Coverage, Mark};
use crate::nodes::rules::at_least;

/// A command that may have been carried out.
#[derive(Debug)]
pub struct Sent {
    pub command: Command,
    /// When it was sent, and the index of the newest state then.
    pub at: u64,
    pub from: usize,
    /// The index of the newest state when the answer arrived, and the answer.
    pub told: Option<(usize, Outcome)>,
}

/// Returns the number of answers.
pub fn check(
    model: &Model,
    history: &[Sent],
    settings: &Settings,
    coverage: &mut Coverage,
) -> Result<u64, Violation> {
    let (mut caused, mut taken, mut answered) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    for sent in history {
        let Some((until, told)) = &sent.told else { continue };
        let (told, mut moments) = (timeless(told), Vec::new());
        for at in sent.from..=*until {
            let (effect, outcome) = model.execute(at, &sent.command);
            let has_effect = effect != Effect::default();
            if outcome == told && (!has_effect || at < *until && effect == model.effects[at]) {
                caused.extend(has_effect.then_some(at));
                moments.push((at, has_effect));
            }
        }
        ensure(!moments.is_empty(), "an etcd command is answered as etcd would at some moment", || {
            let possible: Vec<_> = (sent.from..=*until).map(|at| model.execute(at, &sent.command)).collect();
            format!("{sent:?}, expected one of {possible:?}, logged {:?}", &model.effects[sent.from..*until])
        })?;
        if let [(at, true)] = moments[..] {
            ensure(taken.insert(at), "an etcd entry has one command", || format!("{sent:?}"))?;
        }
        answered.push((sent, moments));
    }
    let mut expiries = BTreeSet::new();
    for (at, effect) in model.effects.iter().enumerate() {
        let causes = |sent: &Sent| {
            sent.told.is_none() && sent.from <= at && model.execute(at, &sent.command).0 == *effect
        };
        if !caused.contains(&at) && *effect != Effect::default() && !history.iter().any(causes) {
            check_unasked(model, at, settings)?;
            expiries.extend((!effect.revoked.is_empty()).then_some(at));
            coverage.hit_if(effect.changes.len() > 1, Mark::EtcdExpired);
            coverage.hit_if(effect.compacted.is_some(), Mark::EtcdAged);
        }
        let keys: BTreeSet<_> = effect.changes.iter().map(|(key, _)| key).collect();
        coverage.hit_if(keys.len() < effect.changes.len(), Mark::EtcdChangedTwice);
        coverage.hit_if(model.states[at + 1].threshold > model.states[at].threshold, Mark::EtcdCollected);
        check_threshold(model, at, settings)?;
    }
    for (sent, moments) in &answered {
        let is_kept = moments.iter().any(|(at, _)| keeps_promise(model, sent, *at, &expiries));
        ensure(is_kept, "an etcd lease never ends early", || format!("{sent:?}"))?;
    }
    Ok(answered.len() as u64)
}

/// Removes from an outcome what depends on the timers of the leader, as far as it is plausible.
fn timeless(outcome: &Outcome) -> Outcome {
    let mut outcome = outcome.clone();
    match outcome.as_mut().map(|response| &mut response.answer) {
        Ok(Answer::Lease { ttl, remaining, .. }) if *remaining >= 0 => *remaining = *ttl.max(remaining),
        Ok(Answer::Leases(ids)) => ids.sort_unstable(),
        _ => {}
    }
    outcome
}

/// Returns for how long the keyspace had been in a state of some kind when the entry with the index `at` was applied.
fn age(model: &Model, at: usize, is_of_kind: impl Fn(&State) -> bool) -> Option<u64> {
    let first = model.states[..=at].iter().find(|state| is_of_kind(state))?;
    Some(model.states[at + 1].since - first.since)
}

/// Checks an entry that no client has asked for.
fn check_unasked(model: &Model, at: usize, settings: &Settings) -> Result<(), Violation> {
    let (effect, retention) = (&model.effects[at], settings.etcd_retention);
    let is_old = |revision| age(model, at, |state| state.revision >= revision) >= Some(at_least(retention));
    let command = match effect.compacted {
        Some(revision) => (!retention.is_zero() && is_old(revision)).then_some(Command::Compact(revision)),
        None => effect.revoked.first().copied().map(Command::Revoke),
    };
    let is_sound = command.is_some_and(|command| model.execute(at, &command).0 == *effect);
    ensure(is_sound, "an etcd entry has a cause", || format!("{effect:?} in {:?}", model.states[at]))
}

fn check_threshold(model: &Model, at: usize, settings: &Settings) -> Result<(), Violation> {
    let (before, after) = (&model.states[at], &model.states[at + 1]);
    let delay = age(model, at, |state| state.compacted > after.threshold);
    let may_rise = after.threshold > before.threshold && delay >= Some(at_least(settings.etcd_sweep_delay));
    ensure(after.threshold == before.threshold || may_rise, "the etcd threshold trails a compaction", || {
        format!("{before:?}, then {after:?}")
    })
}

/// Returns whether a lease has lasted for its TTL, if a command has granted or renewed it in the state with this index.
fn keeps_promise(model: &Model, sent: &Sent, at: usize, expiries: &BTreeSet<usize>) -> bool {
    let (
        Command::Grant { .. } | Command::KeepAlive(_),
        Some((_, Ok(Response { answer: Answer::Lease { id, ttl, .. }, .. }))),
    ) = (&sent.command, &sent.told)
    else {
        return true;
    };
    let end = (at..model.effects.len()).find(|end| model.effects[*end].revoked.contains(id));
    let until = sent.at + at_least(std::time::Duration::from_secs(*ttl as u64));
    end.is_none_or(|end| !expiries.contains(&end) || model.states[end + 1].since >= until)
}

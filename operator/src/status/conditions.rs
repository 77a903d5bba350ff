//! Converts conditions to their form in Kubernetes.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use operator_plan::{Kind, Truth};

/// Maximum length of a message in characters. The choices that a failed restore lists must fit.
const MOST_MESSAGE: usize = 5_000;

/// Returns the status of a condition as Kubernetes writes it.
pub(super) fn word(truth: Truth) -> &'static str {
    match truth {
        Truth::True => "True",
        Truth::False => "False",
        Truth::Unknown => "Unknown",
    }
}

/// Returns the status of a condition as a metric.
#[must_use]
pub fn value(truth: Truth) -> i64 {
    match truth {
        Truth::True => 1,
        Truth::False => 0,
        Truth::Unknown => -1,
    }
}

/// Shortens a message. Parts of it come from nodes and from Kubernetes, and can have any length.
pub(super) fn shortened(message: &str) -> String {
    match message.char_indices().nth(MOST_MESSAGE) {
        Some((end, _)) => format!("{}...", &message[..end]),
        None => message.to_owned(),
    }
}

/// Returns the conditions of a plan as replacements for the existing ones. A condition keeps its transition time while
/// its status is unchanged. All conditions carry the generation of the spec, except that `Available` carries
/// `available_at` while it is true. If it is false, it carries the latest generation at once, because that does not
/// claim that the cluster matches the spec.
#[must_use]
pub fn merged(
    before: &[Condition],
    plan: &[operator_plan::Condition],
    generation: i64,
    available_at: i64,
    now: Timestamp,
) -> Vec<Condition> {
    let merged = plan.iter().map(|condition| {
        let status = word(condition.status);
        let old = before.iter().find(|old| old.type_ == condition.kind.name() && old.status == status);
        let is_available = condition.kind == Kind::Available && condition.status == Truth::True;
        Condition {
            type_: condition.kind.name().to_owned(),
            status: status.to_owned(),
            reason: condition.reason.to_owned(),
            message: shortened(&condition.message),
            observed_generation: Some(if is_available { available_at } else { generation }),
            last_transition_time: old.map_or(Time(now), |old| old.last_transition_time.clone()),
        }
    });
    merged.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn condition(kind: Kind, status: Truth) -> operator_plan::Condition {
        operator_plan::Condition { kind, status, reason: "Because", message: String::new() }
    }

    #[test]
    fn a_message_is_cut_between_characters() {
        assert_eq!(shortened("ä"), "ä");
        assert_eq!(shortened(&"ä".repeat(9_000)).chars().count(), MOST_MESSAGE + 3);
    }

    #[test]
    fn the_time_changes_with_the_status_only() {
        let first = merged(&[], &[condition(Kind::Degraded, Truth::False)], 1, 1, at(1));
        let same = merged(&first, &[condition(Kind::Degraded, Truth::False)], 2, 2, at(2));
        assert_eq!(same[0].last_transition_time.0, at(1));
        assert_eq!(same[0].observed_generation, Some(2));
        let other = merged(&same, &[condition(Kind::Degraded, Truth::True)], 2, 2, at(3));
        assert_eq!(other[0].last_transition_time.0, at(3));
    }

    #[test]
    fn only_a_cluster_that_is_available_may_carry_an_earlier_generation() {
        for (truth, generation) in [(Truth::True, 1), (Truth::False, 2)] {
            let available = merged(&[], &[condition(Kind::Available, truth)], 2, 1, at(1));
            assert_eq!(available[0].observed_generation, Some(generation));
        }
    }
}

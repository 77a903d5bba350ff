//! Raft timings and how reads are confirmed.

use kube::KubeSchema;
use kube::core::{Duration, Rule};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// The syntax of a duration, which kv-node also reads. CEL durations in the API server overflow beyond six digits of
/// hours.
pub(super) const IS_TIME: &str = "matches('^[1-9][0-9]{0,5}(ms|s|m|h)$')";

/// Raft timings.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    // A malformed duration is reported by the rule of its own field. The last line allows for the default of ten round
    // trips, because durations cannot be multiplied.
    validation = Rule::new(format!(
        "has(self.heartbeat) && !self.heartbeat.{IS_TIME} || \
         has(self.electionTimeout) && !self.electionTimeout.{IS_TIME} || \
         has(self.roundTrip) && !self.roundTrip.{IS_TIME} || \
         [has(self.roundTrip) ? duration(self.roundTrip) : duration('0s')].all(trip, \
         [has(self.heartbeat) ? duration(self.heartbeat) : (trip > duration('100ms') ? trip : duration('100ms'))].all(beat, \
         beat + beat + beat + beat + beat <= \
         (has(self.electionTimeout) ? duration(self.electionTimeout) : duration('1s')) || \
         !has(self.electionTimeout) && beat <= trip + trip))"
    ))
    .message(
        "raft.electionTimeout must be at least five times raft.heartbeat, or a single lost heartbeat could cause an election \
         (defaults: 1s and 100ms)"
    )
)]
pub struct RaftTimings {
    /// Interval between the heartbeats of a leader, as in `100ms`. Choose about the longest round-trip time between two
    /// members. Default: 100ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    #[x_kube(
        validation = time_rule(
            "duration(self) >= duration('10ms') && duration(self) <= duration('10s')",
            "raft.heartbeat must be from 10ms to 10s: a whole number followed by ms, s, m or h, as in 100ms"
        )
    )]
    pub heartbeat: Option<Duration>,

    /// Minimum time without a heartbeat before a follower starts an election, as in `1s`. Each election picks a random
    /// timeout between this and twice this. If this is set, followers also refuse to vote for another leader for this
    /// long. Default: 1s, but a leader that is found to be down is replaced sooner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    #[x_kube(
        validation = time_rule(
            "duration(self) >= duration('100ms') && duration(self) <= duration('60s')",
            "raft.electionTimeout must be from 100ms to 60s: a whole number followed by ms, s, m or h, as in 1s"
        )
    )]
    pub election_timeout: Option<Duration>,

    /// Longest round trip between members. Raises the default heartbeat to this, and the election timeout to ten times
    /// this. Older images do not start if this is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    #[x_kube(
        // The limit of the nodes.
        validation = time_rule(
            "duration(self) <= duration('400ms')",
            "raft.roundTrip must be from 1ms to 400ms, as in 150ms"
        )
    )]
    pub round_trip: Option<Duration>,
}

/// How linearizable reads are confirmed. Default: Lease.
/// Lease: the leader relies on a lease. This needs no messages, and assumes that clocks drift apart by less than 10 %.
/// ReadIndex: the leader sends a round of heartbeats. This makes no assumption about clocks.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadMode {
    /// The leader relies on a lease. This needs no messages, and assumes that clocks drift apart by less than 10 %.
    Lease,
    /// The leader sends a round of heartbeats. This makes no assumption about clocks.
    ReadIndex,
}

impl ReadMode {
    /// Returns the value that the configuration of kv-node uses.
    #[must_use]
    pub fn setting(self) -> &'static str {
        match self {
            Self::Lease => "lease",
            Self::ReadIndex => "read_index",
        }
    }
}

/// The schema of a duration. Its syntax is checked by a [rule](time_rule), because a violated pattern is reported as a
/// regular expression. The API server estimates the cost of rules from the maximum length.
pub(super) fn time(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "string", "maxLength": 32 })
}

/// Returns a rule that checks the syntax and the bounds of a duration.
pub(super) fn time_rule(bounds: &str, message: &str) -> Rule {
    Rule::new(format!("self.{IS_TIME} && {bounds}")).message(message)
}

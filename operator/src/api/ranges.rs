//! The ranges in the spec and in the status.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::regions::RegionRule;

/// Where the keys are split into ranges.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RangesSpec {
    /// Keys or prefixes, in UTF-8, at each of which a range starts. Ranges are not merged across them while they are
    /// listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1024), inner(length(min = 1, max = 256)))]
    pub split_at: Vec<String>,

    /// Whether small, quiet neighbours are merged. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merges: Option<bool>,

    /// Places keys in regions. The longest prefix wins. Rules set with kvctl are removed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 255))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["prefix".into()]))]
    pub rules: Vec<RegionRule>,
}

/// Numbers of ranges.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RangesStatus {
    /// Number of ranges: 1 until the cluster is split.
    pub total: u64,
    /// Number of copies that each range should have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<u32>,
    /// Ranges without a leader; there may be more. Their keys are not served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leaderless: Option<u64>,
    /// Ranges with fewer live voters than they should have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub short_of_copies: Option<u64>,
    /// Ranges without a live majority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unavailable: Option<u64>,
    /// Ranges that have to move, now or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moving: Option<u64>,
    /// Why ranges are moving now, the most urgent reason first: repair, drain, surplus, rule, spread, space, load or merge.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub moving_for: Vec<String>,
    /// Ranges that have to move for a repair or a drain, but that no member can take.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked: Option<u64>,
    /// Estimated time until all moves are done. Absent if nothing moves, or if no move has finished yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<u64>,
}

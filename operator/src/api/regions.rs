//! Regions, and the rules that place keys in them.

use data_encoding::HEXLOWER_PERMISSIVE;
use kube::KubeSchema;
use kube::core::Rule;
use serde::{Deserialize, Serialize};

/// Places the keys with a prefix in regions.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[x_kube(
    validation = Rule::new("!has(self.hex) || !self.hex || self.prefix.matches('^([0-9a-fA-F]{2})+$')")
        .message("with hex, a prefix must be an even number of hexadecimal digits"),
    validation = Rule::new(
        "self.regions.all(a, self.regions.exists_one(b, a == b)) && \
         (!has(self.readers) || self.readers.all(a, self.readers.exists_one(b, a == b) && !(a in self.regions)))"
    )
    .message("a rule can name each region only once")
)]
pub struct RegionRule {
    /// The prefix, in UTF-8.
    #[schemars(length(min = 1, max = 256))]
    pub prefix: String,

    /// The prefix is in hexadecimal digits.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hex: bool,

    /// They share the voters of each range. The first leads.
    #[schemars(length(min = 1, max = 7), inner(length(max = 63)))]
    pub regions: Vec<String>,

    /// Regions that get a copy for stale reads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 7), inner(length(max = 63)))]
    pub readers: Vec<String>,

    /// Writes within one range skip the clock, and lose real-time order between keys.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub local: bool,
}

impl RegionRule {
    /// Converts the rule. `None` if its digits are invalid, which the API server does not let through.
    #[must_use]
    pub fn planned(self) -> Option<operator_plan::Rule> {
        let Self { prefix, hex, regions, mut readers, local } = self;
        let prefix =
            if hex { HEXLOWER_PERMISSIVE.decode(prefix.as_bytes()).ok()? } else { prefix.into_bytes() };
        // Their order means nothing, so another one is no change.
        readers.sort();
        Some(operator_plan::Rule { prefix, regions, readers, local })
    }
}

/// Returns the rule for the names in `spec.regions`, which become the values of labels.
pub(super) fn are_labels() -> Rule {
    Rule::new("self.all(name, name.matches('^[a-zA-Z0-9]([-_.a-zA-Z0-9]*[a-zA-Z0-9])?$'))")
        .message("regions must be values of the label topology.kubernetes.io/region")
}

/// Returns the rule that their Services get different names.
pub(super) fn are_distinct() -> Rule {
    let plain = |name: &str| format!("{name}.lowerAscii().replace('_', '-').replace('.', '-')");
    Rule::new(format!("self.all(a, self.exists_one(b, {} == {}))", plain("a"), plain("b")))
        .message("regions must differ in more than case and punctuation")
}

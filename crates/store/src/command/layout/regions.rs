//! The regions of the members, and the rules that place keys in them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};

use bytes::Bytes;
use keys::{Bounds, LOWEST_KEY, prefix_end};
use raft::NodeId;

use super::{Places, check_sizes, invalid, keys_within};
use crate::command::request::{Limits, RequestError};
use crate::mutant::{Mutant, planted};

const MAX_RULES: usize = 256;
/// The longest prefix, in bytes. The rules are part of every status.
const MAX_PREFIX: usize = 1_024;
/// The most regions of a rule for voters, and for readers. No range has more voters.
const MAX_REGIONS: usize = 7;
/// The longest name of a region, which is that of a label's value in Kubernetes.
const MAX_NAME: usize = 63;

/// What becomes of the keys with some prefix.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Rule {
    /// Where their copies are.
    pub places: Places,
    /// Whether writes to them may take prefetched timestamps.
    pub is_local: bool,
}

/// A request to change the regions. What it does not mention stays.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RegionsChange {
    /// An empty name takes a member out of its region.
    pub members: BTreeMap<NodeId, String>,
    /// The rules by prefix. `None` removes one.
    pub rules: BTreeMap<Bytes, Option<Rule>>,
}

/// The regions of the members, and the rules.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Regions {
    pub(super) members: BTreeMap<NodeId, String>,
    /// By prefix. The empty one is the system rule, which also covers the system range.
    rules: BTreeMap<Bytes, Rule>,
    /// Where the keys of the rules start and end, in ascending order.
    bounds: Vec<Bytes>,
    has_local: bool,
}

impl Regions {
    /// Returns regions with these members and rules, which are not checked.
    #[must_use]
    pub fn new(members: BTreeMap<NodeId, String>, rules: BTreeMap<Bytes, Rule>) -> Self {
        let bounds: BTreeSet<_> = rules.keys().flat_map(bounds_of).collect();
        let has_local = rules.values().any(|rule| rule.is_local);
        Self { members, rules, bounds: bounds.into_iter().collect(), has_local }
    }

    /// Returns the members whose region is known.
    #[must_use]
    pub fn members(&self) -> &BTreeMap<NodeId, String> {
        &self.members
    }

    /// Returns the rules by prefix.
    #[must_use]
    pub fn rules(&self) -> &BTreeMap<Bytes, Rule> {
        &self.rules
    }

    /// Returns the region of a member. Empty if unknown.
    #[must_use]
    pub fn of(&self, node: NodeId) -> &str {
        self.members.get(&node).map_or("", String::as_str)
    }

    /// Returns the rule with the longest prefix of a key. That of the empty key is the system rule.
    #[must_use]
    pub fn rule_at(&self, key: &[u8]) -> Option<(&Bytes, &Rule)> {
        let mut earlier = self.rules.range::<[u8], _>((Unbounded, Included(key))).rev();
        earlier.find(|(prefix, _)| key.starts_with(prefix))
    }

    /// Returns how much the rule of a key prefers a node as the leader. The lowest is the best.
    pub(crate) fn rank(&self, key: &[u8], node: NodeId) -> usize {
        self.rule_at(key).map_or(0, |(_, rule)| rule.places.rank(self.of(node)))
    }

    /// Returns whether any rule allows local writes.
    #[must_use]
    pub fn has_local(&self) -> bool {
        self.has_local
    }

    /// Returns whether all of these keys lie under one rule that allows local writes.
    pub(crate) fn is_local(&self, keys: &Bounds) -> bool {
        self.rule_at(&keys.start).is_some_and(|(_, rule)| rule.is_local)
            && (self.bounds_within(keys).is_empty() || planted(Mutant::LocalBeyondRule))
    }

    /// Returns the bounds of rules at which a range with these keys has yet to be split.
    pub(crate) fn bounds_within(&self, keys: &Bounds) -> &[Bytes] {
        keys_within(&self.bounds, keys)
    }

    pub(super) fn has_bound(&self, key: &Bytes) -> bool {
        self.bounds.binary_search(key).is_ok()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty() && self.rules.is_empty()
    }

    /// Returns the regions after a change.
    pub(super) fn after(&self, change: RegionsChange, limits: &Limits) -> Result<Self, RequestError> {
        let (mut members, mut rules) = (self.members.clone(), self.rules.clone());
        for (node, region) in change.members {
            if region.is_empty() {
                members.remove(&node);
            } else {
                check_name(&region)?;
                members.insert(node, region);
            }
        }
        for (prefix, rule) in change.rules {
            if let Some(rule) = rule {
                rule.check(&prefix, limits)?;
                rules.insert(prefix, rule);
            } else {
                rules.remove(&prefix);
            }
        }
        check_sizes([("the number of rules", rules.len(), MAX_RULES)])?;
        Ok(Self::new(members, rules))
    }
}

impl Rule {
    fn check(&self, prefix: &[u8], limits: &Limits) -> Result<(), RequestError> {
        let Places { regions, readers } = &self.places;
        check_sizes([
            ("the prefix of a rule", prefix.len(), limits.key_bytes.min(MAX_PREFIX)),
            ("the number of regions in a rule", regions.len(), MAX_REGIONS),
            ("the number of readers in a rule", readers.len(), MAX_REGIONS),
        ])?;
        if regions.is_empty() {
            return Err(invalid("a rule has no regions: name at least one for the voters".to_owned()));
        }
        if prefix.is_empty() && (self.is_local || !readers.is_empty()) {
            let what = "the system rule can have neither readers nor local writes: give the rule a prefix";
            return Err(invalid(what.to_owned()));
        }
        let mut named = BTreeSet::new();
        for name in regions.iter().chain(readers) {
            check_name(name)?;
            if !named.insert(name) {
                return Err(invalid(format!(
                    "a rule names the region {name} twice: list it once, either for voters or for a reader"
                )));
            }
        }
        Ok(())
    }
}

fn check_name(name: &str) -> Result<(), RequestError> {
    check_sizes([("the name of a region", name.len(), MAX_NAME)])?;
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.');
    if name.is_empty() || !name.chars().all(is_allowed) {
        return Err(invalid(format!(
            "{name:?} is not the name of a region: use letters, digits, dashes, underscores and dots"
        )));
    }
    Ok(())
}

/// Returns the keys with a prefix.
pub(crate) fn span_of(prefix: &Bytes) -> Bounds {
    Bounds { start: prefix.clone(), end: prefix_end(prefix).into() }
}

/// Returns the keys at which those with a prefix start and end, unless that is where all keys do.
pub(crate) fn bounds_of(prefix: &Bytes) -> impl Iterator<Item = Bytes> + use<> {
    let Bounds { start, end } = span_of(prefix);
    [start, end].into_iter().filter(|key| &key[..] > LOWEST_KEY)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(regions: &[&str], readers: &[&str], is_local: bool) -> Rule {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        Rule { places: Places { regions: owned(regions), readers: owned(readers) }, is_local }
    }

    fn with(rules: &[(&'static [u8], Rule)]) -> Result<Regions, RequestError> {
        let rules = rules.iter().map(|(prefix, rule)| (Bytes::from_static(prefix), Some(rule.clone())));
        let change = RegionsChange { rules: rules.collect(), ..RegionsChange::default() };
        Regions::default().after(change, &Limits::default())
    }

    #[test]
    fn the_longest_prefix_wins() {
        let any = || rule(&["us"], &[], false);
        let regions = with(&[(b"", any()), (b"us/", any()), (b"us/a/", any())]).unwrap();
        let prefix = |key: &str| regions.rule_at(key.as_bytes()).unwrap().0.clone();
        assert_eq!(["", "us", "us/a/1", "us/b", "us0"].map(prefix), ["", "", "us/a/", "us/", ""]);
    }

    #[test]
    fn the_bounds_of_a_prefix_are_valid_split_keys() {
        let bounds = |prefix: &'static [u8]| bounds_of(&Bytes::from_static(prefix)).collect::<Vec<_>>();
        assert_eq!(bounds(b"a\xff"), [&b"a\xff"[..], b"b"]);
        assert_eq!(bounds(b"\xff"), [&b"\xff"[..]]);
        assert_eq!(bounds(b"\0"), [&b"\x01"[..]]);
        assert!(bounds(b"").is_empty());
    }

    #[test]
    fn only_a_range_under_one_local_rule_is_local() {
        let regions = with(&[(b"m", rule(&["us"], &[], true)), (b"mx", rule(&["us"], &[], false))]).unwrap();
        let is_local = |(start, end): (&'static str, &'static str)| {
            regions.is_local(&Bounds { start: start.into(), end: end.into() })
        };
        assert_eq!([("m", "mx"), ("my", "n"), ("ma", "mb")].map(is_local), [true; 3]);
        assert_eq!([("m", "n"), ("mx", "my"), ("my", ""), ("a", "mb")].map(is_local), [false; 4]);
    }

    #[test]
    fn mistakes_in_a_rule_are_named() {
        let mistakes: [(&[u8], _, _); 6] = [
            (b"a", rule(&[], &["eu"], false), "no regions"),
            (b"a", rule(&["eu"], &["eu"], false), "eu twice"),
            (b"a", rule(&["eu, us"], &[], false), "not the name of a region"),
            (b"a", rule(&[""], &[], false), "not the name of a region"),
            (b"", rule(&["eu"], &[], true), "system rule"),
            (&[1; 2_000], rule(&["eu"], &[], false), "the prefix of a rule"),
        ];
        for (prefix, rule, cause) in mistakes {
            let error = with(&[(prefix, rule)]).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}

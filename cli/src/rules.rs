//! Describes the rules that place keys in regions, and how far the cluster follows them.

use proto::admin::v1::rule_status::State;
use proto::admin::v1::{NodeStatusResponse, Rule, RuleStatus};
use serde_json::Value;

use crate::bytes::{line, quoted};
use crate::output::{Format, Object};
use crate::regions;

/// Returns the rules that a member knows.
pub fn of(status: &NodeStatusResponse) -> &[Rule] {
    status.layout.as_ref().map_or(&[], |layout| &layout.rules)
}

/// Returns the one with exactly this prefix.
pub fn find<'a>(status: &'a NodeStatusResponse, prefix: &[u8]) -> Option<&'a Rule> {
    of(status).iter().find(|rule| rule.prefix == prefix)
}

/// Returns what people call the rule with a prefix.
pub fn name(prefix: &[u8], hex: bool) -> String {
    match prefix {
        [] => "the system rule".to_owned(),
        _ => format!("the rule for {}", quoted(prefix, hex)),
    }
}

/// Says what a rule asks for, as in "regions us,ap; readers eu; local".
pub fn text(rule: &Rule) -> String {
    let readers = (!rule.readers.is_empty()).then(|| format!("readers {}", rule.readers.join(",")));
    let local = rule.local.then(|| "local".to_owned());
    let parts = [Some(format!("regions {}", rule.regions.join(","))), readers, local];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

/// Returns the same for programs.
pub fn object(rule: &Rule, format: Format) -> Object {
    Object::default()
        .bytes("prefix", &rule.prefix, format)
        .with("regions", rule.regions.clone())
        .with("readers", rule.readers.clone())
        .with("local", rule.local)
}

/// A rule, with what the leader of the cluster says about it.
pub struct Judged<'a> {
    rule: &'a Rule,
    status: Option<&'a RuleStatus>,
    /// `None` if that is unknown, as when no member has a region.
    needed_regions: Option<&'a [String]>,
}

impl<'a> Judged<'a> {
    pub const HEAD: [&'static str; 7] =
        ["PREFIX", "REGIONS", "READERS", "LOCAL", "STATE", "SURVIVES A REGION", "WHY"];

    pub fn all(leader: &'a NodeStatusResponse) -> impl Iterator<Item = Self> {
        of(leader).iter().map(|rule| {
            let status = leader.rules.iter().find(|status| status.prefix == rule.prefix);
            let needed = status.filter(|_| regions::are_known(leader));
            Self { rule, status, needed_regions: needed.map(|status| &status.needed_regions[..]) }
        })
    }

    pub fn is_pending(&self) -> bool {
        self.status.is_none()
    }

    fn state(&self) -> &'static str {
        match self.status.map(RuleStatus::state) {
            None | Some(State::Unspecified) => "unknown",
            Some(State::Met) => "met",
            Some(State::Moving) => "moving",
            Some(State::Unmet) => "unmet",
        }
    }

    fn reason(&self) -> &str {
        self.status.map_or("", |status| &status.reason)
    }

    pub fn row(&self, hex: bool) -> Vec<String> {
        let Rule { prefix, regions, readers, local } = self.rule;
        vec![
            if prefix.is_empty() { "system".to_owned() } else { quoted(prefix, hex) },
            regions.join(","),
            if readers.is_empty() { "-".to_owned() } else { readers.join(",") },
            if *local { "yes" } else { "no" }.to_owned(),
            self.state().to_owned(),
            match self.needed_regions {
                None => "unknown".to_owned(),
                Some([]) => "yes".to_owned(),
                Some(needed) => format!("no, needs {}", needed.join(",")),
            },
            line(self.reason().as_bytes(), false),
        ]
    }

    pub fn object(&self, format: Format) -> Object {
        object(self.rule, format)
            .with("state", self.state())
            .with("reason", self.reason())
            .with("survives_region_loss", self.needed_regions.map(<[String]>::is_empty))
            .with("needed_regions", self.needed_regions.map(<[String]>::to_vec))
    }
}

/// Returns all rules with their states, for programs.
pub fn objects(leader: &NodeStatusResponse, format: Format) -> Value {
    Judged::all(leader).map(|rule| rule.object(format)).collect()
}

/// Counts the rules in each state, and explains the first that is unmet. Returns `None` if the leader has judged none.
pub fn summary(leader: &NodeStatusResponse, hex: bool) -> Option<String> {
    let with = |state| leader.rules.iter().filter(move |status| status.state() == state);
    let [met, moving, unmet] = [State::Met, State::Moving, State::Unmet].map(|state| with(state).count());
    let why = with(State::Unmet).next().map_or_else(String::new, |RuleStatus { prefix, reason, .. }| {
        format!(" ({}: {}); see `kvctl ranges rule list`", name(prefix, hex), line(reason.as_bytes(), false))
    });
    (!leader.rules.is_empty()).then(|| format!("{met} met, {moving} moving, {unmet} unmet{why}"))
}

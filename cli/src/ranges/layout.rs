//! Shows and changes the layout.

use std::collections::{BTreeMap, BTreeSet};

use admin_client::Nodes;
use bytes::Bytes;
use clap::Args as ClapArgs;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use proto::admin::v1::set_layout_request::{Keys, Sites};
use proto::admin::v1::{
    self as pb, MemberRegion, NodeStatusResponse, Rule, SetLayoutRequest, SetRegionsRequest, Site,
};
use serde_json::Value;

use super::rule;
use super::split::split_key;
use crate::bytes::{line, quoted};
use crate::failure::Failure;
use crate::output::{Format, Object, ids, print, table, tell};
use crate::placement::{is_split, require_member};
use crate::tolerance::warn_of_risks;
use crate::{regions, rules};

const HELP: &str = "\
Without flags, this shows the layout. Flags change only what they name, and are safe to repeat. On Kubernetes, change \
the KvCluster instead: the operator sets the layout.";

#[derive(ClapArgs, Debug)]
#[command(after_help = HELP)]
pub struct Layout {
    /// Copies of each range. The default is the number of voters, rounded up to an odd number
    #[arg(long, value_name = "COPIES", ignore_case = true, value_parser = copies())]
    replication: Option<u32>,
    /// Whether small, quiet neighbours are merged
    #[arg(long, ignore_case = true, value_parser = switch())]
    merges: Option<bool>,
    /// Say where a member runs, so that copies are spread over zones and hosts; `NODE=` forgets it. Can be repeated
    #[arg(long, value_name = "NODE=ZONE[/HOST]", value_parser = site)]
    site: Vec<Site>,
    /// Put a member in a region; `NODE=` takes it out. Can be repeated
    #[arg(long, value_name = "NODE=REGION", value_parser = region)]
    region: Vec<MemberRegion>,
    /// The regions of the system range and of all keys without a rule, separated by commas. The first one leads
    #[arg(long, value_name = "REGIONS")]
    system: Vec<String>,
    /// Remove that rule
    #[arg(long, conflicts_with = "system")]
    remove_system: bool,
    /// Have the cluster split itself at this key, and never merge across it. Can be repeated
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    add_split_key: Vec<String>,
    /// Allow merges across this key again. Can be repeated
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    remove_split_key: Vec<String>,
}

/// Parses a number of copies. 0 stands for the default.
fn copies() -> impl TypedValueParser<Value = u32> {
    PossibleValuesParser::new(["1", "3", "5", "7", "default"]).map(|word| word.parse().unwrap_or(0))
}

fn switch() -> impl TypedValueParser<Value = bool> {
    PossibleValuesParser::new(["on", "off"]).map(|word| word.eq_ignore_ascii_case("on"))
}

/// Parses `NODE=PLACE`. `wrong` explains the form.
fn placed<'a>(text: &'a str, wrong: &'static str) -> Result<(u64, &'a str), &'static str> {
    let (node, place) = text.split_once('=').ok_or(wrong)?;
    // A list would otherwise become the name of one place.
    if place.contains(['=', ',', ';']) {
        return Err("name one member, and repeat the flag for the others");
    }
    Ok((node.trim().parse().map_err(|_| wrong)?, place))
}

fn site(text: &str) -> Result<Site, &'static str> {
    let (node, place) = placed(text, "use a node id, a zone and optionally a host, as in 4=west/rack-7")?;
    let (zone, host) = place.split_once('/').unwrap_or((place, ""));
    Ok(Site { node, zone: zone.trim().to_owned(), host: host.trim().to_owned() })
}

fn region(text: &str) -> Result<MemberRegion, &'static str> {
    let (node, region) = placed(text, "use a node id and a region, as in 4=us")?;
    Ok(MemberRegion { node, region: region.trim().to_owned() })
}

impl Layout {
    pub async fn run(self, nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
        let parse = |keys: &[String]| -> Result<BTreeSet<_>, _> {
            keys.iter().map(|key| split_key(key, format)).collect()
        };
        let (added, removed) = (parse(&self.add_split_key)?, parse(&self.remove_split_key)?);
        if let Some(key) = added.intersection(&removed).next() {
            return Err(Failure::Usage(format!("{} is both added and removed", quoted(key, format.hex))));
        }
        let regions = self.regions()?;
        let mut status = nodes.leader().await?;
        regions.members.iter().try_for_each(|member| require_member(&status, member.node))?;
        let had_system_rule = rules::find(&status, b"").is_some();
        let before = status.layout.clone().unwrap_or_default();
        let request = SetLayoutRequest {
            replication: self.replication,
            merges: self.merges,
            split_keys: split_keys(before.split_keys, added, &removed, format),
            sites: sites(before.sites, self.site, &status)?,
        };
        let changes_risks = request.replication.is_some() || request.sites.is_some();
        let (sets_regions, sets_rest) =
            (regions != SetRegionsRequest::default(), request != SetLayoutRequest::default());
        // This call is the more likely to be refused, and then nothing has been changed.
        if sets_regions {
            rule::change(nodes, &regions).await?;
        }
        if sets_rest {
            let changed =
                nodes.change(&mut None, async |mut node| node.set_layout(request.clone()).await).await;
            changed.map_err(Failure::from).map_err(|failure| match sets_regions {
                true => Failure::Unknown(format!(
                    "the regions were changed, but the other flags failed: {failure}"
                )),
                false => failure,
            })?;
        }
        if sets_regions || sets_rest {
            status = nodes.leader().await.map_err(Failure::from).map_err(|failure| {
                Failure::Unknown(format!("the layout was changed, but cannot be shown: {failure}"))
            })?;
        }
        let Some(layout) = &status.layout else {
            return Err(Failure::Refused(
                "the cluster has no layout yet: upgrade all members first".to_owned(),
            ));
        };
        print(format, object(layout, format), || text(layout, format))?;
        let (copies, members) = (layout.replication as usize, status.members.len());
        if copies > 0 && !is_split(&status) {
            tell("until the first split, every member has a copy of all data");
        } else if copies > members {
            tell(format!("{copies} copies need as many members, but there are only {members}"));
        }
        if self.replication == Some(1) && members > 1 {
            tell("with one copy of each range, the loss of any disk loses data for good");
        }
        if self.remove_system && !had_system_rule {
            tell("there was no system rule");
        }
        if sets_regions {
            regions::warn_of_empty(layout, &layout.rules);
        }
        if changes_risks {
            warn_of_risks(&nodes.endpoints, nodes.dialer).await;
        }
        Ok(())
    }

    /// Returns the changes to the regions of members and to the system rule.
    fn regions(&self) -> Result<SetRegionsRequest, Failure> {
        let mut members = self.region.clone();
        members.sort_by_key(|member| member.node);
        members.dedup();
        if let Some(pair) = members.windows(2).find(|pair| pair[0].node == pair[1].node) {
            return Err(Failure::Usage(format!("node {} is given two regions: choose one", pair[0].node)));
        }
        let regions = rule::names("--system", &self.system)?;
        Ok(SetRegionsRequest {
            members,
            rules: Vec::from_iter((!regions.is_empty()).then(|| Rule { regions, ..Rule::default() })),
            removed_rules: Vec::from_iter(self.remove_system.then(Bytes::new)),
        })
    }
}

/// Returns the new split keys, if the command is about them.
fn split_keys(
    before: Vec<Bytes>,
    mut added: BTreeSet<Bytes>,
    removed: &BTreeSet<Bytes>,
    format: Format,
) -> Option<Keys> {
    if added.is_empty() && removed.is_empty() {
        return None;
    }
    for key in removed.iter().filter(|key| !before.contains(key)) {
        tell(format!("{} is not a split key of the layout", quoted(key, format.hex)));
    }
    added.extend(before);
    Some(Keys { keys: added.difference(removed).cloned().collect() })
}

/// Returns the new sites, if the command is about them.
fn sites(
    before: Vec<Site>,
    changed: Vec<Site>,
    leader: &NodeStatusResponse,
) -> Result<Option<Sites>, Failure> {
    if changed.is_empty() {
        return Ok(None);
    }
    changed.iter().try_for_each(|site| require_member(leader, site.node))?;
    let sites: BTreeMap<_, _> = before.into_iter().chain(changed).map(|site| (site.node, site)).collect();
    let known = sites.into_values().filter(|site| !site.zone.is_empty() || !site.host.is_empty());
    Ok(Some(Sites { sites: known.collect() }))
}

fn object(layout: &pb::Layout, format: Format) -> Object {
    let keys = layout.split_keys.iter().map(|key| Object::default().bytes("key", key, format));
    let sites = layout.sites.iter().map(|Site { node, zone, host }| {
        Object::default().with("node", *node).with("zone", zone.as_str()).with("host", host.as_str())
    });
    let regions = layout.regions.iter().map(|MemberRegion { node, region }| {
        Object::default().with("node", *node).with("region", region.as_str())
    });
    Object::default()
        .with("replication", (layout.replication > 0).then_some(layout.replication))
        .with("merges", layout.merges)
        .with("split_keys", Value::from_iter(keys))
        .with("sites", Value::from_iter(sites))
        .with("regions", Value::from_iter(regions))
        .with("rules", Value::from_iter(layout.rules.iter().map(|rule| rules::object(rule, format))))
        .with("draining", layout.draining.clone())
        .with("leaving", layout.leaving.clone())
}

fn text(layout: &pb::Layout, format: Format) -> String {
    let replication = match layout.replication {
        0 => "default: the number of voters, rounded up to an odd number".to_owned(),
        copies => copies.to_string(),
    };
    let row = |name: &str, text: String| vec![name.to_owned(), text];
    let merges = if layout.merges { "on" } else { "off" };
    let mut rows = vec![row("replication", replication), row("merges", merges.to_owned())];
    rows.extend(layout.split_keys.iter().map(|key| row("split key", quoted(key, format.hex))));
    rows.extend(layout.sites.iter().map(|Site { node, zone, host }| {
        let place = if host.is_empty() { zone.clone() } else { format!("{zone}/{host}") };
        row("site", format!("{node}={}", line(place.as_bytes(), false)))
    }));
    rows.extend(
        layout.regions.iter().map(|MemberRegion { node, region }| row("region", format!("{node}={region}"))),
    );
    rows.extend(layout.rules.iter().map(|rule| match &rule.prefix[..] {
        [] => row("system", rules::text(rule)),
        prefix => row("rule", format!("{}: {}", quoted(prefix, format.hex), rules::text(rule))),
    }));
    let drains = [("draining", &layout.draining), ("leaving", &layout.leaving)];
    rows.extend(
        drains.iter().filter(|(_, nodes)| !nodes.is_empty()).map(|(name, nodes)| row(name, ids(nodes))),
    );
    table(&rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_spaces_nor_other_sites_become_part_of_a_zone() {
        assert_eq!(
            site("4 = west / rack-7\r"),
            Ok(Site { node: 4, zone: "west".into(), host: "rack-7".into() })
        );
        for list in ["1=a,2=b", "1=a 2=b", "1=a,"] {
            assert!(site(list).unwrap_err().contains("repeat the flag"), "{list}");
        }
    }
}

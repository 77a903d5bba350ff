//! Shows and changes the layout.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use clap::Args as ClapArgs;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use proto::admin::v1::set_layout_request::{Keys, Sites};
use proto::admin::v1::{self as pb, NodeStatusResponse, SetLayoutRequest, Site};
use serde_json::Value;

use super::call::Nodes;
use super::split::split_key;
use crate::admin::call::require_member;
use crate::bytes::{line, quoted};
use crate::failure::Failure;
use crate::output::{Format, Object, ids, print, table, tell};
use crate::placement::is_split;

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

fn site(text: &str) -> Result<Site, &'static str> {
    let wrong = "use a node id, a zone and optionally a host, as in 4=west/rack-7";
    let (node, place) = text.split_once('=').ok_or(wrong)?;
    // A list would otherwise become the name of one zone.
    if place.contains(['=', ',', ';']) {
        return Err("name one member, and repeat the flag for the others");
    }
    let (zone, host) = place.split_once('/').unwrap_or((place, ""));
    Ok(Site {
        node: node.trim().parse().map_err(|_| wrong)?,
        zone: zone.trim().to_owned(),
        host: host.trim().to_owned(),
    })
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
        let mut status = nodes.leader().await?;
        let before = status.layout.clone().unwrap_or_default();
        let request = SetLayoutRequest {
            replication: self.replication,
            merges: self.merges,
            split_keys: split_keys(before.split_keys, added, &removed, format),
            sites: sites(before.sites, self.site, &status)?,
        };
        let changes_risks = request.replication.is_some() || request.sites.is_some();
        if request != SetLayoutRequest::default() {
            nodes.change(&mut None, async |mut node| node.set_layout(request.clone()).await).await?;
            status = nodes.leader().await.map_err(|failure| {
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
        if changes_risks {
            nodes.warn_of_risks().await;
        }
        Ok(())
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
    Object::default()
        .with("replication", (layout.replication > 0).then_some(layout.replication))
        .with("merges", layout.merges)
        .with("split_keys", Value::from_iter(keys))
        .with("sites", Value::from_iter(sites))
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

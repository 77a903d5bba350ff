//! Encoding of the layout, as in [`effects`](crate::command::effects).

use std::collections::BTreeMap;

use raft::NodeId;

use super::{Drain, Layout, Places, Regions, Rule, Site};
use crate::types::codec::{Malformed, Reader, Sink, Writer};

impl<S: Sink> Writer<'_, S> {
    /// The regions come last, and only if there are any.
    pub(crate) fn layout(&mut self, layout: &Layout) {
        self.number(layout.replication.unwrap_or(0).into());
        self.flag(layout.merges);
        self.list(&layout.split_keys, |out, key| out.sized(key));
        self.count(layout.sites.len());
        for (node, site) in &layout.sites {
            self.number(node.0);
            self.sized(site.zone.as_bytes());
            self.sized(site.host.as_bytes());
        }
        self.count(layout.drains.len());
        for (node, drain) in &layout.drains {
            self.number(node.0);
            self.flag(*drain == Drain::Leaving);
        }
        if !layout.regions.is_empty() {
            self.regions(&layout.regions);
        }
    }

    fn regions(&mut self, regions: &Regions) {
        self.count(regions.members().len());
        for (node, region) in regions.members() {
            self.number(node.0);
            self.sized(region.as_bytes());
        }
        self.count(regions.rules().len());
        for (prefix, rule) in regions.rules() {
            self.sized(prefix);
            self.list(&rule.places.regions, |out, name| out.sized(name.as_bytes()));
            self.list(&rule.places.readers, |out, name| out.sized(name.as_bytes()));
            self.flag(rule.is_local);
        }
    }
}

impl Reader<'_> {
    /// Reads a layout up to its regions.
    pub(crate) fn layout(&mut self) -> Result<Layout, Malformed> {
        Ok(Layout {
            replication: Some(self.small_number()?).filter(|copies| *copies > 0),
            merges: self.flag()?,
            split_keys: self.list(Self::copied)?,
            sites: self.by_node(|from| Ok(Site { zone: from.name()?, host: from.name()? }))?,
            drains: self.by_node(|from| Ok(if from.flag()? { Drain::Leaving } else { Drain::Draining }))?,
            regions: Regions::default(),
        })
    }

    /// Reads the regions that follow a layout.
    pub(crate) fn with_regions(&mut self, layout: Layout) -> Result<Layout, Malformed> {
        let members = self.by_node(Self::name)?;
        let rules = self.list(|from| {
            let prefix = from.copied()?;
            let places = Places { regions: from.list(Self::name)?, readers: from.list(Self::name)? };
            Ok((prefix, Rule { places, is_local: from.flag()? }))
        })?;
        if !rules.is_sorted_by(|one, next| one.0 < next.0) || rules.is_empty() && members.is_empty() {
            return Err(Malformed::NotCanonical {
                what: "the regions are empty, or their rules do not rise",
            });
        }
        Ok(Layout { regions: Regions::new(members, rules.into_iter().collect()), ..layout })
    }

    fn by_node<T>(
        &mut self,
        read: impl Fn(&mut Self) -> Result<T, Malformed>,
    ) -> Result<BTreeMap<NodeId, T>, Malformed> {
        let pairs = self.list(|from| Ok((NodeId(from.number()?), read(from)?)))?;
        if !pairs.is_sorted_by(|one, next| one.0 < next.0) {
            return Err(Malformed::NotCanonical { what: "the nodes of a layout do not rise" });
        }
        Ok(pairs.into_iter().collect())
    }

    fn name(&mut self) -> Result<String, Malformed> {
        String::from_utf8(self.sized()?.into())
            .map_err(|_| Malformed::NotCanonical { what: "a name is not UTF-8" })
    }
}

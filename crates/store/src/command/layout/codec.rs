//! Encoding of the layout, as in [`effects`](crate::command::effects).

use std::collections::BTreeMap;

use raft::NodeId;

use super::{Drain, Layout, Site};
use crate::types::codec::{Malformed, Reader, Sink, Writer};

impl<S: Sink> Writer<'_, S> {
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
    }
}

impl Reader<'_> {
    pub(crate) fn layout(&mut self) -> Result<Layout, Malformed> {
        Ok(Layout {
            replication: Some(self.small_number()?).filter(|copies| *copies > 0),
            merges: self.flag()?,
            split_keys: self.list(Self::copied)?,
            sites: self.by_node(|from| Ok(Site { zone: from.name()?, host: from.name()? }))?,
            drains: self.by_node(|from| Ok(if from.flag()? { Drain::Leaving } else { Drain::Draining }))?,
        })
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

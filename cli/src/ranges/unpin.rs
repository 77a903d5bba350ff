//! Allows ranges to be merged.

use std::collections::BTreeSet;

use admin_client::Nodes;
use clap::Args as ClapArgs;
use kvcluster::Scan;
use proto::admin::v1::UnpinRangeRequest;

use super::list::fetch;
use super::split::split_key;
use crate::bytes::quoted;
use crate::failure::Failure;
use crate::output::{Format, Object, print, tell};
use crate::rules;

#[derive(ClapArgs, Debug)]
pub struct Unpin {
    /// The first key of each range
    #[arg(value_name = "KEY", required = true, allow_negative_numbers = true)]
    keys: Vec<String>,
}

impl Unpin {
    pub async fn run(self, nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
        let keys = self.keys.iter().map(|key| split_key(key, format)).collect::<Result<BTreeSet<_>, _>>()?;
        let starts: BTreeSet<_> = fetch(nodes).await?.into_iter().map(|range| range.start).collect();
        let layout = nodes.leader_status_if_prompt().await.and_then(|leader| leader.layout);
        for (done, key) in keys.iter().enumerate() {
            // The list may lack the latest split, so the leader is asked in any case.
            let request = UnpinRangeRequest { key: key.clone() };
            let response =
                nodes.change(&mut None, async |mut node| node.unpin_range(request.clone()).await).await;
            response.map_err(Failure::from).map_err(|failure| match done {
                0 => failure,
                _ => Failure::Unknown(format!(
                    "{failure}; {done} of {} keys are done: repeat the command",
                    keys.len()
                )),
            })?;
            let (found, shown) = (starts.contains(key), quoted(key, format.hex));
            print(
                format,
                Object::default().bytes("key", key, format).with("found", found),
                || match found {
                    true => format!("the range at {shown} is unpinned"),
                    false => format!("no range starts at {shown}"),
                },
            )?;
            if layout.as_ref().is_some_and(|layout| layout.split_keys.contains(key)) {
                tell(format!(
                    "{shown} is a split key of the layout, so it stays: see `kvctl ranges layout --help`"
                ));
            }
            let mut prefixes = layout.iter().flat_map(|layout| &layout.rules).map(|rule| &rule.prefix);
            if let Some(prefix) =
                prefixes.find(|of| *of == key || Scan::prefix((*of).clone()).bounds().1 == key)
            {
                tell(format!("{shown} is a bound of {}, so it stays", rules::name(prefix, format.hex)));
            }
        }
        if layout.is_some_and(|layout| !layout.merges) {
            tell("merges are off: `kvctl ranges layout --merges on` turns them on");
        }
        Ok(())
    }
}

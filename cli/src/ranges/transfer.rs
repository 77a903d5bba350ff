//! Hands over the leadership of a range.

use admin_client::Nodes;
use clap::Args as ClapArgs;
use proto::admin::v1::TransferRangeRequest;

use super::list::{UNSPLIT, fetch};
use crate::failure::Failure;
use crate::output::{Format, Object, print, tell};
use crate::regions;

#[derive(ClapArgs, Debug)]
pub struct Transfer {
    /// The id of the range
    range: u64,
    /// The node id of the voter; if omitted, the one that has caught up the furthest
    node: Option<u64>,
}

impl Transfer {
    pub async fn run(self, nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
        let Self { range, node } = self;
        // If no node can be reached, this fails with the certainty that nothing was changed.
        let listed = fetch(nodes).await?.into_iter().find(|listed| listed.id == range);
        let leader = nodes.leader_status_if_prompt().await.filter(|_| listed.is_some() || range == UNSPLIT);
        let request = TransferRangeRequest { range, to: node.unwrap_or(0) };
        let to = nodes.change(&mut None, async |mut node| node.transfer_range(request).await).await?.to;
        print(format, Object::default().with("range", range).with("to", to), || {
            format!("leadership of range {range} goes to node {to}")
        })?;
        if let Some(objection) = leader.and_then(|leader| regions::objection(&leader, listed.as_ref(), to)) {
            tell(objection);
        }
        Ok(())
    }
}

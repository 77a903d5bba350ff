//! Finds out where members run, so that the copies of a range can be spread over zones and machines. Zones are labels of
//! the machines. Without the cluster-wide permission to list those, only their names are known.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt;
use kube::api::{Api, ListParams};
use planner::{NodeId, Site};

use super::Sight;
use crate::clock;
use crate::error::Error;
use crate::kubernetes::Kube;

const ZONE: &str = "topology.kubernetes.io/zone";
/// Time after which the zone of a machine is looked up again.
const BELIEVED_FOR: Duration = Duration::from_secs(600);

/// The zones of machines by their names, and when they were looked up.
#[derive(Clone, Debug, Default)]
pub struct Zones(BTreeMap<String, (String, Duration)>);

impl Zones {
    /// Adds the sites of members whose pods have a machine, as far as they can be determined now.
    pub(super) async fn locate(&mut self, kube: &Kube, members: &mut BTreeMap<NodeId, Sight>) {
        let now = clock::now();
        self.0.retain(|_, (_, at)| now.saturating_sub(*at) < BELIEVED_FOR);
        for sight in members.values_mut() {
            let Some(host) = sight.pod.as_ref().and_then(|pod| pod.spec.as_ref()?.node_name.clone()) else {
                continue;
            };
            if !self.0.contains_key(&host) {
                match zone(kube, &host).await {
                    Ok(zone) => self.0.extend(zone.map(|zone| (host.clone(), (zone, now)))),
                    // Further attempts would only delay the pass.
                    Err(error) => {
                        return tracing::debug!(host, %error, "cannot determine the zone of a machine");
                    }
                }
            }
            sight.site = self.0.get(&host).map(|(zone, _)| Site { zone: zone.clone(), host });
        }
    }
}

/// Returns the zone of a machine, which is empty if it has none or may not be seen. `None` if the machine is gone.
async fn zone(kube: &Kube, host: &str) -> Result<Option<String>, Error> {
    let named = ListParams::default().fields(&format!("metadata.name={host}"));
    match kube.read("list Nodes", Api::<Node>::all(kube.client()).list_metadata(&named)).await {
        Ok(found) => Ok(found.items.first().map(|node| node.labels().get(ZONE).cloned().unwrap_or_default())),
        Err(error) if error.is_forbidden() => Ok(Some(String::new())),
        Err(error) => Err(error),
    }
}

//! Finds out where members run, so that the copies of a range can be spread over regions, zones and machines. The first
//! two are labels of the machines. Without the cluster-wide permission to list those, only their names are known.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt;
use kube::api::{Api, ListParams};
use operator_plan::{NodeId, Site};

use super::MemberObservation;
use crate::clock;
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::objects::labels;

const ZONE: &str = "topology.kubernetes.io/zone";
/// Time after which the labels of a machine are looked up again.
const BELIEVED_FOR: Duration = Duration::from_secs(600);

/// The same while a region is needed but missing, so that somebody who adds the label soon sees the effect.
const MISSED_FOR: Duration = Duration::from_secs(10);

/// The labels of a machine. Each is empty if it is missing or may not be seen.
#[derive(Clone, Debug, Default)]
struct Labels {
    zone: String,
    region: String,
}

/// The labels of machines by their names, and when they were looked up.
#[derive(Clone, Debug, Default)]
pub struct Zones(BTreeMap<String, (Labels, Duration)>);

impl Zones {
    /// Adds the sites of members whose pods have a machine, as far as they can be determined now.
    pub(super) async fn locate(
        &mut self,
        kube: &Kube,
        members: &mut BTreeMap<NodeId, MemberObservation>,
        needs_regions: bool,
    ) {
        let now = clock::now();
        self.0.retain(|_, (found, at)| {
            let is_missed = needs_regions && found.region.is_empty();
            now.saturating_sub(*at) < if is_missed { MISSED_FOR } else { BELIEVED_FOR }
        });
        for observation in members.values_mut() {
            let Some(host) = observation.pod.as_ref().and_then(|pod| pod.spec.as_ref()?.node_name.clone())
            else {
                continue;
            };
            if !self.0.contains_key(&host) {
                match read(kube, &host).await {
                    Ok(found) => self.0.extend(found.map(|found| (host.clone(), (found, now)))),
                    // Further attempts would only delay the pass.
                    Err(error) => {
                        return tracing::debug!(host, %error, "cannot determine the zone of a machine");
                    }
                }
            }
            let Some((found, _)) = self.0.get(&host) else { continue };
            observation.machine_region = Some(found.region.clone());
            observation.site = Some(Site { zone: found.zone.clone(), host });
        }
    }
}

/// Returns the labels of a machine. `None` if the machine is gone.
async fn read(kube: &Kube, host: &str) -> Result<Option<Labels>, Error> {
    let named = ListParams::default().fields(&format!("metadata.name={host}"));
    match kube.read("list Nodes", Api::<Node>::all(kube.client()).list_metadata(&named)).await {
        Ok(found) => Ok(found.items.first().map(|node| {
            let label = |key| node.labels().get(key).cloned().unwrap_or_default();
            Labels { zone: label(ZONE), region: label(labels::MACHINE_REGION) }
        })),
        Err(error) if error.is_forbidden() => Ok(Some(Labels::default())),
        Err(error) => Err(error),
    }
}

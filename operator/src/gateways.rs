//! Maintains the SQL gateways of a cluster. `security` has their Secrets and their grant.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{Secret, Service};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use operator_plan::Contests;

use crate::error::Error;
use crate::live::{Object, described};
use crate::maintain::Maintainer;
use crate::objects::{gateways, names, needs_apply};

/// Why the gateways do not match the spec yet.
#[derive(Debug)]
pub struct Waiting {
    /// The message for the conditions.
    pub why: String,
    /// Whether that is likely to change soon. No watch tells when it does.
    pub is_moving: bool,
}

impl Maintainer<'_> {
    /// Applies the objects of the gateways, or removes them.
    ///
    /// # Errors
    /// Fails if the lease is not held, or the API server refuses or cannot be reached.
    pub async fn gateways(self, contests: &mut Contests) -> Result<Option<Waiting>, Error> {
        let (cluster, name) = (self.live.cluster, names::gateways(self.live.cluster));
        let Some(sql) = &cluster.spec.sql else { return self.remove_gateways(&name).await.map(|()| None) };
        // A gateway that finds no cluster exits.
        if !cluster.status.as_ref().is_some_and(|status| status.became_available) {
            return Ok(Some(Waiting {
                why: "waiting to start the SQL gateways".to_owned(),
                is_moving: true,
            }));
        }
        self.keep("apply Service", &self.caches.services, &gateways::service(cluster), contests).await?;
        self.keep("apply PodDisruptionBudget", &self.caches.budgets, &gateways::budget(cluster), contests)
            .await?;
        let live = self.live.read::<Deployment>(&name).await?;
        // Gateways of this version need members of this version for their large transactions, so they are upgraded last.
        let earlier = live.as_ref().filter(|_| cluster.runs_earlier_version()).and_then(gateways::image);
        let image = earlier.unwrap_or(&cluster.spec.image);
        let wanted = gateways::deployment(cluster, sql, image, self.live.kube.platform());
        let deployment = match live {
            Some(live) if !self.live.owns(&live) => {
                return Err(Error::NameTaken { what: described::<Deployment>(&name) });
            }
            Some(live) if !needs_apply(&live, &wanted) => live,
            _ => self.live.apply("apply Deployment", &wanted).await?,
        };
        Ok(waiting(&deployment))
    }

    /// The Service comes first and goes last, so the cache tells whether there is anything to remove. The password
    /// stays, like the tables.
    async fn remove_gateways(self, name: &str) -> Result<(), Error> {
        if self.cached(&self.caches.services, name).is_some_and(|service| self.live.owns(&*service)) {
            self.remove::<Deployment>(name).await?;
            self.remove::<PodDisruptionBudget>(name).await?;
            self.remove::<Secret>(&names::gateway_secret(self.live.cluster)).await?;
            self.remove::<Service>(name).await?;
        }
        Ok(())
    }

    async fn remove<K: Object>(self, name: &str) -> Result<(), Error> {
        match self.live.read::<K>(name).await?.filter(|found| self.live.owns(found)) {
            Some(found) => self.live.delete(&found).await,
            None => Ok(()),
        }
    }
}

/// Whether all gateways run this image.
pub(crate) fn runs_only(deployment: &Deployment, image: &str) -> bool {
    gateways::image(deployment) == Some(image) && waiting(deployment).is_none()
}

fn waiting(deployment: &Deployment) -> Option<Waiting> {
    let wanted = deployment.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or_default();
    let status = deployment.status.clone().unwrap_or_default();
    let is_seen = status.observed_generation == deployment.metadata.generation;
    let [all, updated, ready] =
        [status.replicas, status.updated_replicas, status.available_replicas].map(Option::unwrap_or_default);
    let is_stuck =
        status.conditions.iter().flatten().any(|it| it.type_ == "Progressing" && it.status == "False");
    (!is_seen || [all, updated, ready] != [wanted; 3]).then(|| Waiting {
        why: format!(
            "waiting for Deployment {}: {updated} of {wanted} SQL gateways are up to date, and {ready} are ready",
            deployment.name_any()
        ),
        is_moving: !is_stuck && (!is_seen || all != wanted || updated != wanted || ready == 0),
    })
}

//! Makes and replaces authorities, and publishes their certificates for clients.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Resource, ResourceExt};
use operator_plan::security::{Kept, Rotation, Source, Trust};
use tls::certificates::{Authority, Pair, files};

use super::keyring::{self, Keyring};
use super::{Outcome, Security, Stored, input, secret, supplied};
use crate::error::Error;
use crate::live::described;
use crate::objects::{labels, metadata, names};

impl Security<'_> {
    /// Takes the next step of a replacement. The result is stored before anything is signed with it.
    pub(super) async fn rotate(
        self,
        stored: &Stored,
        kept: Kept,
        outcome: &mut Outcome,
    ) -> Result<(Keyring, Trust), Error> {
        let cluster = self.live.cluster;
        let public = outcome.note(self.live.read::<ConfigMap>(&names::authority(cluster)).await);
        let published = public.as_ref().and_then(|found| bundle(found.as_ref()?)).unwrap_or_default();
        let (source, supplied) = self.source(outcome).await;
        let trust = |keyring: &Keyring| Trust {
            source: source.clone(),
            published: keyring::split(published).into_keys().collect(),
            holders: input::holders(self.observations, stored),
            ..input::authorities(cluster, keyring)
        };
        let mut keyring = Keyring { kept, ..stored.keyring.clone() };
        let step = self.step(&trust(&keyring), supplied, &mut keyring)?;

        let name = names::keyring(&cluster.namespace().unwrap_or_default(), &cluster.name_any());
        // An owner has to be in the same namespace.
        let mut metadata = metadata::free(cluster, name, labels::of_keyring(cluster));
        metadata.namespace = Some(self.live.kube.home().to_owned());
        outcome.is_moving |=
            secret::write(self.live, stored.authority.as_ref(), metadata, keyring.entries()).await?;
        if let Some((reason, note)) = step {
            tracing::info!(reason, "{note}");
            self.events.normal(&cluster.object_ref(&()), reason, note).await;
        }
        if let Some(found) = public.as_ref().filter(|_| !keyring.trusted.is_empty()) {
            outcome.note(self.publish(found.as_ref(), &keyring).await);
        }
        let trust = trust(&keyring);
        Ok((keyring, trust))
    }

    /// Returns where new authorities come from, and the user's authority if there is a valid one.
    async fn source(self, outcome: &mut Outcome) -> (Source, Option<Pair>) {
        let Some(name) = self.live.cluster.spec.tls_secrets().authority else {
            return (Source::Operator, None);
        };
        let found =
            supplied::authority(self.live, &name).await.map_err(|why| outcome.refuse(&name, &why)).ok();
        let id = found.as_ref().and_then(|pair| Some(keyring::about(&pair.certificate)?.0));
        (Source::User(id), found)
    }

    /// Changes the keyring. Returns the event to publish.
    fn step(
        self,
        trust: &Trust,
        supplied: Option<Pair>,
        keyring: &mut Keyring,
    ) -> Result<Option<(&'static str, &'static str)>, Error> {
        let new = || supplied.map_or_else(|| self.authority(trust), Ok);
        let event = match trust.rotation() {
            Rotation::Rest | Rotation::Wait(_) => return Ok(None),
            Rotation::Create => {
                (keyring.current, keyring.next) = (Some(new()?), None);
                ("CreateAuthority", "the cluster has its certificate authority")
            }
            Rotation::Introduce => {
                keyring.next = Some(new()?);
                (
                    "IntroduceAuthority",
                    "a new authority will replace the old one: update all copies of the ConfigMap",
                )
            }
            Rotation::Promote => {
                keyring.current = keyring.next.take();
                ("PromoteAuthority", "the new authority signs all certificates from now on")
            }
            Rotation::Retire => {
                keyring.trusted.clear();
                ("RetireAuthority", "the old authority is no longer trusted")
            }
        };
        keyring.changed = trust.now;
        keyring.trust_own();
        Ok(Some(event))
    }

    fn authority(self, trust: &Trust) -> Result<Pair, Error> {
        // Some clients try only the first authority with a matching name.
        let name = format!("kvcluster {} {:08x}", self.live.cluster.name_any(), rand::random::<u32>());
        Ok(Authority::new(&name, time::Duration::seconds(trust.lifetimes.authority))?.pair().clone())
    }

    async fn publish(self, found: Option<&ConfigMap>, keyring: &Keyring) -> Result<(), Error> {
        let (cluster, name) = (self.live.cluster, names::authority(self.live.cluster));
        let wanted = ConfigMap {
            metadata: metadata::owned(cluster, name.clone(), labels::of_cluster(cluster)),
            data: Some(BTreeMap::from([(files::AUTHORITIES.to_owned(), keyring.bundle())])),
            ..ConfigMap::default()
        };
        match found {
            Some(found) if !self.live.owns(found) => {
                Err(Error::NameTaken { what: described::<ConfigMap>(&name) })
            }
            Some(found) if bundle(found) == bundle(&wanted) && !found.owner_references().is_empty() => Ok(()),
            _ => {
                self.live.can_own().await?;
                self.live.apply("apply ConfigMap", &wanted).await.map(drop)
            }
        }
    }
}

fn bundle(public: &ConfigMap) -> Option<&str> {
    public.data.as_ref()?.get(files::AUTHORITIES).map(String::as_str)
}

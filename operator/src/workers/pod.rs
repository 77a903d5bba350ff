//! The pod that runs kvctl.

use std::collections::BTreeMap;

use certificates::files;
use k8s_openapi::api::batch::v1::JobSpec;
use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, EnvFromSource, KeyToPath, PodSpec, PodTemplateSpec,
    ResourceRequirements, SecretEnvSource, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt;
use kube::api::ObjectMeta;

use crate::api::{KvCluster, Place};
use crate::objects::{Platform, container, labels, pod};

/// The name of the container. Webhooks may add others.
pub(super) const CONTAINER: &str = "kvctl";
const TLS_FOLDER: &str = "/etc/kvctl/tls";
const KEY_FOLDER: &str = "/etc/kvctl/keys";
/// The entry of the Secret with the keys.
const KEYS: &str = "keys";
/// Where kvctl keeps temporary files, such as the data of a trial restore.
const SCRATCH: &str = "/tmp";

/// A run of kvctl against a cluster.
#[derive(Clone, Debug)]
pub struct Worker<'a> {
    /// The cluster, whose image and scheduling constraints the pod gets.
    pub cluster: &'a KvCluster,
    /// The platform.
    pub platform: Platform,
    /// The command and its arguments.
    pub arguments: Vec<String>,
    /// The place that it uses.
    pub place: Option<&'a Place>,
    /// The Secret with its certificate, for a cluster that uses TLS.
    pub certificate: String,
}

/// Returns the name of the Secret with the certificate for the pods of an object.
#[must_use]
pub fn secret_name(owner: &str) -> String {
    format!("{owner}-tls")
}

/// Returns the spec of a Job that gives up after a few attempts, and keeps the log of each.
#[must_use]
pub fn job_spec(template: PodTemplateSpec) -> JobSpec {
    JobSpec { template, backoff_limit: Some(3), ..JobSpec::default() }
}

impl Worker<'_> {
    /// Returns the template of the pod, with this restart policy and these additional labels.
    #[must_use]
    pub fn template(self, restart: &str, more: &[(&str, &str)]) -> PodTemplateSpec {
        let (spec, mut arguments) = (&self.cluster.spec, self.arguments);
        let scratch = Volume { empty_dir: Some(EmptyDirVolumeSource::default()), ..Volume::default() };
        let mut volumes = vec![("scratch", SCRATCH, scratch)];
        arguments.push("--summary-file=/dev/termination-log".to_owned());
        if self.cluster.uses_tls() {
            volumes.push(("tls", TLS_FOLDER, pod::secret(&self.certificate, None)));
            let flags = [("ca", files::AUTHORITIES), ("cert", files::CERTIFICATE), ("key", files::KEY)];
            arguments.extend(flags.map(|(flag, file)| format!("--tls-{flag}-file={TLS_FOLDER}/{file}")));
        }
        let place = self.place.cloned().unwrap_or_default();
        if let Some(name) = &place.key_secret {
            let keys = KeyToPath { key: KEYS.into(), path: KEYS.into(), mode: None };
            volumes.push(("keys", KEY_FOLDER, pod::secret(name, Some(vec![keys]))));
            arguments.push(format!("--key-file={KEY_FOLDER}/{KEYS}"));
        }
        arguments.extend(place.machine_credentials.then(|| "--machine-credentials".to_owned()));
        let credentials = place.credentials_secret.map(|name| EnvFromSource {
            secret_ref: Some(SecretEnvSource { name, optional: None }),
            ..EnvFromSource::default()
        });
        let mount = |(name, path, _): &(&str, &str, Volume)| VolumeMount {
            name: (*name).into(),
            mount_path: (*path).into(),
            ..VolumeMount::default()
        };
        let container = Container {
            name: CONTAINER.into(),
            image: Some(spec.image.clone()),
            image_pull_policy: spec.image_pull_policy.map(|policy| policy.name().into()),
            command: Some(vec!["kvctl".into()]),
            // Kubernetes would replace $(NAME) with the value of a variable, and so put credentials into the status.
            args: Some(arguments.iter().map(|argument| argument.replace('$', "$$")).collect()),
            env_from: credentials.map(|source| vec![source]),
            resources: Some(resources()),
            volume_mounts: Some(volumes.iter().map(mount).collect()),
            security_context: Some(container::security()),
            termination_message_policy: Some("FallbackToLogsOnError".into()),
            ..Container::default()
        };
        let name = self.cluster.name_any();
        // Without the label of the cluster, which would make it count as a member for Services and spread constraints.
        let own = [(labels::NAME, labels::WORKER), (labels::WORKER_OF, name.as_str())];
        let labels = own.iter().chain(more).map(|(key, value)| ((*key).into(), (*value).into())).collect();
        let volumes = volumes.into_iter().map(|(name, _, volume)| Volume { name: name.into(), ..volume });
        PodTemplateSpec {
            metadata: Some(ObjectMeta { labels: Some(labels), ..ObjectMeta::default() }),
            spec: Some(PodSpec {
                containers: vec![container],
                volumes: Some(volumes.collect()),
                restart_policy: Some(restart.into()),
                service_account_name: place.service_account_name,
                ..pod::beside_members(self.cluster, self.platform)
            }),
        }
    }
}

/// kvctl needs up to 512 MiB at any size of the data, and the node of a trial restore another 256 MiB.
fn resources() -> ResourceRequirements {
    let quantity = |(name, value): (&str, &str)| (name.to_owned(), Quantity(value.into()));
    ResourceRequirements {
        requests: Some(BTreeMap::from([("cpu", "50m"), ("memory", "256Mi")].map(quantity))),
        limits: Some(BTreeMap::from([("memory", "1Gi")].map(quantity))),
        claims: None,
    }
}

//! The pod that runs kvctl.

use std::collections::BTreeMap;

use k8s_openapi::api::batch::v1::JobSpec;
use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, EnvFromSource, EnvVar, KeyToPath, PodSpec, PodTemplateSpec,
    ResourceRequirements, SecretEnvSource, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt;
use kube::api::ObjectMeta;
use tls::certificates::files;

use crate::api::{Destination, KvCluster};
use crate::objects::{Platform, container, labels, pod};

/// The name of the container. Webhooks may add others.
pub(super) const CONTAINER: &str = "kvctl";
const TLS_FOLDER: &str = "/etc/kvctl/tls";
const KEY_FOLDER: &str = "/etc/kvctl/keys";
/// The entry of the Secret with the keys.
const KEYS: &str = "keys";
const AUTHORITY_FOLDER: &str = "/etc/kvctl/place";
/// The public authorities in the image. Identity providers need them, even if the bucket has a private one.
const PUBLIC_AUTHORITIES: &str = "/etc/ssl/certs";
/// Azure's webhook gives a token only to pods with this label.
const AZURE_IDENTITY: &str = "azure.workload.identity/use";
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
    /// Variables with their values. Unlike a flag, a variable does not stop the kvctl of an older image.
    pub variables: &'a [(&'a str, &'a str)],
    /// The destination that it uses.
    pub place: Option<&'a Destination>,
    /// The Secret with its certificate, for a cluster that uses TLS. `None` if it does not talk to the cluster.
    pub certificate: Option<String>,
}

/// Returns the name of the Secret with the certificate for the pods of an object.
#[must_use]
pub fn secret_name(owner: &str) -> String {
    format!("{owner}-tls")
}

/// Returns the name under which a cluster is backed up.
#[must_use]
pub fn backup_name(cluster: &KvCluster) -> String {
    format!("{}/{}", cluster.namespace().unwrap_or_default(), cluster.name_any())
}

/// Returns the labels of all these pods. They lack the label of the cluster, which would make them count as members for
/// Services and spread constraints.
#[must_use]
pub fn pod_labels(cluster: &KvCluster) -> BTreeMap<String, String> {
    BTreeMap::from([
        (labels::NAME.into(), labels::WORKER.into()),
        (labels::WORKER_OF.into(), cluster.name_any()),
    ])
}

/// Returns the spec of a Job that gives up after a few attempts, and keeps the log of each.
#[must_use]
pub fn job_spec(template: PodTemplateSpec) -> JobSpec {
    JobSpec { template, backoff_limit: Some(3), ..JobSpec::default() }
}

impl Worker<'_> {
    /// Returns the template of the pod, with this restart policy and these labels besides the user's.
    #[must_use]
    pub fn template(self, restart: &str, own: BTreeMap<String, String>) -> PodTemplateSpec {
        let (spec, mut arguments) = (&self.cluster.spec, self.arguments);
        let scratch = Volume { empty_dir: Some(EmptyDirVolumeSource::default()), ..Volume::default() };
        let mut volumes = vec![("scratch", SCRATCH, scratch)];
        arguments.push("--summary-file=/dev/termination-log".to_owned());
        if let Some(certificate) = self.certificate.filter(|_| self.cluster.uses_tls()) {
            volumes.push(("tls", TLS_FOLDER, pod::secret(&certificate, None)));
            let flags = [("ca", files::AUTHORITIES), ("cert", files::CERTIFICATE), ("key", files::KEY)];
            arguments.extend(flags.map(|(flag, file)| format!("--tls-{flag}-file={TLS_FOLDER}/{file}")));
        }
        let place = self.place.cloned().unwrap_or_default();
        if let Some(name) = &place.key_secret {
            volumes.push(("keys", KEY_FOLDER, entry(name, KEYS)));
            arguments.push(format!("--key-file={KEY_FOLDER}/{KEYS}"));
        }
        let mut variables = Vec::from_iter(self.variables.iter().map(|(name, value)| variable(name, value)));
        variables.extend(place.unencrypted.then(|| variable("KVCTL_UNENCRYPTED", "true")));
        if let Some(name) = &place.ca_secret {
            volumes.push(("authority", AUTHORITY_FOLDER, entry(name, files::AUTHORITIES)));
            variables.push(variable("SSL_CERT_FILE", &format!("{AUTHORITY_FOLDER}/{}", files::AUTHORITIES)));
            variables.push(variable("SSL_CERT_DIR", PUBLIC_AUTHORITIES));
        }
        let mut labels = BTreeMap::new();
        if place.url.starts_with("az://") && place.machine_credentials && place.service_account_name.is_some()
        {
            labels.insert(AZURE_IDENTITY.to_owned(), labels::TRUE.to_owned());
        }
        labels.extend(spec.pod_labels.clone().into_iter().chain(own));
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
            env: pod::some(&variables),
            env_from: credentials.map(|source| vec![source]),
            resources: Some(resources()),
            volume_mounts: Some(volumes.iter().map(mount).collect()),
            security_context: Some(container::security()),
            termination_message_policy: Some("FallbackToLogsOnError".into()),
            ..Container::default()
        };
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

/// Returns a volume with one entry of a Secret.
fn entry(secret: &str, name: &str) -> Volume {
    pod::secret(secret, Some(vec![KeyToPath { key: name.into(), path: name.into(), mode: None }]))
}

fn variable(name: &str, value: &str) -> EnvVar {
    EnvVar { name: name.into(), value: Some(value.into()), value_from: None }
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

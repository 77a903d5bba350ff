//! Options of the test.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

/// Options of `helm test`.
#[derive(Args, Clone, Debug)]
pub struct HelmTestOptions {
    /// Name of the cluster that the test creates and finally removes.
    #[arg(long)]
    pub cluster: String,
    /// Namespace of the cluster.
    #[arg(long)]
    pub namespace: String,
    /// Image of kv-node.
    #[arg(long)]
    pub image: String,
    /// Secret used to pull the image. Can be given several times.
    #[arg(long = "image-pull-secret")]
    pub image_pull_secrets: Vec<String>,
    /// Size of each volume.
    #[arg(long)]
    pub storage: String,
    /// Storage class of the volumes. Default: the default class of the Kubernetes cluster.
    #[arg(long)]
    pub storage_class: Option<String>,
    /// File with a token for the cluster, whose ServiceAccount may read and write the keys under `helm-test/`.
    #[arg(long)]
    pub token_file: PathBuf,
    /// File into which the test writes the authority of the cluster.
    #[arg(long)]
    pub authority_file: PathBuf,
    /// Time after which the test fails, as in `90s` or `5m`.
    #[arg(long, default_value = "5m", value_parser = user_input::duration)]
    pub timeout: Duration,
}

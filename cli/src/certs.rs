//! Makes certificates for trials and small installations.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use time::{Duration, OffsetDateTime};
use tls::certificates::{About, Date, Folder, FolderError, Purpose};

use crate::failure::Failure;
use crate::output::{Format, Object, print};
use crate::values;

#[derive(Args, Debug)]
pub struct Certs {
    /// Folder for the files. If it has an authority already, that one signs the new certificate
    folder: PathBuf,
    /// DNS names and IP addresses at which clients reach the nodes
    #[arg(default_values = ["localhost", "127.0.0.1", "::1"])]
    names: Vec<String>,
    /// Make the certificate of the member with this node id, for both of its ports. Without this or the next two
    /// options, the certificate only encrypts the port for clients
    #[arg(long, value_name = "NODE", group = "holder", value_parser = clap::value_parser!(u64).range(1..))]
    member: Option<u64>,
    /// Make the certificate of a client, which grants can name as certificate:CN=NAME
    #[arg(long, value_name = "NAME", group = "holder", conflicts_with = "names", value_parser = holder)]
    client: Option<String>,
    /// Make the certificate of an administrator, who may do everything
    #[arg(long, value_name = "NAME", group = "holder", conflicts_with = "names", value_parser = holder)]
    admin: Option<String>,
    /// Number of days that the certificate is valid, unless the authority expires earlier
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u16).range(1..=3_650))]
    days: u16,
}

fn holder(text: &str) -> Result<String, &'static str> {
    Some(text.trim().to_owned()).filter(|name| !name.is_empty()).ok_or("give a name")
}

pub fn make(args: &Certs, format: Format) -> Result<ExitCode, Failure> {
    let Certs { folder, names, member, client, admin, days } = args;
    let names: Vec<_> = values::entries(names).map(str::to_owned).collect();
    if names.is_empty() {
        return Err(Failure::Usage(
            "the list of names is empty: give a DNS name or an IP address".to_owned(),
        ));
    }
    let life = Duration::days(i64::from(*days));
    let (name, purpose) = match (member, client, admin) {
        (Some(node), ..) => (None, Purpose::Member { node: *node, names: names.clone() }),
        (_, Some(name), _) => (Some(name), Purpose::Client),
        (.., Some(name)) => (Some(name), Purpose::Administrator),
        _ => (names.first(), Purpose::Server(names.clone())),
    };
    let name = name.map_or("", String::as_str);
    let wanted = (OffsetDateTime::now_utc() + life).unix_timestamp();
    let files = Folder::issue(folder, name, &purpose, life).map_err(|error| match error {
        FolderError::Certificates(tls::certificates::Error::Name { .. }) => Failure::Usage(error.to_string()),
        _ => Failure::Local(error.to_string()),
    })?;
    let made = std::fs::read_to_string(&files.certificate).ok().and_then(|text| About::of_pem(&text).pop());
    let valid = match made {
        Some(About { expires, .. }) if expires < wanted => {
            format!("only until its authority expires on {}", Date(expires))
        }
        _ => format!("for {days} days"),
    };
    let shown = |path: &Path| path.display().to_string();
    let [authority, certificate, key] =
        [&files.authority, &files.certificate, &files.key].map(|path| shown(path));
    let object = Object::default()
        .with("ca_file", authority.clone())
        .with("cert_file", certificate.clone())
        .with("key_file", key.clone());
    print(format, object, || {
        let trust = format!("kvctl:  export KVCTL_TLS_CA_FILE={authority}");
        let (holder, usage) = match &purpose {
            Purpose::Server(names) => (
                names.join(", "),
                format!("nodes:  kv-node run --tls-cert-file {certificate} --tls-key-file {key}\n{trust}"),
            ),
            Purpose::Member { node, names } => (
                format!("node {node} at {}", names.join(", ")),
                format!("node:   kv-node run --tls-dir {}\n{trust}", shown(&files.path)),
            ),
            _ => (
                format!("CN={name}"),
                format!("{trust} KVCTL_TLS_CERT_FILE={certificate} KVCTL_TLS_KEY_FILE={key}"),
            ),
        };
        format!(
            "The certificate is valid {valid}, for {holder}.\n\n{usage}\n\n\
             Keep {} secret: it can make certificates for any name.",
            shown(&files.authority_key),
        )
    })?;
    Ok(ExitCode::SUCCESS)
}

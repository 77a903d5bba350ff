//! Command-line arguments and help.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Parser, ValueHint};
use kvcluster::{Builder, Client};

use crate::failure::Failure;

/// The least memory with which the gateway works, in bytes.
const LEAST_MEMORY: usize = 64 << 20;

const EXAMPLES: &str = "\
Examples:
  kv-sql                                    serve the cluster of `kv-node dev`; connect with `psql -h 127.0.0.1 postgres`
  kv-sql --listen 127.0.0.1:5433            use another port
  kv-sql --endpoints kv-1:7400,kv-2:7400    serve another cluster

Without --server-cert-file, kv-sql listens only on loopback and asks only for the passwords that are set. Until the first
role is created, any user is then a superuser. With --server-cert-file, clients need TLS, and a role with a password.
The first database is called postgres.

Exit codes:
  0     stopped by SIGTERM or SIGINT
  64    wrong flags, a port in use, or a cluster that refuses the gateway
  69    the cluster cannot be reached
  70    the catalog is damaged, or was written by a newer kv-sql";

/// Serve SQL on a KvCluster, for the clients of PostgreSQL
#[derive(Parser, Debug)]
#[command(name = "kv-sql", version, after_help = EXAMPLES)]
pub struct Args {
    /// Accept clients at this address. Any but loopback needs --server-cert-file. Port 0 picks a free one
    #[arg(long, value_name = "ADDRESS", env = "KV_SQL_LISTEN", value_parser = address, default_value = "127.0.0.1:5432")]
    pub listen: SocketAddr,
    /// Show clients the certificate in this PEM file, and require TLS and passwords. A renewed one needs no restart
    #[arg(long, value_name = "FILE", env = "KV_SQL_SERVER_CERT_FILE", requires = "server_key_file")]
    server_cert_file: Option<PathBuf>,
    /// PEM file with the key of that certificate
    #[arg(long, value_name = "FILE", env = "KV_SQL_SERVER_KEY_FILE", requires = "server_cert_file")]
    server_key_file: Option<PathBuf>,
    /// Create the superuser "admin" with the password in this file, and set the password again when the file changes
    #[arg(long, value_name = "FILE", env = "KV_SQL_ADMIN_PASSWORD_FILE", value_hint = ValueHint::FilePath)]
    pub admin_password_file: Option<PathBuf>,
    /// Create the databases in this file, which has a line "DATABASE OWNER PASSWORD" for each, and follow its changes
    #[arg(long, value_name = "FILE", env = "KV_SQL_DATABASES_FILE", value_hint = ValueHint::FilePath)]
    pub databases_file: Option<PathBuf>,
    /// Let the superuser "postgres" in without a password although another superuser has one, to replace a lost password
    #[arg(long, env = "KV_SQL_TRUST_POSTGRES", value_parser = BoolishValueParser::new(), conflicts_with = "server_cert_file")]
    pub trust_postgres: bool,
    /// Serve /metrics, /livez and /readyz at this address
    #[arg(long, value_name = "ADDRESS", env = "KV_SQL_HTTP_LISTEN", value_parser = address)]
    pub http_listen: Option<SocketAddr>,
    /// Addresses of nodes as host:port, separated by commas
    #[arg(short, long, env = "KV_SQL_ENDPOINTS", value_parser = endpoints, default_value = "127.0.0.1:7400")]
    endpoints: Vec<Endpoints>,
    /// Stay within this much memory, such as 512MiB. Statements share half of it, and one session gets a quarter
    #[arg(long, value_name = "SIZE", env = "KV_SQL_MEMORY_BYTES", value_parser = memory, default_value = "1GiB")]
    pub memory_bytes: usize,
    /// Keep sorts, joins and writes that do not fit into memory in this folder [default: /var/tmp]
    #[arg(long, value_name = "FOLDER", env = "KV_SQL_SCRATCH_DIR", value_hint = ValueHint::DirPath)]
    pub scratch_dir: Option<PathBuf>,
    /// Use at most this much space there, such as 20GiB [default: half of what is free at the start]
    #[arg(long, value_name = "SIZE", env = "KV_SQL_SCRATCH_BYTES", value_parser = size)]
    pub scratch_bytes: Option<u64>,
    /// Keep the snapshot of a transaction readable for this long. The nodes keep all old versions meanwhile
    #[arg(long, value_name = "TIME", env = "KV_SQL_MAX_SNAPSHOT_AGE", value_parser = user_input::duration, default_value = "24h")]
    pub max_snapshot_age: Duration,
    /// Accept this many clients at once
    #[arg(
        long,
        value_name = "NUMBER",
        env = "KV_SQL_CONNECTIONS",
        value_parser = clap::value_parser!(u32).range(1..=1_000_000),
        default_value_t = 500
    )]
    pub connections: u32,
    /// After SIGTERM, give open transactions this long to finish
    #[arg(long, value_name = "TIME", env = "KV_SQL_SHUTDOWN_TIMEOUT", value_parser = user_input::duration, default_value = "10s")]
    pub shutdown_timeout: Duration,
    /// What to log: error, warn, info or debug
    #[arg(long, value_name = "LEVEL", env = "KV_SQL_LOG_LEVEL", default_value = "info")]
    pub log_level: String,
    #[command(flatten)]
    tls: Tls,
}

/// How to encrypt the connections to the nodes. Any of the files or the name turns TLS on.
#[derive(clap::Args, Debug)]
#[command(next_help_heading = "Connections to the nodes")]
struct Tls {
    /// Connect with TLS. By default, the certificate of a node must be signed by an authority that this machine trusts
    #[arg(long = "tls", env = "KV_SQL_TLS", value_parser = BoolishValueParser::new())]
    on: bool,
    /// Trust only the authorities in this PEM file
    #[arg(long = "tls-ca-file", value_name = "FILE", env = "KV_SQL_TLS_CA_FILE", value_hint = ValueHint::FilePath)]
    ca_file: Option<PathBuf>,
    /// Show the certificate in this PEM file
    #[arg(long = "tls-cert-file", value_name = "FILE", env = "KV_SQL_TLS_CERT_FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// PEM file with the key of that certificate
    #[arg(long = "tls-key-file", value_name = "FILE", env = "KV_SQL_TLS_KEY_FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Expect this name in the certificates of all nodes, for connections through a tunnel
    #[arg(long = "tls-name", value_name = "NAME", env = "KV_SQL_TLS_NAME")]
    name: Option<String>,
    /// Show the token of a Kubernetes ServiceAccount in this file
    #[arg(long, value_name = "FILE", env = "KV_SQL_TOKEN_FILE")]
    token_file: Option<PathBuf>,
}

/// The addresses in one flag.
#[derive(Clone, Debug)]
struct Endpoints(Vec<String>);

impl Args {
    /// Reads the certificate that clients see. Only a gateway on loopback may have none.
    pub fn certificates(&self) -> Result<Option<tls::Server>, Failure> {
        let Some((certificate, key)) = self.server_cert_file.clone().zip(self.server_key_file.clone()) else {
            return if self.listen.ip().is_loopback() {
                Ok(None)
            } else {
                Err(Failure::Exposed(self.listen))
            };
        };
        let files = tls::ServerFiles { certificate, key, client_authorities: None, member: None };
        Ok(Some(tls::Server::with_protocol(files, Arc::new(tls::DefaultTimeProvider), b"postgresql")?))
    }

    /// Returns a secret that all gateways with the same certificate share.
    pub fn secret(&self) -> std::io::Result<Vec<u8>> {
        self.server_key_file.as_ref().map_or(Ok(Vec::new()), std::fs::read)
    }

    /// Returns how to connect to the cluster.
    pub fn cluster(&self) -> Builder {
        let builder = Client::builder(self.endpoints.iter().flat_map(|list| list.0.clone()));
        let Tls { on, ca_file, cert_file, key_file, name, token_file } = &self.tls;
        if !on && ca_file.is_none() && cert_file.is_none() && name.is_none() && token_file.is_none() {
            return builder;
        }
        let mut tls = kvcluster::Tls::new();
        if let Some(file) = ca_file {
            tls = tls.authorities(file);
        }
        if let Some((certificate, key)) = cert_file.as_ref().zip(key_file.as_ref()) {
            tls = tls.identity(certificate, key);
        }
        if let Some(name) = name {
            tls = tls.server_name(name.trim());
        }
        token_file.iter().fold(builder.tls(tls), Builder::token_file)
    }
}

fn endpoints(text: &str) -> Result<Endpoints, String> {
    let addresses = user_input::list(text).flat_map(str::split_whitespace).map(user_input::address);
    match addresses.map(|address| address.map(str::to_owned)).collect::<Result<Vec<_>, _>>() {
        // A shell variable may not be set, and the default may be another cluster.
        Ok(list) if list.is_empty() => Err("name a node as host:port".to_owned()),
        list => list.map(Endpoints).map_err(|error| error.to_string()),
    }
}

fn address(text: &str) -> Result<SocketAddr, &'static str> {
    let text = text.trim();
    let port = text.strip_prefix("localhost:").unwrap_or(text).parse();
    let address =
        port.map(|port| SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port)).or_else(|_| text.parse());
    address.map_err(|_| "use an IP address and a port, as in 127.0.0.1:5432, [::1]:5432 or 0.0.0.0:5432")
}

fn memory(text: &str) -> Result<usize, String> {
    match usize::try_from(size(text)?).unwrap_or(usize::MAX) {
        bytes @ LEAST_MEMORY.. => Ok(bytes),
        _ => Err(format!("kv-sql needs at least {}MiB", LEAST_MEMORY >> 20)),
    }
}

fn size(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let (number, unit) =
        text.split_at(text.find(|letter: char| letter.is_alphabetic()).unwrap_or(text.len()));
    let size = match unit.to_ascii_lowercase().trim_end_matches('b') {
        "" => Some(1_u64),
        "k" => Some(1_000),
        "m" => Some(1_000_000),
        "g" => Some(1_000_000_000),
        "t" => Some(1_000_000_000_000),
        "ki" => Some(1 << 10),
        "mi" => Some(1 << 20),
        "gi" => Some(1 << 30),
        "ti" => Some(1 << 40),
        _ => None,
    };
    let bytes = number.trim().parse::<f64>().ok().filter(|number| *number >= 0.0).zip(size);
    let bytes = bytes.map(|(number, size)| (number * size as f64) as u64);
    bytes.ok_or_else(|| "use a number of bytes, or one with a unit, as in 512MiB or 2GiB".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_needs_no_certificate() {
        let args = |listen| Args::parse_from(["kv-sql", "--listen", listen]);
        for text in ["127.0.0.1:5432", " localhost:5432\n", "5432", "[::1]:5432"] {
            assert_eq!(args(text).listen.port(), 5432, "{text:?}");
            assert!(matches!(args(text).certificates(), Ok(None)), "{text:?}");
        }
        for text in ["0.0.0.0:5432", "[::]:5432", "192.0.2.1:5432"] {
            assert!(matches!(args(text).certificates(), Err(Failure::Exposed(_))), "{text:?}");
        }
    }

    #[test]
    fn memory_has_many_spellings() {
        for text in ["536870912", "512MiB", " 512 mi ", "0.5GiB"] {
            assert_eq!(memory(text), Ok(512 << 20), "{text:?}");
        }
        for text in ["", "512", "-1GiB", "GiB", "1 parsec"] {
            assert!(memory(text).is_err(), "{text:?}");
        }
    }
}

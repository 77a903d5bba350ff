//! Command-line options of kv-operator.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use clap::builder::{StringValueParser, TypedValueParser};
use clap::{Args, Parser, Subcommand, ValueEnum};

use crate::crash::CrashPoint;
use crate::helm_test::HelmTestOptions;
use crate::objects::names;
use crate::{crd, lease};

/// The default port for metrics and probes.
const HTTP_PORT: u16 = 8080;
/// The longest cluster domain with which the name of every member fits into 253 characters.
const MOST_DOMAIN: usize = 80;

/// Manages KvClusters on Kubernetes.
#[derive(Parser, Debug)]
#[command(name = "kv-operator", version)]
pub struct Options {
    /// The subcommand.
    #[command(subcommand)]
    pub command: Command,
}

/// The subcommands of kv-operator.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Runs the operator until it is stopped or loses its lease.
    Run(RunOptions),
    /// Prints a custom resource definition as YAML.
    Crd(CrdOptions),
    /// Runs the test of `helm test`: creates a cluster, deletes one of its pods, and removes the cluster.
    HelmTest(HelmTestOptions),
}

/// Options of `crd`.
#[derive(Args, Clone, Copy, Debug)]
pub struct CrdOptions {
    /// The resource.
    #[arg(default_value = "kvcluster")]
    pub kind: crd::Kind,
    /// Prints the reference of all fields as Markdown instead.
    #[arg(long)]
    pub reference: bool,
}

/// Options of `run`.
#[derive(Args, Clone, Debug)]
pub struct RunOptions {
    /// Namespace in which to manage clusters. Default: all namespaces.
    #[arg(long, env = "KV_OPERATOR_NAMESPACE", default_value = "", hide_default_value = true, value_parser = namespace)]
    pub namespace: String,
    /// Namespace of the Lease used for leader election, and of the Secrets with the authorities of clusters.
    #[arg(long, env = "POD_NAMESPACE", default_value = "default", value_parser = namespace)]
    pub lease_namespace: String,
    /// Name of the Lease used for leader election. Operators with the same Lease take turns.
    #[arg(long, env = "KV_OPERATOR_LEASE_NAME", default_value = lease::NAME)]
    pub lease_name: String,
    /// Identity of this operator in the Lease. It must be unique among running operators. Default: a random name.
    #[arg(long, env = "POD_NAME", default_value = "", hide_default_value = true)]
    pub identity: String,
    /// Address for /metrics, /livez and /readyz. Default: port 8080 on all addresses, IPv6 or IPv4 like --pod-ip.
    #[arg(long, env = "KV_OPERATOR_LISTEN")]
    pub listen: Option<SocketAddr>,
    /// IP address of the pod of this operator. Members listen on IPv6 or IPv4 accordingly.
    #[arg(long, env = "POD_IP", default_value = "", hide_default_value = true)]
    pub pod_ip: String,
    /// DNS domain of the Kubernetes cluster, for the names in the certificates of members.
    #[arg(long, env = "KV_OPERATOR_CLUSTER_DOMAIN", default_value = names::CLUSTER_DOMAIN, value_parser = domain)]
    pub cluster_domain: String,
    /// Maximum number of clusters processed at the same time.
    #[arg(long, env = "KV_OPERATOR_CONCURRENCY", default_value_t = 8,
          value_parser = clap::value_parser!(u16).range(1..=100))]
    pub concurrency: u16,
    /// Log level, as `level` or `target=level,...`.
    #[arg(long, env = "KV_OPERATOR_LOG_LEVEL", default_value = "info",
          value_parser = StringValueParser::new().map(|text| user_input::log_filter(&text)))]
    pub log_level: String,
    /// Log format.
    #[arg(long, env = "KV_OPERATOR_LOG_FORMAT", default_value = "json", ignore_case = true)]
    pub log_format: LogFormat,
    /// For tests: exits after an action was carried out, as `action` or `action:times`.
    #[arg(long, env = "KV_OPERATOR_EXIT_AFTER", hide = true)]
    pub exit_after: Option<CrashPoint>,
}

/// Formats of the log.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

fn is_label(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    (1..=63).contains(&text.len()) && text.bytes().all(is_allowed) && text.trim_matches('-') == text
}

/// Parses the name of a namespace, which may be empty. The API server answers a watch of any other name with no objects.
fn namespace(text: &str) -> Result<String, &'static str> {
    let name = text.trim().to_ascii_lowercase();
    if text.is_empty() || is_label(&name) { Ok(name) } else { Err("use the name of a single namespace") }
}

fn domain(text: &str) -> Result<String, String> {
    let name = text.trim().trim_matches('.').to_ascii_lowercase();
    let is_number =
        name.rsplit('.').next().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit()));
    if name.len() > MOST_DOMAIN || is_number || !name.split('.').all(is_label) {
        return Err(format!(
            "use a DNS name of at most {MOST_DOMAIN} characters, as in {}",
            names::CLUSTER_DOMAIN
        ));
    }
    Ok(name)
}

impl RunOptions {
    /// Returns the namespace in which to manage clusters. `None`: all namespaces.
    #[must_use]
    pub fn scope(&self) -> Option<&str> {
        Some(self.namespace.as_str()).filter(|namespace| !namespace.is_empty())
    }

    /// Returns the IP address of this pod, if it is known.
    #[must_use]
    pub fn pod_ip(&self) -> Option<IpAddr> {
        self.pod_ip.trim().parse().ok()
    }

    /// Returns the address for metrics and probes.
    #[must_use]
    pub fn listen(&self) -> SocketAddr {
        // The IPv6 address also accepts IPv4, but does not exist on machines without IPv6.
        let any = match self.pod_ip() {
            Some(IpAddr::V6(_)) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
            _ => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        };
        self.listen.unwrap_or(SocketAddr::new(any, HTTP_PORT))
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Options::command().debug_assert();
    }

    fn options(arguments: &[&str]) -> RunOptions {
        let line = ["kv-operator", "run"].iter().chain(arguments);
        let Command::Run(options) = Options::parse_from(line).command else { panic!("not run") };
        options
    }

    #[test]
    fn probes_are_answered_where_the_kubelet_sends_them() {
        let listen = |arguments: &[&str]| options(arguments).listen().to_string();
        assert_eq!(listen(&["--pod-ip", ""]), "0.0.0.0:8080");
        assert_eq!(listen(&["--pod-ip", "10.0.0.7"]), "0.0.0.0:8080");
        assert_eq!(listen(&["--pod-ip", "fd00::7"]), "[::]:8080");
        assert_eq!(listen(&["--pod-ip", "fd00::7", "--listen", "127.0.0.1:9"]), "127.0.0.1:9");
    }

    #[test]
    fn values_are_read_as_people_type_them_or_refused() {
        let typed = options(&[
            "--namespace=Shop\n",
            "--cluster-domain=.K8s.Example.org.\r\n",
            "--log-level=Warning, kube=info,",
            "--log-format=TEXT",
        ]);
        assert_eq!((typed.scope(), typed.log_format), (Some("shop"), LogFormat::Text));
        assert_eq!([typed.cluster_domain, typed.log_level], ["k8s.example.org", "warn,kube=info"]);
        for (argument, cause) in [
            ("--namespace=shop,bank", "single namespace"),
            ("--cluster-domain=", "DNS name"),
            ("--cluster-domain=10.0.0.10", "DNS name"),
        ] {
            let refusal = Options::try_parse_from(["kv-operator", "run", argument]).unwrap_err().to_string();
            assert!(refusal.contains(cause), "{refusal}");
        }
    }

    #[test]
    fn an_empty_namespace_is_all() {
        assert_eq!(options(&["--namespace", ""]).scope(), None);
        assert_eq!(options(&["--namespace", "a"]).scope(), Some("a"));
    }
}

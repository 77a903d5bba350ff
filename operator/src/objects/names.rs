//! Object names, ports and addresses of members.

use kube::ResourceExt;

use crate::api::KvCluster;

/// The port for clients.
pub const CLIENT_PORT: u16 = 7400;
/// The port for peers and administration.
pub const PEER_PORT: u16 = 7401;
/// The port for health checks and metrics.
pub const HTTP_PORT: u16 = 7402;
/// The port for etcd's clients, if the spec opens it.
pub const ETCD_PORT: u16 = 2379;

/// The port of SQL gateways.
pub const SQL_PORT: u16 = 5432;

/// The DNS domain of most Kubernetes clusters.
pub const CLUSTER_DOMAIN: &str = "cluster.local";

/// Returns the name of the StatefulSet and the claim of a member.
#[must_use]
pub fn member(cluster: &KvCluster, node: u64) -> String {
    format!("{}-m{node}", cluster.name_any())
}

/// Returns the name of the pod of a member.
#[must_use]
pub fn pod(cluster: &KvCluster, node: u64) -> String {
    format!("{}-0", member(cluster, node))
}

/// Returns the name of the Service that gives pods their DNS names, even before they are ready.
#[must_use]
pub fn peers(cluster: &KvCluster) -> String {
    format!("{}-peers", cluster.name_any())
}

/// Returns the name of the Service of a region. The names of Services allow less than the values of labels.
#[must_use]
pub fn in_region(cluster: &KvCluster, region: &str) -> String {
    format!("{}-in-{}", cluster.name_any(), region.to_ascii_lowercase().replace(['_', '.'], "-"))
}

/// Returns the node id in the name of a member's object. `None` if the object does not belong to this cluster.
#[must_use]
pub fn node_of(cluster: &KvCluster, member: &str) -> Option<u64> {
    let digits = member.strip_prefix(&cluster.name_any())?.strip_prefix("-m")?;
    digits.parse().ok().filter(|node: &u64| *node > 0 && node.to_string() == digits)
}

/// Returns the node id in the name of a member's pod. `None` if the pod does not belong to this cluster.
#[must_use]
pub fn node_of_pod(cluster: &KvCluster, pod: &str) -> Option<u64> {
    node_of(cluster, pod.strip_suffix("-0")?)
}

/// Returns the host name of a member. `{node}` as the node results in a template.
fn host(cluster: &KvCluster, node: &str) -> String {
    let (name, peers) = (cluster.name_any(), peers(cluster));
    format!("{name}-m{node}-0.{peers}.{}.svc", cluster.namespace().unwrap_or_default())
}

/// Returns the address of a member for clients.
#[must_use]
pub fn client_address(cluster: &KvCluster, node: u64) -> String {
    format!("{}:{CLIENT_PORT}", host(cluster, &node.to_string()))
}

/// Returns the address of a member for peers and administration.
#[must_use]
pub fn peer_address(cluster: &KvCluster, node: u64) -> String {
    format!("{}:{PEER_PORT}", host(cluster, &node.to_string()))
}

/// Returns the template for the addresses of peers, with `{node}` in place of the id.
#[must_use]
pub fn peer_address_template(cluster: &KvCluster) -> String {
    format!("{}:{PEER_PORT}", host(cluster, "{node}"))
}

/// Returns the name of the Secret with the certificates of a member.
#[must_use]
pub fn member_secret(cluster: &KvCluster, node: u64) -> String {
    format!("{}-tls", member(cluster, node))
}

/// Returns the name of the objects of the SQL gateways.
#[must_use]
pub fn gateways(cluster: &KvCluster) -> String {
    gateways_of(&cluster.name_any())
}

/// Returns the same for the KvCluster with this name.
#[must_use]
pub fn gateways_of(cluster: &str) -> String {
    format!("{cluster}-sql")
}

/// Returns the name of the Secret with the login for a database.
#[must_use]
pub fn database_secret(cluster: &KvCluster, database: &str) -> String {
    format!("{}-db-{}", gateways(cluster), database.replace('_', "-"))
}

/// Returns the name of the Secret with the certificates of the gateways, and with their list of databases.
#[must_use]
pub fn gateway_secret(cluster: &KvCluster) -> String {
    format!("{}-tls", gateways(cluster))
}

/// Returns the name of the ConfigMap with the certificates of the authorities.
#[must_use]
pub fn authority(cluster: &KvCluster) -> String {
    format!("{}-authority", cluster.name_any())
}

/// Returns the name of the Secret with an administrator's certificate.
#[must_use]
pub fn administrator(cluster: &KvCluster) -> String {
    format!("{}-administrator", cluster.name_any())
}

/// Returns the name of the Secret with the keys of the authorities. It is unique, because neither part can have a dot.
#[must_use]
pub fn keyring(namespace: &str, cluster: &str) -> String {
    format!("{cluster}.{namespace}.authority")
}

/// Returns the host name of the client Service, which is also the audience of tokens.
#[must_use]
pub fn service_host(cluster: &KvCluster) -> String {
    format!("{}.{}.svc", cluster.name_any(), cluster.namespace().unwrap_or_default())
}

/// Returns the host name of the headless Service, which resolves to all members.
#[must_use]
pub fn peers_host(cluster: &KvCluster) -> String {
    format!("{}.{}.svc", peers(cluster), cluster.namespace().unwrap_or_default())
}

/// Returns the host names of the Services of the regions.
#[must_use]
pub fn region_hosts(cluster: &KvCluster) -> Vec<String> {
    let namespace = cluster.namespace().unwrap_or_default();
    cluster
        .spec
        .regions
        .iter()
        .map(|region| format!("{}.{namespace}.svc", in_region(cluster, region)))
        .collect()
}

/// Returns the names for which the user's server certificate has to be valid. No member has the second one, so it takes
/// the wildcard that future members need.
#[must_use]
pub fn dialled_hosts(cluster: &KvCluster) -> [String; 2] {
    [service_host(cluster), format!("any-member.{}", peers_host(cluster))]
}

/// Returns the names in the certificate of a member: its own and those of all Services, in all forms.
#[must_use]
pub fn certified_hosts(cluster: &KvCluster, node: u64, cluster_domain: &str) -> Vec<String> {
    let own = format!("{}.{}", pod(cluster, node), peers(cluster));
    [own, cluster.name_any(), peers(cluster)]
        .into_iter()
        .chain(cluster.spec.regions.iter().map(|region| in_region(cluster, region)))
        .flat_map(|host| forms(cluster, host, cluster_domain))
        .collect()
}

/// Returns all names of a host in the namespace of the cluster.
#[must_use]
pub fn forms(cluster: &KvCluster, host: String, cluster_domain: &str) -> Vec<String> {
    let namespace = cluster.namespace().unwrap_or_default();
    let qualified =
        ["", ".svc", &format!(".svc.{cluster_domain}")].map(|domain| format!("{host}.{namespace}{domain}"));
    qualified.into_iter().chain([host]).collect()
}

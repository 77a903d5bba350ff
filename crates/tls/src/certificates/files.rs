//! The names of the files in the TLS folder of a member.

/// The folder in which a node looks unless it is told another one.
pub const FOLDER: &str = "/etc/kvcluster/tls";

/// The certificates of the cluster's authorities. There are several while one replaces another.
pub const AUTHORITIES: &str = "ca.crt";
/// The certificate of the member.
pub const CERTIFICATE: &str = "tls.crt";
/// Its key.
pub const KEY: &str = "tls.key";
/// Optional: the certificate that clients see instead of the member's.
pub const SERVER_CERTIFICATE: &str = "server.crt";
/// Its key.
pub const SERVER_KEY: &str = "server.key";
/// Optional: further authorities for the certificates of clients.
pub const CLIENT_AUTHORITIES: &str = "client-ca.crt";
/// If this file exists, a node requires TLS until it knows the policy of its cluster.
pub const TLS_REQUIRED: &str = "tls-required";
/// If this file exists, a node enforces access until it knows the policy of its cluster.
pub const ACCESS_ENFORCED: &str = "access-enforced";

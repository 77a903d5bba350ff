//! What a certificate says about its holder.

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::chain::{Date, Flaw};
use super::pem;

/// The organizational units in the subjects of certificates with a role.
pub(super) const MEMBERS: &str = "kvcluster:members";
pub(super) const OPERATORS: &str = "kvcluster:operators";
pub(super) const ADMINISTRATORS: &str = "kvcluster:administrators";
/// The common name of a member, before its node id.
pub(super) const MEMBER: &str = "member-";

/// A DNS name in the certificates of all members. It is verified instead of the address, and never resolved.
pub const ANY_MEMBER: &str = "member.kvcluster.internal";

/// Returns a DNS name like [`ANY_MEMBER`] that only the certificate of one member has.
#[must_use]
pub fn member_name(node: u64) -> String {
    format!("{MEMBER}{node}.kvcluster.internal")
}

/// What the holder of a certificate claims to be. It only counts if the cluster's own authority has signed it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// The member with this node id.
    Member(u64),
    /// The Kubernetes operator.
    Operator,
    /// An administrator.
    Administrator,
    /// Anybody else.
    Client,
}

/// The contents of a certificate. Nothing here is verified.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct About {
    /// `CN=` and the common name. Without one, `URI=` or `DNS=` and the first alternative name of these kinds. Empty if
    /// there is no name, or several common names.
    pub name: String,
    /// The role.
    pub role: Role,
    /// When it becomes valid, in seconds since 1970.
    pub begins: i64,
    /// When it expires, in seconds since 1970.
    pub expires: i64,
    /// The SHA-256 hash of its DER encoding, in lowercase hexadecimal digits.
    pub fingerprint: String,
}

impl About {
    /// Reads a certificate in DER encoding. Returns `None` if it is not one.
    #[must_use]
    pub fn of_der(der: &[u8]) -> Option<Self> {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        let name = name(&certificate).unwrap_or_default();
        let node = name.strip_prefix("CN=").and_then(|name| name.strip_prefix(MEMBER)?.parse().ok());
        let unit = certificate.subject().iter_organizational_unit().next();
        let role = match (unit.and_then(|unit| unit.as_str().ok()), node) {
            (Some(MEMBERS), Some(node)) => Role::Member(node),
            (Some(OPERATORS), _) => Role::Operator,
            (Some(ADMINISTRATORS), _) => Role::Administrator,
            _ => Role::Client,
        };
        let fingerprint = HEXLOWER.encode(&Sha256::digest(der));
        let validity = certificate.validity();
        let (begins, expires) = (validity.not_before.timestamp(), validity.not_after.timestamp());
        Some(Self { name, role, begins, expires, fingerprint })
    }

    /// Reads all certificates in a text in PEM format, and skips everything else.
    #[must_use]
    pub fn of_pem(text: &str) -> Vec<Self> {
        pem::blocks(text, pem::CERTIFICATE).iter().filter_map(|der| Self::of_der(der)).collect()
    }

    /// Returns why the certificate is not valid at `now`, in seconds since 1970.
    pub(super) fn flaw(&self, now: i64) -> Option<Flaw> {
        let early = (now < self.begins).then(|| Flaw::NotValidYet(self.name.clone(), Date(self.begins)));
        (now >= self.expires).then(|| Flaw::Expired(self.name.clone(), Date(self.expires))).or(early)
    }
}

fn name(certificate: &X509Certificate<'_>) -> Option<String> {
    let mut common = certificate.subject().iter_common_name();
    match (common.next(), common.next()) {
        (Some(only), None) => Some(format!("CN={}", only.as_str().ok()?)),
        // The authority may have checked only one of them.
        (Some(_), Some(_)) => None,
        (None, _) => {
            let alternatives = certificate.subject_alternative_name().ok()??;
            alternatives.value.general_names.iter().find_map(|name| match name {
                GeneralName::URI(uri) => Some(format!("URI={uri}")),
                GeneralName::DNSName(host) => Some(format!("DNS={host}")),
                _ => None,
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use time::Duration;

    use super::*;
    use crate::certificates::{Authority, Purpose};

    #[test]
    fn the_role_comes_from_the_purpose_and_not_from_the_name() {
        let authority = Authority::new("kv", Duration::days(1)).unwrap();
        let about = |name, purpose| {
            let pair = authority.sign(name, &purpose, Duration::hours(1)).unwrap();
            let About { name, role, .. } = About::of_pem(&pair.certificate).remove(0);
            (name, role)
        };
        let member = Purpose::Member { node: 7, names: Vec::new() };
        assert_eq!(about("", member), ("CN=member-7".into(), Role::Member(7)));
        assert_eq!(about("member-7", Purpose::Client), ("CN=member-7".into(), Role::Client));
        assert_eq!(about("ann", Purpose::Administrator), ("CN=ann".into(), Role::Administrator));
        assert_eq!(about("operator", Purpose::Operator).1, Role::Operator);
    }

    #[test]
    fn without_a_common_name_the_alternative_name_counts() {
        let mut params = rcgen::CertificateParams::new(["app.example".to_owned()]).unwrap();
        params.distinguished_name = rcgen::DistinguishedName::new();
        let certificate = params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        assert_eq!(About::of_der(certificate.der()).unwrap().name, "DNS=app.example");
    }
}

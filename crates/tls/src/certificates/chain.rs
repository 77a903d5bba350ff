//! A certificate together with those of its intermediate authorities.

use std::fmt;

use thiserror::Error;
use time::OffsetDateTime;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::about::About;
use super::pem;

/// The side of a connection that shows a certificate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Usage {
    /// The side that accepts it.
    Server,
    /// The side that opens it.
    Client,
}

/// A time in seconds since 1970, which is displayed in UTC.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Date(pub i64);

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match OffsetDateTime::from_unix_timestamp(self.0) {
            Ok(time) => write!(f, "{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute()),
            Err(_) => write!(f, "second {} since 1970", self.0),
        }
    }
}

/// Why the other side would refuse a chain, whichever authorities it trusts. Each names the certificate at fault.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Flaw {
    /// A certificate has expired.
    #[error("the certificate {0:?} expired on {1}")]
    Expired(String, Date),
    /// A certificate is not valid yet.
    #[error("the certificate {0:?} is not valid until {1}")]
    NotValidYet(String, Date),
    /// A certificate is restricted to other usages than this one.
    #[error("the certificate {0:?} lacks the extended key usage {1}")]
    Usage(String, &'static str),
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Link {
    about: About,
    is_for_servers: bool,
    is_for_clients: bool,
}

/// A certificate and the intermediate authorities that lead from it to a root. Signatures are not verified.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Chain {
    own: Link,
    issuers: Vec<Link>,
}

impl Chain {
    /// Reads certificates in DER encoding, of which the first is the holder's. Like a verifier, this ignores roots and
    /// unrelated certificates, and prefers the renewed certificate of an authority to the former one.
    #[must_use]
    pub fn of_der(certificates: &[impl AsRef<[u8]>]) -> Option<Self> {
        let mut all = certificates.iter().map(|der| {
            let (_, parsed) = X509Certificate::from_der(der.as_ref()).ok()?;
            let usages = parsed.extended_key_usage().ok().flatten().map(|usages| usages.value);
            let link = Link {
                about: About::of_der(der.as_ref())?,
                is_for_servers: usages.is_none_or(|usages| usages.any || usages.server_auth),
                is_for_clients: usages.is_none_or(|usages| usages.any || usages.client_auth),
            };
            Some((link, parsed.subject().as_raw().to_vec(), parsed.issuer().as_raw().to_vec()))
        });
        let (own, _, mut wanted) = all.next()??;
        let mut others: Vec<_> = all.flatten().filter(|(_, subject, issuer)| subject != issuer).collect();
        others.sort_by_key(|(link, ..)| link.about.expires);
        let mut issuers = Vec::new();
        while let Some(found) = others.iter().rposition(|(_, subject, _)| *subject == wanted) {
            let (link, _, issuer) = others.remove(found);
            issuers.push(link);
            wanted = issuer;
        }
        Some(Self { own, issuers })
    }

    /// Like [`Chain::of_der`], for a text in PEM format.
    #[must_use]
    pub fn of_pem(text: &str) -> Option<Self> {
        Self::of_der(&pem::blocks(text, pem::CERTIFICATE))
    }

    /// Describes the holder's certificate, with the dates of the certificate that expires first.
    #[must_use]
    pub fn about(&self) -> About {
        let first = self.links().min_by_key(|link| link.about.expires).unwrap_or(&self.own);
        About { begins: first.about.begins, expires: first.about.expires, ..self.own.about.clone() }
    }

    /// Returns why the chain would be refused at `now`, in seconds since 1970.
    #[must_use]
    pub fn flaw(&self, usage: Usage, now: i64) -> Option<Flaw> {
        self.links().find_map(|link| {
            let name = link.about.name.clone();
            link.about.flaw(now).or(match usage {
                Usage::Server => (!link.is_for_servers).then_some(Flaw::Usage(name, "serverAuth")),
                Usage::Client => (!link.is_for_clients).then_some(Flaw::Usage(name, "clientAuth")),
            })
        })
    }

    /// Leaves out the authorities above the holder's own. One of them may be a root that another has cross-signed, and a
    /// verifier that trusts it looks no further.
    #[must_use]
    pub fn needed_by_all(mut self) -> Self {
        self.issuers.truncate(1);
        self
    }

    fn links(&self) -> impl Iterator<Item = &Link> {
        [&self.own].into_iter().chain(&self.issuers)
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, Issuer, KeyPair};
    use time::Duration;

    use super::*;

    /// Returns a certificate that expires after this many days. Only its names matter, so any key signs it.
    fn certificate(name: &str, issuer: &str, days: i64) -> String {
        let params = |name| crate::certificates::params(name, Vec::new(), Duration::days(days)).unwrap();
        let (own, signer): (CertificateParams, _) = (params(name), KeyPair::generate().unwrap());
        own.signed_by(&KeyPair::generate().unwrap(), &Issuer::new(params(issuer), signer)).unwrap().pem()
    }

    #[test]
    fn a_chain_ends_with_the_first_certificate_that_it_needs() {
        let now = OffsetDateTime::now_utc().unix_timestamp();
        let chain = |others: &[(&str, &str, i64)]| {
            let others = others.iter().map(|(name, issuer, days)| certificate(name, issuer, *days));
            Chain::of_pem(&(certificate("kv", "low", 365) + &others.collect::<String>())).unwrap()
        };
        let days = |others: &[_]| (chain(others).about().expires - now) / 86_400;
        assert_eq!(days(&[]), 365);
        assert_eq!(days(&[("high", "root", 2), ("low", "high", 30)]), 2);
        assert_eq!(days(&[("low", "root", 30), ("low", "root", -1)]), 30, "the authority was renewed");
        assert_eq!(days(&[("low", "root", 30), ("other", "root", -1), ("root", "root", -1)]), 30);
        assert_eq!(days(&[("low", "high", 30), ("high", "low", 20)]), 20, "a circle ends");

        let crossed = chain(&[("low", "root", 30), ("root", "former root", -1)]);
        assert!(crossed.flaw(Usage::Server, now).is_some());
        assert_eq!(crossed.needed_by_all().flaw(Usage::Server, now), None);

        let chain = chain(&[("low", "root", 2)]).needed_by_all();
        assert_eq!((chain.about().name.as_str(), chain.flaw(Usage::Server, now)), ("CN=kv", None));
        let late = chain.flaw(Usage::Server, now + 3 * 86_400);
        assert!(matches!(&late, Some(Flaw::Expired(name, _)) if name == "CN=low"), "{late:?}");
        assert!(matches!(chain.flaw(Usage::Server, now - 86_400), Some(Flaw::NotValidYet(..))));
    }
}

//! Says why a handshake has failed. No text has the current time, so that a repeated failure is recognised.

use std::io;

use crate::certificates::Date;
use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError};

const NO_TLS: &str = "the server does not use TLS";
const OF_SERVER: &str = "the certificate of the server";
const REFUSES: &str = "refuses this client";

/// Returns whether an error message says that the server was reached, but the handshake failed. HTTP/2 passes the error
/// on only as text.
#[must_use]
pub fn is_failed_handshake(message: &str) -> bool {
    [NO_TLS, OF_SERVER, REFUSES].iter().any(|words| message.contains(words))
}

/// Returns the error of TLS in that of a connection.
pub(crate) fn cause(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// Says what the error of a client means.
pub(crate) fn explained(error: io::Error) -> io::Error {
    io::Error::other(match cause(&error) {
        Some(rustls::Error::InvalidMessage(_)) => NO_TLS.to_owned(),
        Some(rustls::Error::InvalidCertificate(why)) => {
            format!("{OF_SERVER} {}", fault(why))
        }
        Some(rustls::Error::AlertReceived(alert)) => {
            format!("the server {REFUSES}: {}", verdict(*alert))
        }
        _ => return error,
    })
}

/// Says what the error of a server means.
pub(crate) fn explained_to_server(error: io::Error) -> io::Error {
    match cause(&error) {
        Some(rustls::Error::InvalidCertificate(why)) => {
            io::Error::other(format!("the certificate of the caller {}", fault(why)))
        }
        _ => error,
    }
}

fn verdict(alert: AlertDescription) -> String {
    let fault = match alert {
        AlertDescription::CertificateExpired => {
            "has expired or is not valid yet: renew it and its intermediate authorities, and check the clocks"
        }
        AlertDescription::UnknownCA => "was not signed by an authority that the server trusts",
        // Two authorities may have the same name.
        AlertDescription::DecryptError => {
            "was not signed by an authority that the server trusts, or with an algorithm that it supports"
        }
        AlertDescription::UnsupportedCertificate => "lacks the extended key usage clientAuth",
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => {
            "is invalid, and the log of the server says why"
        }
        _ => return format!("{alert:?}"),
    };
    format!("its certificate {fault}")
}

/// Completes a sentence that begins with "the certificate".
pub(crate) fn fault(why: &CertificateError) -> String {
    use CertificateError::*;
    let date = |time: &UnixTime| Date(time.as_secs().try_into().unwrap_or(i64::MAX));
    // rustls has no variants for these errors of webpki.
    let is = |name: &str| matches!(why, Other(other) if other.to_string().contains(name));
    match why {
        ExpiredContext { not_after, .. } => {
            format!("or one of its intermediate authorities expired on {}", date(not_after))
        }
        NotValidYetContext { not_before, .. } => {
            format!("or one of its intermediate authorities is not valid until {}", date(not_before))
        }
        UnknownIssuer | BadSignature => "was not signed by a trusted authority".to_owned(),
        UnsupportedSignatureAlgorithmContext { .. }
        | UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "was signed with an algorithm that is not supported, such as SHA-1, P-521, or ECDSA with SHA-512"
                .to_owned()
        }
        _ if is("CaUsedAsEndEntity") => "is that of an authority: use one without CA:TRUE".to_owned(),
        _ if is("UnsupportedCertVersion") => {
            "has X.509 version 1, which is not supported: sign it with extensions, such as subjectAltName"
                .to_owned()
        }
        _ => format!("is invalid: {why}"),
    }
}

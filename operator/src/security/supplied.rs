//! Reads and checks the Secrets that the spec names. An error says what is wrong with the Secret.

use k8s_openapi::api::core::v1::Secret;
use tls::certificates::{Authority, Pair, Purpose, files};

use super::secret::{self, PAIR};
use crate::live::Live;
use crate::objects::gateways::PASSWORD;
use crate::objects::names;

/// Larger files could make a member's Secret too large to renew its certificate.
const MOST_BYTES: usize = 256 << 10;
/// The longest password. Anything longer is some other file.
const MOST_PASSWORD_BYTES: usize = 1_024;

/// The user's certificate for the client port.
pub(super) struct Server {
    pub pair: Pair,
    /// Its authorities, if the Secret has them.
    pub authorities: Option<String>,
}

pub(super) async fn authority(live: Live<'_>, name: &str) -> Result<Pair, String> {
    let pair = pair(&tidied(live, name).await?)?;
    let authority = Authority::load_root(pair.clone()).map_err(|why| why.to_string())?;
    // Its constraints may rule out the names of members.
    let names = names::certified_hosts(live.cluster, 1, live.kube.cluster_domain());
    let trial = authority.sign("", &Purpose::Member { node: 1, names }, time::Duration::HOUR);
    let trial = trial.map_err(|why| why.to_string())?;
    secret::identity(&trial)
        .check_server(Some(&pair.certificate), &[])
        .map_err(|why| format!("it cannot vouch for members: {why}"))?;
    Ok(pair)
}

pub(super) async fn server(live: Live<'_>, name: &str) -> Result<Server, String> {
    let found = tidied(live, name).await?;
    let (pair, authorities) = (pair(&found)?, secret::text(&found, files::AUTHORITIES));
    let hosts = names::dialled_hosts(live.cluster);
    secret::identity(&pair).check_server(authorities, &hosts).map_err(|why| why.to_string())?;
    Ok(Server { pair, authorities: authorities.map(str::to_owned) })
}

pub(super) async fn client_authorities(live: Live<'_>, name: &str) -> Result<String, String> {
    let found = tidied(live, name).await?;
    let authorities = secret::text(&found, files::AUTHORITIES).ok_or("it needs ca.crt")?;
    tls::check_authorities(authorities).map_err(|why| why.to_string())?;
    Ok(authorities.to_owned())
}

pub(super) async fn password(live: Live<'_>, name: &str) -> Result<String, String> {
    password_in(&read(live, name).await?)?.ok_or_else(|| format!("it needs the entry {PASSWORD}"))
}

/// Returns the password in a Secret, without the byte order mark and the line break that editors and `echo` add. `None`
/// if there is none.
pub(super) fn password_in(secret: &Secret) -> Result<Option<String>, String> {
    let Some(bytes) = secret.data.as_ref().and_then(|data| data.get(PASSWORD)) else { return Ok(None) };
    let text = user_input::file_text(&bytes.0).map_err(|why| format!("{PASSWORD} cannot be read: {why}"))?;
    let text = text.trim_end_matches(['\r', '\n']);
    if text.len() > MOST_PASSWORD_BYTES || text.contains(['\r', '\n', '\0']) {
        return Err(format!("{PASSWORD} must be one line of text, with at most {MOST_PASSWORD_BYTES} bytes"));
    }
    Ok((!text.is_empty()).then(|| text.to_owned()))
}

fn pair(found: &Secret) -> Result<Pair, String> {
    secret::pair(found, PAIR).ok_or_else(|| "it needs tls.crt and tls.key".to_owned())
}

async fn read(live: Live<'_>, name: &str) -> Result<Secret, String> {
    let found = live.read::<Secret>(name).await.map_err(|error| error.to_string())?;
    found.ok_or_else(|| "it does not exist".to_owned())
}

/// Returns a Secret with its files in plain PEM format.
async fn tidied(live: Live<'_>, name: &str) -> Result<Secret, String> {
    let mut found = read(live, name).await?;
    for entry in [files::CERTIFICATE, files::KEY, files::AUTHORITIES] {
        let Some(bytes) = found.data.as_mut().and_then(|data| data.get_mut(entry)) else { continue };
        let text =
            user_input::file_text(&bytes.0).map_err(|why| format!("{entry} is not in PEM format: {why}"))?;
        if text.len() > MOST_BYTES {
            return Err(format!("{entry} is larger than {} KiB", MOST_BYTES >> 10));
        }
        // Clients get these files too, and many cannot read indented or joined lines.
        bytes.0 = tls::certificates::tidy(text.as_bytes()).into_bytes();
    }
    Ok(found)
}

//! Finds the certificate files of a node, and follows their changes.

use std::path::PathBuf;
use std::sync::Arc;

use access::{Port, Presets};
use tls::certificates::{ANY_MEMBER, About, Chain, Date, Role, Usage, files, member_name};
use tls::{Loaded, MemberFiles, ServerFiles};

use super::pass::acceptor;
use super::{Clock, Guard};
use crate::config::Config;

#[derive(Debug)]
pub(super) struct Files {
    server: tls::Server,
    /// The folder with the files of a member.
    folder: Option<PathBuf>,
}

/// The certificates that a node uses. Each has the dates of the first in its chain to expire.
#[derive(Debug, Default)]
pub(crate) struct Certificates {
    pub(crate) member: Option<About>,
    pub(crate) server: Option<About>,
    pub(crate) authorities: Vec<About>,
    /// Why changed files are not used.
    pub(crate) problem: Option<String>,
}

impl Files {
    /// Reads the files. Returns `None` if the node has no certificate at all.
    pub(super) fn open(config: &Config, clock: &Arc<Clock>) -> Result<Option<Self>, tls::Error> {
        let folder = config.tls_folder();
        let path = |name| folder.as_ref().map(|folder| folder.join(name));
        let optional = |name| path(name).filter(|path| path.exists());
        let own = path(files::CERTIFICATE).zip(path(files::KEY));
        let named = config.tls_cert_file.clone().zip(config.tls_key_file.clone());
        let found = optional(files::SERVER_CERTIFICATE).zip(path(files::SERVER_KEY));
        let Some((certificate, key)) = named.or(found).or(own.clone()) else { return Ok(None) };
        let client_authorities = config.tls_client_ca_file.clone().or(optional(files::CLIENT_AUTHORITIES));
        let member = own.zip(path(files::AUTHORITIES));
        let member =
            member.map(|((certificate, key), authorities)| MemberFiles { certificate, key, authorities });
        let files = ServerFiles { certificate, key, client_authorities, member };
        let server = tls::Server::new(files, clock.clone())?;
        Ok(Some(Self { server, folder }))
    }

    /// Returns `None` if there is no folder, or if it has vanished, which must not open the node.
    fn presets(&self) -> Option<Presets> {
        let has = |name| self.folder.as_ref()?.join(name).try_exists().ok();
        let presets = Presets {
            tls_required: has(files::TLS_REQUIRED)?,
            access_enforced: has(files::ACCESS_ENFORCED)?,
        };
        has(files::CERTIFICATE)?.then_some(presets)
    }
}

fn chain(loaded: &Loaded, port: Port) -> Option<Chain> {
    acceptor(loaded, port)?.chain()
}

fn about(loaded: &Loaded, port: Port) -> Option<About> {
    Some(chain(loaded, port)?.about())
}

/// Both ports, each with those who see its certificate.
const PORTS: [(Port, &str); 2] = [(Port::Peer, "members"), (Port::Client, "clients")];

/// Returns why callers would refuse the certificate of a port.
fn flaw(loaded: &Loaded, port: Port, now: i64) -> Option<String> {
    let acceptor = acceptor(loaded, port)?;
    let chain = acceptor.chain()?;
    let names = match chain.about().role {
        Role::Member(node) if port == Port::Peer => vec![member_name(node), ANY_MEMBER.to_owned()],
        _ => Vec::new(),
    };
    let missing = names.into_iter().find(|name| !acceptor.has_name(name));
    let flaw = chain.needed_by_all().flaw(Usage::Server, now).map(|flaw| flaw.to_string());
    flaw.or(missing.map(|name| format!("it lacks the name {name}")))
}

impl Guard {
    /// Starts to use the files that have changed.
    pub(super) fn read_files(&self) {
        let Some(files) = &self.0.files else { return };
        let (loaded, presets) = (files.server.current(), files.presets());
        self.update(|standing| {
            standing.is_certified = loaded.member.is_some();
            standing.presets = presets.unwrap_or(standing.presets);
        });
        let before = self.loaded();
        let unfit = self.unfit(&loaded, before.as_deref());
        if before.is_none_or(|before| !Arc::ptr_eq(&before, &loaded) && unfit.is_none()) {
            self.0.loaded.send_replace(Some(loaded));
            self.0.reconnect.send_replace(());
        }
        self.0.warnings.send_replace(self.find_warnings());
        let problem = unfit.clone().or(files.server.problem().map(|problem| problem.to_string()));
        if self.0.problem.send_replace(problem) != unfit
            && let Some(problem) = unfit
        {
            tracing::warn!(problem, "the certificate files do not fit this node");
        }
    }

    /// Returns why files that fit each other would cut this node off.
    fn unfit(&self, new: &Loaded, before: Option<&Loaded>) -> Option<String> {
        let me =
            self.0.summary.get().and_then(|summary| summary.borrow().identity.member).map(|(_, node)| node.0);
        if let Some(About { name, role, .. }) = about(new, Port::Peer)
            && !matches!(role, Role::Member(node) if me.is_none_or(|me| me == node))
        {
            let node = me.map_or("NODE".to_owned(), |node| node.to_string());
            return Some(format!(
                "{} belongs to {name}: use one from `kvctl certs --member {node}`",
                files::CERTIFICATE
            ));
        }
        // A certificate that has expired in use must not hold up the renewal of the other one.
        let before = before?;
        PORTS.into_iter().filter(|(port, _)| chain(before, *port) != chain(new, *port)).find_map(
            |(port, callers)| {
                Some(format!("{callers} would refuse the new certificate: {}", flaw(new, port, self.now())?))
            },
        )
    }

    /// Describes the certificates in use that cannot work, or have less than a sixth of their life left.
    fn find_warnings(&self) -> Vec<String> {
        let (Some(loaded), now) = (self.loaded(), self.now()) else { return Vec::new() };
        let ends_soon = |About { begins, expires, .. }| {
            ((expires - now) * 6 <= expires - begins).then_some(Date(expires))
        };
        let is_shared = chain(&loaded, Port::Peer) == chain(&loaded, Port::Client);
        let ports = PORTS.into_iter().filter(|(port, _)| *port == Port::Peer || !is_shared);
        let own = ports.filter_map(|(port, callers)| match flaw(&loaded, port, now) {
            Some(flaw) => Some(format!("{callers} refuse its certificate: {flaw}")),
            None => about(&loaded, port)
                .and_then(ends_soon)
                .map(|end| format!("its certificate for {callers} is only valid until {end}: renew it")),
        });
        // While an authority is being replaced, the old one may run out.
        let authority = self.certificates().authorities.into_iter().max_by_key(|authority| authority.expires);
        let authority = authority
            .and_then(ends_soon)
            .map(|end| format!("its authority is only valid until {end}: replace it"));
        own.chain(authority).collect()
    }

    /// Returns what was wrong with the certificates in use at the last look.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.0.warnings.borrow().clone()
    }

    pub(crate) fn certificates(&self) -> Certificates {
        let Some(loaded) = self.loaded() else {
            return Certificates::default();
        };
        let authorities = loaded.member.iter().flat_map(|member| &member.authorities);
        Certificates {
            member: about(&loaded, Port::Peer),
            server: about(&loaded, Port::Client),
            authorities: authorities.filter_map(|authority| About::of_der(authority)).collect(),
            problem: self.0.problem.borrow().clone(),
        }
    }
}

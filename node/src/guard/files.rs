//! Finds the certificate files of a node, and follows their changes.

use std::path::PathBuf;
use std::sync::Arc;

use access::Presets;
use certificates::{About, Role, files};
use tls::{Loaded, MemberFiles, ServerFiles};

use super::{Guard, unix_seconds};
use crate::config::Config;

#[derive(Debug)]
pub(super) struct Files {
    server: tls::Server,
    /// The folder with the files of a member.
    folder: Option<PathBuf>,
}

/// The certificates that a node uses.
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
    pub(super) fn open(config: &Config) -> Result<Option<Self>, tls::Error> {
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
        let server = tls::Server::new(ServerFiles { certificate, key, client_authorities, member })?;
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

fn member_certificate(loaded: &Loaded) -> Option<About> {
    About::of_der(loaded.member.as_ref()?.acceptor.certificate())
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
        if let Some(About { name, role, .. }) = member_certificate(new)
            && !matches!(role, Role::Member(node) if me.is_none_or(|me| me == node))
        {
            let node = me.map_or("NODE".to_owned(), |node| node.to_string());
            return Some(format!(
                "{} belongs to {name}: use one from `kvctl certs --member {node}`",
                files::CERTIFICATE
            ));
        }
        // A certificate for clients that has expired in use must not hold up the renewal of the member's.
        let shown = Some(new.clients.certificate())
            .filter(|new| before.is_some_and(|old| old.clients.certificate() != *new));
        let About { begins, expires, .. } = About::of_der(shown?)?;
        (!(begins..expires).contains(&unix_seconds()))
            .then(|| "the new certificate for clients has expired or is not valid yet".to_owned())
    }

    pub(crate) fn certificates(&self) -> Certificates {
        let Some(loaded) = self.loaded() else {
            return Certificates::default();
        };
        let authorities = loaded.member.iter().flat_map(|member| &member.authorities);
        Certificates {
            member: member_certificate(&loaded),
            server: About::of_der(loaded.clients.certificate()),
            authorities: authorities.filter_map(|authority| About::of_der(authority)).collect(),
            problem: self.0.problem.borrow().clone(),
        }
    }
}

//! Finds the certificate files of a node, and follows their changes.

use std::path::PathBuf;
use std::sync::Arc;

use access::Presets;
use certificates::{About, files};
use tls::{MemberFiles, ServerFiles};

use super::Guard;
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
    pub(crate) problem: Option<tls::Error>,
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

impl Guard {
    /// Starts to use the files that have changed.
    pub(super) fn read_files(&self) {
        let Some(files) = &self.0.files else { return };
        let (loaded, presets) = (files.server.current(), files.presets());
        self.update(|standing| {
            standing.is_certified = loaded.member.is_some();
            standing.presets = presets.unwrap_or(standing.presets);
        });
        if self.loaded().is_none_or(|before| !Arc::ptr_eq(&before, &loaded)) {
            self.0.loaded.send_replace(Some(loaded));
            self.0.reconnect.send_replace(());
        }
    }

    pub(crate) fn certificates(&self) -> Certificates {
        let Some((files, loaded)) = self.0.files.as_ref().zip(self.loaded()) else {
            return Certificates::default();
        };
        let authorities = loaded.member.iter().flat_map(|member| &member.authorities);
        Certificates {
            member: loaded.member.as_ref().and_then(|member| About::of_der(member.acceptor.certificate())),
            server: About::of_der(loaded.clients.certificate()),
            authorities: authorities.filter_map(|authority| About::of_der(authority)).collect(),
            problem: files.server.problem(),
        }
    }
}

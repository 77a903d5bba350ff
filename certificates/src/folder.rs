//! A folder with an authority, and with a certificate that it signed.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use thiserror::Error;
use time::Duration;

use crate::{Authority, Pair, Purpose, files};

/// The name of the authority.
const NAME: &str = "KvCluster";
/// How long a new authority is valid.
const AUTHORITY_LIFE: Duration = Duration::days(3_650);

/// The files cannot be made.
#[derive(Debug, Error)]
pub enum FolderError {
    /// A name is invalid, or the files of the authority are.
    #[error(transparent)]
    Certificates(#[from] crate::Error),
    /// A file or the folder cannot be read or written.
    #[error("{path}: {problem}", path = path.display())]
    File {
        /// The file or folder.
        path: PathBuf,
        /// The error reported by the system.
        problem: io::Error,
    },
    /// Only one of the authority's files is there.
    #[error("{path} is missing: restore it, or choose another folder to make a new authority", path = path.display())]
    Missing {
        /// The missing file.
        path: PathBuf,
    },
}

/// The files in such a folder, all in PEM format. They have the names that Kubernetes and cert-manager use.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Folder {
    /// The certificate of the authority, which clients need.
    pub authority: PathBuf,
    /// The key of the authority, with which anyone can make certificates for any name.
    pub authority_key: PathBuf,
    /// The folder with the certificate and its key.
    pub path: PathBuf,
    /// The certificate.
    pub certificate: PathBuf,
    /// Its key.
    pub key: PathBuf,
}

impl Folder {
    /// Makes a certificate for servers with these DNS names and IP addresses. If the folder has no authority, makes that
    /// first.
    ///
    /// # Errors
    /// A name is invalid, or a file is damaged, missing, or cannot be read or written.
    pub fn make(path: &Path, names: &[String], life: Duration) -> Result<Self, FolderError> {
        Self::issue(path, names.first().map_or("", String::as_str), &Purpose::Server(names.to_vec()), life)
    }

    /// Like [`Folder::make`], for any purpose. Members and callers get a subfolder with everything that they need, and
    /// without the key of the authority.
    ///
    /// # Errors
    /// The same as for [`Folder::make`].
    pub fn issue(path: &Path, name: &str, purpose: &Purpose, life: Duration) -> Result<Self, FolderError> {
        let file_name = name.replace('%', "%25").replace('/', "%2F");
        let own = match purpose {
            Purpose::Server(_) => path.to_owned(),
            Purpose::Member { node, .. } => path.join(format!("member-{node}")),
            Purpose::Client => path.join(format!("client-{file_name}")),
            Purpose::Administrator => path.join(format!("admin-{file_name}")),
            Purpose::Operator => path.join("operator"),
        };
        let folder = Self {
            authority: path.join(files::AUTHORITIES),
            authority_key: path.join("ca.key"),
            certificate: own.join(files::CERTIFICATE),
            key: own.join(files::KEY),
            path: own,
        };
        fs::create_dir_all(path).map_err(failed(path))?;
        let authority = folder.authority()?;
        let Pair { certificate, key } = authority.sign(name, purpose, life)?;
        if folder.path != path {
            fs::create_dir_all(&folder.path).map_err(failed(&folder.path))?;
            save(&folder.path.join(files::AUTHORITIES), &authority.pair().certificate)?;
        }
        save(&folder.key, &key)?;
        save(&folder.certificate, &certificate)?;
        Ok(folder)
    }

    fn authority(&self) -> Result<Authority, FolderError> {
        match (read(&self.authority)?, read(&self.authority_key)?) {
            (Some(certificate), Some(key)) => Ok(Authority::load(Pair { certificate, key })?),
            // Clients may have the certificate, so its key stays in use.
            (None, Some(key)) => self.save_authority(Authority::again(NAME, AUTHORITY_LIFE, &key)?),
            (None, None) => self.save_authority(Authority::new(NAME, AUTHORITY_LIFE)?),
            (Some(_), None) => Err(FolderError::Missing { path: self.authority_key.clone() }),
        }
    }

    fn save_authority(&self, authority: Authority) -> Result<Authority, FolderError> {
        save(&self.authority_key, &authority.pair().key)?;
        save(&self.authority, &authority.pair().certificate)?;
        Ok(authority)
    }
}

fn failed(path: &Path) -> impl Fn(io::Error) -> FolderError {
    move |problem| FolderError::File { path: path.to_owned(), problem }
}

/// Reads a file, or returns `None` if there is none.
fn read(path: &Path) -> Result<Option<String>, FolderError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(path)(error)),
    }
}

/// Replaces a file, which only its owner can read.
fn save(path: &Path, text: &str) -> Result<(), FolderError> {
    let new = path.with_extension("new");
    let written = || {
        // An interrupted call may have left one that others can read.
        match fs::remove_file(&new) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&new, path)
    };
    written().map_err(failed(path))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn make(path: &Path) -> Result<Folder, FolderError> {
        Folder::make(path, &["localhost".to_owned()], Duration::days(1))
    }

    #[test]
    fn an_authority_is_made_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tls");
        let files = make(&path).unwrap();
        let all = || [&files.authority, &files.certificate].map(|file| fs::read(file).unwrap());
        let before = all();
        assert_eq!(make(&path).unwrap(), files);
        let after = all();
        assert!(before[0] == after[0] && before[1] != after[1]);
        let mode = fs::metadata(&files.authority_key).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn an_incomplete_authority_keeps_its_key() {
        let folder = tempfile::tempdir().unwrap();
        let files = make(folder.path()).unwrap();
        let key = fs::read(&files.authority_key).unwrap();
        fs::remove_file(&files.authority).unwrap();
        make(folder.path()).unwrap();
        assert_eq!(fs::read(&files.authority_key).unwrap(), key);
        fs::remove_file(&files.authority_key).unwrap();
        let error = make(folder.path()).unwrap_err().to_string();
        assert!(error.contains("ca.key is missing"), "{error}");
    }
}

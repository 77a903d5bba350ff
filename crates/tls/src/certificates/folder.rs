//! A folder with an authority, and with a certificate that it signed.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use thiserror::Error;
use time::{Duration, OffsetDateTime};

use super::{Authority, Flaw, Pair, Purpose, Unreadable, files, tidy};

/// The name of the authority.
const NAME: &str = "KvCluster";
/// How long a new authority is valid.
const AUTHORITY_LIFE: Duration = Duration::days(3_650);
/// The file with the key of the authority.
const AUTHORITY_KEY: &str = "ca.key";

/// The files cannot be made.
#[derive(Debug, Error)]
pub enum FolderError {
    /// A name is invalid, or the files of the authority are.
    #[error(transparent)]
    Certificates(#[from] super::Error),
    /// A file or the folder cannot be read or written.
    #[error("{path}: {problem}", path = path.display())]
    File {
        /// The file or folder.
        path: PathBuf,
        /// The error reported by the system.
        problem: io::Error,
    },
    /// A file of the authority is not in PEM format.
    #[error("{path} is not in PEM format: {problem}", path = path.display())]
    Format {
        /// The file.
        path: PathBuf,
        /// What it has instead.
        problem: Unreadable,
    },
    /// The authority is not valid now.
    #[error(
        "the authority in {path} cannot sign, because {flaw}: check the clock, or choose another folder to make a new \
         authority",
        path = path.display()
    )]
    Dates {
        /// The file with its certificate.
        path: PathBuf,
        /// Which date is at fault.
        flaw: Flaw,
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
    /// first. The certificate expires no later than the authority.
    ///
    /// # Errors
    /// A name is invalid, the authority has expired, or a file is damaged, missing, or cannot be read or written.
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
            authority_key: path.join(AUTHORITY_KEY),
            certificate: own.join(files::CERTIFICATE),
            key: own.join(files::KEY),
            path: own,
        };
        fs::create_dir_all(path).map_err(failed(path))?;
        hide_keys_from_git(path)?;
        let authority = folder.authority()?;
        let now = OffsetDateTime::now_utc().unix_timestamp();
        if let Some(flaw) = authority.about.flaw(now) {
            return Err(FolderError::Dates { path: folder.authority, flaw });
        }
        let life = life.min(Duration::seconds(authority.about.expires - now));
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

/// Lists the keys in the `.gitignore` of a folder, which may be inside a repository.
fn hide_keys_from_git(folder: &Path) -> Result<(), FolderError> {
    let path = folder.join(".gitignore");
    let listed = String::from_utf8_lossy(&bytes(&path)?.unwrap_or_default()).into_owned();
    let names = [AUTHORITY_KEY, files::KEY];
    if names.iter().all(|name| listed.lines().any(|line| line == *name)) {
        return Ok(());
    }
    let start = if listed.is_empty() || listed.ends_with('\n') { "" } else { "\n" };
    let file = OpenOptions::new().append(true).create(true).open(&path);
    file.and_then(|mut file| writeln!(file, "{start}{}", names.join("\n"))).map_err(failed(&path))
}

/// Reads a file, or returns `None` if there is none.
fn bytes(path: &Path) -> Result<Option<Vec<u8>>, FolderError> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(path)(error)),
    }
}

/// Like [`bytes`], for a file in PEM format.
fn read(path: &Path) -> Result<Option<String>, FolderError> {
    let Some(file) = bytes(path)? else { return Ok(None) };
    let text = tidy(&file);
    if !text.contains("-----BEGIN ") {
        return Err(FolderError::Format { path: path.to_owned(), problem: Unreadable::of_key(&file) });
    }
    Ok(Some(text))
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
    fn no_certificate_outlives_its_authority() {
        let folder = tempfile::tempdir().unwrap();
        let make_with = |life| {
            let (own, other) = (Authority::new("own", life).unwrap(), Authority::new("other", life).unwrap());
            // As during the replacement of an authority, and saved by an editor on Windows.
            let both = format!("\u{feff}{}{}", other.pair().certificate, own.pair().certificate);
            fs::write(folder.path().join("ca.crt"), both.replace('\n', "\r\n")).unwrap();
            fs::write(folder.path().join("ca.key"), &own.pair().key).unwrap();
            make(folder.path()).map(|files| (files, own.about.expires))
        };
        let error = make_with(-Duration::MINUTE).unwrap_err().to_string();
        assert!(error.contains("ca.crt cannot sign") && error.contains("expired on"), "{error}");
        let (files, end) = make_with(Duration::HOUR).unwrap();
        let expires =
            crate::certificates::About::of_pem(&fs::read_to_string(files.certificate).unwrap())[0].expires;
        assert!((expires - end).abs() < 60);
    }

    #[test]
    fn git_is_told_once_to_ignore_the_keys() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(".gitignore");
        fs::write(&path, "target").unwrap();
        for _ in 0..2 {
            make(folder.path()).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), "target\nca.key\ntls.key\n");
        }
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

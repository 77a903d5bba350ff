//! Something that is made from files, and made again when they change.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::error::Error;
use crate::files;
use crate::mutant::{Mutant, planted};

/// How often files are checked for changes, at most.
const PERIOD: Duration = Duration::from_secs(1);

/// The hash of each file. A renewed certificate often has the same size, and `cp -p` or Nix give it the same time.
type Stamp = Vec<Option<u64>>;

/// A value and the files that it is made from.
#[derive(Debug)]
pub(crate) struct Reloaded<T> {
    files: Vec<PathBuf>,
    state: Mutex<State<T>>,
}

#[derive(Debug)]
struct State<T> {
    value: Arc<T>,
    stamp: Stamp,
    looked: Instant,
    /// Why the changed files are not used.
    problem: Option<Error>,
}

fn stamp(files: &[PathBuf]) -> Stamp {
    let of = |path: &PathBuf| {
        // A pipe can be read only once.
        let bytes = path.is_file().then(|| files::read(path))?.ok()?;
        Some(BuildHasherDefault::<DefaultHasher>::default().hash_one(bytes))
    };
    files.iter().map(of).collect()
}

impl<T> Reloaded<T> {
    /// Makes the value for the first time.
    pub(crate) fn new(files: Vec<PathBuf>, make: impl FnOnce() -> Result<T, Error>) -> Result<Self, Error> {
        // Taken first, so that a change in the meantime is noticed later.
        let stamp = stamp(&files);
        let state = State { value: Arc::new(make()?), stamp, looked: Instant::now(), problem: None };
        Ok(Self { files, state: Mutex::new(state) })
    }

    /// Returns why changed files are not used.
    pub(crate) fn problem(&self) -> Option<Error> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).problem.clone()
    }

    /// Returns the current value. If a file has changed and the new value is invalid, this is the last valid one,
    /// which `make` also gets.
    pub(crate) fn get(&self, make: impl FnOnce(&T) -> Result<T, Error>) -> Arc<T> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.looked.elapsed() >= PERIOD {
            state.looked = Instant::now();
            let found = stamp(&self.files);
            if (found != state.stamp || state.problem.is_some()) && !planted(Mutant::NotReadAgain) {
                match make(&state.value) {
                    Ok(value) => {
                        (state.stamp, state.problem) = (found, None);
                        tracing::info!(files = ?self.files, "the certificates were read again");
                        state.value = Arc::new(value);
                    }
                    // It is tried again later, because the cause may be the time or a lack of memory.
                    Err(error) if state.problem.as_ref() == Some(&error) => {}
                    Err(error) => {
                        tracing::warn!(%error, "the changed certificates are not used; the last valid ones stay in use");
                        state.problem = Some(error);
                    }
                }
            }
        }
        Arc::clone(&state.value)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::fs;

    use super::*;

    /// Returns the value after the files were checked again.
    fn later(reloaded: &Reloaded<String>, read: impl Fn() -> Result<String, Error>) -> String {
        let mut state = reloaded.state.lock().unwrap();
        state.looked = state.looked.checked_sub(PERIOD).unwrap();
        drop(state);
        reloaded.get(|_| read()).to_string()
    }

    #[test]
    fn changed_files_are_read_again_and_invalid_ones_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let read = || match fs::read_to_string(&path) {
            Ok(text) if !text.is_empty() => Ok(text),
            _ => Err(Error::NoAuthorities),
        };
        fs::write(&path, "1").unwrap();
        let reloaded = Reloaded::new(vec![path.clone()], read).unwrap();
        fs::write(&path, "22").unwrap();
        assert_eq!(*reloaded.get(|_| read()), "1", "files are not read for every connection");
        assert_eq!(later(&reloaded, read), "22");
        fs::write(&path, "").unwrap();
        assert_eq!(later(&reloaded, read), "22");
        fs::remove_file(&path).unwrap();
        assert_eq!(later(&reloaded, read), "22");
        fs::write(&path, "333").unwrap();
        assert_eq!(later(&reloaded, read), "333");
        let time = fs::metadata(&path).unwrap().modified().unwrap();
        fs::write(&path, "444").unwrap();
        fs::File::options().write(true).open(&path).unwrap().set_modified(time).unwrap();
        assert_eq!(later(&reloaded, read), "444", "size and time are the same");
    }

    /// For example because the new file belonged to another user at first.
    #[test]
    fn changed_files_that_could_not_be_read_are_tried_again() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let is_readable = Cell::new(true);
        let read =
            || is_readable.get().then(|| fs::read_to_string(&path).unwrap()).ok_or(Error::NoAuthorities);
        fs::write(&path, "1").unwrap();
        let reloaded = Reloaded::new(vec![path.clone()], read).unwrap();
        fs::write(&path, "22").unwrap();
        is_readable.set(false);
        assert_eq!(later(&reloaded, read), "1");
        is_readable.set(true);
        assert_eq!(later(&reloaded, read), "22");
    }
}

//! The files that the checks look at. All paths start at the root of the repository.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use super::page::Page;

/// The root of the repository, relative to this package, where its tests run.
const ROOT: &str = "../..";

/// Names pages that do not exist, on purpose.
const SAMPLES: &str = "tests/process/tests/manual/samples.rs";

pub struct Repository {
    /// The text of each file. That of a binary file is empty.
    pub files: BTreeMap<String, String>,
    pub folders: BTreeSet<String>,
    /// The Markdown files.
    pub pages: BTreeMap<String, Page>,
}

impl Repository {
    pub fn new(files: BTreeMap<String, String>) -> Self {
        let parents = files.keys().flat_map(|path| path.match_indices('/').map(|(end, _)| &path[..end]));
        let folders = parents.chain([""]).map(str::to_owned).collect();
        let pages = files.iter().filter(|(path, _)| path.ends_with(".md"));
        let pages = pages.map(|(path, text)| (path.clone(), Page::parse(text))).collect();
        Self { files, folders, pages }
    }

    /// Reads the files that Git does not ignore, whether they are committed or not.
    pub fn checkout() -> Self {
        let arguments = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
        let listed = Command::new("git").args(arguments).current_dir(ROOT).output().expect("running git");
        assert!(listed.status.success(), "git ls-files: {}", String::from_utf8_lossy(&listed.stderr));
        let mut files = BTreeMap::new();
        for path in String::from_utf8(listed.stdout).unwrap().split_terminator('\0') {
            let file = Path::new(ROOT).join(path);
            // Git lists a deleted file until that is staged.
            if file.is_file() {
                let text = String::from_utf8(std::fs::read(file).unwrap()).ok().filter(|_| path != SAMPLES);
                files.insert(path.to_owned(), text.unwrap_or_default());
            }
        }
        assert!(files.contains_key("README.md"), "{ROOT} is not the root of the repository");
        Self::new(files)
    }

    pub fn has(&self, path: &str) -> bool {
        self.files.contains_key(path) || self.folders.contains(path)
    }

    /// Returns the paths of the manual's pages.
    pub fn manual(&self) -> impl Iterator<Item = &str> {
        let paths = self.pages.keys().map(String::as_str);
        paths.filter(|path| path.starts_with("docs/") || ["README.md", "CONTRIBUTING.md"].contains(path))
    }
}

/// Returns the path that `target` means on `page`, unless it leaves the repository.
pub fn resolve(page: &str, target: &str) -> Option<String> {
    if target.is_empty() {
        return Some(page.to_owned());
    }
    let mut parts: Vec<&str> = if target.starts_with('/') { Vec::new() } else { page.split('/').collect() };
    parts.pop();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            name => parts.push(name),
        }
    }
    Some(parts.join("/"))
}

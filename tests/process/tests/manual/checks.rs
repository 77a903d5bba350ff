//! The checks. Each returns all faults that it finds, beginning with their files and lines.

use std::collections::BTreeSet;

use super::repository::{Repository, resolve};

/// Tell a file of the repository from a key such as `user/17`, or from a file that a program writes.
const SOURCE_EXTENSIONS: [&str; 7] = [".rs", ".md", ".proto", ".toml", ".sh", ".go", ".py"];

fn split_anchor(target: &str) -> (&str, &str) {
    target.split_once('#').unwrap_or((target, ""))
}

fn is_path_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || "/._-".contains(c)
}

/// Returns what is wrong with a reference to a file and an anchor, which may be empty.
fn fault(repository: &Repository, path: &str, anchor: &str) -> Option<String> {
    if !repository.has(path) {
        return Some(format!("{path} does not exist"));
    }
    let is_missing = !anchor.is_empty() && !repository.pages.get(path)?.anchors.contains(anchor);
    is_missing.then(|| format!("{path} has no heading #{anchor}"))
}

/// Finds relative links, in any Markdown file, to a file or a heading that does not exist.
pub fn broken_links(repository: &Repository) -> Vec<String> {
    let mut faults = Vec::new();
    for (file, page) in &repository.pages {
        for (line, link) in &page.links {
            let (target, anchor) = split_anchor(link);
            let found = match resolve(file, target) {
                Some(path) => fault(repository, &path, anchor),
                None => Some(format!("{link} is outside the repository")),
            };
            faults.extend(found.map(|fault| format!("{file}:{line}: {fault}")));
        }
    }
    faults
}

/// Finds words in backticks that look like paths of the repository, but are none.
pub fn missing_paths(repository: &Repository) -> Vec<String> {
    let mut faults = Vec::new();
    for (file, page) in &repository.pages {
        for (line, code) in &page.code {
            // A colon comes before a line number, or the name of an item in the file.
            let words = code.split_whitespace().filter_map(|word| word.split([':', '#']).next());
            for path in words.map(|word| word.trim_start_matches("./")) {
                if looks_like_path(repository, path) && !is_found(repository, file, path) {
                    faults.push(format!("{file}:{line}: {path} does not exist"));
                }
            }
        }
    }
    faults
}

fn has_src(path: &str) -> bool {
    path.split('/').any(|part| part == "src")
}

fn looks_like_path(repository: &Repository, word: &str) -> bool {
    if word.starts_with(['/', '.']) || !word.chars().all(is_path_character) {
        return false;
    }
    let Some((first, _)) = word.split_once('/') else { return word.ends_with(".rs") };
    repository.folders.contains(first)
        || has_src(word)
        || SOURCE_EXTENSIONS.iter().any(|end| word.ends_with(end))
}

/// A path starts at the root or at the page. One inside a crate's `src` may be shortened to its end, as in `range/apply.rs`.
fn is_found(repository: &Repository, page: &str, path: &str) -> bool {
    let path = path.trim_end_matches('/');
    let end = format!("/{path}");
    let mut all = repository.files.keys().chain(&repository.folders);
    repository.has(path)
        || resolve(page, path).is_some_and(|path| repository.has(&path))
        || (!has_src(path) && all.any(|whole| whole.ends_with(&end)))
}

/// Finds pages under `docs/` and their headings that code, scripts or charts name, and that do not exist.
pub fn missing_pages(repository: &Repository) -> Vec<String> {
    let mut faults = Vec::new();
    for (file, text) in repository.files.iter().filter(|(file, _)| !repository.pages.contains_key(*file)) {
        for (line, text) in (1..).zip(text.lines()).filter(|(_, text)| text.contains("docs/")) {
            let words = text.split(|c| !is_path_character(c) && c != '#');
            // What follows the colon of a URL begins with two slashes.
            for word in words.filter(|word| !word.starts_with("//")) {
                let Some(start) = word.find("docs/") else { continue };
                let (path, anchor) = split_anchor(word[start..].trim_end_matches('.'));
                if path.ends_with(".md") {
                    faults.extend(
                        fault(repository, path, anchor).map(|fault| format!("{file}:{line}: {fault}")),
                    );
                }
            }
        }
    }
    faults
}

/// Finds pages of the manual to which no chain of links leads from the README.
pub fn unreachable_pages(repository: &Repository) -> Vec<String> {
    let (mut reached, mut next) = (BTreeSet::new(), vec!["README.md".to_owned()]);
    while let Some(path) = next.pop() {
        // A folder is shown with its README.
        let path = if repository.folders.contains(&path) { format!("{path}/README.md") } else { path };
        let Some(page) = repository.pages.get(&path) else { continue };
        if reached.insert(path.clone()) {
            next.extend(page.links.iter().filter_map(|(_, link)| resolve(&path, split_anchor(link).0)));
        }
    }
    let unreached = repository.manual().filter(|path| !reached.contains(*path));
    unreached.map(|path| format!("{path}:1: no links lead here from README.md")).collect()
}

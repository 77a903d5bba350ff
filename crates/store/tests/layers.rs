//! The modules of the crate are layers, and none imports one above it. Links in comments may point anywhere.

use std::fs;
use std::path::Path;

/// The modules of `lib.rs`, from the bottom to the top.
const LAYERS: [&str; 9] =
    ["types", "mutant", "command", "range", "snapshot", "replica", "store", "snapshot_worker", "watch"];

fn level(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| *layer == module)
}

/// Returns the length of the comment, string or character at the start of `text`, if there is one.
fn skipped(text: &str) -> Option<usize> {
    let through = |from: usize, end: &str| from + text[from..].find(end).unwrap() + end.len();
    let mut chars = text.char_indices();
    match (chars.next()?.1, chars.clone().next()?.1) {
        ('/', '/') => Some(text.find('\n').unwrap_or(text.len())),
        ('/', '*') => Some(through(2, "*/")),
        ('r', '"' | '#') => {
            let hashes = text[1..].split_once('"')?.0;
            hashes.chars().all(|of| of == '#').then(|| through(hashes.len() + 2, &format!("\"{hashes}")))
        }
        ('"', _) => loop {
            match chars.next()? {
                (at, '"') => break Some(at + 1),
                (_, '\\') => _ = chars.next(),
                _ => {}
            }
        },
        ('\'', '\\') => Some(through(3, "'")),
        // Otherwise it is a lifetime.
        ('\'', _) => chars.nth(1).filter(|(_, end)| *end == '\'').map(|(at, _)| at + 1),
        _ => None,
    }
}

/// Returns the words and the punctuation of the code.
fn tokens(mut text: &str) -> Vec<&str> {
    let is_in_word = |of: char| of.is_alphanumeric() || of == '_';
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        let length = skipped(text).unwrap_or_else(|| {
            let word = text.find(|of| !is_in_word(of)).unwrap_or(text.len());
            let length = if text.starts_with("::") { 2 } else { word.max(first.len_utf8()) };
            tokens.extend((!first.is_whitespace()).then_some(&text[..length]));
            length
        });
        text = &text[length..];
    }
    tokens
}

/// Follows the rest of a path, which has reached a module `depth` levels below the root. Adds the names that it takes
/// from the root to `found`.
fn follow<'a>(path: &[&'a str], depth: usize, found: &mut Vec<&'a str>) {
    match path {
        ["::", rest @ ..] => follow_name(rest, depth, found),
        // Another name for the root would hide all paths through it.
        ["as", ..] if depth == 0 => found.push("self"),
        _ => {}
    }
}

fn follow_name<'a>(path: &[&'a str], depth: usize, found: &mut Vec<&'a str>) {
    match path {
        ["super", rest @ ..] => follow(rest, depth.saturating_sub(1), found),
        ["{", ..] => {
            let mut open = 0;
            for (at, token) in path.iter().enumerate() {
                open += i32::from(*token == "{") - i32::from(*token == "}");
                match (open, *token) {
                    (0, _) => break,
                    (1, "{" | ",") => follow_name(&path[at + 1..], depth, found),
                    _ => {}
                }
            }
        }
        [name, ..] if depth == 0 && *name != "}" => found.push(name),
        _ => {}
    }
}

/// Returns the names that a file takes from the root of the crate. Its module is `depth` levels below the root.
fn imports(text: &str, depth: usize) -> Vec<&str> {
    let tokens = tokens(text);
    // For each open brace, whether it begins a module.
    let (mut braces, mut found) = (Vec::new(), Vec::new());
    for (at, token) in tokens.iter().enumerate() {
        match (&tokens[..at], *token) {
            (before, "{") => braces.push(matches!(before, [.., "mod", _])),
            (_, "}") => _ = braces.pop(),
            (_, "crate") => follow(&tokens[at + 1..], 0, &mut found),
            ([.., "super", "::"], _) => {}
            (_, "super") => {
                let inline = braces.iter().filter(|is_module| **is_module).count();
                follow_name(&tokens[at..], depth + inline, &mut found);
            }
            _ => {}
        }
    }
    found
}

/// Returns what is wrong with a file, given its path from `src`.
fn violations(path: &str, text: &str) -> Vec<String> {
    let module: Vec<_> = path.trim_end_matches(".rs").split('/').filter(|part| *part != "mod").collect();
    if module == ["lib"] {
        // Anything else, such as a re-export, would belong to no layer.
        let is_layer = |item: &&[&str]| match item {
            [] => true,
            ["pub", "mod", name] | ["mod", name] => level(name).is_some(),
            _ => false,
        };
        let tokens = tokens(text);
        let others = tokens.split(|token| *token == ";").filter(|item| !is_layer(item));
        return others.map(|item| format!("lib.rs has `{}`, which is not a layer", item.join(" "))).collect();
    }
    let Some(own) = level(module[0]) else { return vec![format!("{path} is in no layer")] };
    let wrong = imports(text, module.len()).into_iter().filter(|name| level(name).is_none_or(|of| of > own));
    wrong.map(|name| format!("{path} imports crate::{name}")).collect()
}

/// Returns the path from `root` and the text of each source file in `folder`.
fn sources(root: &Path, folder: &Path) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(sources(root, &path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let name = path.strip_prefix(root).unwrap().to_str().unwrap().to_owned();
            found.push((name, fs::read_to_string(&path).unwrap()));
        }
    }
    found
}

#[test]
fn no_module_imports_one_above_it() {
    let root = Path::new("src");
    let sources = sources(root, root);
    for layer in LAYERS {
        let names = [format!("{layer}.rs"), format!("{layer}/mod.rs")];
        assert!(sources.iter().any(|(path, _)| names.contains(path)), "the layer {layer} does not exist");
    }
    let wrong: Vec<_> = sources.iter().flat_map(|(path, text)| violations(path, text)).collect();
    assert!(wrong.is_empty(), "move what is imported to a lower layer:\n{}", wrong.join("\n"));
}

#[test]
fn the_comment_of_the_crate_shows_the_layers() {
    let lines = include_str!("../src/lib.rs").lines().rev();
    let shown: Vec<_> = lines.filter_map(|line| line.strip_prefix("//!   ")?.split(' ').next()).collect();
    assert_eq!(shown, LAYERS);
}

#[test]
fn upward_imports_are_found_in_every_form() {
    for text in [
        "use crate::store::Store;",
        "use crate::{types::{Bounds, Place}, store::{self, Store}};",
        "use crate::{\n    {store::Store},\n};",
        "fn open() { crate::store::Store::open(); }",
        "macro_rules! open { () => { $crate::store::Store::open() } }",
        "use super::super::store::Store;",
        "use super::{Overlay, super::{store, types}};",
        "mod tests { use super::super::super::store::Store; }",
        "mod tests { fn empty() {} } use super::super::store::Store;",
        "fn of<'a>() { ('\"', '\\'', \"\\\"//\", r#\"\"\"#, crate::store::SLOT); }",
    ] {
        assert_eq!(violations("range/apply.rs", text), ["range/apply.rs imports crate::store"], "{text}");
    }
    assert_eq!(violations("range/mod.rs", "use super::store;"), ["range/mod.rs imports crate::store"]);
}

#[test]
fn nothing_gets_around_the_layers() {
    for (path, text) in [
        ("lib.rs", "pub mod store; pub use store::Store;"),
        ("lib.rs", "pub mod store; mod feed;"),
        ("feed/mod.rs", ""),
        ("range/apply.rs", "use crate::Store;"),
        ("range/apply.rs", "use crate::*;"),
        ("range/apply.rs", "use crate as root;"),
        ("range/apply.rs", "use crate::{self as root};"),
    ] {
        assert_eq!(violations(path, text).len(), 1, "{path}: {text}");
    }
}

#[test]
fn downward_imports_and_comments_are_allowed() {
    for text in [
        "use crate::{range::Overlay, types::{Bounds, store},};",
        "pub(crate) use super::store; pub(super) fn store() {}",
        "mod tests { use super::super::store; }",
        "/// See [`Store`](crate::store::Store).\nconst NAME: &str = \"crate::store\"; /* crate::store */",
    ] {
        assert_eq!(violations("range/apply.rs", text), [""; 0], "{text}");
    }
}

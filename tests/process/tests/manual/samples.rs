//! Shows that each check finds the faults of a small repository, and nothing else.

use super::checks;
use super::repository::Repository;

fn repository(files: &[(&str, &str)]) -> Repository {
    Repository::new(files.iter().map(|&(path, text)| (path.to_owned(), text.to_owned())).collect())
}

#[test]
fn broken_links_are_found() {
    let page = "\
# The `kv-node` program, really!
## Twice
## Twice
[a](#the-kv-node-program-really) [b](#twice-1) [c](../README.md#top) [d](../docs/) [e](/README.md)
[f](https://example.com/gone.md) <ann@example.com> `[g](gone.md)`
```sh
# comment
[h](gone.md)
```
[i](#comment) [j](#twice-2) [over two
lines](README.md) ![k](plot.svg)

head | head
---|---
[l](../../README.md) | [m][n]

[n]: ../README.md#bottom
";
    assert_eq!(
        checks::broken_links(&repository(&[("README.md", "# Top"), ("docs/a.md", page)])),
        [
            "docs/a.md:10: docs/a.md has no heading #comment",
            "docs/a.md:10: docs/a.md has no heading #twice-2",
            "docs/a.md:10: docs/README.md does not exist",
            "docs/a.md:11: docs/plot.svg does not exist",
            "docs/a.md:15: ../../README.md is outside the repository",
            "docs/a.md:15: README.md has no heading #bottom",
        ]
    );
}

#[test]
fn missing_paths_are_found() {
    let page = "\
`dev/bench compare` `crates/store/` `crates/store/src/key/mod.rs:12` `key/mod.rs` `mod.rs` `docs/*.md`
`user/17` `/dev/null` `~/.config/kvctl/config.yaml` `local/kvctl.sock` `main.go` `https://example.com/a.md`
`sh ./dev/gone --help` `store/src/key`
`key/gone.rs::item` `gone.rs` `ey/mod.rs`
";
    let files = [("docs/a.md", page), ("dev/bench", ""), ("crates/store/src/key/mod.rs", "")];
    assert_eq!(
        checks::missing_paths(&repository(&files)),
        [
            "docs/a.md:3: dev/gone does not exist",
            "docs/a.md:3: store/src/key does not exist",
            "docs/a.md:4: key/gone.rs does not exist",
            "docs/a.md:4: gone.rs does not exist",
            "docs/a.md:4: ey/mod.rs does not exist",
        ]
    );
}

#[test]
fn missing_pages_are_found() {
    let script = "\
# See docs/a.md#top, `docs/a.md`, docs/$name.md and https://example.com/docs/other.md.
cat ../docs/gone.md # See docs/a.md#bottom.
";
    assert_eq!(
        checks::missing_pages(&repository(&[("docs/a.md", "# Top"), ("dev/script", script)])),
        ["dev/script:2: docs/gone.md does not exist", "dev/script:2: docs/a.md has no heading #bottom"]
    );
}

#[test]
fn unreachable_pages_are_found() {
    let files = [
        ("README.md", "[index](docs/)"),
        ("docs/README.md", "[a](deep/a.md#top) [back](../README.md)"),
        ("docs/deep/a.md", "# Top"),
        ("CONTRIBUTING.md", "[b](docs/b.md)"),
        ("docs/b.md", "[back](../CONTRIBUTING.md)"),
        ("dev/README.md", ""),
    ];
    assert_eq!(
        checks::unreachable_pages(&repository(&files)),
        [
            "CONTRIBUTING.md:1: no links lead here from README.md",
            "docs/b.md:1: no links lead here from README.md"
        ]
    );
}

//! Checks that the manual is complete, and that nothing points to a page or a file that is gone.

mod checks;
mod page;
mod repository;
mod samples;

use repository::Repository;

fn assert_none(faults: &[String]) {
    assert!(faults.is_empty(), "{} faults:\n{}\n", faults.len(), faults.join("\n"));
}

#[test]
fn links_and_anchors_resolve() {
    assert_none(&checks::broken_links(&Repository::checkout()));
}

#[test]
fn paths_that_pages_name_exist() {
    assert_none(&checks::missing_paths(&Repository::checkout()));
}

#[test]
fn pages_that_code_names_exist() {
    assert_none(&checks::missing_pages(&Repository::checkout()));
}

#[test]
fn every_page_is_reachable_from_the_readme() {
    assert_none(&checks::unreachable_pages(&Repository::checkout()));
}

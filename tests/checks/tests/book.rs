//! The manual's table of contents is complete. mdBook leaves a page that it doesn't list out of the site, without a warning.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::path::{Path, PathBuf};

use checks::root;

/// Returns the Markdown files in a folder and in all folders below it.
fn pages_below(folder: &Path) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            pages.extend(pages_below(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path);
        }
    }
    pages
}

#[test]
fn the_summary_lists_every_page_once() {
    let docs = root().join("docs");
    let summary = std::fs::read_to_string(docs.join("SUMMARY.md")).unwrap();
    let pages = pages_below(&docs);
    assert!(pages.len() > 50, "only {} pages were found: are they still recognised?", pages.len());
    for page in pages.iter().filter(|page| !page.ends_with("SUMMARY.md")) {
        let name = page.strip_prefix(&docs).unwrap().display();
        let times = summary.matches(&format!("]({name})")).count();
        assert_eq!(times, 1, "docs/SUMMARY.md must list {name} once");
    }
}

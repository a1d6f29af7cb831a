//! Reads the documents and sources of the checkout, for the tests of this crate and for those that compare documents with programs.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::path::{Path, PathBuf};

/// The top of the checkout.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// All pages, with their paths.
pub fn pages() -> Vec<(PathBuf, String)> {
    let mut pages = Vec::new();
    read_pages(&root(), &mut pages);
    for folder in ["docs", "docs/guide", "docs/design", "docs/performance", "docs/reference"] {
        read_pages(&root().join(folder), &mut pages);
    }
    pages
}

fn read_pages(folder: &Path, pages: &mut Vec<(PathBuf, String)>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "md") {
            let text = std::fs::read_to_string(&path).unwrap();
            pages.push((path, text));
        }
    }
}

/// Inline code spans, line by line.
pub fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.lines().flat_map(|line| line.split('`').skip(1).step_by(2))
}

/// The name that GitHub gives a heading in links.
pub fn anchor(heading: &str) -> String {
    let kept = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
    heading.trim().to_lowercase().chars().filter(kept).map(|c| if c == ' ' { '-' } else { c }).collect()
}

/// Compares a reference page with the expected text, or regenerates it.
pub fn check_reference(name: &str, expected: &str) {
    let page = root().join("docs/reference").join(name);
    if std::env::var_os("HOLDFAST_BLESS").is_some() {
        std::fs::write(&page, expected).unwrap();
    }
    let text = std::fs::read_to_string(&page).unwrap_or_default();
    assert!(text == expected, "docs/reference/{name} is out of date: HOLDFAST_BLESS=1 writes it anew");
}

/// The source code of all programs without their tests, with string literals that go over several lines joined.
pub fn source_code() -> String {
    let mut code = String::new();
    let mut folders = ["wire", "site-agent", "dc-hub", "ops"].map(|folder| root().join(folder)).to_vec();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.file_stem().is_some_and(|name| name == "tests" || name == "node_modules") {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = std::fs::read_to_string(path).unwrap();
                code += text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            }
        }
    }
    let mut parts = code.split("\\\n");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |joined, part| joined + part.trim_start())
}

//! Compares the keys in the sources and in the documents with the templates of `holdfast init`, as `docs/reference` has them.
//! `ops/src/init/tests.rs` proves that the daemons read those templates.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::collections::BTreeSet;

use checks::{pages, quoted, root, source_code};

fn is_name(text: &str) -> bool {
    text.split('.').all(|word| !word.is_empty() && word.chars().all(|c| c.is_ascii_lowercase() || c == '_'))
}

/// Sections and keys, such as `camera.stream` and `camera.stream.url`. Those in comments count.
fn names_in_templates() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for file in ["hub.toml", "site.toml"] {
        let text = std::fs::read_to_string(root().join("docs/reference").join(file)).unwrap();
        let mut section = "";
        for line in text.lines().map(|line| line.trim_start_matches(['#', ' '])) {
            if line.starts_with('[') && is_name(line.trim_matches(['[', ']'])) {
                section = line.trim_matches(['[', ']']);
                names.insert(section.to_owned());
            } else if let Some((key, _)) = line.split_once(" = ").filter(|(key, _)| is_name(key)) {
                names.insert(format!("{section}.{key}"));
            }
        }
    }
    names
}

#[test]
fn the_templates_have_every_key_in_the_sources() {
    let (known, code, mut keys) = (names_in_templates(), source_code(), 0);
    for rest in code.split("#[serde(expecting = \"a section, ").skip(1) {
        let section = rest.split('"').next().unwrap().trim_matches(['[', ']']);
        let lines = rest.split('}').next().unwrap().lines().filter(|line| !line.trim().starts_with("//"));
        let fields = lines.filter_map(|line| line.split_once(": ")?.0.rsplit(' ').next());
        for key in fields.filter(|field| is_name(field)) {
            assert!(
                known.contains(&format!("{section}.{key}")),
                "add {section}.{key} to its template in ops/src/init, then run HOLDFAST_BLESS=1 ops/test.sh --only docs::"
            );
            keys += 1;
        }
    }
    assert!(keys > 100, "only {keys} keys were found: are they still recognised?");
}

#[test]
fn configuration_keys_in_the_documents_exist() {
    let (known, mut keys) = (names_in_templates(), 0);
    for (page, text) in pages() {
        for name in quoted(&text).filter(|name| is_name(name)) {
            let Some((section, key)) = name.rsplit_once('.') else { continue };
            let is_file = ["toml", "pem", "csv"].contains(&key) || name == "site.proxy";
            if known.contains(section) && !is_file {
                assert!(
                    known.contains(name),
                    "{} names `{name}`, which no configuration has",
                    page.display()
                );
                keys += 1;
            }
        }
    }
    assert!(keys > 20, "only {keys} keys were found: are they still recognised?");
}

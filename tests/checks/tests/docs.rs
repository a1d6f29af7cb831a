//! The files, links, messages and metrics in the documents exist. `HOLDFAST_BLESS=1` rewrites the reference of metrics.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::collections::BTreeMap;

use checks::{anchor, check_reference, pages, quoted, root, source_code};

/// Does this look like a path in the repository?
fn is_path(text: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./".contains(c);
    let folders = ["wire", "site-agent", "dc-hub", "ops", "tests", "docs", ".ci"];
    let in_folder = text.split_once('/').is_some_and(|(first, _)| folders.contains(&first));
    let at_root = !text.contains('/') && (text.ends_with(".md") || text.starts_with("LICENSE"));
    text.chars().all(plain) && (in_folder || at_root)
}

#[test]
fn paths_in_the_documents_exist() {
    let mut paths = 0;
    for (page, text) in pages() {
        for path in
            quoted(&text).filter_map(|quoted| quoted.split_whitespace().next()).filter(|text| is_path(text))
        {
            assert!(root().join(path).exists(), "{} names `{path}`, which is not there", page.display());
            paths += 1;
        }
    }
    assert!(paths > 50, "only {paths} paths were found: are they still recognised?");
}

#[test]
fn the_functions_on_a_frames_way_exist() {
    let text = std::fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let (_, section) = text.split_once("## A frame's way").unwrap();
    let steps = section.split("\n## ").next().unwrap().lines().filter(|line| line.contains("` in `"));
    let mut count = 0;
    for step in steps {
        let [.., function, path] = quoted(step).collect::<Vec<_>>()[..] else { panic!("{step}") };
        let source = std::fs::read_to_string(root().join(path)).unwrap();
        assert!(source.contains(&format!("fn {function}(")), "{path} has no function {function}");
        count += 1;
    }
    assert!(count >= 12, "only {count} steps were found: are they still recognised?");
}

#[test]
fn links_between_the_documents_resolve() {
    let mut count = 0;
    for (page, text) in pages() {
        for target in links(&text).filter(|target| !target.contains("://")) {
            let (file, heading) = target.split_once('#').unwrap_or((target, ""));
            let file = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            assert!(file.exists(), "{} links to {target}, which is not there", page.display());
            if !heading.is_empty() {
                let text = std::fs::read_to_string(&file).unwrap();
                let mut headings = text.lines().filter(|line| line.starts_with('#'));
                let found = headings.any(|line| anchor(line.trim_start_matches('#')) == heading);
                assert!(found, "{} links to {target}: there is no such heading", page.display());
            }
            count += 1;
        }
    }
    assert!(count > 30, "only {count} links were found: are they still recognised?");
}

#[test]
fn messages_in_the_guide_are_those_of_the_programs() {
    let guide = std::fs::read_to_string(root().join("docs/guide/troubleshooting.md")).unwrap();
    let code = source_code();
    let rows = guide.lines().filter_map(|line| line.strip_prefix("| \""));
    let mut messages = 0;
    for cell in rows.filter_map(|row| row.split(" | ").next()) {
        for message in cell.split('"').step_by(2).filter(|message| !message.is_empty()) {
            assert!(
                code.contains(message),
                "docs/guide/troubleshooting.md has \"{message}\", which no program says"
            );
            messages += 1;
        }
    }
    assert!(messages > 5, "only {messages} messages were found: are they still recognised?");
}

#[test]
fn the_guide_shows_what_status_prints() {
    let [guide, expected] = ["docs/guide/status.md", "ops/src/commands/status/tests.rs"]
        .map(|file| std::fs::read_to_string(root().join(file)).unwrap());
    let example = guide.split("```text\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    assert!(expected.contains(example), "docs/guide/status.md shows what no test of it expects:\n{example}");
}

/// The targets of a text's links.
fn links(text: &str) -> impl Iterator<Item = &str> {
    text.split("](").skip(1).filter_map(|rest| rest.split(')').next())
}

fn guide_page(name: &str) -> String {
    std::fs::read_to_string(root().join("docs/guide").join(name)).unwrap()
}

#[test]
fn a_newcomer_reaches_a_protected_fleet_in_under_5000_words() {
    let index = guide_page("README.md");
    let steps = index.split("\n## ").find(|section| section.starts_with("Start here")).unwrap();
    let path = links(steps).fold(index.clone(), |path, page| path + &guide_page(page));
    for command in [
        "holdfast try",
        "dc-hub init",
        "site-agent join",
        "holdfast apply",
        "holdfast site allow",
        "holdfast gateway add",
        "holdfast pair ",
        "holdfast alert test",
        "holdfast drill",
    ] {
        assert!(path.contains(command), "the pages under \"Start here\" lack `{command}`");
    }
    let words = path.split_whitespace().count();
    assert!(words < 5000, "the guide's index and the pages under \"Start here\" have {words} words");
}

#[test]
fn the_index_of_the_guide_leads_to_every_page() {
    let index = guide_page("README.md");
    for (page, _) in pages().iter().filter(|(page, _)| page.parent().unwrap().ends_with("guide")) {
        let name = page.file_name().unwrap().to_str().unwrap();
        let is_listed = name == "README.md" || links(&index).any(|target| target == name);
        assert!(is_listed, "docs/guide/README.md doesn't link to {name}");
    }
}

/// The metrics that the programs write, with their descriptions, which follow the names in the code.
fn metrics() -> BTreeMap<String, String> {
    let code = source_code();
    let mut metrics = BTreeMap::new();
    for (at, _) in code.match_indices("\"holdfast_") {
        let mut literals = code[at..].splitn(5, '"').skip(1);
        let (Some(name), Some(between), Some(help)) = (literals.next(), literals.next(), literals.next())
        else {
            continue;
        };
        if between.trim() != "," {
            continue;
        }
        let before = code[..at].trim_end();
        let is_counter = before.ends_with(".counter(");
        let name = format!("{name}{}", if is_counter { "_total" } else { "" });
        let other = metrics.insert(name.clone(), help.to_owned());
        assert!(other.is_none_or(|other| other == help), "{name} has two descriptions");
    }
    metrics
}

#[test]
fn the_reference_has_every_metric() {
    let mut page = "# Metrics\n\nNames end in their unit, those of counters in `_total`. A site and a hub node each have some of these.\n\n\
                    | metric | meaning |\n|---|---|\n"
        .to_owned();
    for (name, help) in metrics() {
        page += &format!("| `{name}` | {help} |\n");
    }
    check_reference("metrics.md", &page);
}

#[test]
fn metrics_in_the_documents_exist() {
    let known = metrics();
    for (page, text) in pages() {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        for name in words.filter(|word| word.starts_with("holdfast_")) {
            assert!(known.contains_key(name), "{} names {name}, which no program has", page.display());
        }
    }
}

#[test]
fn the_guide_gives_the_port_of_an_installed_hub() {
    let installed = std::fs::read_to_string(root().join("dc-hub/src/node/setup/hub.toml")).unwrap();
    assert!(installed.contains("listen = \"[::]:8443\""));
    for (path, text) in pages().iter().filter(|(path, _)| path.parent().unwrap().ends_with("guide")) {
        let other = text.lines().find(|line| line.contains("8080") && !line.contains("`holdfast init`"));
        assert_eq!(other, None, "{}: only a hub of `holdfast init` has port 8080", path.display());
    }
}

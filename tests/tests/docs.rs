//! Checks the documentation against the programs: files, links, configuration keys, commands, messages and metrics exist,
//! and the reference is up to date. `HOLDFAST_BLESS=1` regenerates the reference.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

mod commands;
mod help;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use dc_hub::config::{HUB_SECTIONS, hub_config_keys};
use ops::init::{HubPlan, InstallationPlan, SitePlan, init};
use site_agent::config::{SITE_SECTIONS, site_config_keys};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// All pages, with their paths.
fn pages() -> Vec<(PathBuf, String)> {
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
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.lines().flat_map(|line| line.split('`').skip(1).step_by(2))
}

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

/// `camera.stream.url` is the key `url` of the section `camera[0].stream[0]`.
fn section_and_key(text: &str) -> Option<(String, &str)> {
    let (section, key) = text.rsplit_once('.')?;
    let words = |text: &str| text.chars().all(|c| c.is_ascii_lowercase() || c == '_' || c == '.');
    let section = match section {
        "camera" => "camera[0]",
        "uplink.limit" => "uplink.limit[0]",
        "uplink.window" => "uplink.window[0]",
        "standby.map" => "standby.map[0]",
        "standby.allow" => "standby.allow[0]",
        "drill" => "drill[0]",
        "alert" => "alert[0]",
        "archive.disk" => "archive.disk[0]",
        "vault.disk" => "vault.disk[0]",
        "control.member" => "control.member[0]",
        "camera.stream" => "camera[0].stream[0]",
        other => other,
    };
    let is_section = SITE_SECTIONS.contains(&section) || HUB_SECTIONS.contains(&section);
    // `site.toml`, `hub.pem` and `site.proxy` are files.
    let is_key = words(text)
        && !key.is_empty()
        && is_section
        && !["toml", "pem", "csv"].contains(&key)
        && text != "site.proxy";
    is_key.then(|| (section.to_owned(), key))
}

#[test]
fn configuration_keys_in_the_documents_exist() {
    let mut keys = 0;
    for (page, text) in pages() {
        for (section, key) in quoted(&text).filter_map(section_and_key) {
            let known = site_config_keys(&section).contains(&key) || hub_config_keys(&section).contains(&key);
            assert!(known, "{} names `{section}.{key}`, which no configuration has", page.display());
            keys += 1;
        }
    }
    assert!(keys > 20, "only {keys} keys were found: are they still recognised?");
}

/// The name that GitHub gives a heading in links.
fn anchor(heading: &str) -> String {
    let kept = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
    heading.trim().to_lowercase().chars().filter(kept).map(|c| if c == ' ' { '-' } else { c }).collect()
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

/// The source code of all programs without their tests, with string literals that go over several lines joined.
fn source_code() -> String {
    let mut code = String::new();
    let mut folders = ["wire", "site-agent", "dc-hub", "ops"].map(|folder| root().join(folder)).to_vec();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.file_stem().is_some_and(|name| name == "tests") {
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

/// Compares a reference page with the expected text, or regenerates it.
fn check_reference(name: &str, expected: &str) {
    let page = root().join("docs/reference").join(name);
    if std::env::var_os("HOLDFAST_BLESS").is_some() {
        std::fs::write(&page, expected).unwrap();
    }
    let text = std::fs::read_to_string(&page).unwrap_or_default();
    assert!(text == expected, "docs/reference/{name} is out of date: HOLDFAST_BLESS=1 writes it anew");
}

#[test]
fn the_reference_has_the_configurations_that_init_writes() {
    let folder = tempfile::tempdir().unwrap();
    let mut plan = InstallationPlan::new(folder.path().join("new"));
    plan.hub = Some(HubPlan::new("hub-1"));
    plan.sites = vec![SitePlan::new(wire::SiteId::new("shop-1").unwrap())];
    let made = init(&plan).unwrap();
    check_reference("hub.toml", &std::fs::read_to_string(made.hub.unwrap()).unwrap());
    check_reference("site.toml", &std::fs::read_to_string(&made.sites[0].1).unwrap());
}

#[test]
fn the_reference_describes_the_whole_api() {
    let api = dc_hub::api::routes::openapi_document();
    check_reference("openapi.json", &(serde_json::to_string_pretty(&api).unwrap() + "\n"));
    let operations =
        api["paths"].as_object().unwrap().values().flat_map(|item| item.as_object().unwrap().values());
    let mut names = std::collections::BTreeSet::new();
    for operation in operations {
        let name = operation["operationId"].as_str().unwrap();
        assert!(names.insert(name), "two operations are called {name}");
        assert!(
            operation["summary"].is_string() && operation["tags"].is_array(),
            "{name} has no description"
        );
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

#[test]
fn the_reference_has_every_limit() {
    let mut page = "# Limits of a hub

A hub that reaches one of these limits has the problem `limit_reached` in its status; after a short overload it stays for five minutes. `holdfast plan` shows how
much is used of those that can be counted. [Sizing](../guide/sizing.md) says what a machine can carry, and [input.md](../guide/input.md#limits)
has the limits of files and names.

| name | what | at most | beyond that | what to do |
|---|---|---|---|---|
"
    .to_owned();
    for wire::limits::Limit { name, what, max, setting, beyond, advice } in wire::limits::ALL {
        let setting = setting.map(|setting| format!(", or {setting}")).unwrap_or_default();
        page += &format!("| `{name}` | {what} | {max}{setting} | {beyond} | {advice} |\n");
    }
    check_reference("limits.md", &page);
}

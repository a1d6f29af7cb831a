//! Commands, flags, configuration keys and described operations of the last release are still there.

use std::collections::{BTreeMap, BTreeSet};
use std::process::{Command, Output};

use serde_json::Value;
use testbed::rig::programs;

use super::installation::{items, text};
use super::{blocks, freeze, frozen};

fn run(words: &[&str]) -> Output {
    let program = programs::sibling_binary(words[0]).expect("the program is built");
    Command::new(program).args(&words[1..]).output().expect("the program starts")
}

#[test]
fn every_command_and_flag_is_accepted() {
    for line in frozen("commands.txt").lines() {
        let (command, flags) = line.split_once(" |").unwrap();
        // A flag can be given once, so each of its values needs a run. `--help` has them parsed, and nothing done.
        let mut values: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        let (long, short): (Vec<&str>, Vec<&str>) =
            flags.split_whitespace().partition(|flag| flag.starts_with("--"));
        long.into_iter()
            .for_each(|flag| values.entry(flag.split('=').next().unwrap()).or_default().push(flag));
        let rounds = values.values().map(Vec::len).max().unwrap_or(1);
        let round = |round: usize| values.values().filter_map(|values| values.get(round).copied()).collect();
        for flags in (0..rounds).map(round).chain(short.into_iter().map(|flag| vec![flag])) {
            let words: Vec<&str> = command.split(' ').chain::<Vec<&str>>(flags).chain(["--help"]).collect();
            let output = run(&words);
            assert!(
                output.status.success(),
                "{}: {}",
                words.join(" "),
                String::from_utf8_lossy(&output.stderr)
            );
        }
    }
}

#[test]
fn every_configuration_key_is_known() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("one-key.toml");
    // A known key refuses a section as its value; an unknown one doesn't get that far.
    let is_known = |program: &str, key: &str| {
        let inline =
            key.rsplit('.').fold("{ a = 1 }".to_owned(), |value, name| match name.strip_suffix("[]") {
                Some(name) => format!("{{ {name} = [{value}] }}"),
                None => format!("{{ {name} = {value} }}"),
            });
        std::fs::write(&file, &inline[1..inline.len() - 1]).unwrap();
        let output = run(&[program, "check", "--config", file.to_str().unwrap()]);
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        printed.contains(&format!("{}: is a section, but must be", key.replace("[]", "[0]")))
    };
    assert!(!is_known("site-agent", "camera[].stream[].never_offered"));
    for line in frozen("keys.txt").lines() {
        let (program, key) = line.split_once(' ').unwrap();
        assert!(is_known(program, key), "{line}");
    }
}

/// Adds the keys and words of a schema, as in `description.txt`.
fn add_names(api: &Value, schema: &Value, path: &str, within: &[&str], names: &mut BTreeSet<String>) {
    if let Some(name) = schema["$ref"].as_str().and_then(|reference| reference.rsplit('/').next()) {
        if !within.contains(&name) {
            add_names(api, &api["components"]["schemas"][name], path, &[within, &[name]].concat(), names);
        }
        return;
    }
    names.extend(items(&schema["enum"]).iter().map(|word| format!("{path}={}", text(word))));
    for inner in ["oneOf", "allOf", "anyOf"].iter().flat_map(|key| items(&schema[key])) {
        add_names(api, inner, path, within, names);
    }
    for (key, inner) in members(&schema["properties"]) {
        names.insert(format!("{path}.{key}"));
        add_names(api, inner, &format!("{path}.{key}"), within, names);
    }
    for (suffix, key) in [("[]", "items"), (".*", "additionalProperties")] {
        if schema[key].is_object() {
            add_names(api, &schema[key], &format!("{path}{suffix}"), within, names);
        }
    }
}

/// The parameters, keys and words of an operation's request and of its successful answers.
fn names_of(api: &Value, operation: &Value) -> BTreeSet<String> {
    let parameters = items(&operation["parameters"]).iter();
    let mut names = parameters.map(|parameter| format!("?{}", text(&parameter["name"]))).collect();
    let answers = members(&operation["responses"]).filter(|(status, _)| status.starts_with(['1', '2']));
    for (side, body) in
        answers.map(|(_, body)| ("answer", body)).chain([("request", &operation["requestBody"])])
    {
        for (_, content) in members(&body["content"]) {
            add_names(api, &content["schema"], side, &[], &mut names);
        }
    }
    names
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

#[test]
fn the_description_of_the_api_has_only_gained() {
    // A test of the hub compares this file with the routes.
    let description = std::fs::read(checks::root().join("docs/reference/openapi.json")).unwrap();
    let api: Value = serde_json::from_slice(&description).unwrap();
    let mut operations = BTreeMap::new();
    for (path, methods) in members(&api["paths"]) {
        for (method, operation) in members(methods) {
            operations.insert(format!("{} {path}", method.to_uppercase()), names_of(&api, operation));
        }
    }
    let present =
        operations.iter().flat_map(|(head, names)| [format!("> {head}")].into_iter().chain(names.clone()));
    freeze("description.txt", &Vec::from_iter(present)).unwrap();

    let mut gone = Vec::new();
    for (head, before) in blocks(&frozen("description.txt")) {
        let Some(names) = operations.get(head) else { panic!("{head} is gone") };
        gone.extend(
            before.into_iter().filter(|name| !names.contains(*name)).map(|name| format!("{head}: {name}")),
        );
    }
    assert!(gone.is_empty(), "{gone:#?}");
}

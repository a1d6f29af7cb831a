//! Routes, commands and metrics answer with the statuses, names and types that the last release gave.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use serde_json::Value;

use super::installation::{HUB, Installation, SHOP, items, text};
use super::{blocks, freeze, frozen};

/// Whether there is a value of this type at the path: `.key`, `.*` for any key, `[]` for any element. Nothing can be said
/// of what is null or empty at present.
fn has(value: &Value, path: &str, kind: &str) -> bool {
    let any =
        |inner: Vec<&Value>, rest: &str| inner.is_empty() || inner.iter().any(|one| has(one, rest, kind));
    match (value, path.strip_prefix("[]"), path.strip_prefix('.')) {
        (Value::Null, ..) => true,
        (Value::Array(list), Some(rest), _) => any(list.iter().collect(), rest),
        (Value::Object(object), _, Some(path)) => {
            match path.split_at(path.find(['.', '[']).unwrap_or(path.len())) {
                ("*", rest) => any(object.values().collect(), rest),
                (key, rest) => object.get(key).is_some_and(|inner| has(inner, rest, kind)),
            }
        }
        _ if !path.is_empty() => false,
        (Value::Bool(_), ..) => kind == "bool",
        (Value::Number(_), ..) => kind == "number",
        (Value::String(_), ..) => kind == "string",
        (Value::Array(_) | Value::Object(_), ..) => false,
    }
}

/// The paths and types of the strings, numbers and booleans in a value, as [`has`] takes them.
fn leaves(value: &Value, path: &str) -> BTreeSet<String> {
    match value {
        Value::Null => BTreeSet::new(),
        Value::Bool(_) => [format!("{path} bool")].into(),
        Value::Number(_) => [format!("{path} number")].into(),
        Value::String(_) => [format!("{path} string")].into(),
        Value::Array(list) => list.iter().flat_map(|one| leaves(one, &format!("{path}[]"))).collect(),
        Value::Object(object) => {
            // Other keys are data, such as the ids of sites and nodes.
            let is_name = |key: &str| {
                key.starts_with(char::is_alphabetic)
                    && key.len() < 32
                    && key.chars().all(|letter| letter.is_alphanumeric() || letter == '_')
            };
            let below = |(key, inner): (&String, &Value)| {
                leaves(inner, &format!("{path}.{}", if is_name(key) { key } else { "*" }))
            };
            object.iter().flat_map(below).collect()
        }
    }
}

/// What stands for `{name}` in a request.
fn placeholders(expected: &Value) -> anyhow::Result<Vec<(&'static str, String)>> {
    let segment = &expected["segments"][SHOP][SHOP][0];
    let from_us = segment["from_us"].as_i64().context("a segment")? / 1_000_000 * 1_000_000 + 2_000_000;
    let to_us = from_us + 12_000_000;
    let time = |us: i64| jiff::Timestamp::from_microsecond(us).map(|at| at.to_string());
    Ok(vec![
        ("{from_us}", from_us.to_string()),
        ("{to_us}", to_us.to_string()),
        ("{from}", time(from_us)?),
        ("{to}", time(to_us)?),
        ("{began_us}", expected["from_us"].to_string()),
        ("{before_us}", (from_us - 1_000_000_000).to_string()),
        ("{until_us}", (to_us + 1_000_000_000_000).to_string()),
        ("{origin}", text(&segment["origin"]).to_owned()),
        ("{segment}", segment["segment"].to_string()),
        ("{drill}", text(&expected["drill"]["id"]).to_owned()),
        ("{case}", text(&expected["case"]["job"]["id"]).to_owned()),
        ("{shared}", text(&expected["case"]["link"]).to_owned()),
        ("{hold}", expected["site_holds"][SHOP][0]["id"].to_string()),
        ("{fetch}", items(&expected["fetches"]).first().context("a fetch")?["id"].to_string()),
    ])
}

pub(super) fn are_as_promised(installation: &Installation) -> anyhow::Result<()> {
    let placeholders = placeholders(&installation.expected)?;
    let mut wrong = missing_metrics(installation)?;
    let mut present = Vec::new();
    for (head, facts) in blocks(&frozen("answers.txt")) {
        let [daemon, statuses, request] = head.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{head}")
        };
        let request = placeholders
            .iter()
            .fold(request.to_owned(), |request, (name, value)| request.replace(name, value));
        let answer = installation.ask(daemon, &request)?;
        if !statuses.split('|').any(|status| status == answer.status.to_string()) {
            wrong.push(format!(
                "{head}: status {}: {:.300}",
                answer.status,
                String::from_utf8_lossy(&answer.body)
            ));
            continue;
        }
        let json = answer.json();
        present.push(format!("> {head}"));
        present.extend(
            (!answer.content_type.is_empty()).then(|| format!("content-type {}", answer.content_type)),
        );
        present.extend(leaves(&json, "$"));
        for fact in facts {
            let holds = match fact.split_once(' ').context("a path and a type")? {
                ("content-type", kind) => answer.content_type == kind,
                (path, kind) => !json.is_null() && has(&json, &path[1..], kind),
            };
            wrong.extend((!holds).then(|| format!("{head}: {fact}")));
        }
    }
    freeze("answers.txt", &present)?;
    ensure!(wrong.is_empty(), "the last release answered otherwise:\n{}", wrong.join("\n"));
    Ok(())
}

/// The reference stands for metrics that this installation doesn't bring about; another test compares it with the code.
fn missing_metrics(installation: &Installation) -> anyhow::Result<Vec<String>> {
    let mut known = include_str!("../../../../docs/reference/metrics.md").to_owned();
    for daemon in [HUB, SHOP] {
        known += &String::from_utf8(installation.ask(daemon, "GET /metrics")?.body)?;
    }
    let known: Vec<&str> = known.split([' ', '`', '\n', '{']).collect();
    let names = frozen("metrics.txt");
    Ok(names.lines().filter(|name| !known.contains(name)).map(|name| format!("metric {name}")).collect())
}

#[test]
fn a_key_that_is_gone_or_has_another_type_is_noticed() {
    let answer =
        serde_json::json!({ "sites": [{ "id": "a", "voters": { "1": true } }], "next": null, "none": [] });
    for (path, kind) in
        [(".sites[].id", "string"), (".sites[].voters.*", "bool"), (".next", "string"), (".none[].x", "bool")]
    {
        assert!(has(&answer, path, kind), "{path}");
    }
    for (path, kind) in
        [(".sites[].id", "number"), (".sites[].name", "string"), (".sites.a", "string"), (".sites", "string")]
    {
        assert!(!has(&answer, path, kind), "{path}");
    }
    assert_eq!(Vec::from_iter(leaves(&answer, "")), [".sites[].id string", ".sites[].voters.* bool"]);
}

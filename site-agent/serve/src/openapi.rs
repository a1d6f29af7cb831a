//! Completes the OpenAPI description with what is the same for all operations.

use std::collections::{BTreeMap, BTreeSet};

use api::error::{ErrorBody, OutOfSight};
use serde_json::{Value, json};
use utoipa::openapi::OpenApi;

use crate::guard::rights::RouteRights;

/// The address of the description, below `/api/v1`.
pub(crate) const DESCRIPTION_PATH: &str = "/openapi.json";
/// Of any text in the body of a request, unless its schema says otherwise.
pub(crate) const TEXT_CHARACTERS_MAX: u64 = 1024;
const PROBLEM: &str = "Problem";
/// Ids of sites and cameras.
const SLUG: &str = "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$";

/// The description of an API. For operations in `open`, nobody has to sign in.
pub fn openapi_document(signed_in: &OpenApi, open: &OpenApi) -> Value {
    let mut api = json!(signed_in);
    api["info"] = json!({
        "title": "Holdfast",
        "version": wire::version::VERSION,
        "description": "Surveillance footage of many sites: what is recorded, what is missing and why, and who may see it.",
        "license": { "name": "Apache-2.0 OR MIT", "identifier": "Apache-2.0 OR MIT" },
    });
    api["servers"] = json!([{ "url": "/api/v1" }]);
    api["security"] = json!([{ "token": [] }, { "session": [] }]);
    let mut open = json!(open);
    for (.., operation) in operations(&mut open) {
        operation["security"] = json!([]);
    }
    merge(&mut api, open);
    for (_, path, operation) in operations(&mut api) {
        operation["operationId"] = camel_case(operation["operationId"].as_str().unwrap_or_default()).into();
        complete(path, operation);
    }
    limit_texts_of_requests(&mut api);
    let schemas = &mut api["components"]["schemas"];
    schemas[PROBLEM] = json!(<ErrorBody as utoipa::PartialSchema>::schema());
    schemas["OutOfSight"] = json!(<OutOfSight as utoipa::PartialSchema>::schema());
    api["components"]["securitySchemes"] = json!({
        "token": { "type": "http", "scheme": "bearer", "description": "An API token, or the session of a command line." },
        "session": { "type": "apiKey", "in": "cookie", "name": crate::SESSION_COOKIE },
    });
    api
}

pub(crate) fn declared_rights(signed_in: &OpenApi) -> RouteRights {
    let mut rights = RouteRights::default();
    for (method, path, operation) in operations(&mut json!(signed_in)) {
        rights.add_declared(method, &format!("/api/v1{path}"), operation);
    }
    rights
}

/// The name of each operation, by method and route.
pub(crate) fn operation_names(api: &mut Value) -> BTreeMap<String, String> {
    let name = |(method, path, operation): (&str, &str, &mut Value)| {
        let name = operation["operationId"].as_str()?.to_owned();
        Some((format!("{} /api/v1{path}", method.to_ascii_uppercase()), name))
    };
    operations(api).filter_map(name).collect()
}

pub(crate) fn operations(api: &mut Value) -> impl Iterator<Item = (&str, &str, &mut Value)> {
    let paths = api["paths"].as_object_mut().into_iter().flatten();
    paths.flat_map(|(path, item)| {
        let operations = item.as_object_mut().into_iter().flatten();
        operations.map(|(method, operation)| (method.as_str(), path.as_str(), operation))
    })
}

/// The schema of an operation's request, if that is JSON.
pub(crate) fn json_body(operation: &mut Value) -> Option<&mut Value> {
    operation.pointer_mut("/requestBody/content/application~1json/schema")
}

/// So a new text has a limit although nobody has thought of it.
fn limit_texts_of_requests(api: &mut Value) {
    let (mut named, mut done) = (Vec::new(), BTreeSet::new());
    for schema in operations(api).filter_map(|(.., operation)| json_body(operation)) {
        limit_texts(schema, &mut named);
    }
    while let Some(path) = named.pop() {
        if let Some(schema) = api.pointer_mut(&path).filter(|_| done.insert(path)) {
            limit_texts(schema, &mut named);
        }
    }
}

/// Adds the paths of the schemas that it refers to to `named`.
fn limit_texts(schema: &mut Value, named: &mut Vec<String>) {
    let Value::Object(schema) = schema else { return };
    let is_text =
        |kind: &Value| kind == "string" || kind.as_array().is_some_and(|all| all.contains(&json!("string")));
    if schema.get("type").is_some_and(is_text) && !schema.contains_key("enum") {
        schema.entry("maxLength").or_insert(TEXT_CHARACTERS_MAX.into());
    }
    for (key, inner) in schema {
        match (key.as_str(), inner) {
            ("$ref", Value::String(path)) => named.push(path.trim_start_matches('#').to_owned()),
            ("properties", Value::Object(members)) => {
                members.values_mut().for_each(|one| limit_texts(one, named))
            }
            ("allOf" | "anyOf" | "oneOf", Value::Array(parts)) => {
                parts.iter_mut().for_each(|one| limit_texts(one, named))
            }
            ("items" | "additionalProperties", inner) => limit_texts(inner, named),
            _ => {}
        }
    }
}

/// Handlers are called as usual in Rust, operations as usual in OpenAPI.
fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| {
        let (initial, rest) = word.split_at(word.len().min(1));
        name + &initial.to_ascii_uppercase() + rest
    })
}

fn merge(api: &mut Value, other: Value) {
    let Value::Object(other) = other else { return };
    for (section, part) in [
        ("/paths", other.get("paths")),
        ("/components/schemas", other.get("components").and_then(|components| components.get("schemas"))),
    ] {
        let Some(Value::Object(part)) = part else { continue };
        if let Some(Value::Object(into)) = api.pointer_mut(section) {
            into.extend(part.clone());
        }
    }
}

/// Adds the parameters of the path, and the form of errors.
fn complete(path: &str, operation: &mut Value) {
    let names = path.split('/').filter_map(|part| Some(part.split_once('{')?.1.split_once('}')?.0));
    let mut parameters: Vec<Value> = names
        .map(|name| {
            json!({
                "name": name, "in": "path", "required": true, "schema": path_schema(name),
                "description": path_parameter(name),
            })
        })
        .collect();
    if let Some(Value::Array(others)) = operation.get("parameters") {
        parameters.extend(others.iter().filter(|other| other["in"] != "path").cloned());
    }
    operation["parameters"] = parameters.into();
    operation["responses"]["default"] = json!({
        "description": "The request failed.",
        "content": { "application/problem+json": { "schema": { "$ref": format!("#/components/schemas/{PROBLEM}") } } },
    });
}

fn path_schema(name: &str) -> Value {
    match name {
        "site" | "camera" => json!({ "type": "string", "pattern": SLUG }),
        "number" | "hold" | "link" => json!({ "type": "integer", "minimum": 0 }),
        _ => json!({ "type": "string" }),
    }
}

fn path_parameter(name: &str) -> &'static str {
    match name {
        "site" => "The id of a site, for example `shop-1`.",
        "camera" => "The id of a camera at its site, for example `till-1`.",
        "origin" => "The run of a recorder, as in the coverage.",
        "number" | "file" => "The number of a segment, as in the coverage.",
        "user" => "The name of an account.",
        "hold" => "The number of a hold.",
        "link" => "The number of a link in its case.",
        "picture" => "The id of a site, followed by `.svg`.",
        "secret" => "The last part of the link.",
        _ => "As in the list.",
    }
}

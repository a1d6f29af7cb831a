//! Refuses a request with a text that is too long, before its handler can store or log it.
//!
//! No text may be longer than [`TEXT_CHARACTERS_MAX`], unless its schema has a higher `maxLength`. A lower one is for the handler
//! to check, since that may first remove spaces. What is stored already is never checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use serde_json::Value;
use wire::text::excerpt;

use crate::guard::audit_trail::is_posted_event;
use crate::http::error::{ApiError, ErrorKind};
use crate::openapi::{TEXT_CHARACTERS_MAX, json_body, operations};

/// For operations that anybody may call. The body of any other was limited when it was checked for a dry run.
pub(crate) const OPEN_BODY_BYTES_MAX: usize = 2 << 20;
/// A larger body, such as a fleet, would hold up a thread of the runtime.
const INLINE_BYTES_MAX: usize = 64 << 10;

pub(crate) struct TextLimits {
    /// The schemas of requests, by method and route.
    bodies: BTreeMap<String, Value>,
    /// What they refer to, by name.
    schemas: Value,
}

impl TextLimits {
    pub(crate) fn of(api: &mut Value) -> Self {
        let schemas = api["components"]["schemas"].clone();
        let body = |(method, path, operation): (&str, &str, &mut Value)| {
            Some((format!("{} /api/v1{path}", method.to_ascii_uppercase()), json_body(operation)?.clone()))
        };
        Self { bodies: operations(api).filter_map(body).collect(), schemas }
    }

    /// `schemas` are those that `value` may follow: none for a member that the API doesn't know.
    fn check(&self, value: &Value, schemas: &[&Value], place: &str) -> Result<(), ApiError> {
        let mut all = Vec::new();
        schemas.iter().for_each(|schema| self.expand(schema, &mut all));
        match value {
            Value::String(text) => {
                let stated = all.iter().filter_map(|schema| schema["maxLength"].as_u64());
                check_length(text, stated.fold(TEXT_CHARACTERS_MAX, u64::max), place)
            }
            Value::Array(items) => {
                let schemas = Vec::from_iter(all.iter().filter_map(|schema| schema.get("items")));
                let mut items = items.iter().enumerate();
                items.try_for_each(|(index, item)| self.check(item, &schemas, &format!("{place}[{index}]")))
            }
            Value::Object(members) => members.iter().try_for_each(|(name, member)| {
                let place = format!("{place}{}{}", if place.is_empty() { "" } else { "." }, excerpt(name));
                check_length(name, TEXT_CHARACTERS_MAX, &place)?;
                let schemas = all.iter().filter_map(|schema| {
                    schema["properties"].get(name).or_else(|| schema.get("additionalProperties"))
                });
                self.check(member, &Vec::from_iter(schemas), &place)
            }),
            Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
        }
    }

    /// Adds a schema with all that it refers to or is made of.
    fn expand<'a>(&'a self, schema: &'a Value, all: &mut Vec<&'a Value>) {
        all.push(schema);
        let named = schema["$ref"].as_str().and_then(|path| self.schemas.get(path.rsplit('/').next()?));
        let parts = ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|key| schema[key].as_array());
        named.into_iter().chain(parts.flatten()).for_each(|part| self.expand(part, all));
    }
}

fn check_length(text: &str, max: u64, place: &str) -> Result<(), ApiError> {
    match text.chars().count() {
        length if length as u64 <= max => Ok(()),
        length => {
            let place = if place.is_empty() { "the body" } else { place };
            Err(ApiError::invalid(
                place,
                format!("it has {length} characters; no text here may have more than {max}"),
            ))
        }
    }
}

pub(crate) async fn guard(
    State((limits, body_bytes_max)): State<(Arc<TextLimits>, usize)>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    // An event may come in UTF-16. Its reader has lower limits for all that it keeps.
    let route = request.extensions().get::<MatchedPath>().filter(|_| !is_posted_event(&request));
    let schema =
        route.and_then(|route| limits.bodies.get(&format!("{} {}", request.method(), route.as_str())));
    let Some(schema) = schema else { return Ok(next.run(request).await) };
    let (parts, body) = request.into_parts();
    let body = to_bytes(body, body_bytes_max).await.map_err(|_| {
        let detail = format!("the body is incomplete, or larger than {} MiB", body_bytes_max >> 20);
        ApiError::new(ErrorKind::TooLarge, detail)
    })?;
    let (schema, sent) = (schema.clone(), body.clone());
    let check = move || {
        let value = serde_json::from_slice(&sent)
            .map_err(|error| ApiError::invalid("the body must be JSON", error))?;
        limits.check(&value, &[&schema], "")
    };
    match body.len() {
        0 => {}
        1..=INLINE_BYTES_MAX => check()?,
        _ => tokio::task::spawn_blocking(check).await.map_err(ApiError::internal)??,
    }
    Ok(next.run(Request::from_parts(parts, Body::from(body))).await)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_text_is_limited_wherever_it_stands_and_only_its_schema_allows_more() {
        let schemas = json!({ "Key": { "properties": { "pem": { "type": "string", "maxLength": 2000 } } } });
        let limits = TextLimits { bodies: BTreeMap::new(), schemas };
        let schema = json!({ "properties": { "keys": { "items": { "oneOf": [{ "$ref": "#/components/schemas/Key" }] } } } });
        let refusal = |body: Value| limits.check(&body, &[&schema], "").err().map(|error| error.to_string());
        let text = |length: usize| "門".repeat(length);
        assert_eq!(refusal(json!({ "keys": [{ "pem": text(2000), "name": text(1024) }] })), None);
        assert_eq!(
            refusal(json!({ "keys": [{}, { "pem": text(2001) }] })).unwrap(),
            "keys[1].pem: it has 2001 characters; no text here may have more than 2000"
        );
        for body in [json!({ "pem": text(1025) }), json!({ text(1025): 1 }), json!([text(1025)])] {
            assert!(refusal(body).is_some_and(|why| why.len() < 300));
        }
    }
}

//! Answers `Range` requests (RFC 9110, 14), which Apple's players rely on.

use std::ops::Range;

use axum::body::Body;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;

/// The requested part of a body. As the RFC allows, anything but a single satisfiable range gets the whole body.
pub(crate) fn respond(request: &HeaderMap, body: Bytes, send: impl FnOnce(Bytes) -> Body) -> Response {
    respond_with(request, body.len(), |range| send(body.slice(range)))
}

/// The same for a body of this length that isn't in memory.
pub(crate) fn respond_with(
    request: &HeaderMap,
    length: usize,
    send: impl FnOnce(Range<usize>) -> Body,
) -> Response {
    let sized = |part: Range<usize>| ([(header::CONTENT_LENGTH, part.len().to_string())], send(part));
    let accepted = [(header::ACCEPT_RANGES, "bytes")];
    let range = request.get(header::RANGE).and_then(|value| parse(value.to_str().ok()?, length));
    let Some(range) = range else { return (accepted, sized(0..length)).into_response() };
    let sent = [(header::CONTENT_RANGE, format!("bytes {}-{}/{length}", range.start, range.end - 1))];
    (StatusCode::PARTIAL_CONTENT, accepted, sent, sized(range)).into_response()
}

fn parse(value: &str, length: usize) -> Option<Range<usize>> {
    let range = match value.strip_prefix("bytes=")?.split_once('-')? {
        ("", suffix) => length.saturating_sub(suffix.parse().ok()?)..length,
        (first, "") => first.parse().ok()?..length,
        (first, last) => first.parse().ok()?..last.parse::<usize>().ok()?.saturating_add(1).min(length),
    };
    (!range.is_empty()).then_some(range)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_stay_within_the_body() {
        for (value, range) in [("0-1", 0..2), ("4-", 4..10), ("-3", 7..10), ("-30", 0..10), ("5-99", 5..10)] {
            assert_eq!(parse(&format!("bytes={value}"), 10), Some(range));
        }
        for value in ["10-", "5-2", "-0", "-", "0-1,4-5", "0-99999999999999999999999"] {
            assert_eq!(parse(&format!("bytes={value}"), 10), None, "{value}");
        }
    }
}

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
    let range = request.get(header::RANGE).and_then(|value| parse(value.to_str().ok()?, length));
    answer(range.clone(), length, send(range.unwrap_or(0..length)))
}

/// The part that a player asks for. An open end reaches only to the next multiple of `step`: a player that has enough stops
/// reading, and would keep its download going.
pub(crate) fn for_player(request: &HeaderMap, length: usize, step: usize) -> Option<Range<usize>> {
    let value = request.get(header::RANGE)?.to_str().ok()?;
    let Range { start, end } = parse(value, length)?;
    Some(start..if value.ends_with('-') { end.min((start + 1).next_multiple_of(step)) } else { end })
}

/// `body` has that part of `length` bytes, or else all.
pub(crate) fn answer(part: Option<Range<usize>>, length: usize, body: Body) -> Response {
    let sent = part.as_ref().map_or(length, |part| part.len());
    let headers = [(header::ACCEPT_RANGES, "bytes".to_owned()), (header::CONTENT_LENGTH, sent.to_string())];
    let Some(part) = part else { return (headers, body).into_response() };
    let range = [(header::CONTENT_RANGE, format!("bytes {}-{}/{length}", part.start, part.end - 1))];
    (StatusCode::PARTIAL_CONTENT, headers, range, body).into_response()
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

    #[test]
    fn only_an_open_end_is_shortened_for_a_player() {
        for (value, range) in [("0-", 0..4), ("3-", 3..4), ("4-", 4..8), ("9-", 9..10), ("0-9", 0..10)] {
            let request = HeaderMap::from_iter([(header::RANGE, format!("bytes={value}").parse().unwrap())]);
            assert_eq!(for_player(&request, 10, 4), Some(range));
        }
    }
}

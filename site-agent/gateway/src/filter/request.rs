//! The syntax that RTSP and HTTP requests share, without the leniency that lets two parsers disagree.

use super::values::{is_number, is_word};
use crate::refusal::Refusal;

const HEAD_BYTES_MAX: usize = 4096;
const BODY_BYTES_MAX: usize = 2048;
const HEADERS_MAX: usize = 16;

/// Everything but the body is printable ASCII.
pub struct Request<'a> {
    pub(super) method: &'a str,
    pub(super) target: &'a str,
    pub(super) version: &'a str,
    headers: Vec<(&'a str, &'a str)>,
    pub(super) body: &'a [u8],
}

impl<'a> Request<'a> {
    /// The first request in `input`, and its length. `None` if it is incomplete.
    pub fn parse(input: &'a [u8]) -> Result<Option<(Self, usize)>, Refusal> {
        let malformed = || Refusal::forbidden_request("the request is malformed or too long");
        if input.first().is_some_and(|first| !first.is_ascii_uppercase()) {
            return Err(Refusal::forbidden_request("only requests may be sent to a camera"));
        }
        let Some(end) = input.windows(4).take(HEAD_BYTES_MAX).position(|bytes| bytes == b"\r\n\r\n") else {
            return if input.len() < HEAD_BYTES_MAX { Ok(None) } else { Err(malformed()) };
        };
        let head = Self::parse_head(&input[..end]).ok_or_else(malformed)?;
        let length = end + 4 + head.body_length().ok_or_else(malformed)?;
        Ok(input.get(end + 4..length).map(|body| (Self { body, ..head }, length)))
    }

    fn parse_head(head: &'a [u8]) -> Option<Self> {
        let mut lines = str::from_utf8(head).ok()?.split("\r\n");
        if !lines.clone().flat_map(str::bytes).all(|byte| matches!(byte, b' '..=b'~')) {
            return None;
        }
        let (method, rest) = lines.next()?.split_once(' ')?;
        let (target, version) = rest.split_once(' ')?;
        let mut request = Self { method, target, version, headers: Vec::new(), body: &[] };
        for line in lines {
            let (name, value) = line.split_once(':')?;
            if !is_word(name, "-", 64)
                || request.header(name).is_some()
                || request.headers.len() == HEADERS_MAX
            {
                return None;
            }
            request.headers.push((name, value.trim()));
        }
        is_word(method, "_", 16).then_some(request)
    }

    fn body_length(&self) -> Option<usize> {
        let length = self.header("Content-Length").unwrap_or("0");
        let is_plain = is_number(length) && self.header("Transfer-Encoding").is_none();
        length.parse().ok().filter(|length| is_plain && *length <= BODY_BYTES_MAX)
    }

    pub(super) fn header(&self, name: &str) -> Option<&'a str> {
        self.headers.iter().find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| *value)
    }

    /// The header as a line for the camera.
    pub(super) fn required(&self, name: &str, is_allowed: impl Fn(&str) -> bool) -> Result<String, Refusal> {
        match self.header(name) {
            Some(value) if is_allowed(value) => Ok(format!("{name}: {value}\r\n")),
            _ => Err(Refusal::forbidden_request(format!("{} needs another {name} header", self.method))),
        }
    }

    /// Like [`Self::required`], but empty if the request doesn't have the header.
    pub(super) fn optional(&self, name: &str, is_allowed: impl Fn(&str) -> bool) -> Result<String, Refusal> {
        self.header(name).map_or(Ok(String::new()), |_| self.required(name, is_allowed))
    }
}

//! Reads a camera's RTSP responses as they pass. It is lenient, since it only learns from them.

/// Descriptions have a few kilobytes.
const BUFFER_BYTES_MAX: usize = 96 << 10;
const HEAD_BYTES_MAX: usize = 4096;

pub struct Response {
    head: String,
    pub(super) body: String,
}

impl Response {
    pub(super) fn is_success(&self) -> bool {
        self.head.split_whitespace().nth(1).is_some_and(|status| status.starts_with('2'))
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(':'));
        headers.find(|(found, _)| found.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }
}

#[derive(Default)]
pub struct ResponseReader {
    buffer: Vec<u8>,
}

impl ResponseReader {
    /// The responses that `bytes` complete.
    pub fn feed(&mut self, bytes: &[u8]) -> impl Iterator<Item = Response> {
        if self.buffer.len() > BUFFER_BYTES_MAX {
            self.buffer.clear();
        }
        self.buffer.extend_from_slice(bytes);
        std::iter::from_fn(|| self.take_response())
    }

    fn take_response(&mut self) -> Option<Response> {
        let mut rest = self.buffer.trim_ascii_start();
        // Some cameras send packets of an earlier session on a new connection.
        while let [b'$', _, high, low, packet @ ..] = rest
            && let Some(after) = packet.get(usize::from(u16::from_be_bytes([*high, *low]))..)
        {
            rest = after.trim_ascii_start();
        }
        self.buffer.drain(..self.buffer.len() - rest.len());
        if self.buffer.starts_with(b"$") {
            return None;
        }
        let is_head = |bytes: &[u8]| bytes.ends_with(b"\n\r\n") || bytes.ends_with(b"\n\n");
        let head_end =
            (0..=self.buffer.len().min(HEAD_BYTES_MAX)).find(|end| is_head(&self.buffer[..*end]))?;
        let head = String::from_utf8_lossy(&self.buffer[..head_end]).into_owned();
        let mut response = Response { head, body: String::new() };
        let length = response.header("Content-Length").and_then(|length| length.parse().ok()).unwrap_or(0);
        let end = head_end.checked_add(length)?;
        response.body = String::from_utf8_lossy(self.buffer.get(head_end..end)?).into_owned();
        self.buffer.drain(..end);
        Some(response)
    }
}

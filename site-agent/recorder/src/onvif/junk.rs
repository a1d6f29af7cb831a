//! Skips what a device sends before its answer. Some firmware echoes a piece of the request there.

use ureq::Error;
use ureq::unversioned::transport::{Buffers, ConnectionDetails, Connector, NextTimeout, Transport};

/// After so much junk, the HTTP client gets to see it, and fails.
const JUNK_BYTES_MAX: usize = 16 << 10;
/// How an answer begins; `0` stands for any digit. An echoed request line has no status after its version.
const STATUS_LINE: &[u8] = b"HTTP/1.0 000";
/// No HTTP will follow these, so waiting for it would only delay the error.
const OTHER_PROTOCOLS: [&[u8]; 2] = [b"RTSP/1.0 ", b"SSH-"];

/// Where the status line begins, or may begin once more bytes have come.
pub(super) fn answer_start(bytes: &[u8]) -> usize {
    let fits = |(found, wanted): (&u8, &u8)| found == wanted || *wanted == b'0' && found.is_ascii_digit();
    (0..bytes.len()).find(|at| bytes[*at..].iter().zip(STATUS_LINE).all(fits)).unwrap_or(bytes.len())
}

/// A body from its XML declaration on, if anything but markup comes before that.
pub(super) fn from_declaration(body: &[u8]) -> &[u8] {
    let declaration = body.windows(5).take(JUNK_BYTES_MAX).position(|window| window == b"<?xml");
    &body[declaration.filter(|_| !body.trim_ascii_start().starts_with(b"<")).unwrap_or(0)..]
}

/// The last link in a chain of connectors.
#[derive(Debug)]
pub(super) struct SkipJunk;

impl<In: Transport> Connector<In> for SkipJunk {
    type Out = Skipping<In>;

    fn connect(&self, _: &ConnectionDetails, chained: Option<In>) -> Result<Option<Self::Out>, Error> {
        Ok(chained.map(|inner| Skipping { inner, skipped: None }))
    }
}

#[derive(Debug)]
pub(super) struct Skipping<T> {
    inner: T,
    /// The bytes that were skipped since the last request; `None` once its answer has begun.
    skipped: Option<usize>,
}

impl<T: Transport> Transport for Skipping<T> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.inner.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.skipped = Some(0);
        self.inner.transmit_output(amount, timeout)
    }

    /// Reads only once, so that the client's deadline also ends junk that trickles.
    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        let has_read = self.inner.await_input(timeout)?;
        let Some(skipped) = self.skipped.take() else { return Ok(has_read) };
        let buffers = self.inner.buffers();
        let junk = answer_start(buffers.input());
        let is_foreign =
            skipped == 0 && OTHER_PROTOCOLS.iter().any(|start| buffers.input().starts_with(start));
        if !is_foreign && skipped + junk <= JUNK_BYTES_MAX {
            buffers.input_consume(junk);
            self.skipped = (buffers.input().len() < STATUS_LINE.len()).then_some(skipped + junk);
        }
        Ok(has_read)
    }

    fn is_open(&mut self) -> bool {
        self.inner.is_open()
    }

    fn is_tls(&self) -> bool {
        self.inner.is_tls()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_line_is_found_however_the_bytes_are_split() {
        let junk = b"POST /onvif\0HTTP/1.1\0\0Host\0 cam\r\nPOST / HTTP/1.1\r\nHTTP/1.1 x HHTTP";
        let answer = b"HTTP/1.1 200 OK\r\n\r\nHTTP/1.1 500 in the body";
        let all = [&junk[..], answer].concat();
        for cut in 0..=all.len() {
            let skipped = answer_start(&all[..cut]);
            assert_eq!(skipped + answer_start(&all[skipped..]), junk.len(), "cut at {cut}");
        }
    }

    #[test]
    fn only_junk_is_cut_from_a_body() {
        assert_eq!(from_declaration(b"POST\0<!-- <?xml?><a/>"), b"<?xml?><a/>");
        for whole in [&b" <a><![CDATA[<?xml?>]]></a>"[..], b"text", b""] {
            assert_eq!(from_declaration(whole), whole);
        }
    }
}

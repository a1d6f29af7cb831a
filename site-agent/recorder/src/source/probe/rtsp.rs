//! The RTSP request and response of a probe. Pure.
//!
//! The request is OPTIONS for the whole camera, without path (some contain passwords) and without login. Any RTSP
//! response shows that the camera is reachable, even an error.

use super::ProbeAnswer;
use crate::source::rtsp::{HEAD_BYTES_MAX, Head};

const BODY_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NotRtsp;

/// `server` is `scheme://host:port`.
pub(super) fn request(server: &str, cseq: u32) -> String {
    format!("OPTIONS {server}/ RTSP/1.0\r\nCSeq: {cseq}\r\nUser-Agent: holdfast\r\n\r\n")
}

/// Parses the response at the beginning of `bytes`. Returns its length as well; `None` if it is incomplete.
pub(super) fn parse_response(bytes: &[u8]) -> Result<Option<(ProbeAnswer, usize)>, NotRtsp> {
    let magic = b"RTSP/";
    if bytes.iter().zip(magic).any(|(found, expected)| found != expected) {
        return Err(NotRtsp);
    }
    let Some((head, head_length)) = Head::read(bytes) else {
        return if bytes.len() < HEAD_BYTES_MAX { Ok(None) } else { Err(NotRtsp) };
    };
    if head.body_length() > BODY_BYTES_MAX {
        return Err(NotRtsp);
    }
    let length = head_length + head.body_length();
    let answer = answer_of(head.status().ok_or(NotRtsp)?);
    Ok((bytes.len() >= length).then_some((answer, length)))
}

/// Cameras without a free session respond with 453 (not enough bandwidth) or 503 (service unavailable).
fn answer_of(status: u16) -> ProbeAnswer {
    if matches!(status, 453 | 503) { ProbeAnswer::Busy } else { ProbeAnswer::Free }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_rtsp_status_is_an_answer() {
        for (status, expected) in [
            (200, ProbeAnswer::Free),
            (401, ProbeAnswer::Free),
            (453, ProbeAnswer::Busy),
            (503, ProbeAnswer::Busy),
        ] {
            let text = format!("RTSP/1.0 {status} Whatever\r\nCSeq: 1\r\n\r\n");
            assert_eq!(parse_response(text.as_bytes()), Ok(Some((expected, text.len()))), "{status}");
        }
    }

    #[test]
    fn an_answer_ends_with_its_body() {
        let text = b"RTSP/1.0 404 Not Found\r\ncontent-LENGTH: 5\r\n\r\nhelloRTSP/1.0 ";
        let whole = text.len() - "RTSP/1.0 ".len();
        for cut in 0..whole {
            assert_eq!(parse_response(&text[..cut]), Ok(None), "{cut}");
        }
        assert_eq!(parse_response(text), Ok(Some((ProbeAnswer::Free, whole))));
    }

    #[test]
    fn a_camera_that_ends_its_lines_without_a_carriage_return_has_answered() {
        let text = b"RTSP/1.0  453 Not Enough Bandwidth\nCSeq: 1\n\n";
        assert_eq!(parse_response(text), Ok(Some((ProbeAnswer::Busy, text.len()))));
    }

    #[test]
    fn non_rtsp_responses_are_rejected() {
        assert_eq!(parse_response(b"HTTP/1.1 400 Bad Request\r\n\r\n"), Err(NotRtsp));
        assert_eq!(parse_response(b"SSH-2.0"), Err(NotRtsp));
        assert_eq!(parse_response(b"RTSP/1.0 no\r\n\r\n"), Err(NotRtsp));
        assert_eq!(parse_response(b"RTSP/1.0 200 OK\r\nContent-Length: 99999999\r\n\r\n"), Err(NotRtsp));
        let endless = [b"RTSP/1.0 200 OK\r\n".to_vec(), vec![b'x'; HEAD_BYTES_MAX]].concat();
        assert_eq!(parse_response(&endless), Err(NotRtsp));
    }

    #[test]
    fn the_request_contains_no_secrets() {
        assert_eq!(
            request("rtsp://10.0.0.5:554", 7),
            "OPTIONS rtsp://10.0.0.5:554/ RTSP/1.0\r\nCSeq: 7\r\nUser-Agent: holdfast\r\n\r\n"
        );
    }
}

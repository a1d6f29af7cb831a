//! Receiver reports within an RTSP connection (RFC 3550, 6.4.2), without which some cameras stop sending.

use crate::refusal::Refusal;

const REPORT_BYTES_MAX: usize = 128;
const BLOCK_BYTES: usize = 24;
const SSRC: [u8; 4] = [0x9d, 0x81, 0xe6, 0x93];
/// One item, CNAME, and the end of the list.
const NAME: &[u8; 20] = b"\x01\x10holdfast-gateway\0\0";

/// The report to send in place of the one that `input` begins with, and that one's length. `None` if it is incomplete.
///
/// Only the channel and the statistics about one sender are taken from the node. Statistics that contain a line break or a
/// word are left out, since a camera that doesn't know reports reads them as the beginning of a request.
pub fn check_report(input: &[u8]) -> Result<Option<(Vec<u8>, usize)>, Refusal> {
    let forbidden =
        || Refusal::forbidden_request("only requests and receiver reports may be sent to a camera");
    let Some(&[sign, channel, high, low]) = input.first_chunk::<4>() else { return Ok(None) };
    let length = usize::from(u16::from_be_bytes([high, low]));
    if sign != b'$' || length > REPORT_BYTES_MAX {
        return Err(forbidden());
    }
    let Some(packet) = input.get(4..4 + length) else { return Ok(None) };
    let block = match packet {
        [0x80, 201, 0, 1, _, _, _, _, ..] => None,
        [0x81, 201, 0, 7, _, _, _, _, rest @ ..] => Some(rest.get(..BLOCK_BYTES).ok_or_else(forbidden)?),
        _ => return Err(forbidden()),
    };
    let block = block.filter(|block| !could_be_text(block)).unwrap_or_default();
    let head: [u8; 4] = if block.is_empty() { [0x80, 201, 0, 1] } else { [0x81, 201, 0, 7] };
    let report = [&head[..], &SSRC, block, &[0x81, 202, 0, 6], &SSRC, NAME].concat();
    Ok(Some(([&[b'$', channel, 0, report.len() as u8][..], &report[..]].concat(), 4 + length)))
}

fn could_be_text(bytes: &[u8]) -> bool {
    bytes.iter().any(|byte| matches!(byte, b'\r' | b'\n'))
        || bytes.windows(4).any(|four| four.iter().all(u8::is_ascii_alphabetic))
}

//! The access units in packets of `mpeg4-generic` (RFC 3640), with any layout of their headers. Pure.

use super::Unit;
use super::aac::is_adts;
use crate::source::rtsp::bits::Bits;
use crate::source::rtsp::rtp::Packet;
use crate::source::rtsp::sdp::Media;

const INVALID: &str = "its headers don't fit its length";

/// The lengths of fields are in bits.
pub(super) struct Generic {
    size: usize,
    index: usize,
    index_delta: usize,
    presentation_delta: usize,
    decoding_delta: usize,
    /// Random access and stream state, which sound doesn't need.
    other: usize,
    auxiliary_size: usize,
    constant_bytes: Option<usize>,
    /// The timestamp and the first fragments of a unit.
    pub(super) begun: Option<(u32, Vec<u8>)>,
}

struct Header {
    bytes: Option<usize>,
    /// Counted from the packet's first unit. It skips some if units are interleaved.
    index: u32,
}

impl Generic {
    pub(super) fn of(media: &Media) -> Self {
        let mode = media.parameter("mode").unwrap_or_default().to_ascii_lowercase();
        let usual = match mode.as_str() {
            "aac-hbr" if media.parameter("sizelength").is_none() => [13, 3],
            "aac-lbr" if media.parameter("sizelength").is_none() => [6, 2],
            _ => [0, 0],
        };
        let length = |name: &str, usual: u8| usize::from(media.number(name).unwrap_or(usual));
        Self {
            size: length("sizelength", usual[0]),
            index: length("indexlength", usual[1]),
            index_delta: length("indexdeltalength", usual[1]),
            presentation_delta: length("ctsdeltalength", 0),
            decoding_delta: length("dtsdeltalength", 0),
            other: length("randomaccessindication", 0) + length("streamstateindication", 0),
            auxiliary_size: length("auxiliarydatasizelength", 0),
            constant_bytes: media.number("constantsize").filter(|bytes| *bytes > 0),
            begun: None,
        }
    }

    pub(super) fn push(&mut self, packet: &Packet) -> Result<Vec<Unit>, String> {
        let begun =
            self.begun.take().filter(|(timestamp, _)| *timestamp == packet.timestamp && packet.lost == 0);
        // Some cameras send ADTS frames without the headers that they have announced.
        if begun.is_none() && packet.mark && is_adts(&packet.payload) {
            return Ok(vec![Unit { index: 0, data: packet.payload.to_vec() }]);
        }
        let (headers, mut data) = self.split(&packet.payload).ok_or(INVALID)?;
        if let [Header { bytes, .. }] = headers[..]
            && bytes.is_none_or(|bytes| bytes > data.len())
        {
            let unit = [&begun.unwrap_or_default().1, data].concat();
            if bytes.map_or(packet.mark, |bytes| unit.len() == bytes) {
                return Ok(vec![Unit { index: 0, data: unit }]);
            }
            if packet.mark || bytes.is_some_and(|bytes| unit.len() > bytes) {
                return Err("a unit isn't as long as its header says".to_owned());
            }
            self.begun = Some((packet.timestamp, unit));
            return Ok(Vec::new());
        }
        let unit = |Header { bytes, index }| Some(Unit { index, data: data.split_off(..bytes?)?.to_vec() });
        Ok(headers.into_iter().map(unit).collect::<Option<_>>().ok_or(INVALID)?)
    }

    /// At least one header, and the data.
    fn split<'a>(&self, payload: &'a [u8]) -> Option<(Vec<Header>, &'a [u8])> {
        let (mut bits, mut headers) = (Bits::new(payload), Vec::<Header>::new());
        let fields = [
            self.size,
            self.index,
            self.index_delta,
            self.presentation_delta,
            self.decoding_delta,
            self.other,
        ];
        if fields.iter().any(|length| *length > 0) {
            let end = 16 + bits.number(16)? as usize;
            while bits.position() < end {
                let (before, header) = (bits.position(), self.header(&mut bits, headers.last())?);
                if bits.position() > end || bits.position() == before && !headers.is_empty() {
                    break;
                }
                headers.push(header);
            }
            bits = Bits::new(payload.get(end.div_ceil(8)..)?);
        }
        let auxiliary_bits = bits.number(self.auxiliary_size)?;
        bits.skip(auxiliary_bits as usize)?;
        let data = &payload[payload.len() - bits.left() / 8..];
        if headers.is_empty() {
            let count = self.constant_bytes.map_or(1, |bytes| (data.len() / bytes).max(1));
            headers.extend((0..count as u32).map(|index| Header { bytes: self.constant_bytes, index }));
        }
        Some((headers, data))
    }

    fn header(&self, bits: &mut Bits<'_>, before: Option<&Header>) -> Option<Header> {
        let size = bits.number(self.size)? as usize;
        let index = match before {
            None => bits.skip(self.index).map(|()| 0)?,
            Some(before) => before.index.checked_add(bits.number(self.index_delta)?)?.checked_add(1)?,
        };
        // All units of AAC last equally long, so the index says as much as these.
        for length in [self.presentation_delta, self.decoding_delta] {
            if length > 0 && bits.flag()? {
                bits.skip(length)?;
            }
        }
        bits.skip(self.other)?;
        Some(Header { bytes: if self.size > 0 { Some(size) } else { self.constant_bytes }, index })
    }
}

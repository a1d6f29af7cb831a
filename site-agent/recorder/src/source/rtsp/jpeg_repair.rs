//! Gives each JPEG both its quantization tables, which cameras may send once, or one for both (RFC 2435). Pure.

use bytes::Bytes;

const TABLE_BYTES: usize = 64;

#[derive(Default)]
pub(super) struct JpegTables {
    /// The last ones, and the number under which they came.
    last: Option<(u8, Vec<u8>)>,
}

impl JpegTables {
    pub(super) fn complete(&mut self, payload: Bytes) -> Bytes {
        self.completed(&payload).map_or(payload, Bytes::from)
    }

    /// `None` if it needs no change.
    fn completed(&mut self, payload: &[u8]) -> Option<Vec<u8>> {
        let [_, 0, 0, 0, kind, quality @ 128..=255, ..] = *payload else { return None };
        let (head, rest) = payload.split_at_checked(if kind > 63 { 12 } else { 8 })?;
        let ([_, 0, high, low], rest) = rest.split_first_chunk().map(|(first, rest)| (*first, rest))? else {
            return None;
        };
        let (sent, scan) = rest.split_at_checked(u16::from_be_bytes([high, low]).into())?;
        let tables = match sent.len() {
            0 => self.last.take().filter(|(number, _)| *number == quality)?.1,
            TABLE_BYTES => sent.repeat(2),
            _ => sent.to_vec(),
        };
        let length = u16::try_from(tables.len()).ok()?.to_be_bytes();
        let changed = (tables.len() != sent.len()).then(|| [head, &[0, 0], &length, &tables, scan].concat());
        self.last = Some((quality, tables));
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_table_and_tables_that_came_earlier_are_filled_in() {
        let packet = |tables: &[u8]| {
            Bytes::from([&[0, 0, 0, 0, 1, 200, 8, 8, 0, 0, 0, tables.len() as u8], tables, b"scan"].concat())
        };
        let mut tables = JpegTables::default();
        assert_eq!(tables.complete(packet(&[])), packet(&[]), "none is known yet");
        for sent in [&[7; 64][..], &[], &[], &[7; 128]] {
            assert_eq!(tables.complete(packet(sent)), packet(&[7; 128]));
        }
    }
}

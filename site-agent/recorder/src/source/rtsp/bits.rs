//! Reads fields that don't begin or end with a byte. Pure.

#[derive(Clone)]
pub(super) struct Bits<'a> {
    bytes: &'a [u8],
    position: usize,
}

impl<'a> Bits<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, position: 0 }
    }

    pub(super) fn position(&self) -> usize {
        self.position
    }

    pub(super) fn left(&self) -> usize {
        self.bytes.len() * 8 - self.position
    }

    pub(super) fn skip(&mut self, count: usize) -> Option<()> {
        (count <= self.left()).then(|| self.position += count)
    }

    /// At most 32 bits.
    pub(super) fn number(&mut self, count: usize) -> Option<u32> {
        let from = self.position;
        self.skip(Some(count).filter(|count| *count <= 32)?)?;
        let bit = |at: usize| u32::from((self.bytes[at / 8] >> (7 - at % 8)) & 1);
        Some((from..from + count).fold(0, |number, at| (number << 1) | bit(at)))
    }

    pub(super) fn flag(&mut self) -> Option<bool> {
        self.number(1).map(|bit| bit == 1)
    }

    /// An unsigned Exp-Golomb code.
    pub(super) fn golomb(&mut self) -> Option<u32> {
        let mut zeros = 0;
        while !self.flag()? {
            zeros += 1;
        }
        (zeros < 32).then(|| self.number(zeros).map(|rest| (1 << zeros) - 1 + rest))?
    }

    /// The next `count` bits as bytes, of which the last is filled with zeros.
    pub(super) fn copy(&mut self, count: usize) -> Option<Vec<u8>> {
        let (rest, shift) = (&self.bytes[self.position / 8..], self.position % 8);
        self.skip(count)?;
        let byte = |at: usize| {
            (u16::from_be_bytes([rest[at], *rest.get(at + 1).unwrap_or(&0)]) >> (8 - shift)) as u8
        };
        let mut copy: Vec<u8> = (0..count.div_ceil(8)).map(byte).collect();
        if let Some(last) = copy.last_mut() {
            *last &= 0xff << (count.next_multiple_of(8) - count);
        }
        Some(copy)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// From zeros and ones. Other characters only help the reader.
    pub(in crate::source::rtsp) fn bytes(bits: &str) -> Vec<u8> {
        let bits: Vec<u8> = bits.bytes().filter(|bit| b"01".contains(bit)).map(|bit| bit - b'0').collect();
        bits.chunks(8).map(|byte| (0..).zip(byte).map(|(at, bit)| bit << (7 - at)).sum()).collect()
    }

    #[test]
    fn fields_cross_bytes_and_end_with_them() {
        let bytes = bytes("1 00110 101 111100001111 011");
        let mut bits = Bits::new(&bytes);
        assert_eq!((bits.golomb(), bits.golomb(), bits.number(3)), (Some(0), Some(5), Some(5)));
        assert_eq!(bits.copy(12), Some(vec![0xf0, 0xf0]));
        assert_eq!((bits.number(4), bits.number(3), bits.flag()), (None, Some(3), None));
        assert_eq!(Bits::new(&[0, 0, 0, 0, 0x80, 0, 0, 0, 0]).golomb(), None);
    }
}

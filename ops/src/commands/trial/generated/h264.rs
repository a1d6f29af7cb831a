//! Encodes pictures of plain macroblocks as H.264 (Constrained Baseline), without loss. Pure.
//!
//! A macroblock is skipped if it hasn't changed, copied from its neighbour if that has its colour, and otherwise written out as
//! samples. That needs no transform, and so no library.

use super::picture::{COLUMNS, Picture, ROWS};

const FRAME_NUMBER_BITS: u32 = 8;

/// The body of a NAL unit.
#[derive(Default)]
struct Bits {
    bytes: Vec<u8>,
    /// In the last byte.
    free: u32,
}

impl Bits {
    fn fixed(&mut self, width: u32, value: u32) -> &mut Self {
        for bit in (0..width).rev() {
            if self.free == 0 {
                self.bytes.push(0);
                self.free = 8;
            }
            self.free -= 1;
            let last = self.bytes.len() - 1;
            self.bytes[last] |= u8::from(value & (1 << bit) != 0) << self.free;
        }
        self
    }

    /// Exp-Golomb. Zero is written the same way whether it is signed or not.
    fn numbers(&mut self, values: &[u32]) -> &mut Self {
        for value in values {
            self.fixed(2 * (value + 1).ilog2() + 1, value + 1);
        }
        self
    }

    /// From the next whole byte on.
    fn samples(&mut self, count: usize, value: u8) {
        self.free = 0;
        self.bytes.resize(self.bytes.len() + count, value);
    }

    fn into_unit(mut self, header: u8) -> Vec<u8> {
        self.fixed(1, 1);
        let mut unit = vec![header];
        for byte in self.bytes {
            // Nothing may look like a start code.
            if byte <= 3 && unit.ends_with(&[0, 0]) {
                unit.push(3);
            }
            unit.push(byte);
        }
        unit
    }
}

/// The sequence and the picture parameter set.
pub(super) fn parameter_sets() -> [Vec<u8>; 2] {
    let mut sequence = Bits::default();
    sequence.fixed(24, 0x42_c0_1e); // the profile, and level 3
    sequence.numbers(&[0, FRAME_NUMBER_BITS - 4, 2, 1]).fixed(1, 0); // shown as decoded; one reference
    sequence.numbers(&[COLUMNS as u32 - 1, ROWS as u32 - 1]).fixed(3, 0b110); // whole frames, not cropped
    // Only the restrictions of the VUI, which tell a decoder that it needn't hold pictures back.
    sequence.fixed(11, 0b100_0000_0011).numbers(&[0, 0, 8, 8, 0, 1]);
    let mut picture = Bits::default();
    picture.numbers(&[0, 0]).fixed(2, 0).numbers(&[0, 0, 0]).fixed(3, 0).numbers(&[0, 0, 0]);
    picture.fixed(3, 0b100); // slices may turn the deblocking filter off
    [sequence.into_unit(0x67), picture.into_unit(0x68)]
}

/// Consecutive keyframes need different ids.
pub(super) fn keyframe(picture: &Picture, id: u16) -> Vec<u8> {
    let mut bits = Bits::default();
    bits.numbers(&[0, 7, 0]).fixed(FRAME_NUMBER_BITS, 0).numbers(&[id.into()]).fixed(2, 0);
    macroblocks(&mut bits, picture, None);
    bits.into_unit(0x65)
}

/// `number` counts from the last keyframe.
pub(super) fn difference(picture: &Picture, previous: &Picture, number: u8) -> Vec<u8> {
    let mut bits = Bits::default();
    bits.numbers(&[0, 5, 0]).fixed(FRAME_NUMBER_BITS, number.into()).fixed(3, 0);
    macroblocks(&mut bits, picture, Some(previous));
    bits.into_unit(0x61)
}

fn macroblocks(bits: &mut Bits, picture: &Picture, previous: Option<&Picture>) {
    bits.numbers(&[0, 1]); // the end of the slice's header: no deblocking
    let first_intra_type = if previous.is_some() { 5 } else { 0 };
    let (mut skipped, mut has_samples) = (0, [[false; COLUMNS]; ROWS]);
    for (row, column) in (0..ROWS).flat_map(|row| (0..COLUMNS).map(move |column| (row, column))) {
        let colour = picture[row][column];
        if let Some(previous) = previous {
            if previous[row][column] == colour {
                skipped += 1;
                continue;
            }
            bits.numbers(&[std::mem::take(&mut skipped)]);
        }
        let left = column.checked_sub(1).map(|left| (row, left));
        let above = row.checked_sub(1).map(|above| (above, column));
        let is_alike = |place: Option<(usize, usize)>| place.is_some_and(|(y, x)| picture[y][x] == colour);
        let (kind, chroma_prediction) = match (is_alike(left), is_alike(above)) {
            (true, _) => (2, 1),
            (false, true) => (1, 2),
            (false, false) => {
                bits.numbers(&[first_intra_type + 25]);
                [256, 64, 64].into_iter().zip(colour).for_each(|(count, value)| bits.samples(count, value));
                has_samples[row][column] = true;
                continue;
            }
        };
        bits.numbers(&[first_intra_type + kind, chroma_prediction, 0]);
        // "No coefficients", in the table that the neighbours choose (ITU-T H.264, 9.2.1).
        match [left, above].into_iter().flatten().any(|(y, x)| has_samples[y][x]) {
            true => bits.fixed(6, 0b11),
            false => bits.fixed(1, 1),
        };
    }
    if skipped > 0 {
        bits.numbers(&[skipped]);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::super::picture::draw;
    use super::*;

    fn planes(picture: &Picture) -> Vec<u8> {
        let line = |plane: usize, size: usize, y: usize| -> Vec<u8> {
            picture[y / size].iter().flat_map(|colour| vec![colour[plane]; size]).collect()
        };
        let plane = |(plane, size): (usize, usize)| (0..ROWS * size).flat_map(move |y| line(plane, size, y));
        [16, 8, 8].into_iter().enumerate().flat_map(plane).collect()
    }

    #[test]
    fn ffmpeg_decodes_exactly_what_was_drawn() {
        let time = |frame: u8| jiff::civil::time(frame as i8 * 2, 59 - frame as i8, frame as i8 * 5, 0);
        let pictures: Vec<_> = (0..10).map(|frame| draw(40 + u64::from(frame), time(frame))).collect();
        let frames = pictures.iter().enumerate().map(|(at, picture)| match at % 5 {
            0 => keyframe(picture, at as u16),
            number => difference(picture, &pictures[at - 1], number as u8),
        });
        let units = parameter_sets().into_iter().chain(frames);
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, units.flat_map(|unit| [vec![0, 0, 0, 1], unit].concat()).collect::<Vec<_>>())
            .unwrap();
        let mut ffmpeg = Command::new("ffmpeg");
        ffmpeg.args(["-nostdin", "-v", "warning", "-xerror", "-f", "h264", "-i"]).arg(file.path());
        let decoded = ffmpeg.args(["-f", "rawvideo", "-"]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&decoded.stderr), "");
        assert!(decoded.stdout == pictures.iter().flat_map(planes).collect::<Vec<_>>());
    }
}

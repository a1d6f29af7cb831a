//! Paints masks and the time into a picture. Pure.

use std::ops::Range;

use api::footage::MaskingMode;

/// In the planes Y, U and V.
const BLACK: [u8; 3] = [16, 128, 128];
const WHITE: u8 = 235;
/// Three dots by five, with an octal digit for each row.
const GLYPHS: [(char, u16); 13] = [
    ('0', 0o75557),
    ('1', 0o26227),
    ('2', 0o71747),
    ('3', 0o71717),
    ('4', 0o55711),
    ('5', 0o74717),
    ('6', 0o74757),
    ('7', 0o71111),
    ('8', 0o75757),
    ('9', 0o75717),
    ('-', 0o00700),
    ('+', 0o02720),
    (':', 0o02020),
];

/// The size of the pictures of a copy. The time stands in a band below them, so it hides nothing.
#[derive(Clone, Copy, Debug)]
pub struct Canvas {
    pub(super) width: usize,
    pub(super) height: usize,
}

impl Canvas {
    /// From 320 to 1280 pixels wide.
    pub fn for_size(width: u16, height: u16) -> Self {
        let own = usize::from(width).clamp(320, 1280) & !1;
        Self {
            width: own,
            height: (usize::from(height) * own / usize::from(width.max(1))).clamp(2, 2304) & !1,
        }
    }

    fn dot(self) -> usize {
        self.width / 400 + 2
    }

    pub(super) fn height_with_band(self) -> usize {
        self.height + 8 * self.dot()
    }

    /// Both pictures are YUV 4:2:0. Without a `picture`, all but the time is black.
    pub(super) fn paint(
        self,
        picture: Option<&[u8]>,
        mode: MaskingMode,
        boxes: &[[f64; 4]],
        time: &str,
    ) -> Vec<u8> {
        let (mut painted, mut plane_at) = (Vec::new(), 0);
        for (black, scale) in BLACK.into_iter().zip([1, 2, 2]) {
            let (width, height) = (self.width / scale, self.height / scale);
            let mut plane = vec![black; width * self.height_with_band() / scale];
            if let Some(source) = picture.map(|picture| &picture[plane_at..][..width * height]) {
                let rows = boxes.iter().flat_map(|&[left, top, right, bottom]| {
                    let columns = span(left, right, width, mode);
                    span(top, bottom, height, mode)
                        .map(move |row| row * width + columns.start..row * width + columns.end)
                });
                match mode {
                    MaskingMode::ShowOnly => {
                        rows.for_each(|row| plane[row.clone()].copy_from_slice(&source[row]))
                    }
                    MaskingMode::Hide => {
                        plane[..source.len()].copy_from_slice(source);
                        rows.for_each(|row| plane[row].fill(black));
                    }
                }
            }
            plane_at += width * height;
            painted.append(&mut plane);
        }
        self.write(&mut painted, time);
        painted
    }

    fn write(self, luma: &mut [u8], text: &str) {
        let dot = self.dot();
        for (place, character) in text.chars().take(self.width / dot / 4 - 1).enumerate() {
            let Some((_, glyph)) = GLYPHS.iter().find(|(known, _)| *known == character) else { continue };
            for bit in (0..15).filter(|bit| glyph >> (14 - bit) & 1 == 1) {
                let (left, top) =
                    ((2 + 4 * place + bit % 3) * dot, self.height + dot / 2 + (1 + bit / 3) * dot);
                (top..top + dot).for_each(|row| luma[row * self.width + left..][..dot].fill(WHITE));
            }
        }
    }
}

/// A pixel that lies on an edge is hidden.
fn span(start: f64, end: f64, pixels: usize, mode: MaskingMode) -> Range<usize> {
    let (start, end) = (start * pixels as f64, end * pixels as f64);
    let (start, end) = match mode {
        MaskingMode::Hide => (start.floor(), end.ceil()),
        MaskingMode::ShowOnly => (start.ceil(), end.floor()),
    };
    let end = (end as usize).min(pixels);
    (start as usize).min(end)..end
}

//! The generated picture: the name, the time and a moving block, on a grid of cells with one colour each. Pure.

use jiff::civil::Time;

/// Each cell is a macroblock of 16 × 16 pixels.
pub(super) const COLUMNS: usize = 48;
pub(super) const ROWS: usize = 27;

/// Y, Cb and Cr.
pub(super) type Colour = [u8; 3];
pub(super) type Picture = [[Colour; COLUMNS]; ROWS];

const BACKGROUND: Colour = [38, 140, 122];
const GREY: Colour = [120, 134, 124];
const WHITE: Colour = [235, 128, 128];
const AMBER: Colour = [180, 50, 166];
const BLOCK_COLUMNS: usize = 4;

/// Five rows of three bits, one octal digit each.
fn glyph(sign: char) -> u16 {
    match sign {
        '0' | 'O' => 0o75557,
        '1' => 0o26227,
        '2' => 0o71747,
        '3' => 0o71717,
        '4' => 0o55711,
        '5' | 'S' => 0o74717,
        '6' => 0o74757,
        '7' => 0o71111,
        '8' => 0o75757,
        '9' => 0o75717,
        ':' => 0o02020,
        'A' => 0o75755,
        'D' => 0o65556,
        'F' => 0o74644,
        'H' => 0o55755,
        'L' => 0o44447,
        'T' => 0o72222,
        _ => 0,
    }
}

/// The block moves by a cell with each `frame`.
pub(super) fn draw(frame: u64, time: Time) -> Picture {
    let mut picture = [[BACKGROUND; COLUMNS]; ROWS];
    write(&mut picture, 4, "HOLDFAST", GREY);
    write(&mut picture, 12, &time.strftime("%H:%M:%S").to_string(), WHITE);
    let way = COLUMNS - BLOCK_COLUMNS;
    let left = way.abs_diff((frame % (2 * way as u64)) as usize);
    picture[20..22].iter_mut().for_each(|row| row[left..left + BLOCK_COLUMNS].fill(AMBER));
    picture
}

/// Centred.
fn write(picture: &mut Picture, top: usize, text: &str, colour: Colour) {
    let left = (COLUMNS + 1 - 4 * text.len()) / 2;
    for (place, sign) in text.chars().enumerate() {
        for cell in (0..15).filter(|cell| glyph(sign) & (1 << (14 - cell)) != 0) {
            picture[top + cell / 3][left + 4 * place + cell % 3] = colour;
        }
    }
}

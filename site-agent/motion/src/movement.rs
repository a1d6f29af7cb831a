//! Tells movement from noise and from light.
//!
//! Three pictures give each pixel two differences from the middle one. When a light is switched, fades or blinks, or a
//! keyframe sharpens the picture, the same pixels change both times, or nothing changes one time: drawn as points, the
//! pairs of a neighbourhood lie on one line through zero. What moves changes other pixels each time, so its points lie
//! off that line. No background is learnt, so there is none to go stale.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use crate::picture::{Block, CELLS, Cells, Masked, Picture, SIDE, around, block, pixels_of};
use crate::settings::Sensitivity;

/// How many pictures apart the three are: 1 for what is fast, 2 for what is slow. Both span less than a second, so
/// that a clock in the picture changes only once among them.
const SPACINGS: [usize; 2] = [1, 2];
const PICTURES_KEPT: usize = 5;
/// Noise and changes of exposure show in the median difference. Five medians are 3.4 standard deviations of noise.
const MEDIANS: f32 = 5.0;
/// Noise is never greater, so more unrest in only some cells is the thing that moves there.
const LOCAL_UNREST_MAX: u8 = 8;
/// Black and white are cut off, and show neither noise nor exposure.
const UNCUT: RangeInclusive<u8> = 4..=250;
/// Light doesn't add up exactly in a camera's picture, so a point must also be off the line by this share of its size.
const OFF_SHARE_MIN: f32 = 0.3;
/// Movement counts once it is in this many of the last four pictures.
const CONFIRMED: usize = 3;

#[derive(Clone, Copy)]
struct Thresholds {
    /// Grey levels, above the noise.
    contrast: f32,
    /// In a cell and those around it.
    pixels: usize,
}

impl From<Sensitivity> for Thresholds {
    fn from(sensitivity: Sensitivity) -> Self {
        match sensitivity {
            Sensitivity::Low => Self { contrast: 14.0, pixels: 20 },
            Sensitivity::Normal => Self { contrast: 8.0, pixels: 6 },
            Sensitivity::High => Self { contrast: 5.0, pixels: 3 },
        }
    }
}

pub(crate) struct Movement {
    thresholds: Thresholds,
    /// The newest first.
    pictures: VecDeque<Vec<Block>>,
    found: [Cells; 4],
    is_confirmed: bool,
}

impl Movement {
    pub(crate) fn new(sensitivity: Sensitivity) -> Self {
        Self {
            thresholds: sensitivity.into(),
            pictures: VecDeque::new(),
            found: Default::default(),
            is_confirmed: false,
        }
    }

    /// Where something moves.
    pub(crate) fn look(&mut self, picture: &Picture, masked: &Masked) -> Cells {
        self.pictures.truncate(PICTURES_KEPT - 1);
        self.pictures.push_front((0..CELLS).map(|cell| block(picture, cell)).collect());
        let mut found = Cells::default();
        for spacing in SPACINGS {
            if let Some(before) = self.pictures.get(2 * spacing) {
                let three = Three { before, middle: &self.pictures[spacing], after: &self.pictures[0] };
                found = found.union(three.moving(masked, self.thresholds));
            }
        }
        self.found.rotate_right(1);
        self.found[0] = found;
        let is_confirmed = self.found.iter().filter(|cells| !cells.is_empty()).count() >= CONFIRMED;
        match (std::mem::replace(&mut self.is_confirmed, is_confirmed), is_confirmed) {
            (_, false) => Cells::default(),
            // What is fast has come a long way by now.
            (false, true) => self.found.into_iter().fold(found, Cells::union),
            (true, true) => found,
        }
    }
}

struct Three<'a> {
    before: &'a [Block],
    middle: &'a [Block],
    after: &'a [Block],
}

/// How a pixel differs from the middle picture.
#[derive(Clone, Copy)]
struct Point {
    before: f32,
    after: f32,
}

impl Three<'_> {
    fn moving(&self, masked: &Masked, thresholds: Thresholds) -> Cells {
        let unrest: [Option<u8>; CELLS] = std::array::from_fn(|cell| self.unrest(cell));
        let threshold = |unrest: u8| thresholds.contrast + MEDIANS * f32::from(unrest);
        let known: Vec<u8> = unrest.into_iter().flatten().collect();
        let overall = nth_smallest(&known, known.len() / 2).unwrap_or(0);
        let changed: [Vec<Point>; CELLS] =
            std::array::from_fn(|cell| self.changed(cell, masked, threshold(overall)));
        let least = |cell: usize| threshold(unrest[cell].unwrap_or(0).min(LOCAL_UNREST_MAX).max(overall));
        let sums: [Sums; CELLS] = std::array::from_fn(|cell| Sums::of(&changed[cell]));
        let moves = |cell: &usize| {
            let line = &Line::through(around(*cell).map(|near| sums[near]));
            let off = |near: usize| {
                let least = least(near);
                changed[near].iter().filter(move |point| line.misses(**point, least))
            };
            around(*cell).flat_map(off).nth(thresholds.pixels - 1).is_some()
        };
        // Not where it only was in the oldest picture.
        let changing: [usize; CELLS] = std::array::from_fn(|cell| {
            let least = least(cell);
            changed[cell].iter().filter(|point| point.after.abs() > least).count()
        });
        let mut cells = Cells::default();
        for cell in (0..CELLS).filter(|cell| changing[*cell] > 0).filter(moves) {
            cells.insert(cell);
            // Within something large, all pixels change alike.
            around(cell)
                .filter(|near| changing[*near] >= SIDE * SIDE / 4)
                .for_each(|near| cells.insert(near));
        }
        cells
    }

    /// How much most of a cell's pixels differ.
    fn unrest(&self, cell: usize) -> Option<u8> {
        let middle = &self.middle[cell];
        let of = |other: &Block| {
            let (mut differences, mut cut) = ([0; SIDE * SIDE], 0_u8);
            for ((difference, one), other) in differences.iter_mut().zip(middle).zip(other) {
                let is_cut = !UNCUT.contains(one) & !UNCUT.contains(other);
                *difference = if is_cut { u8::MAX } else { one.abs_diff(*other) };
                cut = cut.wrapping_add(u8::from(is_cut));
            }
            nth_smallest(&differences, differences.len().checked_sub(usize::from(cut) + 1)?.div_ceil(2))
        };
        of(&self.before[cell]).max(of(&self.after[cell]))
    }

    fn changed(&self, cell: usize, masked: &Masked, threshold: f32) -> Vec<Point> {
        let (before, middle, after) = (&self.before[cell], &self.middle[cell], &self.after[cell]);
        let most: Block =
            std::array::from_fn(|at| before[at].abs_diff(middle[at]).max(after[at].abs_diff(middle[at])));
        let threshold = threshold as u8;
        if most.iter().fold(0, |most, next| most.max(*next)) <= threshold {
            return Vec::new();
        }
        let differs = |other: &Block, at: usize| f32::from(other[at]) - f32::from(middle[at]);
        let mut points = Vec::with_capacity(most.len());
        for (at, _) in
            pixels_of(cell).enumerate().filter(|(at, pixel)| most[*at] > threshold && !masked.has(*pixel))
        {
            points.push(Point { before: differs(before, at), after: differs(after, at) });
        }
        points
    }
}

/// Finds it bit by bit, by counting, which processors do for many values at once. Sorting took most of the module's time.
fn nth_smallest(values: &[u8], n: usize) -> Option<u8> {
    let below =
        |limit: u8| values.iter().fold(0_u8, |count, value| count.wrapping_add(u8::from(*value < limit)));
    let with_bit =
        |found: u8, bit: u8| if usize::from(below(found | 1 << bit)) <= n { found | 1 << bit } else { found };
    (n < values.len()).then(|| (0..8).rev().fold(0, with_bit))
}

/// What it takes to lay a line through points.
#[derive(Clone, Copy, Default)]
struct Sums {
    mixed: f32,
    apart: f32,
}

impl Sums {
    fn of(points: &[Point]) -> Self {
        points.iter().fold(Self::default(), |sums, Point { before, after }| Self {
            mixed: sums.mixed + 2.0 * before * after,
            apart: sums.apart + before * before - after * after,
        })
    }
}

/// A line through zero.
struct Line {
    sin: f32,
    cos: f32,
}

impl Line {
    /// With the least squares of distances.
    fn through(cells: impl Iterator<Item = Sums>) -> Self {
        let (mixed, apart) =
            cells.fold((0.0, 0.0), |(mixed, apart), sums| (mixed + sums.mixed, apart + sums.apart));
        let (sin, cos) = (f32::atan2(mixed, apart) / 2.0).sin_cos();
        Self { sin, cos }
    }

    fn misses(&self, Point { before, after }: Point, least: f32) -> bool {
        let distance = (after * self.cos - before * self.sin).abs();
        distance > least && distance > OFF_SHARE_MIN * before.abs().max(after.abs())
    }
}

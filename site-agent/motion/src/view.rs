//! What a camera looks at, and whether that is still the same.
//!
//! Views are compared by where their edges are, tile by tile. Brightness, and which side of an edge is the brighter,
//! don't count, since both change with the light and with infrared.

use serde::{Deserialize, Serialize};

use crate::picture::{self, Picture};

const SHRINK: usize = 4;
const WIDTH: usize = picture::WIDTH / SHRINK;
const HEIGHT: usize = picture::HEIGHT / SHRINK;
const TILE_WIDTH: usize = 8;
const TILE_HEIGHT: usize = 6;
const TILES: usize = WIDTH / TILE_WIDTH * (HEIGHT / TILE_HEIGHT);
/// A tile whose edges vary by fewer grey levels shows nothing.
const DETAIL_MIN: f32 = 1.5;
/// The correlation of unrelated tiles is 0, give or take 0.15.
const ALIKE_MIN: f32 = 0.45;
/// A clock and a name in the picture take up to three tiles, and stay whatever happens to the camera.
const TILES_WITH_DETAIL_MIN: usize = 4;
const DARK_BELOW: f32 = 48.0;

/// A picture of 32 × 18 pixels. As text: two hex digits for each.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct View(Vec<f32>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Likeness {
    Same,
    /// Most of what there was to see is gone.
    Blank,
    Different,
}

impl View {
    pub(crate) fn of(picture: &Picture) -> Self {
        let mut sums = [0_u16; WIDTH * HEIGHT];
        for (y, row) in picture.as_chunks::<{ picture::WIDTH }>().0.iter().enumerate() {
            for (x, run) in row.as_chunks::<SHRINK>().0.iter().enumerate() {
                sums[y / SHRINK * WIDTH + x] += run.iter().map(|grey| u16::from(*grey)).sum::<u16>();
            }
        }
        Self(sums.iter().map(|sum| f32::from(*sum) / (SHRINK * SHRINK) as f32).collect())
    }

    pub(crate) fn blend(&mut self, other: &Self, share: f32) {
        self.0.iter_mut().zip(&other.0).for_each(|(ours, theirs)| *ours += share * (theirs - *ours));
    }

    pub(crate) fn brightness(&self) -> f32 {
        self.0.iter().sum::<f32>() / self.0.len() as f32
    }

    pub(crate) fn is_dark(&self) -> bool {
        self.brightness() < DARK_BELOW
    }

    /// Whether it could be recognised.
    pub(crate) fn has_detail(&self) -> bool {
        (0..TILES).filter(|tile| spread(&self.edges(*tile)) >= DETAIL_MIN).count() >= TILES_WITH_DETAIL_MIN
    }

    pub(crate) fn likeness_to(&self, known: &Self) -> Likeness {
        let (mut alike, mut blank, mut unlike) = (0, 0, 0);
        for tile in 0..TILES {
            let (ours, theirs) = (self.edges(tile), known.edges(tile));
            let (our_spread, their_spread) = (spread(&ours), spread(&theirs));
            if their_spread < DETAIL_MIN {
                continue;
            }
            if mean_product(&ours, &theirs) > ALIKE_MIN * our_spread.max(DETAIL_MIN / 3.0) * their_spread {
                alike += 1;
            } else if our_spread < DETAIL_MIN {
                blank += 1;
            } else {
                unlike += 1;
            }
        }
        let all = alike + blank + unlike;
        if 10 * blank >= 7 * all && !self.has_detail() {
            Likeness::Blank
        } else if 3 * alike >= alike + unlike && 10 * blank < 7 * all {
            Likeness::Same
        } else {
            Likeness::Different
        }
    }

    /// How much more than on average each pixel differs from the one on its right, then from the one below.
    fn edges(&self, tile: usize) -> Vec<f32> {
        let (left, top) = (tile * TILE_WIDTH % WIDTH, tile * TILE_WIDTH / WIDTH * TILE_HEIGHT);
        let mut edges = Vec::with_capacity(2 * TILE_WIDTH * TILE_HEIGHT);
        for (right, down) in [(1, 0), (0, 1)] {
            let first = edges.len();
            for y in top..(top + TILE_HEIGHT).min(HEIGHT - down) {
                for x in left..(left + TILE_WIDTH).min(WIDTH - right) {
                    edges.push((self.0[y * WIDTH + x] - self.0[(y + down) * WIDTH + x + right]).abs());
                }
            }
            let mean = edges[first..].iter().sum::<f32>() / (edges.len() - first) as f32;
            edges[first..].iter_mut().for_each(|edge| *edge -= mean);
        }
        edges
    }
}

fn mean_product(one: &[f32], other: &[f32]) -> f32 {
    one.iter().zip(other).map(|(one, other)| one * other).sum::<f32>() / one.len() as f32
}

fn spread(edges: &[f32]) -> f32 {
    mean_product(edges, edges).sqrt()
}

impl From<View> for String {
    fn from(view: View) -> Self {
        hex::encode(view.0.iter().map(|grey| grey.round() as u8).collect::<Vec<_>>())
    }
}

impl TryFrom<String> for View {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let mut greys = [0; WIDTH * HEIGHT];
        hex::decode_to_slice(text, &mut greys).map_err(|_| "a view is 1,152 hex digits")?;
        Ok(Self(greys.into_iter().map(f32::from).collect()))
    }
}

//! Places in a camera's picture.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub const GRID_COLUMNS: usize = 16;
pub const GRID_ROWS: usize = 9;
/// So that a rectangle which ends on a line of the grid doesn't reach the next cell through rounding.
const ROUNDING: f32 = 1e-4;

/// A rectangle, in shares of the picture's width and height from its top left corner.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Area {
    pub x: f32,
    pub y: f32,
    pub width: f32,
    pub height: f32,
}

impl Area {
    pub const WHOLE: Self = Self { x: 0.0, y: 0.0, width: 1.0, height: 1.0 };

    pub fn check(self) -> Result<Self, String> {
        let fits = |start: f32, size: f32| start >= 0.0 && size > 0.0 && start + size <= 1.0 + ROUNDING;
        match fits(self.x, self.width) && fits(self.y, self.height) {
            true => Ok(self),
            false => Err(format!("the area {self} isn't within the picture, which goes from 0 to 1")),
        }
    }

    /// Every cell that it touches; at least one.
    pub fn cells(self) -> Cells {
        let span = |start: f32, size: f32, count: usize| {
            let cell = |share: f32| ((share * count as f32) as usize).min(count - 1);
            let first = cell(start + ROUNDING);
            first..=cell(start + size - ROUNDING).max(first)
        };
        let mut cells = Cells::default();
        for row in span(self.y, self.height, GRID_ROWS) {
            span(self.x, self.width, GRID_COLUMNS).for_each(|column| cells.insert(column, row));
        }
        cells
    }
}

/// `x,y,width,height`
impl fmt::Display for Area {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{},{},{},{}", self.x, self.y, self.width, self.height)
    }
}

impl FromStr for Area {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let numbers: Result<Vec<f32>, _> = text.splitn(5, ',').map(|number| number.trim().parse()).collect();
        match numbers.as_deref() {
            Ok(&[x, y, width, height]) => Self { x, y, width, height }.check(),
            _ => Err("an area is x,y,width,height from 0 to 1, for example 0.5,0,0.5,1 for the right half"
                .to_owned()),
        }
    }
}

/// Cells of a grid over the picture. As text: four hex digits for each row from the top, the highest bit on the left.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String", into = "String")]
#[schema(value_type = String)]
pub struct Cells(pub [u16; GRID_ROWS]);

impl Cells {
    pub fn insert(&mut self, column: usize, row: usize) {
        self.0[row] |= 0x8000 >> column;
    }

    pub fn is_empty(self) -> bool {
        self == Self::default()
    }

    pub fn union(self, other: Self) -> Self {
        Self(std::array::from_fn(|row| self.0[row] | other.0[row]))
    }

    pub fn intersection(self, other: Self) -> Self {
        Self(std::array::from_fn(|row| self.0[row] & other.0[row]))
    }

    pub fn count(self) -> u32 {
        self.0.iter().map(|row| row.count_ones()).sum()
    }

    pub fn overlaps(self, other: Self) -> bool {
        self.0.iter().zip(other.0).any(|(ours, theirs)| ours & theirs != 0)
    }

    /// The smallest rectangle around them.
    pub fn bounds(self) -> Option<Area> {
        let top = self.0.iter().position(|row| *row != 0)?;
        let bottom = self.0.iter().rposition(|row| *row != 0)?;
        let columns = self.0.iter().fold(0, |all, row| all | row);
        let (left, right) = (columns.leading_zeros() as f32, columns.trailing_zeros() as f32);
        let (width, height) = (GRID_COLUMNS as f32, GRID_ROWS as f32);
        Some(Area {
            x: left / width,
            y: top as f32 / height,
            width: (width - left - right) / width,
            height: (bottom + 1 - top) as f32 / height,
        })
    }
}

impl From<Cells> for String {
    fn from(cells: Cells) -> Self {
        hex::encode(cells.0.map(u16::to_be_bytes).as_flattened())
    }
}

impl TryFrom<String> for Cells {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let mut rows = [[0; 2]; GRID_ROWS];
        hex::decode_to_slice(text, rows.as_flattened_mut()).map_err(|_| "cells are 36 hex digits")?;
        Ok(Self(rows.map(u16::from_be_bytes)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rectangle_on_the_lines_of_the_grid_takes_no_further_cells() {
        let right_half: Area = "0.5, 0, 0.5, 1".parse().unwrap();
        assert_eq!(String::from(right_half.cells()), "00ff".repeat(GRID_ROWS));
        assert_eq!(right_half.cells().bounds(), Some(right_half));
        assert!(!"0,0,0.5,1".parse::<Area>().unwrap().cells().overlaps(right_half.cells()));
    }

    #[test]
    fn the_smallest_rectangle_has_a_cell() {
        let corner: Area = "0.99999,0.99999,0.00001,0.00001".parse().unwrap();
        assert!(String::from(corner.cells()).ends_with("00000001"));
        assert_eq!(Cells::try_from(String::from(corner.cells())), Ok(corner.cells()));
    }

    #[test]
    fn what_is_no_place_in_the_picture_is_refused() {
        for text in ["", "0,0,1", "0,0,1,1,1", "0,0,0,1", "0.5,0,0.6,1", "NaN,0,1,1", "-1,0,1,1"] {
            assert!(text.parse::<Area>().is_err(), "{text}");
        }
        assert!(Cells::try_from("é".repeat(18)).is_err());
    }
}

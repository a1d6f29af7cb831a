//! What a camera's configuration says about motion.

use serde::{Deserialize, Serialize};

const MASKS_MAX: usize = 32;
/// Shares such as 0.7 and 0.3 may add up to a little more than 1.
const ROUNDING: f32 = 1e-4;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// Where nothing counts: x, y, width and height, in shares of the picture from its top left corner.
    pub masks: Vec<[f32; 4]>,
    pub sensitivity: Sensitivity,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sensitivity {
    Low,
    #[default]
    Normal,
    High,
}

impl Settings {
    pub fn check(&self) -> Result<(), String> {
        if self.masks.len() > MASKS_MAX {
            return Err(format!("there are {} masks, and at most {MASKS_MAX} are allowed", self.masks.len()));
        }
        let fits = |start: f32, size: f32| start >= 0.0 && size > 0.0 && start + size <= 1.0 + ROUNDING;
        match self.masks.iter().find(|[x, y, width, height]| !fits(*x, *width) || !fits(*y, *height)) {
            None => Ok(()),
            Some(mask) => Err(format!(
                "the mask {mask:?} isn't within the picture: a mask is [x, y, width, height] from 0 to 1, for \
                 example [0.5, 0, 0.5, 1] for the right half"
            )),
        }
    }
}

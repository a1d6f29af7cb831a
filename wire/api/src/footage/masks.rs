//! What a masked copy hides, and when. Pure.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::NewExport;

const MASKS_MAX: usize = 32;
/// Of all masks together.
const MOMENTS_MAX: usize = 300;
/// The time that a player shows for a frame may differ by this much from the recording's.
const SLACK: Duration = Duration::from_millis(100);

/// One camera for up to 30 minutes, without clips or stills.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NewMaskedCopy {
    #[serde(flatten)]
    pub export: NewExport,
    pub masking: Masking,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Masking {
    pub mode: MaskingMode,
    /// 1 to 32, with up to 300 moments in all.
    pub masks: Vec<MovingMask>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MaskingMode {
    Hide,
    ShowOnly,
}

/// A box that moves evenly from each moment to the next, and rests before the first and after the last.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MovingMask {
    /// In order of time, and within the copy's range.
    pub moments: Vec<MaskMoment>,
    /// It isn't there before its first moment and after its last.
    #[serde(default)]
    pub only_between: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MaskMoment {
    /// When it was recorded.
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    /// The left, top, right and bottom edge, from 0 to 1.
    #[schema(value_type = Vec<f64>, min_items = 4, max_items = 4)]
    pub edges: [f64; 4],
}

impl Masking {
    /// A moment outside the range was probably meant as a position in a file, and its box would hide nobody.
    pub fn check(&self, (from, to): (UnixMicros, UnixMicros)) -> Result<(), String> {
        let moments: usize = self.masks.iter().map(|mask| mask.moments.len()).sum();
        if !(1..=MASKS_MAX).contains(&self.masks.len()) || moments > MOMENTS_MAX {
            return Err(format!("give 1 to {MASKS_MAX} masks, with at most {MOMENTS_MAX} moments in all"));
        }
        let is_span = |start: f64, end: f64| 0.0 <= start && start < end && end <= 1.0;
        let is_box = |&MaskMoment { edges: [left, top, right, bottom], .. }: &MaskMoment| {
            is_span(left, right) && is_span(top, bottom)
        };
        for (number, MovingMask { moments, only_between }) in (1..).zip(&self.masks) {
            let fault = match () {
                () if moments.len() <= usize::from(*only_between) => "has too few moments",
                () if !moments.is_sorted_by(|one, next| one.at_us < next.at_us) => {
                    "has moments that aren't in order of time"
                }
                () if moments.iter().any(|one| !(from..=to).contains(&one.at_us)) => {
                    "has a moment outside the copy's range"
                }
                () if !moments.iter().all(is_box) => {
                    "needs its left, top, right and bottom edge, each from 0 to 1"
                }
                () => continue,
            };
            return Err(format!("mask {number} {fault}"));
        }
        Ok(())
    }

    /// The edges of each box. One that hides also covers where it is a moment earlier and later.
    pub fn boxes_at(&self, at: UnixMicros, jitter: Duration) -> Vec<[f64; 4]> {
        let slack = if self.mode == MaskingMode::Hide { SLACK + jitter } else { Duration::ZERO };
        self.masks.iter().filter_map(|mask| mask.swept((at - slack).0, (at + slack).0)).collect()
    }
}

impl MovingMask {
    fn swept(&self, from: i64, to: i64) -> Option<[f64; 4]> {
        let (first, last) = (self.moments.first()?, self.moments.last()?);
        if self.only_between && (to < first.at_us.0 || last.at_us.0 < from) {
            return None;
        }
        let place = |at: i64| {
            let before = self.moments.iter().rfind(|one| one.at_us.0 <= at).unwrap_or(first);
            let after = self.moments.iter().find(|one| one.at_us.0 >= at).unwrap_or(last);
            let share =
                at.abs_diff(before.at_us.0) as f64 / after.at_us.0.abs_diff(before.at_us.0).max(1) as f64;
            std::array::from_fn(|edge| before.edges[edge] + share * (after.edges[edge] - before.edges[edge]))
        };
        let turns = self.moments.iter().filter(|one| (from..=to).contains(&one.at_us.0)).map(|one| one.edges);
        turns.chain([place(from), place(to)]).reduce(|all, one| {
            [all[0].min(one[0]), all[1].min(one[1]), all[2].max(one[2]), all[3].max(one[3])]
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crossing(mode: MaskingMode, only_between: bool) -> Masking {
        let moment = |at, left| MaskMoment { at_us: UnixMicros(at), edges: [left, 0.0, left + 0.5, 1.0] };
        Masking {
            mode,
            masks: vec![MovingMask {
                moments: vec![moment(1_000_000, 0.0), moment(1_800_000, 0.5)],
                only_between,
            }],
        }
    }

    #[test]
    fn a_box_moves_between_its_moments_and_rests_or_is_gone_outside_them() {
        let at =
            |mode, only_between, at| crossing(mode, only_between).boxes_at(UnixMicros(at), Duration::ZERO);
        assert_eq!(at(MaskingMode::ShowOnly, true, 1_400_000), [[0.25, 0.0, 0.75, 1.0]]);
        assert_eq!(at(MaskingMode::Hide, true, 1_400_000), [[0.1875, 0.0, 0.8125, 1.0]]);
        assert_eq!(at(MaskingMode::Hide, false, 0), [[0.0, 0.0, 0.5, 1.0]]);
        assert_eq!(at(MaskingMode::Hide, true, 1_850_000).len(), 1);
        assert!(at(MaskingMode::ShowOnly, true, 1_850_000).is_empty());
    }

    #[test]
    fn masks_that_would_hide_nobody_are_refused() {
        let fault = |change: fn(&mut Vec<MaskMoment>)| {
            let mut masking = crossing(MaskingMode::Hide, true);
            change(&mut masking.masks[0].moments);
            masking.check((UnixMicros(1), UnixMicros(2_000_000))).err().unwrap_or_default()
        };
        assert_eq!(fault(|_| {}), "");
        assert!(fault(|moments| moments.truncate(1)).contains("too few"));
        assert!(fault(|moments| moments.reverse()).contains("order"));
        assert!(fault(|moments| moments[0].at_us = UnixMicros(0)).contains("outside"));
        assert!(fault(|moments| moments[0].edges = [10.0, 10.0, 200.0, 300.0]).contains("from 0 to 1"));
    }
}

//! Marks on a timeline.

use std::time::Duration;

use api::events::EventMark;
use serde::{Deserialize, Serialize};

use super::search::EventSearch;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MarkSearch {
    /// Only its range, cameras, kinds and source count, and its area for the amounts.
    pub events: EventSearch,
    /// Events that are closer than this are one mark.
    pub step: Duration,
    /// Also says how much has moved in each step.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_amounts: bool,
}

pub fn join_marks(marks: &mut Vec<EventMark>, step: Duration) {
    marks.sort_by_key(|mark| mark.from_us);
    marks.dedup_by(|next, mark| {
        let is_close = next.from_us <= mark.to_us || next.from_us < mark.to_us + step;
        if is_close {
            (mark.to_us, mark.alarm) = (mark.to_us.max(next.to_us), mark.alarm || next.alarm);
        }
        is_close
    });
}

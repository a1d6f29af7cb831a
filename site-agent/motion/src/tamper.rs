//! Decides, second by second, whether a camera is covered, turned away or frozen.

use crate::picture::{CELLS, Cells};
use crate::state::{State, Tamper, VIEWS_MAX};
use crate::view::{Likeness, View};

pub(crate) const COVERED_AFTER_S: u32 = 10;
pub(crate) const TURNED_AFTER_S: u32 = 30;
pub(crate) const ACCEPTED_AFTER_S: u32 = 3600;
/// Several times the longest distance between keyframes that cameras use.
pub(crate) const FROZEN_AFTER_S: u32 = 300;
/// A glimpse of the view doesn't end an event.
const BACK_AFTER_S: u32 = 3;
/// A known view follows the sun and the furniture by this share a second.
const FOLLOWING: f32 = 1.0 / 60.0;
/// Darkness is a cover only if something moved in this many cells in the seconds before: a lamp goes out by itself.
const CLOSE_CELLS_MIN: usize = CELLS / 3;
const CLOSE_WITHIN_S: u32 = 3;

/// What the pictures of a second have shown.
pub(crate) struct Second {
    pub(crate) number: u64,
    /// Their mean.
    pub(crate) view: View,
    pub(crate) moved: Cells,
    pub(crate) is_repeated: bool,
}

/// Each count is of seconds with pictures.
pub(crate) struct Guard {
    views: Vec<View>,
    tamper: Option<Tamper>,
    same_s: u32,
    /// Since a known view was seen: how long it was covered, and how long there was another.
    covered_s: u32,
    unknown_s: u32,
    repeated_s: u32,
    since_close_s: u32,
}

impl Guard {
    pub(crate) fn new(state: &State) -> Self {
        let was = |tamper, seconds| if state.tamper == Some(tamper) { seconds } else { 0 };
        Self {
            views: state.views.clone(),
            tamper: None,
            same_s: 0,
            covered_s: was(Tamper::Covered, COVERED_AFTER_S),
            unknown_s: was(Tamper::Turned, state.unknown_s.clamp(TURNED_AFTER_S, ACCEPTED_AFTER_S)),
            repeated_s: was(Tamper::Frozen, FROZEN_AFTER_S),
            since_close_s: u32::MAX,
        }
    }

    pub(crate) fn state(&self, fingerprints: &[u64]) -> State {
        let is_frozen = self.tamper == Some(Tamper::Frozen);
        State {
            views: self.views.clone(),
            tamper: self.tamper,
            unknown_s: self.unknown_s,
            fingerprints: if is_frozen { fingerprints.to_vec() } else { Vec::new() },
        }
    }

    pub(crate) fn views(&self) -> usize {
        self.views.len()
    }

    pub(crate) fn judge(&mut self, second: &Second) -> Option<Tamper> {
        let is_close = second.moved.count() >= CLOSE_CELLS_MIN;
        self.since_close_s = if is_close { 0 } else { self.since_close_s.saturating_add(1) };
        let is_frozen = second.is_repeated && !second.view.is_dark() && second.view.has_detail();
        self.repeated_s = if is_frozen { self.repeated_s.saturating_add(1) } else { 0 };
        self.compare(&second.view);
        self.tamper = [
            (Tamper::Covered, self.covered_s >= COVERED_AFTER_S),
            (Tamper::Turned, self.unknown_s >= TURNED_AFTER_S),
            (Tamper::Frozen, self.repeated_s >= FROZEN_AFTER_S),
        ]
        .into_iter()
        .find_map(|(tamper, holds)| holds.then_some(tamper));
        self.tamper
    }

    fn compare(&mut self, view: &View) {
        if let Some(place) = self.views.iter().position(|known| view.likeness_to(known) == Likeness::Same) {
            return self.recognise(place, view);
        }
        self.same_s = 0;
        let Some(last) = self.views.first() else { return self.accept(view) };
        if view.likeness_to(last) == Likeness::Blank || !view.has_detail() {
            self.see_nothing(view);
        } else if self.tamper.is_none() && view.is_dark() && 2.0 * view.brightness() < last.brightness() {
            // What is left when the lights go out: a street lamp, an exit sign.
            self.covered_s = 0;
        } else {
            self.see_another(view);
        }
    }

    fn recognise(&mut self, place: usize, view: &View) {
        self.same_s = self.same_s.saturating_add(1);
        if self.tamper.is_none() || self.same_s >= BACK_AFTER_S {
            (self.covered_s, self.unknown_s) = (0, 0);
        }
        self.views[..=place].rotate_right(1);
        if view.has_detail() {
            self.views[0].blend(view, FOLLOWING);
        }
    }

    fn see_nothing(&mut self, view: &View) {
        // A lamp takes a moment to go out, and that moment isn't the beginning of a cover.
        let has_begun = self.covered_s >= BACK_AFTER_S;
        match !view.is_dark() || has_begun || self.since_close_s <= CLOSE_WITHIN_S {
            true => self.covered_s = self.covered_s.saturating_add(1),
            false => self.covered_s = 0,
        }
    }

    fn see_another(&mut self, view: &View) {
        self.unknown_s += 1;
        // A cover that gives way to another view is reported without a break.
        if self.unknown_s >= TURNED_AFTER_S || self.tamper.is_none() {
            self.covered_s = 0;
        }
        if self.unknown_s >= ACCEPTED_AFTER_S {
            self.accept(view);
        }
    }

    fn accept(&mut self, view: &View) {
        if view.has_detail() {
            self.views.truncate(VIEWS_MAX - 1);
            self.views.insert(0, view.clone());
            (self.covered_s, self.unknown_s) = (0, 0);
        }
    }
}

//! Pictures in, the lines of the module protocol out. It knows no time but that of the video.

use serde::Serialize;

use crate::movement::Movement;
use crate::picture::{Cells, Masked, Picture};
use crate::repeats::Repeats;
use crate::settings::Settings;
use crate::state::{State, Tamper};
use crate::tamper::{COVERED_AFTER_S, Guard, Second, TURNED_AFTER_S};
use crate::view::View;

/// A shorter pause doesn't end an event.
const HOLD_OVER_S: u64 = 3;
/// And whenever there is news in it.
const STATE_EVERY_S: u64 = 300;

/// Times are seconds of the video.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub(crate) enum Line {
    Lasts {
        kind: Kind,
        id: String,
        at: u64,
        until: u64,
        open: bool,
        #[serde(skip_serializing_if = "Option::is_none")]
        label: Option<Tamper>,
        #[serde(skip_serializing_if = "Option::is_none")]
        cells: Option<Cells>,
    },
    Ends {
        kind: Kind,
        id: String,
        until: u64,
    },
    State {
        state: String,
    },
    Seen {
        seen: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Motion,
    Tamper,
}

/// An event that has begun.
#[derive(Clone, Copy)]
struct Open {
    /// `None` for movement.
    label: Option<Tamper>,
    start: u64,
    until: u64,
}

impl Open {
    fn kind(self) -> Kind {
        if self.label.is_some() { Kind::Tamper } else { Kind::Motion }
    }

    fn id(self) -> String {
        format!("{:?}-{}", self.kind(), self.start)
    }

    fn lasts(self, at: u64, cells: Option<Cells>) -> Line {
        let Self { label, until, .. } = self;
        Line::Lasts { kind: self.kind(), id: self.id(), at, until, open: true, label, cells }
    }

    fn ends(self) -> Line {
        Line::Ends { kind: self.kind(), id: self.id(), until: self.until }
    }
}

pub(crate) struct Watcher {
    masked: Masked,
    movement: Movement,
    repeats: Repeats,
    guard: Guard,
    /// The one that isn't over yet.
    second: Option<Second>,
    pictures_in_second: u16,
    motion: Option<Open>,
    tamper: Option<Open>,
    /// No `tamper` event begins earlier, so that they don't overlap.
    last_tamper_until: u64,
    state_due: u64,
}

impl Watcher {
    pub(crate) fn new(settings: &Settings, state: State) -> Self {
        Self {
            masked: Masked::new(&settings.masks),
            movement: Movement::new(settings.sensitivity),
            guard: Guard::new(&state),
            repeats: Repeats::new(state.fingerprints),
            second: None,
            pictures_in_second: 0,
            motion: None,
            tamper: None,
            last_tamper_until: 0,
            state_due: STATE_EVERY_S,
        }
    }

    /// A second is reported when the first picture of a later one comes.
    pub(crate) fn look(&mut self, at_ms: u64, picture: &Picture) -> Vec<Line> {
        let number = at_ms / 1000;
        let over = self.second.take_if(|second| second.number < number);
        let lines = over.map(|second| self.report(&second)).unwrap_or_default();
        let view = View::of(picture);
        let moved = self.movement.look(picture, &self.masked);
        let is_repeated = self.repeats.is_repeated(picture, &self.masked);
        if let Some(second) = &mut self.second {
            self.pictures_in_second = self.pictures_in_second.saturating_add(1);
            second.view.blend(&view, 1.0 / f32::from(self.pictures_in_second));
            second.moved = second.moved.union(moved);
            second.is_repeated &= is_repeated;
        } else {
            self.pictures_in_second = 1;
            self.second = Some(Second { number, view, moved, is_repeated });
        }
        lines
    }

    /// At the end of the video.
    pub(crate) fn finish(mut self) -> Vec<Line> {
        let mut lines = self.second.take().map(|second| self.report(&second)).unwrap_or_default();
        lines.extend([self.motion, self.tamper].into_iter().flatten().map(Open::ends));
        lines
    }

    fn report(&mut self, second: &Second) -> Vec<Line> {
        let mut lines = Vec::new();
        self.report_motion(second, &mut lines);
        let before = (self.tamper.and_then(|open| open.label), self.guard.views());
        let tamper = self.guard.judge(second);
        self.report_tamper(second.number, tamper, &mut lines);
        if before != (tamper, self.guard.views()) || second.number >= self.state_due {
            self.state_due = second.number + STATE_EVERY_S;
            lines.push(Line::State { state: self.guard.state(self.repeats.fingerprints()).text() });
        }
        lines.push(Line::Seen { seen: second.number + 1 });
        lines
    }

    fn report_motion(&mut self, second: &Second, lines: &mut Vec<Line>) {
        let (at, until) = (second.number, second.number + 1);
        let quiet_until = if second.moved.is_empty() { until } else { at };
        lines.extend(self.motion.take_if(|open| quiet_until >= open.until + HOLD_OVER_S).map(Open::ends));
        if !second.moved.is_empty() {
            let open = self.motion.get_or_insert(Open { label: None, start: at, until });
            open.until = until;
            lines.push(open.lasts(at, Some(second.moved)));
        }
    }

    fn report_tamper(&mut self, number: u64, tamper: Option<Tamper>, lines: &mut Vec<Line>) {
        let ended = self.tamper.take_if(|open| open.label != tamper);
        if let Some(label) = tamper {
            let noticed_after = match label {
                Tamper::Covered => COVERED_AFTER_S,
                Tamper::Turned => TURNED_AFTER_S,
                Tamper::Frozen => 1,
            };
            let until = number + 1;
            let at = until.saturating_sub(noticed_after.into()).max(self.last_tamper_until);
            let open = self.tamper.get_or_insert(Open { label: tamper, start: at, until });
            (open.until, self.last_tamper_until) = (until, until);
            lines.push(open.lasts(at, None));
        }
        // After the next has begun, so that the camera is never called well in between.
        lines.extend(ended.map(Open::ends));
    }
}

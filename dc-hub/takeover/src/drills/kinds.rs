//! The kinds of drills in the API and in the control log, which change independently.

use api::drills::DrillKind;
use decide::control;

pub(super) fn shown(kind: control::DrillKind) -> DrillKind {
    match kind {
        control::DrillKind::Recorder => DrillKind::Recorder,
        control::DrillKind::Wan => DrillKind::Wan,
        control::DrillKind::Site => DrillKind::Site,
    }
}

pub(super) fn logged(kind: DrillKind) -> control::DrillKind {
    match kind {
        DrillKind::Recorder => control::DrillKind::Recorder,
        DrillKind::Wan => control::DrillKind::Wan,
        DrillKind::Site => control::DrillKind::Site,
    }
}

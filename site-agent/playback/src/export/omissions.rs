//! Which gaps of an export are footage that it leaves out, rather than times in which nothing was recorded. Pure.

use api::footage::{FileFacts, LeftOut, Omission};
use timeline::coverage::{Span, cause_name};

use super::{ExportPlan, Selection};

/// Why an export would lack the footage of a span. `None` if it has it, or if there is none.
pub(crate) fn omission(span: &Span) -> Option<Omission> {
    Omission::of(span.what.state().name(), span.what.reason().0.map(cause_name).as_deref())
}

impl Selection {
    /// What an export of this selection would leave out. `camera` is only its label.
    pub fn left_out(&self, camera: &str) -> Vec<LeftOut> {
        let withheld = self.withheld.iter().map(|time| LeftOut::new(camera, *time, Omission::Withheld, ""));
        let of_span = |span: &Span| {
            let reason = omission(span)?;
            let is_between_frames = reason == Omission::Elsewhere && !self.unseen.contains(span);
            (!is_between_frames).then(|| LeftOut::new(camera, span.time(), reason, span.what.reason().1))
        };
        withheld.chain(self.timeline.spans.iter().filter_map(of_span)).collect()
    }
}

impl ExportPlan {
    /// Whether the file is going to lack footage of its range. Damage that shows only while it is written is in its proof.
    pub fn leaves_out_footage(&self) -> bool {
        let file = FileFacts { lacks_unseen: self.is_incomplete(), has_misdated: !self.clock.is_empty() };
        self.not_exported
            .iter()
            .any(|gap| file.omission(gap.state, gap.cause.map(cause_name).as_deref()).is_some())
    }
}

//! The recorders of a range, and the footage of the chosen ones.

use media::proof::{DeclaredRecorder, RecorderKind};
use timeline::coverage::{RecordedSegment, Span};
use timeline::{RunFootage, Timeline};
use wire::signing::{EntryPlace, verify_entry};
use wire::transport::CertificateSubject;
use wire::{OriginKind, TimeRange};

use super::ExportError;
use super::choice::RecorderChoice;
use super::plan::ExportPlan;
use super::true_time::stored_range;
use super::unseen::unseen;
use crate::footage::StreamFootage;
use crate::recordings::{RangeInSight, range_in_sight};

pub struct Selection {
    /// With a choice, what only other recorders have is a gap.
    pub timeline: Timeline,
    /// All, also those that weren't chosen.
    pub recorders: Vec<DeclaredRecorder>,
    /// The spans of which a hub node that can't be asked may have frames.
    pub unseen: Vec<Span>,
    /// The recorded times at the ends of the range that can't be played without footage out of sight.
    pub withheld: Vec<TimeRange>,
    range: TimeRange,
    choice: Option<RecorderChoice>,
}

impl Selection {
    pub fn make(
        footage: &StreamFootage<'_>,
        range: TimeRange,
        choice: Option<&RecorderChoice>,
    ) -> Result<Self, ExportError> {
        let RangeInSight { range, withheld } = range_in_sight(footage, range)?;
        let (range, mut timeline) = stored_range(footage, range)?;
        let mut recorders = recorders(footage, &timeline);
        if let Some(choice) = choice {
            let marked = choice.mark(&mut recorders);
            let chosen = recorders.iter().filter(|one| one.chosen).map(|one| one.origin);
            timeline = timeline.of_runs(&chosen.collect());
            // Otherwise the timeline says better why there is nothing.
            if !recorders.is_empty() && unseen(footage, &timeline).is_empty() {
                marked.map_err(ExportError::NoSuchRecorder)?;
            }
        }
        Ok(Self {
            unseen: unseen(footage, &timeline),
            timeline,
            recorders,
            withheld,
            range,
            choice: choice.cloned(),
        })
    }

    /// Where frames may be that can't be read: for example "on hub-1, which is down".
    pub fn elsewhere(&self) -> Option<&str> {
        self.unseen.first().map(|span| span.what.reason().1)
    }

    /// `with_tails` includes the latest footage, which can't be proven yet.
    pub fn plan(&self, footage: &StreamFootage<'_>, with_tails: bool) -> Result<ExportPlan, ExportError> {
        let mut plan = ExportPlan::of_footage(footage, self.range, &self.timeline, with_tails)?;
        self.withheld.iter().for_each(|period| plan.withhold(*period));
        plan.recorders.clone_from(&self.recorders);
        plan.chosen = self.choice.as_ref().map(RecorderChoice::to_string);
        Ok(plan)
    }
}

impl ExportPlan {
    /// Plans the export of a timeline. `with_tails` includes the latest footage, which can't be proven yet.
    pub fn make(
        footage: &StreamFootage<'_>,
        asked: TimeRange,
        timeline: &Timeline,
        with_tails: bool,
    ) -> Result<Self, ExportError> {
        let mut plan = Self::of_footage(footage, asked, timeline, with_tails)?;
        plan.recorders = recorders(footage, timeline);
        Ok(plan)
    }
}

fn recorders(footage: &StreamFootage<'_>, timeline: &Timeline) -> Vec<DeclaredRecorder> {
    let declare = |run: RunFootage| DeclaredRecorder {
        origin: run.origin,
        kind: match run.origin.kind() {
            OriginKind::Recorder if run.is_standby => RecorderKind::Standby,
            OriginKind::Recorder => RecorderKind::Site,
            OriginKind::Partner => RecorderKind::Partner,
            OriginKind::Card => RecorderKind::Card,
        },
        machine: run.own_segment.and_then(|segment| signer_of(footage, &segment)),
        from_us: run.start.0,
        to_us: run.end.0,
        chosen: false,
    };
    timeline.runs().into_iter().map(declare).collect()
}

/// The name in the certificate. `None` if the entry is unsigned or can't be read, which is no reason to refuse an export.
fn signer_of(footage: &StreamFootage<'_>, segment: &RecordedSegment) -> Option<String> {
    let (archive, ledger, seq) = (footage.archive, &segment.ledger, segment.seq);
    let (entry, head_before) = match archive.entry(ledger, seq).ok()? {
        Some(entry) => (entry, archive.head_before(ledger, seq).ok()??),
        None => {
            let other = footage.others.segment(ledger, segment.segment).ok()??;
            (other.entry, other.head_before?)
        }
    };
    let place = EntryPlace { site: footage.site, ledger, seq, head_before };
    match verify_entry(place, &entry).ok()??.chain.holder {
        CertificateSubject::Site(site) => Some(site.to_string()),
        CertificateSubject::Hub(node) => Some(node),
        CertificateSubject::Gateway(_) => None,
    }
}

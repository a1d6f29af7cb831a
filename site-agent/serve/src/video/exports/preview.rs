//! How much of a range an export would contain, in words. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use api::status::human;
use playback::export::Selection;
use timeline::coverage::{RecordingCompleteness, Span, SpanKind};

use crate::context::stand_ins::StandIn;

/// Added up over the cameras of an export.
#[derive(Debug, Default)]
pub(super) struct Amounts {
    exported: Duration,
    /// In segments that aren't closed, or in the future. An export waits for it.
    unfinished: Duration,
    /// The part of `exported` that has to come from the site first.
    fetched: Duration,
    /// Stored together with footage that the caller may not export.
    withheld: Duration,
    /// Some footage exists or may exist, here or elsewhere.
    has_footage: bool,
}

impl Amounts {
    pub(super) fn add_selection(&mut self, Selection { timeline, withheld, .. }: &Selection) {
        let is_withheld =
            |span: &Span| withheld.iter().any(|time| time.start < span.end && span.start < time.end);
        self.add(timeline.spans.iter().filter(|span| !is_withheld(span)));
        self.withheld += withheld.iter().map(|time| time.duration()).sum::<Duration>();
        self.has_footage |= !withheld.is_empty();
    }

    fn add<'a>(&mut self, spans: impl IntoIterator<Item = &'a Span>) {
        for span in spans {
            match span.what {
                SpanKind::Recorded { place: RecordingCompleteness::Tail, .. } | SpanKind::Future => {
                    self.unfinished += span.duration()
                }
                SpanKind::Recorded { .. } => self.exported += span.duration(),
                _ => {}
            }
            self.has_footage |= !matches!(span.what, SpanKind::Gap { .. } | SpanKind::Future);
        }
    }

    /// Counts what a case fetches as exported.
    pub(super) fn add_fetched(&mut self, spans: &[Span]) {
        let fetched: Duration =
            spans.iter().filter(|span| super::gather::can_be_fetched(&span.what)).map(Span::duration).sum();
        (self.exported, self.fetched) = (self.exported + fetched, self.fetched + fetched);
    }

    pub(super) fn has_footage(&self) -> bool {
        self.has_footage
    }

    /// `elsewhere` says where footage is that can't be reached.
    pub(super) fn describe(&self, cameras: &str, wanted: Duration, elsewhere: Option<&str>) -> String {
        let missing = wanted.saturating_sub(self.exported + self.unfinished + self.withheld);
        let mut parts = vec![format!("export {} s of {cameras}", self.exported.as_secs())];
        match elsewhere {
            Some(place) => {
                parts.push(format!("it is incomplete: {} are missing or {place}", seconds(missing)))
            }
            None if !missing.is_zero() => {
                parts.push(format!("{} are missing or not here yet", seconds(missing)))
            }
            None if (self.unfinished + self.fetched + self.withheld).is_zero() => {
                parts.push("nothing is missing".to_owned())
            }
            None => {}
        }
        if !self.withheld.is_zero() {
            parts.push(format!(
                "{} at the start or end are stored together with footage that you may not export, so the original lacks them; \
                 what it lacks of its first minute is in a cut copy",
                seconds(self.withheld)
            ));
        }
        if !self.fetched.is_zero() {
            parts.push(format!(
                "{} are fetched from the site first, or left out if it isn't connected",
                seconds(self.fetched)
            ));
        }
        if !self.unfinished.is_zero() {
            let length = seconds(self.unfinished);
            parts.push(format!("{length} at the end are not finished yet, and are waited for"));
        }
        parts.join("; ")
    }
}

/// The end of a message that says what other streams have, and whether the export takes it. Empty if they add nothing.
pub(super) fn describe_stand_ins(stand_ins: &[StandIn], are_taken: bool) -> String {
    if stand_ins.is_empty() {
        return String::new();
    }
    let names = BTreeSet::from_iter(stand_ins.iter().map(|one| format!("\"{}\"", one.stream.stream())));
    let names = Vec::from_iter(names).join(" or ");
    let length = seconds(stand_ins.iter().map(|one| one.adds).sum());
    let outcome = match are_taken {
        true => "is added wherever footage is left out",
        false => "`other_streams` adds",
    };
    format!("; {length} of that are here in the stream {names}, which {outcome}")
}

fn seconds(length: Duration) -> String {
    match length.as_secs() {
        0 => human::duration(length),
        seconds => format!("{seconds} s"),
    }
}

#[cfg(test)]
mod tests {
    use wire::proto::GapCause;
    use wire::{LedgerId, OriginId, SegmentNumber, UnixMicros};

    use super::*;

    fn recorded(place: RecordingCompleteness) -> anyhow::Result<SpanKind> {
        let ledger = LedgerId { origin: OriginId([1; 16]), stream: "till-1/main".parse()? };
        Ok(SpanKind::Recorded { ledger, seq: None, segment: SegmentNumber(0), place, acked: false })
    }

    /// Each part has its length in milliseconds.
    fn amounts(parts: &[(&SpanKind, i64)]) -> Amounts {
        let span = |&(what, ms): &(&SpanKind, i64)| Span {
            start: UnixMicros(0),
            end: UnixMicros(ms * 1000),
            what: what.clone(),
        };
        let mut amounts = Amounts::default();
        amounts.add(&Vec::from_iter(parts.iter().map(span)));
        amounts
    }

    #[test]
    fn nothing_is_missing_only_if_the_files_will_have_it_all() {
        let [held, tail] = [RecordingCompleteness::Complete, RecordingCompleteness::Tail]
            .map(|place| recorded(place).unwrap());
        let gap = SpanKind::Gap { cause: GapCause::CameraDown, detail: String::new() };
        let said = |parts: &[(&SpanKind, i64)]| amounts(parts).describe("it", Duration::from_secs(30), None);
        assert_eq!(said(&[(&held, 30_000)]), "export 30 s of it; nothing is missing");
        assert_eq!(
            said(&[(&held, 29_200), (&gap, 800)]),
            "export 29 s of it; 0.8 s are missing or not here yet"
        );
        let with_tail = said(&[(&held, 21_000), (&tail, 9000)]);
        assert!(
            with_tail.starts_with("export 21 s of it; 9 s at the end are not finished yet"),
            "{with_tail}"
        );
        assert!(amounts(&[(&gap, 1), (&tail, 1)]).has_footage() && !amounts(&[(&gap, 1)]).has_footage());
    }
}

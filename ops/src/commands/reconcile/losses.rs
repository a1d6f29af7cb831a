//! Finds the footage that has left a site's backlog by being deleted. The backlog alone can't tell that from being sent.

use std::collections::BTreeMap;
use std::time::Duration;

use api::footage::{Coverage, CoverageSpan};
use api::status::FootagePeriod;
use serde::Serialize;
use wire::time::rfc3339_seconds;
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use crate::client::Client;
use crate::commands::camera::SelectedStream;

/// The longest range of a timeline's summary.
const RANGE_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
/// The cause of a gap whose footage was deleted before the hub had it.
const CAUSE: &str = "lost_before_replication";

/// Footage that the site has deleted before the hub had it.
#[derive(Debug, Serialize)]
pub(super) struct DeletedPeriod {
    stream: StreamId,
    from: UnixMicros,
    to: UnixMicros,
}

impl std::fmt::Display for DeletedPeriod {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [from, to] = [self.from, self.to].map(rfc3339_seconds);
        write!(f, "deleted before it was sent: {} from {from} to {to}", self.stream)
    }
}

/// Returns the parts of `awaited` that the timeline shows as deleted before the hub had them.
pub(super) fn deleted_of<'a>(
    daemon: &Client,
    site: &SiteId,
    awaited: impl Iterator<Item = &'a FootagePeriod>,
) -> anyhow::Result<Vec<DeletedPeriod>> {
    let mut by_stream = BTreeMap::<&StreamId, Vec<TimeRange>>::new();
    for piece in awaited {
        by_stream.entry(&piece.stream).or_default().push(TimeRange::new(piece.from, piece.to));
    }
    let mut deleted = Vec::new();
    for (stream, pieces) in by_stream {
        let Some(whole) = pieces.iter().copied().reduce(TimeRange::hull) else { continue };
        deleted.extend(deleted_parts(stream, &pieces, &timeline(daemon, site, stream, whole)?));
    }
    Ok(deleted)
}

fn deleted_parts(stream: &StreamId, awaited: &[TimeRange], timeline: &[CoverageSpan]) -> Vec<DeletedPeriod> {
    let gaps = timeline.iter().filter(|span| span.cause.as_deref() == Some(CAUSE));
    gaps.map(|span| TimeRange::new(span.period.from_us, span.period.to_us))
        .flat_map(|gap| awaited.iter().filter_map(move |piece| piece.intersect(gap)))
        .map(|part| DeletedPeriod { stream: stream.clone(), from: part.start, to: part.end })
        .collect()
}

fn timeline(
    daemon: &Client,
    site: &SiteId,
    stream: &StreamId,
    range: TimeRange,
) -> anyhow::Result<Vec<CoverageSpan>> {
    let selected = SelectedStream {
        site: site.to_string(),
        camera: stream.camera().to_owned(),
        stream: stream.stream().to_owned(),
    };
    let mut spans = Vec::new();
    let mut from = range.start;
    while from < range.end {
        let to = range.end.min(from + RANGE_MAX);
        let path = selected.path(&format!("coverage?summary=1&from={}&to={}", from.0, to.0));
        spans.extend(daemon.get_typed::<Coverage>("timeline", &path)?.value.spans);
        from = to;
    }
    Ok(spans)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_awaited_footage_that_never_reached_the_hub_counts_as_deleted() {
        let at = |second: i64| UnixMicros(second * 1_000_000);
        let gap = |from, to, cause: &str| {
            let span = json!({ "from_us": at(from), "to_us": at(to), "from": "", "to": "", "state": "gap", "cause": cause });
            serde_json::from_value::<CoverageSpan>(span).unwrap()
        };
        let timeline = [gap(0, 20, CAUSE), gap(20, 30, "expired"), gap(30, 40, CAUSE)];
        let awaited = [TimeRange::new(at(10), at(30)), TimeRange::new(at(40), at(50))];
        let deleted = deleted_parts(&"till/main".parse().unwrap(), &awaited, &timeline);
        assert_eq!(
            Vec::from_iter(deleted.iter().map(ToString::to_string)),
            ["deleted before it was sent: till/main from 1970-01-01T00:00:10Z to 1970-01-01T00:00:20Z"]
        );
    }
}

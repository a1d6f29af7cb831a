//! Reads what a daemon has of the reference shop's cameras: their timelines, and the pictures in its exports.

use std::collections::BTreeMap;
use std::io::Read;
use std::ops::Range;
use std::time::Duration;

use anyhow::Context;
use api::footage::{Coverage, CoverageSpan};
use media::export::read_export_fragments;
use ops::client::Client;
use wire::UnixMicros;

use crate::shop_cameras::{Stream, stamp_of};

/// It bounds the memory that an export takes.
const EXPORTED_AT_ONCE: Duration = Duration::from_secs(120);
/// An export that is shorter by this at both ends has no frames of a neighbouring segment.
const MARGIN: Duration = Duration::from_millis(10);
/// A recorder dates frames by their arrival, which a full line delays by up to this.
pub(crate) const MISDATED_MAX: Duration = Duration::from_secs(4);

/// The size of each picture, by when it was taken.
pub(crate) type Pictures = BTreeMap<UnixMicros, usize>;

/// One stream of a site's camera.
#[derive(Clone, Copy)]
pub(crate) struct StreamAt<'a> {
    pub(crate) site: &'a str,
    pub(crate) camera: &'a str,
    pub(crate) stream: Stream,
}

impl StreamAt<'_> {
    /// Returns the timeline of a period, in which neighbouring spans of one kind are joined.
    pub(crate) fn timeline(
        self,
        client: &Client,
        period: &Range<UnixMicros>,
    ) -> anyhow::Result<Vec<CoverageSpan>> {
        let answer = client.get(&(self.path_of_period("coverage", period) + "&summary=1"))?;
        Ok(serde_json::from_value::<Coverage>(answer)?.spans)
    }

    /// Exports recorded spans, and reads the pictures in the files.
    pub(crate) fn export(self, client: &Client, spans: &[Range<UnixMicros>]) -> anyhow::Result<Pictures> {
        let mut pictures = Pictures::new();
        for span in spans {
            let mut from = span.start + MARGIN;
            while from < span.end - MARGIN {
                let to = (from + EXPORTED_AT_ONCE).min(span.end - MARGIN);
                let path = self.path_of_period("export.mp4", &(from..to)) + "&incomplete=1";
                let mut file = Vec::new();
                let read = client.download(&path).and_then(|(_, mut body)| Ok(body.read_to_end(&mut file)?));
                read.with_context(|| format!("export what is recorded: {path}"))?;
                for fragment in read_export_fragments(&file.into())? {
                    for sample in fragment?.video {
                        let taken =
                            stamp_of(&sample.data).context("no camera has sent an exported picture")?;
                        pictures.insert(taken, sample.data.len());
                    }
                }
                from = to;
            }
        }
        Ok(pictures)
    }

    /// Returns the path of one of the camera's routes, with a query that names the stream.
    pub(crate) fn path(self, route: &str) -> String {
        format!("/sites/{}/cameras/{}/{route}?stream={}", self.site, self.camera, self.stream.name)
    }

    pub(crate) fn path_of_period(self, route: &str, period: &Range<UnixMicros>) -> String {
        format!("{}&from={}&to={}", self.path(route), period.start.0, period.end.0)
    }
}

/// Returns the parts of a timeline that have one of these states.
pub(crate) fn periods_with(timeline: &[CoverageSpan], states: &[&str]) -> Vec<Range<UnixMicros>> {
    let spans = timeline.iter().filter(|span| states.contains(&span.state.as_str()));
    spans.map(|span| span.period.from_us..span.period.to_us).collect()
}

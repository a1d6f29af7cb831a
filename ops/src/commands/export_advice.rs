//! Tells how to get the footage that an export lacks: from another stream, or from the site.

use std::collections::BTreeMap;
use std::time::Duration;

use api::footage::{Bars, CameraList};
use wire::UnixMicros;
use wire::time::rfc3339;

use super::camera::SelectedStream;
use super::human;
use super::time::in_query;
use crate::client::{Client, clean};

/// The ways to get what an export lacks. A question that the daemon doesn't answer only leaves a way out.
#[derive(Default)]
pub(super) struct Advice {
    /// The length of the footage that is here only in other streams, by their names.
    stand_ins: BTreeMap<String, Duration>,
    /// The command that fetches the requested stream, if the site has some of it and may send it.
    fetch: Option<String>,
}

impl Advice {
    /// `states` are those of the times that the export lacks.
    pub(super) fn ask<'a>(
        target: &Client,
        camera: &SelectedStream,
        (from, to): (UnixMicros, UnixMicros),
        mut states: impl Iterator<Item = &'a str>,
    ) -> Self {
        let mut advice = Self::default();
        let path = format!(
            "/coverage?cameras={}/{}&from={}&to={}&points=5000&other_streams=1",
            camera.site,
            camera.camera,
            in_query(from),
            in_query(to)
        );
        let bars = target.fetch::<Bars>(&path).map(|answer| answer.value.typed.cameras).unwrap_or_default();
        for period in bars.iter().filter(|bar| bar.stream == camera.stream).flat_map(|bar| &bar.stand_ins) {
            *advice.stand_ins.entry(clean(&period.stream)).or_default() += period.to_us.since(period.from_us);
        }
        if states.any(|state| matches!(state, "at_site" | "arriving")) && !stays_at_site(target, camera) {
            advice.fetch =
                Some(format!("holdfast fetch {camera} --from {} --to {}", rfc3339(from), rfc3339(to)));
        }
        advice
    }

    pub(super) fn has_other_stream(&self) -> bool {
        !self.stand_ins.is_empty()
    }

    /// A sentence for each way.
    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        let others = self.stand_ins.iter().map(|(stream, length)| {
            let length = human::duration(*length);
            format!(
                "The stream `{stream}` has {length} that this one lacks: export it with --stream {stream}"
            )
        });
        let fetch = self.fetch.iter().map(|command| {
            format!("To get what is still at the site, run this and export again: {}", clean(command))
        });
        others.chain(fetch)
    }
}

fn stays_at_site(target: &Client, selected: &SelectedStream) -> bool {
    let list = target.fetch::<CameraList>(&format!("/cameras?site={}", selected.site));
    let cameras = list.map(|answer| answer.value.typed.cameras).unwrap_or_default();
    let mut streams = cameras.iter().filter(|one| one.camera == selected.camera).flat_map(|one| &one.streams);
    streams.any(|one| one.stream == selected.stream && one.replicate == "never")
}

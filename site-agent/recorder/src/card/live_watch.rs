//! Tells whether the live recording of a stream is well, so that a replay never harms it for long.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use url::Url;
use wire::proto::RecordingState;
use wire::{StreamId, UnixMicros, clock};

use super::context::CardContext;
use crate::recording::camera::SiteLine;
use crate::recording::virtual_server::StreamStatus;
use crate::settings::Camera;

const POLL: Duration = Duration::from_millis(250);
/// A recording has stalled if nothing has reached the disk for this long, plus two fragments.
const STALLED_AFTER: Duration = Duration::from_secs(3);

/// Where each of a site's streams comes from.
#[derive(Default)]
pub(super) struct Devices(Mutex<Vec<(StreamId, Url)>>);

impl Devices {
    pub(super) fn set(&self, cameras: &[&Camera]) {
        let streams = cameras.iter().flat_map(|camera| &camera.streams);
        *self.0.lock() = streams.map(|stream| (stream.id.clone(), stream.url.clone())).collect();
    }

    /// The other streams that compete for its device's sessions, also those of other channels.
    pub(super) fn neighbours(&self, stream: &StreamId) -> Vec<StreamId> {
        let all = self.0.lock();
        let Some((_, own)) = all.iter().find(|(id, _)| id == stream) else { return Vec::new() };
        let is_same = |url: &Url| {
            url.host_str() == own.host_str() && url.port().unwrap_or(554) == own.port().unwrap_or(554)
        };
        all.iter().filter(|(id, url)| id != stream && is_same(url)).map(|(id, _)| id.clone()).collect()
    }
}

/// A live recording that was well when this was made.
pub(super) struct LiveWatch<'a> {
    context: &'a CardContext,
    stream: StreamId,
    before: StreamStatus,
    neighbours: Vec<LiveWatch<'a>>,
}

impl<'a> LiveWatch<'a> {
    fn if_well(context: &'a CardContext, stream: &StreamId) -> Option<Self> {
        Some(Self {
            context,
            stream: stream.clone(),
            before: status_if_well(context, stream)?,
            neighbours: Vec::new(),
        })
    }

    /// Watches the camera's main stream, or the one that a standby records in its place.
    pub(super) fn of_camera(context: &'a CardContext, main: &StreamId) -> Option<Self> {
        Self::if_well(context, main)
            .or_else(|| context.substitutes(main).iter().find_map(|stream| Self::if_well(context, stream)))
    }

    /// The site's line, if the recording comes over it.
    pub(super) fn line(&self) -> Option<Arc<SiteLine>> {
        self.before.observer.line().cloned()
    }

    /// A disturbance of one of these counts too, if it is well now.
    pub(super) fn with_neighbours(self, streams: &[StreamId]) -> Self {
        // A standby has two streams of a camera only until it stops one of them.
        let passing = self.context.substitutes(&self.stream);
        let neighbours = streams
            .iter()
            .filter(|stream| !passing.contains(stream))
            .filter_map(|stream| Self::if_well(self.context, stream))
            .collect();
        Self { neighbours, ..self }
    }

    /// It changes whenever the recording may have got a gap.
    pub(super) fn interruptions(&self) -> u64 {
        let others = self.context.substitutes(&self.stream);
        let others = others.iter().filter_map(|stream| self.context.statuses.get(stream));
        interruptions(&self.before) + others.map(|status| interruptions(&status)).sum::<u64>()
    }

    /// Returns when the recording has stalled, lost frames or its session.
    pub(super) async fn disturbed(&self) {
        while self.undisturbed().is_some() {
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until a frame that arrives from now on is on disk; `false` if the recording is disturbed instead.
    pub(super) async fn goes_on(&self) -> bool {
        let since = (clock::wall(), clock::now());
        let has_gone_on = |status: &StreamStatus| {
            // The clock may be set back meanwhile.
            status.last_durable_us > Some(since.0)
                || clock::now().saturating_duration_since(since.1) > patience(self.context)
        };
        while let Some(status) = self.undisturbed() {
            if has_gone_on(&status) {
                return true;
            }
            tokio::time::sleep(POLL).await;
        }
        false
    }

    fn undisturbed(&self) -> Option<StreamStatus> {
        let is_same = |now: &StreamStatus| {
            interruptions(now) == interruptions(&self.before) && now.holes == self.before.holes
        };
        let are_others_well = self.neighbours.iter().all(|other| other.undisturbed().is_some());
        status_if_well(self.context, &self.stream).filter(|now| is_same(now) && are_others_well)
    }
}

fn interruptions(status: &StreamStatus) -> u64 {
    status.connects + status.skips + status.write_errors
}

fn patience(context: &CardContext) -> Duration {
    STALLED_AFTER + 2 * context.fragment
}

fn status_if_well(context: &CardContext, stream: &StreamId) -> Option<StreamStatus> {
    let is_fresh = |durable: UnixMicros| clock::wall().since(durable) < patience(context);
    let is_well = |status: &StreamStatus| {
        status.state == RecordingState::Recording && status.last_durable_us.is_some_and(is_fresh)
    };
    context.statuses.get(stream).filter(is_well)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_are_the_other_streams_of_the_same_host_and_port() {
        let streams = [
            ("a", "main", "rtsp://nvr/1"),
            ("a", "sub", "rtsp://nvr/2"),
            ("b", "main", "rtsp://nvr:554/3"),
            ("c", "main", "rtsp://nvr:8554/1"),
            ("d", "main", "rtsp://other/1"),
        ]
        .map(|(camera, name, url)| (StreamId::new(camera, name).unwrap(), Url::parse(url).unwrap()));
        let devices = Devices(Mutex::new(streams.to_vec()));
        assert_eq!(devices.neighbours(&streams[0].0), [streams[1].0.clone(), streams[2].0.clone()]);
        assert_eq!(devices.neighbours(&streams[4].0), []);
    }
}

//! Selects the streams that a standby records when the site's uplink can't carry all of them.
//!
//! First every camera gets its cheapest stream, then as many cameras as possible are upgraded to the main
//! stream; both in the order of priority. A low-resolution picture of every camera is worth more than a good
//! picture of a few.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::control::{BitsPerSecond, CameraSpec, RecordingLoad};
use crate::evidence::CameraProbeResult;
use crate::ids::CameraId;

/// Which stream of a camera.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum StreamRole {
    Main,
    Sub,
}

/// Which cameras to record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamSelection {
    /// In the order in which to start them.
    pub selected: Vec<(CameraId, StreamRole)>,
    pub not_selected: BTreeMap<CameraId, UnprotectedReason>,
}

/// Why a standby can't record a camera. The reasons from `LogInRefused` on were found by a trial connection.
/// A takeover tries such cameras anyway, since the problem may have been fixed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnprotectedReason {
    /// The camera doesn't answer this host.
    NoAnswer,
    /// The site's uplink has no bandwidth left for it.
    NoUplink,
    /// The site has more cameras than one standby may record.
    TooManyCameras,
    /// This host's configuration doesn't allow the camera's address.
    AddressNotAllowed,
    LogInRefused,
    /// The camera has no stream at the configured path.
    NoSuchStream,
    /// The camera answers, but didn't describe its stream correctly.
    NoStream,
    /// The camera's codec or transport is not supported.
    Unsupported,
}

/// The result of a trial connection: the host logged in and requested the stream that it would record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamTestOutcome {
    Succeeded,
    /// The camera has no free session.
    NoSession,
    /// The stream could not be recorded.
    Failed(UnprotectedReason),
}

/// Whether a standby could record a camera if the site's recorder failed now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StandbyReadiness {
    /// The standby is recording it already.
    Recorded,
    /// A trial connection to the main stream succeeded.
    Protected,
    SubStreamOnly,
    /// The camera answers, but has no free session while the site's recorder uses it.
    #[serde(rename = "Scarce")]
    NoSpareSession,
    /// The camera answers, but no trial connection was made yet.
    #[serde(rename = "Untried")]
    NotTried,
    Unprotected(UnprotectedReason),
}

/// Selects which of `cameras` to record within `budget`.
pub fn select_streams(
    cameras: &BTreeMap<CameraId, CameraSpec>,
    answering: &BTreeMap<CameraId, CameraProbeResult>,
    budget: BitsPerSecond,
) -> StreamSelection {
    let mut order: Vec<(&CameraId, &CameraSpec)> = cameras.iter().collect();
    order.sort_by_key(|(camera, spec)| (Reverse(spec.priority), *camera));
    let mut selection = StreamSelection::default();
    let mut left = budget.0;
    for (camera, spec) in order {
        let (stream, rate) = cheapest(spec);
        if !answering.contains_key(camera) {
            selection.not_selected.insert(camera.clone(), UnprotectedReason::NoAnswer);
        } else if rate > left {
            selection.not_selected.insert(camera.clone(), UnprotectedReason::NoUplink);
        } else {
            left -= rate;
            selection.selected.push((camera.clone(), stream));
        }
    }
    for (camera, stream) in selection.selected.iter_mut().filter(|(_, stream)| *stream == StreamRole::Sub) {
        let spec = &cameras[camera];
        let more = spec.main_rate.0.saturating_sub(cheapest(spec).1);
        if more <= left {
            left -= more;
            *stream = StreamRole::Main;
        }
    }
    selection
}

/// The protection of each camera, given the last trial connection to each stream.
pub fn standby_readiness(
    cameras: &BTreeMap<CameraId, CameraSpec>,
    answering: &BTreeMap<CameraId, CameraProbeResult>,
    budget: RecordingLoad,
    trial: impl Fn(&CameraId, StreamRole) -> Option<StreamTestOutcome>,
) -> BTreeMap<CameraId, StandbyReadiness> {
    let mut selection = select_streams(cameras, answering, budget.rate);
    let recorded = usize::try_from(budget.streams).unwrap_or(usize::MAX).min(selection.selected.len());
    let others = selection.selected.split_off(recorded);
    selection
        .not_selected
        .extend(others.into_iter().map(|(camera, _)| (camera, UnprotectedReason::TooManyCameras)));
    let chosen = selection.selected.into_iter().map(|(camera, stream)| {
        let protection = match (answering.get(&camera), trial(&camera, stream)) {
            (Some(CameraProbeResult::Busy), _) | (_, Some(StreamTestOutcome::NoSession)) => {
                StandbyReadiness::NoSpareSession
            }
            (_, None) => StandbyReadiness::NotTried,
            (_, Some(StreamTestOutcome::Failed(why))) => StandbyReadiness::Unprotected(why),
            (_, Some(StreamTestOutcome::Succeeded)) if stream == StreamRole::Sub => {
                StandbyReadiness::SubStreamOnly
            }
            (_, Some(StreamTestOutcome::Succeeded)) => StandbyReadiness::Protected,
        };
        (camera, protection)
    });
    let rest =
        selection.not_selected.into_iter().map(|(camera, why)| (camera, StandbyReadiness::Unprotected(why)));
    chosen.chain(rest).collect()
}

/// The smallest stream of all `cameras`, and among equals that of the highest priority. It is recorded even if the plan has room for
/// none, since only a stream that arrives can show that the plan is wrong.
pub(super) fn smallest_of_all<'a>(
    cameras: impl Iterator<Item = (&'a CameraId, &'a CameraSpec)>,
) -> Option<(CameraId, StreamRole)> {
    let (camera, spec) = cameras.min_by_key(|(_, spec)| (cheapest(spec).1, Reverse(spec.priority)))?;
    Some((camera.clone(), cheapest(spec).0))
}

pub(super) fn cheapest(spec: &CameraSpec) -> (StreamRole, u64) {
    match spec.sub_rate {
        Some(sub) if sub < spec.main_rate => (StreamRole::Sub, sub.0),
        _ => (StreamRole::Main, spec.main_rate.0),
    }
}

/// The bit rate of one stream.
pub(super) fn stream_rate(spec: &CameraSpec, stream: StreamRole) -> u64 {
    match stream {
        StreamRole::Main => spec.main_rate.0,
        StreamRole::Sub => spec.sub_rate.unwrap_or(spec.main_rate).0,
    }
}

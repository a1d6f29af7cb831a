//! Keeps a standby's open streams within what the site's line carries.

use std::collections::BTreeMap;

use super::{CameraUse, StandbyRunner, StandbyTask, is_released_to_site};
use crate::control::spec::standby_uplink_budget;
use crate::control::{BitsPerSecond, CameraSpec};
use crate::evidence::CameraProbeResult;
use crate::ids::CameraId;
use crate::standby::head_start::Suspicion;
use crate::standby::streams::{StreamRole, cheapest, select_streams, smallest_of_all, stream_rate};

/// A stream that is recorded or has a head start, with its planned rates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenStream {
    pub role: StreamRole,
    pub rate_bps: u64,
    /// The rate of its camera's smallest stream.
    pub smallest_bps: u64,
}

/// What a standby takes of a site's line, and what more it could use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LineDemand {
    pub open: BTreeMap<CameraId, OpenStream>,
    /// The budget that follows from the control log.
    pub planned_bps: u64,
    /// The budget with which every camera has its smallest stream.
    pub every_camera_bps: u64,
    /// The least further rate that adds a camera or a main stream. `None` if there is none to add.
    pub next_step_bps: Option<u64>,
}

impl LineDemand {
    pub fn used_bps(&self) -> u64 {
        sum(self.open.values().map(|stream| stream.rate_bps))
    }
}

/// Rates come from the site's configuration and may be arbitrarily high.
fn sum(rates: impl Iterator<Item = u64>) -> u64 {
    rates.fold(0, u64::saturating_add)
}

impl StandbyRunner {
    pub fn demand(&self, answering: &BTreeMap<CameraId, CameraProbeResult>) -> LineDemand {
        let open = self.open_streams();
        let wanted = self.wanted(&open, answering);
        let steps = wanted.iter().map(|(camera, spec)| match open.get(camera) {
            Some(stream) => spec.main_rate.0.saturating_sub(stream.rate_bps),
            None => cheapest(spec).1,
        });
        LineDemand {
            planned_bps: self.planned_budget().0,
            every_camera_bps: sum(wanted.values().map(|spec| cheapest(spec).1)),
            next_step_bps: steps.filter(|step| *step > 0).min(),
            open,
        }
    }

    /// Selects the streams anew, within the budget that the line was `found` to carry, or else within the planned one. Returns the
    /// open cameras that change to another stream, or to none. [`Self::next`] begins those for which there is room again.
    pub fn refit(
        &mut self,
        found: Option<BitsPerSecond>,
        answering: &BTreeMap<CameraId, CameraProbeResult>,
    ) -> Vec<(CameraId, Option<StreamRole>)> {
        self.found_budget = found;
        let open = self.open_streams();
        // A lower plan alone ends no stream that arrives: the site may have measured only what this standby leaves of its line.
        let exceeds_plan = sum(open.values().map(|stream| stream.rate_bps)) > self.planned_budget().0;
        if open.is_empty() || (found.is_none() && exceeds_plan) {
            return Vec::new();
        }
        let wanted = self.wanted(&open, answering);
        let all = wanted.keys().map(|camera| (camera.clone(), CameraProbeResult::Free)).collect();
        let mut selected = BTreeMap::from_iter(select_streams(&wanted, &all, self.budget()).selected);
        if selected.is_empty() {
            selected.extend(smallest_of_all(wanted.iter().filter(|(camera, _)| open.contains_key(*camera))));
        }
        let mut changes = Vec::new();
        for (camera, stream) in open {
            let role = selected.get(&camera).copied();
            let is_recorded = matches!(self.cameras_in_use.get(&camera), Some(CameraUse::Recorded(_)));
            let may_grow = is_recorded && self.task != StandbyTask::KeepRecording;
            if role == Some(stream.role) || (role == Some(StreamRole::Main) && !may_grow) {
                continue;
            }
            match (role, is_recorded) {
                (Some(role), true) => {
                    _ = self.cameras_in_use.insert(camera.clone(), CameraUse::Recorded(role))
                }
                (None, true) => self.handle_ended(&camera),
                (Some(role), false) => self.head_start.replace(&camera, role),
                (None, false) => _ = self.head_start.hand_on(&camera),
            }
            changes.push((camera, role));
        }
        changes
    }

    pub(super) fn budget(&self) -> BitsPerSecond {
        self.found_budget.unwrap_or_else(|| self.planned_budget())
    }

    /// A recorder that is only silent may still be sending, and a full line would delay its next heartbeat. So the head start
    /// takes what its main streams leave, or else the sub streams within half of the line, to which its sender adapts.
    pub(super) fn head_start_budget(&self, suspicion: Suspicion) -> BitsPerSecond {
        if suspicion == Suspicion::ConnectionClosed {
            return self.budget();
        }
        let sent = sum(self.cameras.values().map(|spec| spec.main_rate.0));
        let spare = standby_uplink_budget(self.uplink).0.saturating_sub(sent);
        let sub_streams = sum(self.cameras.values().filter_map(|spec| Some(spec.sub_rate?.0)));
        self.budget().min(BitsPerSecond(spare.max(sub_streams.min(self.uplink.0 / 2))))
    }

    fn planned_budget(&self) -> BitsPerSecond {
        let of_line = standby_uplink_budget(self.uplink);
        // Nothing is reserved on the host of a spare head start.
        if self.head_start.is_spare() { of_line } else { of_line.min(self.reserved.rate) }
    }

    fn open_streams(&self) -> BTreeMap<CameraId, OpenStream> {
        let describe = |(camera, role): (&CameraId, StreamRole)| {
            let spec = self.cameras.get(camera)?;
            Some((
                camera.clone(),
                OpenStream { role, rate_bps: stream_rate(spec, role), smallest_bps: cheapest(spec).1 },
            ))
        };
        self.head_start.cameras().chain(self.recording()).filter_map(describe).collect()
    }

    /// The open cameras, and those that would be begun if the line had room.
    fn wanted(
        &self,
        open: &BTreeMap<CameraId, OpenStream>,
        answering: &BTreeMap<CameraId, CameraProbeResult>,
    ) -> BTreeMap<CameraId, CameraSpec> {
        let is_asked_for = |camera: &CameraId| match &self.task {
            StandbyTask::Assist(cameras) => cameras.contains(camera),
            StandbyTask::RecordAlongside | StandbyTask::RecordUnlessHomeIsBack => true,
            StandbyTask::Nothing | StandbyTask::Prepare | StandbyTask::KeepRecording => false,
        };
        let has_place = open.len() < usize::try_from(self.reserved.streams).unwrap_or(usize::MAX);
        let waits = |camera: &CameraId| {
            has_place
                && is_asked_for(camera)
                && answering.contains_key(camera)
                && !is_released_to_site(&self.handed_over, camera)
        };
        let wanted = self.cameras.iter().filter(|(camera, _)| open.contains_key(*camera) || waits(camera));
        wanted.map(|(camera, spec)| (camera.clone(), *spec)).collect()
    }
}

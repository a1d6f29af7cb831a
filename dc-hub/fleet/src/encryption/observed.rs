//! What the hub sees of a recorder, for the person who has to tell a shop from a thief. Pure.

use api::encryption::RecordingThere;
use api::status::{CameraRecording, CurrentRecorder, SiteLink, SiteRecording};

use super::release::network;

pub struct ObservedSite {
    pub link: SiteLink,
    pub recording: SiteRecording,
}

impl ObservedSite {
    /// `None` unless the site's only recorder is connected from `address`. With twins, the cameras could be those of the other one.
    pub(super) fn recording_at(&self, address: &str) -> Option<RecordingThere> {
        let Self { link, recording } = self;
        if !link.connected || link.twins.is_some() || network(link.address.parse().ok()?) != address {
            return None;
        }
        let cameras = recording.cameras.iter();
        let recorded = cameras.clone().filter(|camera| self.records_own(camera));
        Some(RecordingThere {
            cameras: cameras.len(),
            recorded: recorded.clone().count(),
            paused: cameras.filter(|camera| camera.recorder() == CurrentRecorder::NotScheduled).count(),
            since_us: recorded.map(|camera| camera.since_us.max(link.since_us)).min(),
        })
    }

    /// For some seconds after a recorder has gone, the hub still counts its cameras as recorded. So the recorder must say so too.
    fn records_own(&self, camera: &CameraRecording) -> bool {
        let main = self.link.cameras.iter().find(|one| one.stream.split('/').next() == Some(&camera.id));
        camera.recorder() == CurrentRecorder::Site
            && main
                .is_some_and(|main| main.state == "recording" && main.findings.flaws.other_device.is_none())
    }

    pub(super) fn has_old_key(&self) -> bool {
        self.link.reported_problems.iter().any(|problem| problem.kind == "encrypting_for_old_key")
    }
}

#[cfg(test)]
mod tests {
    use api::status::{NOT_SCHEDULED, OtherDevice, RecorderKind, ReportedStream};
    use wire::UnixMicros;

    use super::*;

    const SHOP: &str = "192.0.2.7";

    /// It has been connected since 20, and recording two cameras since 10 and 30.
    fn shop() -> ObservedSite {
        let camera = |(id, since): (&str, i64)| CameraRecording {
            id: id.into(),
            recorded_now: Some(true),
            by: Some(RecorderKind::Site),
            since_us: UnixMicros(since),
            ..CameraRecording::default()
        };
        let stream = |name: &str| ReportedStream {
            stream: name.into(),
            state: "recording".into(),
            ..ReportedStream::default()
        };
        let link = SiteLink {
            connected: true,
            since_us: UnixMicros(20),
            address: format!("{SHOP}:4000"),
            cameras: ["door/main", "till/main"].map(stream).into(),
            ..SiteLink::default()
        };
        let cameras = [("door", 10), ("till", 30)].map(camera).into();
        ObservedSite { link, recording: SiteRecording { cameras, ..SiteRecording::default() } }
    }

    fn after(change: impl FnOnce(&mut ObservedSite)) -> Option<(usize, usize, Option<i64>)> {
        let mut site = shop();
        change(&mut site);
        site.recording_at(SHOP).map(|there| (there.recorded, there.paused, there.since_us.map(|at| at.0)))
    }

    #[test]
    fn only_its_own_cameras_count_and_only_since_it_is_at_that_address() {
        assert_eq!(after(|_| ()), Some((2, 0, Some(20))));
        let without_door = Some((1, 0, Some(30)));
        assert_eq!(after(|site| site.recording.cameras[0].by = Some(RecorderKind::Standby)), without_door);
        assert_eq!(after(|site| site.link.cameras[0].state = "connecting".into()), without_door);
        let other = OtherDevice { expected: "Axis 1".into(), found: "none".into(), moved_to: None };
        assert_eq!(
            after(|site| site.link.cameras[0].findings.flaws.other_device = Some(other)),
            without_door
        );
        let pause = |camera: &mut CameraRecording| {
            camera.recorded_now = Some(false);
            camera.cause = Some(NOT_SCHEDULED.into());
        };
        assert_eq!(after(|site| site.recording.cameras.iter_mut().for_each(pause)), Some((0, 2, None)));
    }

    #[test]
    fn what_another_machine_records_speaks_for_no_address() {
        assert_eq!(after(|site| site.link.address = "192.0.2.8:4000".into()), None);
        assert_eq!(after(|site| site.link.twins = Some(Vec::new())), None);
        assert_eq!(after(|site| site.link.connected = false), None);
    }
}

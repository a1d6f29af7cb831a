//! Verifies and decodes the messages of one connection. Pure.
//!
//! The site comes from the certificate, the run and the cameras from the hello message. Heartbeats about
//! anything else are rejected.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::sites::REPORTS_MAX;
use decide::epoch::{Epoch, Generation};
use decide::evidence::CameraProbeResult;
use decide::heartbeat::{CameraReport, CameraState, FragmentPosition, Heartbeat, ShutdownNotice};
use decide::{CameraId, PathId};
use recorder::probe::StreamTestRecord;
use recorder::recording::camera::{CameraFailureKind, CameraUnavailable};
use wire::text::excerpt;
use wire::transport::SiteCertificate;
use wire::{NameError, OriginId, SegmentNumber, SiteId, StreamId, UnixMicros, proto};

/// The largest number of streams of a site, so that heartbeats stay small.
const STREAMS_MAX: usize = 4096;
/// Further streams that are turned away are ignored. Any one of a device is enough to make room there.
const TURNED_AWAY_MAX: usize = 256;
const PARTNER_KEY_BYTES: usize = 32;

/// Why a message was rejected. It ends the connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeartbeatError {
    /// An invalid name.
    #[error("invalid hello message: {0}")]
    Name(#[from] NameError),
    /// Too many streams.
    #[error("the hello message has {0} streams, at most {STREAMS_MAX} are allowed")]
    TooManyStreams(usize),
    /// A camera without a stream, or named twice.
    #[error("the hello message has camera `{0}` twice or without a stream")]
    Camera(String),
    /// A heartbeat of another run.
    #[error("the heartbeat is from another run of the recorder than this connection's hello message: {0}")]
    OtherRun(OriginId),
    /// A heartbeat with a different number of streams than the hello message.
    #[error("received a heartbeat with {got} streams instead of {expected}")]
    StreamCount { got: usize, expected: usize },
}

/// Shortens the free texts of a hello message and removes control characters.
pub fn shorten_texts(mut hello: proto::Hello) -> proto::Hello {
    hello.software = excerpt(&hello.software);
    for camera in &mut hello.cameras {
        camera.name = excerpt(&camera.name);
    }
    hello
}

/// Decodes the messages of one run of a site's recorder.
#[derive(Debug)]
pub struct HeartbeatDecoder {
    certificate: SiteCertificate,
    origin: OriginId,
    path: PathId,
    /// Each camera, with the place of its main stream.
    cameras: Vec<(CameraId, usize)>,
    /// `<camera>/<stream>`, in the order of heartbeats.
    streams: Arc<[String]>,
    partner_key: Option<Bytes>,
}

impl HeartbeatDecoder {
    /// For a connection with this certificate and hello message.
    pub fn new(certificate: &SiteCertificate, hello: &proto::Hello) -> Result<Self, HeartbeatError> {
        let site = &certificate.site;
        let count = hello.cameras.iter().map(|camera| camera.streams.len()).sum();
        if count > STREAMS_MAX {
            return Err(HeartbeatError::TooManyStreams(count));
        }
        let mut cameras: Vec<(CameraId, usize)> = Vec::with_capacity(hello.cameras.len());
        let mut streams = Vec::with_capacity(count);
        for camera in &hello.cameras {
            let id = CameraId::new(format!("{site}/{}", camera.id))?;
            if camera.streams.is_empty() || cameras.iter().any(|(known, _)| *known == id) {
                return Err(HeartbeatError::Camera(camera.id.clone()));
            }
            cameras.push((id, streams.len()));
            for stream in &camera.streams {
                streams.push(StreamId::new(&camera.id, stream)?.into());
            }
        }
        let path = PathId::new(&hello.path)?;
        Ok(Self {
            certificate: certificate.clone(),
            origin: OriginId::from_bytes(&hello.origin)?,
            path,
            cameras,
            streams: streams.into(),
            // A copy, so that the whole hello message isn't kept with it.
            partner_key: (hello.partner_key.len() == PARTNER_KEY_BYTES)
                .then(|| Bytes::copy_from_slice(&hello.partner_key)),
        })
    }

    /// The site whose recorder it runs.
    pub fn site(&self) -> &SiteId {
        &self.certificate.site
    }

    /// Which certificate it showed.
    pub fn certificate(&self) -> &SiteCertificate {
        &self.certificate
    }

    /// Which run it is.
    pub fn origin(&self) -> OriginId {
        self.origin
    }

    /// Over which path it speaks.
    pub fn path(&self) -> &PathId {
        &self.path
    }

    /// Its streams, in the order of heartbeats.
    pub fn streams(&self) -> &[String] {
        &self.streams
    }

    /// `None` for a version that can't be one of a pair.
    pub fn partner_key(&self) -> Option<&Bytes> {
        self.partner_key.as_ref()
    }

    /// Decodes a heartbeat. Fails if it is of another run.
    pub fn heartbeat(&self, beat: &proto::Beat) -> Result<Heartbeat, HeartbeatError> {
        let origin = OriginId::from_bytes(&beat.origin)?;
        if origin != self.origin {
            return Err(HeartbeatError::OtherRun(origin));
        }
        if beat.streams.len() != self.streams.len() {
            return Err(HeartbeatError::StreamCount {
                got: beat.streams.len(),
                expected: self.streams.len(),
            });
        }
        let camera = |(id, main): &(CameraId, usize)| camera(id, &beat.streams[*main]);
        Ok(Heartbeat {
            origin,
            number: beat.number,
            epoch: beat.epoch.as_ref().map(epoch).unwrap_or_default(),
            applied_index: beat.log,
            cameras: self.cameras.iter().map(camera).collect(),
        })
    }

    /// The cameras of which a device turns any stream away.
    pub fn turned_away(&self, beat: &proto::Beat) -> Vec<CameraId> {
        let refused = beat.streams.iter().enumerate().filter(|(_, stream)| stream.turned_away);
        let camera_of =
            |(at, _)| self.cameras[..self.cameras.partition_point(|(_, main)| *main <= at)].last();
        let mut cameras: Vec<CameraId> =
            refused.filter_map(camera_of).take(TURNED_AWAY_MAX).map(|(id, _)| id.clone()).collect();
        cameras.dedup();
        cameras
    }

    /// Decodes what its machine reports about other sites. Invalid reports are ignored.
    pub fn colocated_reports(&self, beat: &proto::Beat, now: UnixMicros) -> Vec<ColocatedSiteReport> {
        beat.colocated
            .iter()
            .take(REPORTS_MAX)
            .filter_map(|report| beside(report, beat.number, now))
            .collect()
    }

    pub fn goodbye(&self, bye: &proto::Bye) -> ShutdownNotice {
        match bye.reason() {
            proto::ByeReason::Restart => {
                ShutdownNotice::Restart { back_in: Duration::from_secs(bye.back_in_s.into()) }
            }
            proto::ByeReason::Update => ShutdownNotice::Update,
            // Without an announced restart nobody waits for it.
            proto::ByeReason::Shutdown | proto::ByeReason::Unspecified => ShutdownNotice::Shutdown,
        }
    }
}

fn camera(id: &CameraId, main: &proto::StreamBeat) -> CameraReport {
    use proto::RecordingState::{
        Connecting, DiskFailed, DiskFull, Down, NotScheduled, Recording, Refused, Unspecified,
    };
    CameraReport {
        camera: id.clone(),
        state: match main.state() {
            // A recorder that is connecting should record, so it counts as stalled if that takes too long.
            Recording | Connecting => CameraState::Recording,
            Down => CameraState::Down,
            Refused => CameraState::Refused,
            DiskFull => CameraState::DiskFull,
            DiskFailed => CameraState::DiskFailed,
            Unspecified | NotScheduled => CameraState::Idle,
        },
        durable: (main.fragment > 0)
            .then_some(FragmentPosition { segment: SegmentNumber(main.segment), fragment: main.fragment }),
        keyframes: main.keyframes,
    }
}

/// What a host reports about another site at its location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColocatedSiteReport {
    pub site: SiteId,
    /// The heartbeat of its recorder for that site, if there is one.
    pub heartbeat: Option<Heartbeat>,
    /// The results of its last probe of that site's cameras.
    pub answers: BTreeMap<CameraId, CameraProbeResult>,
    /// For how long before the last answer some camera answered every probe; `None` if none answers.
    pub answering_for: Option<Duration>,
    /// The age of the last answer.
    pub age: Duration,
    /// The last trial connections.
    pub trials: BTreeMap<CameraId, StreamTestRecord>,
}

fn beside(report: &proto::ColocatedSiteReport, number: u64, now: UnixMicros) -> Option<ColocatedSiteReport> {
    let site = SiteId::new(&report.site).ok()?;
    let cameras = report.cameras.iter().take(STREAMS_MAX);
    let cameras: Vec<_> = cameras
        .filter_map(|report| Some((CameraId::new(format!("{site}/{}", report.id)).ok()?, report)))
        .collect();
    let answer = |(id, report): &(CameraId, &proto::ColocatedCamera)| match report.answer() {
        proto::CameraAnswer::None => None,
        proto::CameraAnswer::Free => Some((id.clone(), CameraProbeResult::Free)),
        proto::CameraAnswer::Busy => Some((id.clone(), CameraProbeResult::Busy)),
    };
    let recorded =
        |(id, report): &(CameraId, &proto::ColocatedCamera)| Some(camera(id, report.recorder.as_ref()?));
    let tried = |(id, report): &(CameraId, &proto::ColocatedCamera)| {
        Some((id.clone(), tried(report.trial.as_ref()?, now)))
    };
    let trials = cameras.iter().filter_map(tried).collect();
    let heartbeat = OriginId::from_bytes(&report.origin).ok().map(|origin| Heartbeat {
        origin,
        number,
        epoch: report.epoch.as_ref().map(epoch).unwrap_or_default(),
        applied_index: report.log,
        cameras: cameras.iter().filter_map(recorded).collect(),
    });
    let answering_for = (report.unbroken_ms > 0).then(|| Duration::from_millis(report.unbroken_ms));
    let age = Duration::from_millis(report.age_ms.into());
    Some(ColocatedSiteReport {
        heartbeat,
        answers: cameras.iter().filter_map(answer).collect(),
        answering_for,
        age,
        trials,
        site,
    })
}

/// Decodes a trial connection, with times by this machine's clock.
fn tried(report: &proto::CameraTrial, now: UnixMicros) -> StreamTestRecord {
    use proto::CameraProblem as Said;
    let ago = |age_s: u64| (now - Duration::from_secs(age_s)).clamp_to_plausible();
    let problem = match report.problem() {
        Said::None => None,
        Said::Down => Some(CameraFailureKind::Down),
        Said::LogInRefused => Some(CameraFailureKind::LogInRefused),
        Said::NoSuchStream => Some(CameraFailureKind::NoSuchStream),
        Said::NoSession => Some(CameraFailureKind::NoSession),
        Said::Unsupported => Some(CameraFailureKind::Unsupported),
        Said::AddressNotAllowed => Some(CameraFailureKind::AddressNotAllowed),
    };
    StreamTestRecord {
        at: ago(report.age_s),
        last_success: (report.worked_age_s > 0).then(|| ago(report.worked_age_s)),
        failure: problem.map(|problem| CameraUnavailable {
            problem,
            detail: excerpt(&input::url::without_secrets(&report.detail)),
        }),
    }
}

fn epoch(epoch: &proto::Epoch) -> Epoch {
    Epoch { generation: Generation { count: epoch.generation, salt: epoch.salt }, n: epoch.n }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: UnixMicros = UnixMicros(1_750_000_000_000_000);

    fn hello() -> proto::Hello {
        let camera = |id: &str, streams: &[&str]| proto::Camera {
            id: id.to_owned(),
            name: id.to_owned(),
            streams: streams.iter().map(|stream| (*stream).to_owned()).collect(),
        };
        proto::Hello {
            origin: Bytes::from_static(&[7; 16]),
            cameras: vec![camera("till-1", &["main", "sub"]), camera("till-2", &["main"])],
            path: "wan".to_owned(),
            ..Default::default()
        }
    }

    fn certificate() -> SiteCertificate {
        SiteCertificate { site: SiteId::new("shop-1").unwrap(), issued: UnixMicros(1) }
    }

    fn speaker() -> HeartbeatDecoder {
        HeartbeatDecoder::new(&certificate(), &hello()).unwrap()
    }

    fn beat() -> proto::Beat {
        let stream = |state: proto::RecordingState, fragment, keyframes| proto::StreamBeat {
            state: state.into(),
            segment: 4,
            fragment,
            keyframes,
            ..Default::default()
        };
        proto::Beat {
            number: 9,
            origin: Bytes::from_static(&[7; 16]),
            epoch: Some(proto::Epoch { generation: 1, salt: 2, n: 3 }),
            streams: vec![
                stream(proto::RecordingState::Recording, 5, 31),
                stream(proto::RecordingState::Refused, 1, 1),
                stream(proto::RecordingState::Down, 0, 0),
            ],
            ..Default::default()
        }
    }

    #[test]
    fn colocated_reports_are_decoded_and_invalid_ones_dropped() {
        let camera = |id: &str, answer: proto::CameraAnswer, recorder| proto::ColocatedCamera {
            id: id.to_owned(),
            answer: answer.into(),
            recorder,
            trial: None,
        };
        let recorder = Some(beat().streams[0].clone());
        let report = |site: &str, origin: &'static [u8], unbroken_ms| proto::ColocatedSiteReport {
            site: site.to_owned(),
            cameras: vec![
                proto::ColocatedCamera {
                    trial: Some(proto::CameraTrial {
                        age_s: u64::MAX,
                        worked_age_s: 60,
                        problem: proto::CameraProblem::NoSuchStream.into(),
                        detail: "no such stream".to_owned(),
                    }),
                    ..camera("till-1", proto::CameraAnswer::Free, recorder.clone())
                },
                camera("door-1", proto::CameraAnswer::None, None),
                camera("No Slug", proto::CameraAnswer::Busy, None),
            ],
            origin: Bytes::from_static(origin),
            log: 41,
            unbroken_ms,
            ..Default::default()
        };
        let all =
            vec![report("shop-2", &[8; 16], 900), report("No Slug", &[8; 16], 1), report("shop-3", b"", 0)];
        let [two, three] = <[ColocatedSiteReport; 2]>::try_from(
            speaker().colocated_reports(&proto::Beat { colocated: all, ..beat() }, NOW),
        )
        .unwrap();
        let till = CameraId::new("shop-2/till-1").unwrap();
        assert_eq!((two.site.as_str(), two.answering_for), ("shop-2", Some(Duration::from_millis(900))));
        assert_eq!(two.answers, BTreeMap::from([(till.clone(), CameraProbeResult::Free)]));
        let tried = &two.trials[&till];
        assert_eq!((two.trials.len(), tried.last_success), (1, Some(NOW - Duration::from_secs(60))));
        assert_eq!(tried.failure.as_ref().unwrap().problem, CameraFailureKind::NoSuchStream);
        assert!(tried.at.is_plausible());
        let run = two.heartbeat.unwrap();
        assert_eq!((run.origin, run.number, run.applied_index), (OriginId([8; 16]), 9, 41));
        assert_eq!((run.cameras.len(), &run.cameras[0].camera, run.cameras[0].keyframes), (1, &till, 31));
        assert_eq!(
            (three.heartbeat, three.answering_for),
            (None, None),
            "it records nothing, and asks nobody"
        );
    }

    #[test]
    fn a_heartbeat_reports_each_camera_by_its_main_stream() {
        let heard = speaker().heartbeat(&beat()).unwrap();
        assert_eq!((heard.number, heard.origin), (9, OriginId([7; 16])));
        assert_eq!(heard.epoch, Epoch { generation: Generation { count: 1, salt: 2 }, n: 3 });
        let till = |n: u32| CameraId::new(format!("shop-1/till-{n}")).unwrap();
        let durable = Some(FragmentPosition { segment: SegmentNumber(4), fragment: 5 });
        assert_eq!(
            heard.cameras,
            [
                CameraReport { camera: till(1), state: CameraState::Recording, durable, keyframes: 31 },
                CameraReport { camera: till(2), state: CameraState::Down, durable: None, keyframes: 0 },
            ]
        );
    }

    #[test]
    fn heartbeats_for_another_run_or_other_cameras_are_refused() {
        let mut foreign = beat();
        foreign.origin = Bytes::from_static(&[8; 16]);
        assert_eq!(speaker().heartbeat(&foreign), Err(HeartbeatError::OtherRun(OriginId([8; 16]))));
        let mut short = beat();
        short.streams.pop();
        assert_eq!(speaker().heartbeat(&short), Err(HeartbeatError::StreamCount { got: 2, expected: 3 }));
    }

    #[test]
    fn a_hello_that_makes_no_sense_is_refused() {
        let refused = |spoil: &dyn Fn(&mut proto::Hello)| {
            let mut hello = hello();
            spoil(&mut hello);
            assert!(HeartbeatDecoder::new(&certificate(), &hello).is_err(), "{hello:?}");
        };
        refused(&|hello| hello.path.clear());
        refused(&|hello| hello.origin = Bytes::new());
        refused(&|hello| hello.cameras[0].id = "Till 1".to_owned());
        refused(&|hello| hello.cameras[1].id = "till-1".to_owned());
        refused(&|hello| hello.cameras[1].streams.clear());
        refused(&|hello| hello.cameras[1].streams[0] = "x".repeat(1 << 20));
        refused(&|hello| hello.cameras[1].streams = vec!["main".to_owned(); 4096]);
    }

    #[test]
    fn hello_texts_are_truncated_to_one_short_line() {
        let long = "1.0\n".repeat(1 << 18);
        let mut hello = hello();
        (hello.software, hello.cameras[0].name) = (long.clone(), long);
        let hello = shorten_texts(hello);
        for text in [&hello.software, &hello.cameras[0].name] {
            assert!(text.len() <= 200 && !text.contains('\n'));
        }
        assert_eq!(hello.cameras[1].name, "till-2");
    }

    #[test]
    fn a_goodbye_is_a_shutdown_unless_it_announces_a_restart() {
        let say = |reason: proto::ByeReason, back_in_s| {
            speaker().goodbye(&proto::Bye { reason: reason.into(), back_in_s, number: 1 })
        };
        assert_eq!(say(proto::ByeReason::Unspecified, 5), ShutdownNotice::Shutdown);
        assert_eq!(say(proto::ByeReason::Shutdown, 5), ShutdownNotice::Shutdown);
        assert_eq!(
            say(proto::ByeReason::Restart, 5),
            ShutdownNotice::Restart { back_in: Duration::from_secs(5) }
        );
    }
}

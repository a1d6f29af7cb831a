//! A small archive, recorded the way a site does it, and its HTTP surface.
//!
//! In seconds after the beginning, with four segments of 4 s to each 12 s of video:
//!
//! | time | run A | run B | run C |
//! |---|---|---|---|
//! | 0 – 12 | records | | |
//! | 12 – 17 | camera down | | |
//! | 17 – 29 | records, then dies | | |
//! | 26 – 38 | | records, then is stopped | |
//! | 45 – 57 | | | records, then dies |

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use api::footage::CameraCounts;
use api::status::{AgentStatus, Status};
use archive::live::LiveSegments;
use archive::unfinished::LiveUnfinishedSegments;
use archive::{Archive, ArchiveChange, OpenSegment};
use media::{Segmenter, SegmenterConfig, SegmenterOutput};
use serve::{ApiSources, CameraInfo, CameraInfoSource, DaemonRole, SiteStatus, StreamInfo, Token};
use service::metrics::Metrics;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;
use wire::proto::entry::Kind;
use wire::proto::{Event, Gap, GapCause};
use wire::{LedgerId, OriginId, OriginKind, SiteId, StreamId, UnixMicros};

use crate::clip::{Clip, h264};

/// When everything begins.
pub(crate) const BEGIN_S: i64 = 1_700_000_000;
pub(crate) const A: u8 = 1;
pub(crate) const B: u8 = 2;
pub(crate) const C: u8 = 3;
pub(crate) const CARD: u8 = 0xca;
pub(crate) const PARTNER: u8 = 0xba;
pub(crate) const CARD_TIME_ERROR_US: u32 = 40_000;

pub(crate) fn at(seconds: f64) -> UnixMicros {
    UnixMicros(BEGIN_S * 1_000_000 + (seconds * 1e6) as i64)
}

pub(crate) fn site() -> SiteId {
    SiteId::new("shop-7").unwrap()
}

pub(crate) fn stream() -> StreamId {
    "till-1/main".parse().unwrap()
}

pub(crate) fn ledger(origin: u8) -> LedgerId {
    let kind = match origin {
        CARD => OriginKind::Card,
        PARTNER => OriginKind::Partner,
        _ => OriginKind::Recorder,
    };
    LedgerId { origin: OriginId([origin; 16]).with_kind(kind), stream: stream() }
}

pub(crate) fn segmenter(origin: u8) -> Segmenter {
    let four = Duration::from_secs(4);
    let config = SegmenterConfig { segment: four, fragment: Duration::from_secs(1), first_segment: four };
    Segmenter::new(ledger(origin), config, 0).of_site(&site())
}

pub(crate) struct Scene {
    pub(crate) dir: tempfile::TempDir,
    pub(crate) archive: Archive,
    pub(crate) live: Arc<LiveSegments>,
}

impl Scene {
    pub(crate) async fn empty() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        Self { dir, archive, live: Arc::default() }
    }

    /// The one in the table.
    pub(crate) async fn new() -> Self {
        let scene = Self::empty().await;
        let mut a = scene.open(A, 0.0).await;
        scene.record(A, &mut a, h264(), 0.0).await;
        let gap = Gap {
            start_us: at(11.96).0,
            end_us: at(17.0).0,
            cause: GapCause::CameraDown.into(),
            detail: "no answer".into(),
        };
        scene.append(A, 17.0, Kind::Gap(gap)).await;
        scene.record(A, &mut a, h264(), 17.0).await;
        scene.end(A).await;
        let mut b = scene.open(B, 26.0).await;
        scene.record(B, &mut b, h264(), 26.0).await;
        let stopped = Event { at_us: at(38.0).0, kind: "recorder.stopped".into(), ..Event::default() };
        scene.append(B, 38.0, Kind::Event(stopped)).await;
        let mut c = scene.open(C, 45.0).await;
        scene.record(C, &mut c, h264(), 45.0).await;
        scene.end(C).await;
        scene
    }

    pub(crate) async fn open(&self, origin: u8, seconds: f64) -> Segmenter {
        let change = ArchiveChange::Open { ledger: ledger(origin), site: site(), opened: at(seconds) };
        self.archive.submit(change).await.unwrap();
        segmenter(origin)
    }

    pub(crate) async fn end(&self, origin: u8) {
        self.archive.submit(ArchiveChange::End { ledger: ledger(origin) }).await.unwrap();
    }

    pub(crate) async fn append(&self, origin: u8, seconds: f64, kind: Kind) {
        let change = ArchiveChange::Append { ledger: ledger(origin), at: at(seconds), kind, file: None };
        self.archive.submit(change).await.unwrap();
    }

    pub(crate) async fn record(&self, origin: u8, segmenter: &mut Segmenter, clip: &Clip, seconds: f64) {
        let mut outputs = clip.send(segmenter, at(seconds));
        outputs.extend(segmenter.cut());
        self.enter(origin, outputs).await;
    }

    /// Writes files and entries.
    pub(crate) async fn enter(&self, origin: u8, outputs: Vec<SegmenterOutput>) {
        let mut open = None;
        for output in outputs {
            match output {
                SegmenterOutput::Part(part) => {
                    let create = || OpenSegment::create(self.dir.path(), &ledger(origin), part.segment);
                    open.get_or_insert_with(|| create().unwrap()).append(&part.data).unwrap();
                }
                SegmenterOutput::Closed(mut segment) => {
                    if origin == CARD {
                        segment.time_error_us = CARD_TIME_ERROR_US;
                    }
                    let file = open.take().map(OpenSegment::close);
                    let (ledger, at) = (ledger(origin), UnixMicros(segment.end_us));
                    let change = ArchiveChange::Append { ledger, at, kind: Kind::Segment(*segment), file };
                    self.archive.submit(change).await.unwrap();
                }
            }
        }
    }

    pub(crate) async fn serve(&self) -> Server {
        self.serve_with(|_| {}).await
    }

    pub(crate) async fn serve_with(&self, adjust: impl FnOnce(&mut serve::DaemonRoutes)) -> Server {
        let token = Token::load_or_generate(self.dir.path()).unwrap();
        let served = ApiSources {
            archive: self.archive.clone(),
            live: self.live.clone(),
            tails: Arc::new(LiveUnfinishedSegments::new(self.live.clone(), site())),
            status: Arc::new(|| {
                let status = AgentStatus { software: "test".to_owned(), ..AgentStatus::default() };
                Status::Site(Box::new(status))
            }),
            unhealthy: Arc::new(|| None),
            metrics: Metrics::new(|metrics| metrics.gauge("test", "A test.").value(1u32)),
            scrub: Arc::default(),
            cameras: Arc::new(OneCamera),
            role: DaemonRole::Site(site()),
        };
        let listener = serve::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        let address = listener.local_addr().unwrap();
        let cancel = CancellationToken::new();
        let mut routes = serve::DaemonRoutes::new(token.clone());
        adjust(&mut routes);
        let router = serve::router(served, routes);
        let task = tokio::spawn(serve::serve(listener, None, router, cancel.clone()));
        Server { address, token: token.reveal().to_owned(), cancel, task }
    }
}

struct OneCamera;

impl CameraInfoSource for OneCamera {
    fn site_statuses(&self) -> BTreeMap<SiteId, SiteStatus> {
        let cameras = CameraCounts { total: 1, by_site: 1, ..CameraCounts::default() };
        let status = SiteStatus {
            state: cameras.state(true),
            since: None,
            description: "Recording".to_owned(),
            cameras,
            labels: BTreeMap::new(),
        };
        BTreeMap::from([(site(), status)])
    }

    fn cameras(&self) -> Vec<CameraInfo> {
        let streams = vec![StreamInfo {
            findings: Default::default(),
            stream: stream(),
            state: "recording".into(),
            detail: String::new(),
            not_recording: None,
        }];
        vec![CameraInfo { site: site(), camera: "till-1".into(), name: "Till".into(), streams }]
    }
}

pub(crate) struct Server {
    address: SocketAddr,
    pub(crate) token: String,
    pub(crate) cancel: CancellationToken,
    pub(crate) task: tokio::task::JoinHandle<anyhow::Result<()>>,
}

/// An answer.
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) body: Vec<u8>,
}

impl Answer {
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8(self.body.clone()).unwrap()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let line =
            self.head.lines().find(|line| line.to_ascii_lowercase().starts_with(&format!("{name}:")))?;
        line.split_once(':').map(|(_, value)| value.trim())
    }
}

impl Server {
    pub(crate) fn url(&self, path: &str) -> String {
        let separator = if path.contains('?') { '&' } else { '?' };
        format!("http://{}{path}{separator}token={}", self.address, self.token)
    }

    /// A path of the scene's camera.
    pub(crate) fn camera(path: &str) -> String {
        format!("/api/v1/sites/shop-7/cameras/till-1/{path}")
    }

    pub(crate) async fn get(&self, path: &str) -> Answer {
        self.get_as(path, &format!("Authorization: Bearer {}\r\n", self.token)).await
    }

    pub(crate) async fn get_as(&self, path: &str, headers: &str) -> Answer {
        self.request("GET", path, headers).await
    }

    pub(crate) async fn request(&self, method: &str, path: &str, headers: &str) -> Answer {
        Self::answer(self.ask(method, path, headers).await).await
    }

    pub(crate) async fn post(&self, path: &str, body: &serde_json::Value) -> Answer {
        self.post_as(path, &format!("Authorization: Bearer {}\r\n", self.token), body).await
    }

    pub(crate) async fn post_as(&self, path: &str, headers: &str, body: &serde_json::Value) -> Answer {
        let body = body.to_string();
        let headers =
            format!("{headers}Content-Type: application/json\r\nContent-Length: {}\r\n", body.len());
        let mut connection = self.ask("POST", path, &headers).await;
        connection.write_all(body.as_bytes()).await.unwrap();
        Self::answer(connection).await
    }

    async fn answer(mut connection: TcpStream) -> Answer {
        let mut bytes = Vec::new();
        connection.read_to_end(&mut bytes).await.unwrap();
        let end = bytes.windows(4).position(|found| found == b"\r\n\r\n").unwrap();
        let head = String::from_utf8(bytes[..end].to_vec()).unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Answer { status, head, body: bytes[end + 4..].to_vec() }
    }

    /// HTTP/1.0: the body comes as it is and ends with the connection.
    pub(crate) async fn ask(&self, method: &str, path: &str, headers: &str) -> TcpStream {
        let mut connection = TcpStream::connect(self.address).await.unwrap();
        let request = format!("{method} {path} HTTP/1.0\r\nHost: test\r\n{headers}\r\n");
        connection.write_all(request.as_bytes()).await.unwrap();
        connection
    }
}

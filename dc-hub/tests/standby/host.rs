//! A vault with a standby host, and access to its output.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use archive::live::LiveSegments;
use archive::unfinished::NoUnfinishedSegments;
use archive::verify::{VerifyReport, verify};
use cluster::config::CameraAddressPolicy;
use decide::evidence::CameraProbeResults;
use decide::heartbeat::Heartbeat;
use decide::standby::{StandbyReadiness, StandbyRunnerSettings};
use decide::{CameraId, PathId};
use prost::Message;
use service::workers::Workers;
use takeover::standby::{
    CameraProtection, StandbyConfigStore, StandbyHost, StandbyHostOptions, StandbyReportReceivers,
};
use tempfile::TempDir;
use timeline::coverage::{Span, Viewpoint};
use timeline::{TimelineContext, timeline};
use url::Url;
use vault::Vault;
use wire::seal::OpeningKey;
use wire::transport::SiteCertificate;
use wire::{TimeRange, UnixMicros, proto};

use super::SOON;
use super::fleet::{FakeControlLog, hub, site};

/// The vault's directory.
pub(crate) enum Dir {
    Made(TempDir),
    Given(PathBuf),
}

impl Dir {
    fn path(&self) -> &Path {
        match self {
            Self::Made(dir) => dir.path(),
            Self::Given(dir) => dir,
        }
    }
}

pub(crate) struct Host {
    dir: Dir,
    pub(crate) vault: Vault,
    pub(crate) live: Arc<LiveSegments>,
    accepted: Arc<StandbyConfigStore>,
    pub(crate) standby: StandbyHost,
    outputs: StandbyReportReceivers,
    revision: u64,
}

impl Host {
    pub(crate) async fn start() -> Self {
        Self::restart(Dir::Made(tempfile::tempdir().unwrap())).await
    }

    /// Starts on the directory of an earlier host.
    pub(crate) async fn restart(dir: Dir) -> Self {
        Self::with_addresses(dir, &["127.0.0.1/32", "192.0.2.0/24"]).await
    }

    /// Starts on `dir`, allowing camera addresses in `ranges`.
    pub(crate) async fn with_addresses(dir: Dir, ranges: &[&str]) -> Self {
        let allow = [(site(), ranges.iter().map(|range| range.parse().unwrap()).collect())].into();
        let addresses = CameraAddressPolicy { allow, ..CameraAddressPolicy::default() };
        let vault = Vault::open(&dir.path().join("vault"), 64 << 20).unwrap();
        let (accepted, _facts) =
            StandbyConfigStore::open(&dir.path().join("standby"), addresses, OpeningKey::derive(&[1; 32]))
                .unwrap();
        let (accepted, live) = (Arc::new(accepted), Arc::<LiveSegments>::default());
        let options = StandbyHostOptions {
            host: hub(),
            path: PathId::new("wan").unwrap(),
            archive: vault.archive().for_recorder(),
            live: live.clone(),
            accepted: accepted.clone(),
            gateways: Arc::default(),
            load: Default::default(),
            configured_uplink: Arc::new(Default::default),
            runner: StandbyRunnerSettings::default(),
            modules: takeover::standby::StandbyModules::new(Default::default(), accepted.clone()),
            head_starts: takeover::standby::HeadStarts::open(dir.path()),
        };
        let (standby, outputs) = StandbyHost::start(options, &Workers::default());
        Self { dir, vault, live, accepted, standby, outputs, revision: 0 }
    }

    /// Accepts a camera configuration from the site.
    pub(crate) async fn accept(&mut self, cameras: &[(&str, Url)]) {
        self.accept_with(cameras, None).await;
    }

    /// Like `accept`, with a password for the user `recorder`.
    pub(crate) async fn accept_with(&mut self, cameras: &[(&str, Url)], password: Option<&str>) {
        let camera = |(id, url): &(&str, Url)| proto::CameraConfiguration {
            id: (*id).to_owned(),
            streams: vec![proto::StreamConfiguration {
                name: "main".to_owned(),
                url: url.to_string(),
                rate_bps: 2_000_000,
                log_in: password.map(|password| proto::LogIn {
                    username: "recorder".to_owned(),
                    password: password.to_owned(),
                }),
                ..Default::default()
            }],
            ..Default::default()
        };
        self.revision += 1;
        let configured = proto::Configuration {
            revision: self.revision,
            tier: "warm".to_owned(),
            segment_ms: 4_000,
            fragment_ms: 500,
            cameras: cameras.iter().map(camera).collect(),
            log_ins_since: 0,
            hosts: Vec::new(),
            drills: String::new(),
        };
        let sealed = self.accepted.sealing_key().seal(&site(), &configured.encode_to_vec()).unwrap();
        let shown = SiteCertificate { site: site(), issued: UnixMicros(1) };
        self.accepted.store_and_queue(&shown, &sealed).await.unwrap();
    }

    pub(crate) fn apply(&self, fleet: &FakeControlLog) {
        self.standby.handle_state(fleet.state());
    }

    /// Waits for the first matching report.
    pub(crate) async fn report(
        &mut self,
        will_do: impl Fn(&CameraProbeResults) -> bool,
    ) -> CameraProbeResults {
        let report = async {
            loop {
                let answers = self.outputs.answers.recv().await.unwrap();
                if will_do(&answers) {
                    return answers;
                }
            }
        };
        tokio::time::timeout(SOON, report).await.expect("a report that will do, in time")
    }

    /// Waits until `count` cameras answer.
    pub(crate) async fn answering(&mut self, count: usize) -> CameraProbeResults {
        self.report(|answers| answers.cameras.len() == count && answers.path_up_for.is_some()).await
    }

    /// Waits until a camera has the expected protection.
    pub(crate) async fn protection(
        &mut self,
        camera: &CameraId,
        expected: StandbyReadiness,
    ) -> CameraProtection {
        let known = |known: &BTreeMap<CameraId, CameraProtection>| known.get(camera).cloned();
        let found = async {
            loop {
                match known(&self.standby.protection()) {
                    Some(found) if found.protection == expected => return found,
                    _ => drop(self.outputs.answers.recv().await.unwrap()),
                }
            }
        };
        let found = tokio::time::timeout(SOON, found).await;
        found.unwrap_or_else(|_| panic!("{camera} is {:?}", self.standby.protection().get(camera)))
    }

    /// Waits for the first matching heartbeat.
    pub(crate) async fn wait_for_heartbeat(&mut self, will_do: impl Fn(&Heartbeat) -> bool) -> Heartbeat {
        let beat = async {
            loop {
                let (of, beat) = self.outputs.heartbeats.recv().await.unwrap();
                assert_eq!(of, site());
                if !beat.cameras.is_empty() && will_do(&beat) {
                    return beat;
                }
            }
        };
        tokio::time::timeout(SOON, beat).await.expect("a beat that will do, in time")
    }

    pub(crate) fn assert_nothing_recorded(&self) {
        assert!(self.vault.archive().ledgers().is_empty());
    }

    /// Returns the arrival time of the first frame for each of `streams` streams.
    pub(crate) async fn first_frame_times(&self, streams: usize) -> Vec<UnixMicros> {
        let (open, mut parts) = self.live.tap();
        let mut first = std::collections::BTreeMap::new();
        let mut take = |stream: &wire::StreamId, start| {
            first.entry(stream.clone()).or_insert(start);
            first.len() == streams
        };
        let mut done =
            open.iter().map(|kept| kept.description()).any(|part| take(&part.ledger.stream, part.start));
        while !done {
            let part = tokio::time::timeout(SOON, parts.recv()).await.expect("a part in time").unwrap();
            done = take(&part.ledger.stream, part.start);
        }
        first.into_values().collect()
    }

    /// Waits until every ledger has ended.
    pub(crate) async fn wait_for_run_end(&self) {
        let ended = async {
            while !self.vault.archive().open_ledgers().is_empty() {
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(SOON, ended).await.expect("the run ends in time");
    }

    /// The timeline of a camera from `from` to now, excluding open segments.
    pub(crate) fn timeline(&self, camera: &str, from: UnixMicros) -> Vec<Span> {
        let now = wire::clock::wall();
        let stream = wire::StreamId::new(camera, "main").unwrap();
        let present = TimelineContext {
            current: None,
            viewpoint: Viewpoint::Vault { late: None },
            now,
            ..TimelineContext::default()
        };
        let archive = self.vault.archive();
        timeline(archive, &NoUnfinishedSegments, (&site(), &stream), TimeRange::new(from, now), present)
            .unwrap()
            .spans
    }

    /// Waits until the timeline satisfies a condition.
    pub(crate) async fn timeline_with(
        &self,
        camera: &str,
        from: UnixMicros,
        will_do: impl Fn(&[Span]) -> bool,
    ) {
        let written = async {
            while !will_do(&self.timeline(camera, from)) {
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
        };
        let written = tokio::time::timeout(SOON, written).await;
        assert!(written.is_ok(), "{:?}", self.timeline(camera, from));
    }

    /// Stops the host and returns its directory.
    pub(crate) async fn stop(self) -> Dir {
        self.standby.stop().await;
        drop((self.vault, self.live, self.outputs));
        self.dir
    }
}

/// Verifies a closed vault.
pub(crate) fn verify_vault(dir: &Dir) -> VerifyReport {
    let path: &Path = &dir.path().join("vault");
    verify(path, |_| {}).unwrap()
}

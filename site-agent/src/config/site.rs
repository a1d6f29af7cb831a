//! A site's validated configuration, with defaults filled in.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use archive::disks::DiskConfig;
use archive::live::LiveSegments;
use catalog::keep::age_at_site;
use jiff::tz::TimeZone;
use modules::{Module, ModuleHost};
use recorder::recording::camera::{DeviceRegistry, FailedLoginLimit};
use recorder::recording::virtual_server::VirtualServerContext;
use recorder::settings::{Camera, CameraMemory, StandbySettings, Stream, standby_config};
use retention::plan::{self, DeletionRules, RetentionPolicy, UnackedPolicy, Watermarks};
use sender::replication::ReplicationConfig;
use sender::settings::{DailyWindow, Restore, TrafficClassLimit};
use sender::storage::DAY_S;
use service::config::{HttpConfig, IdentityFiles};
use service::setting_enum;
use wire::discover::HubAddress;
use wire::transport::{CongestionAlgorithm, Egress};
use wire::{SiteId, StreamId, StreamPolicies, StreamPolicy, proto};

use super::fleet::FleetConfig;

/// A value that is read only at the start must be listed in `reload::merge`.
#[derive(Clone, Debug)]
pub struct SiteConfig {
    pub site: SiteDetails,
    /// The files exist if there is a hub, unless they are in `unusable_files`.
    pub identity: IdentityFiles,
    /// `None` if the site records without a hub.
    pub hub: Option<HubConnectionConfig>,
    /// Only for the hub, and only if that can't be reached directly.
    pub proxy: Option<Arc<wire::transport::Proxy>>,
    pub uplink: UplinkConfig,
    pub archive: ArchiveConfig,
    pub http: HttpConfig,
    /// `None`: the RTSP server is off.
    pub rtsp: Option<rtsp::Settings>,
    pub device_tokens: Vec<super::device_tokens::DeviceToken>,
    /// What happens if the site's recorder fails.
    pub standby: StandbySettings,
    /// May be empty.
    pub cameras: Vec<Camera>,
    pub modules: Vec<Module>,
    /// Other sites nearby whose cameras this machine records.
    pub hosts: Vec<HostedSiteConfig>,
    pub pair: super::pair::PairConfig,
    pub fleet: FleetConfig,
    /// The files that the agent does without. Only a start tolerates any.
    pub unusable_files: Vec<service::config::ConfigProblem>,
}

/// Another site whose cameras this machine records.
#[derive(Clone, Debug, PartialEq)]
pub struct HostedSiteConfig {
    pub site: SiteId,
    pub when: When,
    /// With the same ids as at their own site. Only the first stream of each is recorded.
    pub cameras: Vec<Camera>,
}

setting_enum! {
    /// `host.when`: when a machine records another site's cameras.
    When {
        /// Only while the site's own recorder may have failed.
        #[default]
        "lost" => Lost,
        /// Always.
        "always" => Always,
    }
}

#[derive(Clone, Debug)]
pub struct SiteDetails {
    /// As in the site's certificate.
    pub id: SiteId,
    /// For display.
    pub name: String,
    /// For times of day in the configuration.
    pub time_zone: TimeZone,
}

/// How the connection to the hub is used.
#[derive(Clone, Debug)]
pub struct UplinkConfig {
    pub congestion: CongestionAlgorithm,
    /// The only one that footage takes. `None`: whichever gets through, and is faster.
    pub transport: Option<wire::transport::Carrier>,
    /// At least one, in order of preference.
    pub paths: Vec<UplinkPath>,
    /// By the name of the path. Unlike the paths, they can change without a restart.
    pub budgets: std::collections::BTreeMap<String, Budget>,
    /// Of all paths; see `ReplicationRules::limits`.
    pub limits: Vec<TrafficClassLimit>,
    /// When scheduled streams are sent.
    pub windows: Vec<DailyWindow>,
}

/// What a line may carry in a month.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    pub bytes: u64,
    /// The day of the month on which the count begins anew.
    pub day: u8,
}

/// A network path to the hub.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UplinkPath {
    /// The hub assumes that it reaches the cameras over the path named [`wire::dial::CAMERA_PATH`].
    pub name: String,
    /// The network interface.
    pub egress: Egress,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HubConnectionConfig {
    pub address: HubAddress,
}

/// Where and for how long recordings are stored.
#[derive(Clone, Debug)]
pub struct ArchiveConfig {
    pub dir: PathBuf,
    /// Additional disks for segments.
    pub disks: Vec<DiskConfig>,
    /// Approximate length of a segment, which ends at a keyframe.
    pub segment: Duration,
    /// Maximum length of a fragment.
    pub fragment: Duration,
    /// The retention policy for cameras without their own.
    pub keep: RetentionPolicy,
    /// When to free disk space, and how much.
    pub marks: Watermarks,
    /// `None` leaves it as it is.
    pub encrypt: Option<bool>,
    /// It wins over the one that was pinned.
    pub recovery_fingerprint: Option<wire::footage_key::RecoveryFingerprint>,
    /// What to do with footage that the hub hasn't acknowledged when the disk is full.
    pub unacked: UnackedPolicy,
    /// How often all footage is verified.
    pub scrub: Option<Duration>,
    /// What is restored from the hub.
    pub restore: Restore,
    /// Bits per second for restoring footage; unlimited if `None`.
    pub restore_rate_max: Option<f64>,
}

/// What is known of the logins, certificates and rates of all cameras: those of this site and those of other sites that are recorded here.
#[derive(Clone, Debug)]
pub struct LoginHistory {
    own: Arc<DeviceRegistry>,
    hosted: Arc<DeviceRegistry>,
    pub memory: CameraMemory,
}

impl LoginHistory {
    pub fn own(&self) -> Arc<DeviceRegistry> {
        self.own.clone()
    }

    pub(crate) fn hosted(&self) -> Arc<DeviceRegistry> {
        self.hosted.clone()
    }

    /// Stores the history in the archive's directory, so that it survives restarts.
    pub fn open(archive: &std::path::Path) -> Self {
        Self::load(archive, true)
    }

    /// For a program beside the agent. It adds failed logins to the agent's files, so that no camera locks the agent out,
    /// but creates none and pins no certificate.
    pub fn share(archive: &std::path::Path) -> Self {
        Self::load(archive, false)
    }

    fn load(archive: &std::path::Path, is_agent: bool) -> Self {
        // Whoever can read this directory can also read the configuration, which contains the passwords.
        let open = |name, budget| match archive.join(name) {
            file if is_agent || file.exists() => Arc::new(DeviceRegistry::open(file, [0; 32], budget)),
            _ => Arc::new(DeviceRegistry::in_memory(budget)),
        };
        let memory = archive.join("camera-memory");
        Self {
            own: open("camera-log-ins", FailedLoginLimit::Site),
            hosted: open("host-log-ins", FailedLoginLimit::Standby),
            memory: if is_agent { CameraMemory::open(memory) } else { CameraMemory::read(memory) },
        }
    }
}

impl SiteConfig {
    /// Whether no file of `[identity]` is known to be unusable.
    pub fn has_usable_identity(&self) -> bool {
        !self.unusable_files.iter().any(|problem| problem.is_in("identity"))
    }

    pub fn listener(&self) -> api::status::SiteListener {
        api::status::SiteListener { address: self.http.listen, https: self.http.tls.is_some() }
    }

    /// Tells what was saved from another hub. Empty without one.
    pub(crate) fn hub_address(&self) -> String {
        self.hub.as_ref().map(|hub| hub.address.to_string()).unwrap_or_default()
    }

    /// The rules for what is sent to the hub, when and how fast.
    pub fn replication_config(&self) -> ReplicationConfig {
        let (limits, windows) = (self.uplink.limits.clone(), self.uplink.windows.clone());
        ReplicationConfig {
            streams: self.streams().collect(),
            event_rules: self.fleet.event_rules.clone(),
            limits,
            windows,
            zone: self.site.time_zone.clone(),
        }
    }

    /// The context for the site's own recorder.
    pub fn recorder(
        &self,
        archive: archive::Archive,
        live: Arc<LiveSegments>,
        modules: ModuleHost,
    ) -> VirtualServerContext {
        let ArchiveConfig { segment, fragment, .. } = self.archive;
        VirtualServerContext { site: self.site.id.clone(), archive, live, segment, fragment, modules }
    }

    /// Gives each of the site's cameras the names of the modules that apply to it.
    pub fn assign_modules(&mut self) {
        for camera in &mut self.cameras {
            let applying = self.modules.iter().filter(|module| module.applies_to(&camera.id));
            camera.analysis.modules = applying.map(|module| module.name.clone()).collect();
        }
    }

    /// Uses this login history for all cameras.
    pub fn use_login_history(&mut self, history: &LoginHistory) {
        self.cameras.iter_mut().for_each(|camera| camera.attach(&history.own, &history.memory));
        let cameras = self.hosts.iter_mut().flat_map(|host| &mut host.cameras);
        cameras.for_each(|camera| camera.attach(&history.hosted, &history.memory));
    }

    /// The site's own, then those that this machine records for other sites.
    pub fn all_cameras(&self) -> impl Iterator<Item = &Camera> {
        self.cameras.iter().chain(self.hosts.iter().flat_map(|host| &host.cameras))
    }

    /// The part of the configuration that standbys need.
    pub fn for_standbys(&self, revision: u64) -> proto::Configuration {
        let lengths = (self.archive.segment, self.archive.fragment);
        standby_config::to_proto(&self.cameras, &self.standby, lengths, revision)
    }

    /// Which streams are sent to the hub, and when.
    pub fn policies(&self) -> StreamPolicies {
        self.streams().collect()
    }

    fn streams(&self) -> impl Iterator<Item = (StreamId, StreamPolicy)> {
        self.cameras.iter().flat_map(|camera| {
            let policy =
                |stream: &Stream| StreamPolicy { replicate: stream.replicate, priority: camera.priority };
            camera.streams.iter().map(move |stream| (stream.id.clone(), policy(stream)))
        })
    }

    /// The limits that the file has for a camera's footage.
    pub fn stated_keep(&self, id: &str) -> RetentionPolicy {
        let camera = self.cameras.iter().find(|camera| camera.id == id);
        camera.and_then(|camera| camera.keep).unwrap_or(self.archive.keep)
    }

    /// The retention rules, without holds.
    pub fn retention(&self) -> DeletionRules {
        let fleet = &self.fleet;
        let floor = Duration::from_secs_f64(fleet.keep_days_min * DAY_S);
        let layered = |file: RetentionPolicy, hub: &RetentionPolicy| RetentionPolicy {
            age_max: age_at_site(file.age_max, hub.age_max, floor),
            bytes_max: file.bytes_max.or(hub.bytes_max),
        };
        let key = |id: &String| plan::CameraKey { site: self.site.id.clone(), id: id.clone() };
        let policy =
            |id: &String| layered(self.stated_keep(id), fleet.camera_keep.get(id).unwrap_or(&fleet.keep));
        let in_file = self.cameras.iter().filter(|camera| camera.keep.is_some()).map(|camera| &camera.id);
        let special = in_file.chain(fleet.camera_keep.keys());
        let is_size_from_hub = self.archive.keep.bytes_max.is_none()
            && fleet.camera_keep.values().chain([&fleet.keep]).any(|hub| hub.bytes_max.is_some());
        DeletionRules {
            policy: layered(self.archive.keep, &fleet.keep),
            cameras: special.clone().map(|id| (key(id), policy(id))).collect(),
            // Under the file's own limits, recording has precedence over existing footage.
            spared_for: if is_size_from_hub { floor } else { Duration::ZERO },
            unspared: special.filter(|id| self.stated_keep(id).bytes_max.is_some()).map(key).collect(),
            marks: Some(self.archive.marks),
            unacked: self.archive.unacked,
            acked_by_hub: self.hub.is_some(),
            holds: Vec::new(),
            withheld: self.policies(),
            owed: Default::default(),
            partner_copies: Default::default(),
            pruning: None,
            copies_spared_for: floor,
        }
    }
}

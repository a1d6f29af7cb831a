//! The part of a site's configuration that goes to the control log. Has no addresses and no passwords.

use std::collections::{BTreeMap, BTreeSet};

use decide::control::{BitsPerSecond, CameraSpec, ConfigVersion, DrillPolicy, StandbyTier};
use decide::standby::StreamRole;
use decide::{CameraId, HostId, SiteId};
use recorder::settings::{self, Camera, StandbyConfig, Stream};
use wire::UnixMicros;

/// A site's configuration, for `ControlCommand::SetSiteConfig`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteStandbySpec {
    pub site: SiteId,
    /// The version of the configuration.
    pub version: ConfigVersion,
    /// The requested kind of standby.
    pub tier: StandbyTier,
    /// All cameras, including those that no standby may record.
    pub names: BTreeSet<CameraId>,
    /// Cameras that a standby may record.
    pub cameras: BTreeMap<CameraId, CameraSpec>,
    /// The revision since which the oldest of their passwords has been in use: 0 if unknown, `None` if they
    /// have no passwords.
    pub log_ins_since: Option<u64>,
    /// Hosts at the same location that may record for it.
    pub colocated_hosts: BTreeSet<HostId>,
    /// The drills that the site allows.
    pub drills: DrillPolicy,
}

impl SiteStandbySpec {
    /// `certificate` is the time of issue of the site's certificate.
    pub fn of(accepted: &StandbyConfig, certificate: UnixMicros) -> Self {
        let camera = |camera: &Camera| Some((camera_id(&accepted.site, &camera.id)?, spec(camera)));
        let mut streams = accepted.cameras.iter().flat_map(|camera| &camera.streams);
        let log_ins = streams.any(|stream| stream.credentials.is_some());
        Self {
            site: accepted.site.clone(),
            version: ConfigVersion { certificate, revision: accepted.revision },
            tier: match accepted.tier {
                settings::Tier::Hot => StandbyTier::Hot,
                settings::Tier::Warm => StandbyTier::Warm,
                settings::Tier::Cold => StandbyTier::Cold,
                settings::Tier::None => StandbyTier::None,
            },
            names: accepted.camera_ids.iter().filter_map(|name| camera_id(&accepted.site, name)).collect(),
            cameras: accepted.cameras.iter().filter_map(camera).collect(),
            log_ins_since: log_ins.then_some(accepted.log_ins_since),
            colocated_hosts: accepted
                .hosts
                .iter()
                .filter_map(|host| HostId::new(host.as_str()).ok())
                .collect(),
            drills: match accepted.drills {
                settings::Drills::All => DrillPolicy::All,
                settings::Drills::Shadow => DrillPolicy::ShadowOnly,
                settings::Drills::None => DrillPolicy::None,
            },
        }
    }
}

fn spec(camera: &Camera) -> CameraSpec {
    let rate = |which| stream(camera, which).map(|stream| BitsPerSecond(stream.rate_bps));
    CameraSpec {
        priority: camera.priority,
        main_rate: rate(StreamRole::Main).unwrap_or_default(),
        sub_rate: (camera.streams.len() > 1).then(|| rate(StreamRole::Sub)).flatten(),
        single_session: camera.single_session,
    }
}

/// The first stream is the main stream; the smallest of the others is the sub stream.
pub(super) fn stream(camera: &Camera, which: StreamRole) -> Option<&Stream> {
    let main = camera.streams.first();
    match which {
        StreamRole::Main => main,
        StreamRole::Sub => camera.streams.iter().skip(1).min_by_key(|stream| stream.rate_bps).or(main),
    }
}

/// The global id of a camera.
pub(super) fn camera_id(site: &SiteId, camera: &str) -> Option<CameraId> {
    CameraId::new(format!("{site}/{camera}")).ok()
}

//! What a hub node asks a site about its cameras and settings; see `docs/protocol.md`, "Cameras".

use std::io;

use api::cameras::{
    CameraDiagnosis, CameraSearch, CameraTrial, FoundDevices, JPEG_DATA_URL_PREFIX, TestedStream,
};
use api::support::RecorderLog;
use audit::{LogHead, OwnRecords};
use catalog::keep::SiteKeep;
use catalog::settings::{SettingsReport, SiteSettings};
use catalog::{CameraSettings, Catalog, CatalogChange, ChangeId, Rejection};
use recorder::recording::camera::MulticastSession;
use serde::{Deserialize, Serialize};
use wire::StreamId;
use wire::camera_tls::Fingerprint;
use wire::footage_key::{RecoveryFingerprint, SiteKey};
use wire::permit::{DeletionGuards, DeletionPermit};

/// The largest valid catalog fits.
pub const BYTES_MAX: usize = 1 << 20;
/// The text of [`Response::Failed`] for an unknown request. It lets a later hub recognise what this release lacks, so it can't change.
pub const NOT_UNDERSTOOD: &str = "the site doesn't understand this request: update its agent";

#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Asks for the catalog, unless it has the digest `known`. With `wait`, the site answers once it differs.
    Describe {
        known: String,
        wait: bool,
    },
    /// Gives a site that has lost its catalog the hub's copy. Other sites ignore it.
    Restore(Catalog),
    /// The answer is the catalog, which shows whether the change was applied.
    Apply(CatalogChange),
    /// Tries the cameras of a change without applying it.
    Preview(CatalogChange),
    Search(CameraSearch),
    Try {
        camera: String,
        settings: Box<CameraSettings>,
    },
    /// What the test of a recent change or preview has found.
    Tested(ChangeId),
    Diagnose {
        camera: String,
    },
    /// Pins the certificate that the camera now shows.
    Trust {
        camera: String,
        fingerprint: Fingerprint,
    },
    /// Makes the device that now answers at the camera's address the camera.
    AcceptDevice {
        camera: String,
        serial: String,
    },
    /// The site answers once its report differs from the known one.
    Settings(Box<SettingsOffer>),
    /// Where a stream is multicast to. Without `stream`: `main`, or the camera's first.
    Multicast {
        camera: String,
        stream: Option<String>,
    },
    /// The site answers once its audit log has records that the hub lacks. `stored` is the end of the last answer.
    Audit {
        stored: Option<LogHead>,
    },
    /// A site that encrypts or has encrypted answers once its request differs from the known one. Others never answer.
    Keys(Box<KeyOffer>),
    Support(SupportRequest),
}

/// What a support desk asks of a site.
#[derive(Debug, Serialize, Deserialize)]
pub enum SupportRequest {
    /// The newest lines of its log, with its starts and the state of its machine.
    Log {
        lines: u32,
    },
    /// Its status and its configuration file, without secrets.
    Overview,
    Restart(RestartRequest),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct RestartRequest {
    /// A node sends a request again if the connection ends before the answer. The site carries out each id only once.
    pub id: u64,
    /// `None` for the agent.
    pub camera: Option<String>,
    /// Who has asked.
    pub by: String,
    pub dry_run: bool,
}

/// In one [`KeyRequest`].
pub const KEYS_MAX: usize = 1000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyOffer {
    /// The hub knows the site as one that encrypts, so a new machine does too.
    pub is_expected: bool,
    /// What to seal to, unless the site has pinned another.
    pub fingerprint: Option<RecoveryFingerprint>,
    /// The request that this answers.
    pub known: Option<KeyRequest>,
    pub keys: Vec<SiteKey>,
    /// Why the site gets no keys, or not all.
    pub obstacle: Option<String>,
    /// Set if the recorder is admitted and its request has no valid stamp.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stamp: Option<PassStamp>,
}

/// The hub's proof that it has admitted the recorder with a certain pass. It is worthless without that pass.
pub type PassStamp = [u8; 32];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRequest {
    /// A secret that the machine loses with its power.
    pub pass: [u8; 32],
    pub by_proxy: bool,
    pub sealed_to: Option<RecoveryFingerprint>,
    /// Those that it can't open.
    pub sealed_keys: Vec<Vec<u8>>,
    /// The last one that it was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamp: Option<PassStamp>,
}

/// All members are from one state of the control log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsOffer {
    pub revision: u64,
    pub settings: SiteSettings,
    /// The site's latest report in the log.
    pub known: Option<SettingsReport>,
    /// Settings that would have caused the locks of the site's last machine. A machine that has no settings yet takes them first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherited: Option<SiteSettings>,
    /// The limits that were asked for, while the hub doesn't permit shorter ones. `settings` has the longer limits meanwhile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unpermitted: Option<SiteKeep>,
    /// Whether what the hub doesn't permit yet is only a retention.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_only_retention_unpermitted: bool,
}

impl SettingsOffer {
    /// With the limits that were asked for.
    #[must_use]
    pub fn as_asked(&self) -> Self {
        let mut offer = self.clone();
        self.unpermitted.iter().for_each(|keep| keep.set_in(&mut offer.settings));
        offer
    }

    /// Whether narrower hours may still be cancelled at the hub.
    pub fn may_hours_wait(&self) -> bool {
        self.unpermitted.is_some() && !self.is_only_retention_unpermitted
    }

    /// Whether the limits may apply that `report` calls due. The log takes a report only with a majority and from a site in
    /// service, so an offer that has this one shows that nobody had cancelled them when they became due.
    pub fn permit(&self, report: &SettingsReport) -> Option<DeletionPermit> {
        let guards = DeletionGuards { is_suspended: false, is_waiting: self.unpermitted.is_some() };
        guards.permit().filter(|_| self.known.as_ref() == Some(report))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Response {
    /// The catalog is as the hub knows it, the preview found nothing wrong, the certificate is pinned, or the device accepted.
    Ok,
    Catalog(Catalog),
    Found(FoundDevices),
    Tried(CameraTrial),
    Tested(Vec<TestedStream>),
    Diagnosed(CameraDiagnosis),
    Settings(SettingsReport),
    Multicast {
        stream: StreamId,
        session: Box<MulticastSession>,
    },
    /// The stream isn't received from a group, for this reason.
    NoMulticast(String),
    Audit(OwnRecords),
    Keys(KeyRequest),
    Log(Box<RecorderLog>),
    Overview {
        status: serde_json::Value,
        settings: serde_json::Value,
    },
    /// The site's recording of these cameras is interrupted, or would be.
    Restarts(Vec<String>),
    /// The site doesn't allow the restart, or the camera hasn't carried it out.
    Refused(String),
    Rejected(Rejection),
    /// Nothing was changed. The request may succeed later.
    Failed(String),
}

impl Response {
    /// Doesn't trust the site: the result goes into the control log and into browsers.
    pub fn decode(bytes: &[u8]) -> io::Result<Self> {
        let response = serde_json::from_slice(bytes)?;
        let is_valid = match &response {
            Self::Catalog(catalog) => catalog.is_within_limits(),
            Self::Settings(report) => report.is_within_limits(),
            Self::Keys(request) => request.sealed_keys.len() <= KEYS_MAX,
            Self::Tried(trial) => {
                trial.picture.as_ref().is_none_or(|url| url.starts_with(JPEG_DATA_URL_PREFIX))
            }
            _ => true,
        };
        is_valid.then_some(response).ok_or_else(|| io::Error::other("the answer violates the protocol"))
    }
}

pub fn catalog_digest(catalog: &Catalog) -> String {
    // Encoding can't fail: all keys are strings.
    blake3::hash(&serde_json::to_vec(catalog).unwrap_or_default()).to_string()
}

//! The state of a pair and of its cameras.

use catalog::settings::{Decimal, PartnerStream};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct PairList {
    /// Sorted by site.
    pub pairs: Vec<Pair>,
}

/// Only the hub hears both machines. In the status of a site, what the other machine does is null.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Pair {
    /// Whose cameras they are.
    pub site: String,
    /// The site whose machine records them as well.
    pub partner: String,
    pub state: PairState,
    /// The state in a sentence.
    pub description: String,
    /// Whether the site's own configuration lets the partner have the cameras' passwords. Null while the site isn't heard.
    pub consent: Option<bool>,
    /// The cameras that the pair names. Null: all, also those that are added later.
    pub chosen: Option<Vec<String>>,
    /// Which stream the partner records. Null: the main stream.
    pub stream: Option<PartnerStream>,
    /// For how long the partner keeps each camera's copy. Null: by its own rules.
    pub keep_days_max: Option<Decimal>,
    pub keep_gb_max: Option<Decimal>,
    /// The chosen ones.
    pub cameras: Vec<PairedCamera>,
    /// What is wrong apart from the cameras. Only the hub knows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<PairTrouble>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PairTrouble {
    /// The partner records, but the node that keeps the site gets nothing from it.
    CopyDoesNotArrive,
    /// The partner may delete footage that is under a hold.
    HoldsUnconfirmed,
    #[serde(other)]
    Unknown,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PairState {
    /// Both machines record every chosen camera.
    Protected,
    /// At least one camera isn't recorded by both, or there are `troubles`.
    Incomplete,
    /// The site tells the partner nothing, for example since it doesn't accept the partner's key.
    Refused,
    /// One of the machines isn't heard, or there is no camera.
    #[default]
    #[serde(other)]
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PairedCamera {
    pub id: String,
    pub state: PairedCameraState,
    /// Whether the site's own recorder records it now. Null if that isn't known.
    pub at_site: Option<bool>,
    pub at_partner: Option<bool>,
    /// Why the partner isn't connected to it. May be empty.
    pub detail: String,
    /// What to do. Null if it is protected.
    pub advice: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PairedCameraState {
    /// Both machines record it.
    Protected,
    /// The partner has no login for it, and no camera of its own with the same address or serial number.
    Unmatched,
    /// By the partner's own configuration.
    AddressNotAllowed,
    BeyondCapacity,
    /// It serves one recorder only.
    SingleSession,
    /// The pair names it, but the site has no such camera.
    NoSuchCamera,
    DisconnectedAtSite,
    DisconnectedAtPartner,
    DisconnectedAtBoth,
    #[default]
    #[serde(other)]
    Unknown,
}

impl PairedCameraState {
    pub fn description(self) -> &'static str {
        match self {
            Self::Protected => "recorded by both",
            Self::Unmatched => "unmatched",
            Self::AddressNotAllowed => "address not allowed",
            Self::BeyondCapacity => "beyond the partner's capacity",
            Self::SingleSession => "has a single session",
            Self::NoSuchCamera => "not a camera of the site",
            Self::DisconnectedAtSite => "disconnected at the site",
            Self::DisconnectedAtPartner => "disconnected at the partner",
            Self::DisconnectedAtBoth => "disconnected at both",
            Self::Unknown => "not known",
        }
    }
}

impl Pair {
    /// A pair with a trouble is never protected.
    pub fn add_trouble(&mut self, trouble: PairTrouble) {
        if self.troubles.contains(&trouble) {
            return;
        }
        self.troubles.push(trouble);
        self.description = format!("{}; {}", self.description, self.describe(trouble));
        if self.state != PairState::Refused {
            self.state = PairState::Incomplete;
        }
    }

    pub fn describe(&self, trouble: PairTrouble) -> String {
        let Self { site, partner, .. } = self;
        match trouble {
            PairTrouble::CopyDoesNotArrive => {
                format!("{partner} can't deliver its copy to the node that keeps {site}")
            }
            PairTrouble::HoldsUnconfirmed => format!("{partner} hasn't confirmed the holds of {site}"),
            PairTrouble::Unknown => "it has a trouble that this version doesn't know".to_owned(),
        }
    }

    /// What to do about cameras in this state; `None` if they are protected.
    pub fn advice(&self, state: PairedCameraState) -> Option<String> {
        let Self { site, partner, .. } = self;
        Some(match state {
            PairedCameraState::Protected => return None,
            PairedCameraState::Unmatched => format!(
                "Add \"{partner}\" to pair.share_with in the site.toml of {site}, or give {partner} the camera with a login of its own."
            ),
            PairedCameraState::AddressNotAllowed => {
                format!("Add the camera's address to pair.allow in the site.toml of {partner}.")
            }
            PairedCameraState::BeyondCapacity => format!(
                "Raise pair.cameras_max or pair.rate_mbit_max in the site.toml of {partner}, or pair fewer cameras or their sub streams."
            ),
            PairedCameraState::SingleSession | PairedCameraState::NoSuchCamera => {
                format!("Choose the other cameras with `holdfast pair add {site} {partner} --camera CAMERA`.")
            }
            PairedCameraState::DisconnectedAtSite => {
                format!("Check the recorder of {site}, and its way to the camera.")
            }
            PairedCameraState::DisconnectedAtPartner => {
                format!(
                    "Check that {partner} can reach the camera and log in, and the camera's session limit."
                )
            }
            PairedCameraState::DisconnectedAtBoth => "Check the camera and its password.".to_owned(),
            PairedCameraState::Unknown => {
                format!(
                    "Check that {site} and {partner} are running and connected, in a version that knows pairs."
                )
            }
        })
    }
}

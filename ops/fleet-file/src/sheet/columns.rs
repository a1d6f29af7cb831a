//! What the names in a header mean.

use api::fleet::FleetSite;

use super::ids::slug;
use crate::keys::{self, CAMERA, FOOTAGE, LOGIN, SETTINGS};
use crate::partner::PARTNER;

const HEADER_BYTES_MAX: usize = 200;
/// The keys that are everyday words. A list of shops may have such a column, or one like it, for another purpose.
const EVERYDAY_KEYS: &[&str] = &["hours", "encrypt"];
/// The headers for those keys that no other list would have, without spaces and signs.
const DISTINCT_HEADERS: [(&str, &str); 3] =
    [("recordinghours", "hours"), ("siterecordinghours", "sitehours"), ("encryptfootage", "encrypt")];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Column {
    Site,
    Camera,
    Password,
    Networks,
    /// Several, as `NAME=VALUE`.
    Labels,
    Label(String),
    OfCamera(&'static str),
    OfLogin(&'static str),
    OfFootage(&'static str),
    OfSite(&'static str),
    OfPartner(&'static str),
}

/// Names without spaces and signs, besides the keys themselves.
const SYNONYMS: &[(&str, &[&str])] = &[
    ("site", &["siteid", "shop", "shopid", "store", "storeid", "branch", "standort", "filiale"]),
    ("camera", &["cameraid", "cam", "camid", "kamera"]),
    ("name", &["cameraname", "displayname", "kameraname"]),
    (
        "url",
        &["rtsp", "rtspurl", "stream", "streamurl", "mainurl", "mainstream", "mainstreamurl", "cameraurl"],
    ),
    ("suburl", &["substream", "substreamurl"]),
    ("onvif", &["onvifurl"]),
    ("username", &["user", "login", "benutzer", "benutzername"]),
    ("password", &["pass", "passwd", "pwd", "pw", "passwort", "kennwort"]),
    ("audio", &["sound"]),
    ("ratembit", &["mbit", "mbits", "mbps", "ratembits", "bitratembit", "bitratembits", "bitratembps"]),
    ("timezone", &["tz", "zeitzone"]),
    ("keepdaysmax", &["keepdays", "retentiondays"]),
    ("keepgbmax", &["keepgb"]),
    ("hubkeepdaysmax", &["hubkeepdays", "hubretentiondays"]),
    ("replicate", &["replication"]),
    ("tier", &["standby", "standbytier"]),
    ("cameranetworks", &["cameranetwork", "camerasubnet", "kameranetz", "kameranetzwerk"]),
    ("labels", &["tags"]),
];

/// In lower case, without spaces and signs.
pub(super) fn squeezed(name: &str) -> String {
    input::pasted::plain(name).to_lowercase().replace(|c: char| !c.is_alphanumeric(), "")
}

impl Column {
    pub(super) fn named(header: &str) -> Option<Self> {
        if header.len() > HEADER_BYTES_MAX {
            return None;
        }
        let typed = squeezed(header);
        let synonym = SYNONYMS.iter().find(|(_, others)| others.contains(&typed.as_str()));
        let distinct = DISTINCT_HEADERS.iter().find(|(header, _)| *header == typed).map(|(_, key)| *key);
        let name = distinct.or(synonym.map(|(name, _)| *name)).unwrap_or(&typed);
        let among = |keys: &[&'static str], name: &str| {
            keys.iter().copied().find(|key| key.bytes().filter(|byte| *byte != b'_').eq(name.bytes()))
        };
        let of_site =
            || name.strip_prefix("site").and_then(|key| among(FOOTAGE, key).or(among(SETTINGS, key)));
        match name {
            "site" => Some(Self::Site),
            "camera" => Some(Self::Camera),
            "password" => Some(Self::Password),
            "cameranetworks" => Some(Self::Networks),
            "labels" => Some(Self::Labels),
            _ => (among(CAMERA, name).map(Self::OfCamera))
                .or_else(|| among(LOGIN, name).map(Self::OfLogin))
                .or_else(|| among(FOOTAGE, name).map(Self::OfFootage))
                .or_else(|| among(SETTINGS, name).or_else(of_site).map(Self::OfSite))
                .or_else(|| among(PARTNER, name).map(Self::OfPartner))
                .or_else(|| Self::label_with_prefix(header)),
        }
    }

    /// `label:region`, `Label Region`, `labels.region`.
    fn label_with_prefix(header: &str) -> Option<Self> {
        let header = input::pasted::plain(header).to_lowercase();
        let (prefix, name) = header.split_once([':', '.', ' ', '_', '-'])?;
        ["label", "labels"].contains(&prefix).then(|| Self::label(name))
    }

    /// Whether a sheet may have this column for another purpose.
    pub(super) fn is_everyday_word(&self) -> bool {
        matches!(self, Self::OfFootage(key) | Self::OfSite(key) if EVERYDAY_KEYS.contains(key))
    }

    pub(super) fn site_name() -> Self {
        Self::Label(FleetSite::NAME.to_owned())
    }

    pub(super) fn label(name: &str) -> Self {
        let name = name.trim().to_lowercase();
        Self::Label(if keys::check_label_name(&name).is_ok() {
            name
        } else {
            slug(&name).unwrap_or_default()
        })
    }
}

/// Whether a header can only be meant for Holdfast, although its key is an everyday word.
pub(super) fn is_distinct(header: &str) -> bool {
    let typed = squeezed(header);
    DISTINCT_HEADERS.iter().any(|(distinct, _)| *distinct == typed)
}

/// What a header may mean if no other column does.
pub(super) fn spare_meaning(header: &str) -> Option<Column> {
    const SITES: &[&str] =
        &["site", "shop", "store", "branch", "location", "standort", "filiale", "filial", "markt"];
    const NUMBERS: &[&str] = &["", "id", "no", "nr", "num", "number", "nummer", "code"];
    const URLS: &[&str] =
        &["rtspaddress", "rtspadresse", "rtsplink", "rtspstream", "streamaddress", "videourl"];
    let name = Some(header).filter(|header| header.len() <= HEADER_BYTES_MAX).map(squeezed)?;
    let is = |nouns: &[&str], endings: &[&str]| {
        nouns.iter().filter_map(|noun| name.strip_prefix(noun)).any(|ending| endings.contains(&ending))
    };
    let meanings = [
        (is(SITES, NUMBERS), Column::Site),
        (is(SITES, &["name"]), Column::site_name()),
        (is(&["camera", "cam", "kamera"], NUMBERS), Column::Camera),
        (name == "camname", Column::OfCamera("name")),
        (URLS.contains(&name.as_str()), Column::OfCamera("url")),
    ];
    meanings.into_iter().find_map(|(is_so, column)| is_so.then_some(column))
}

/// For messages: the columns that are needed, each with the most usual of its headers.
pub(super) const NEEDED: [(&str, &[&str]); 3] = [
    (
        "site",
        &["Site", "Shop", "Store", "Branch", "Location", "Store No", "Store Name", "Filiale", "Standort"],
    ),
    ("camera", &["Camera", "Cam", "Camera ID", "Camera No", "Camera Name", "Name", "Kamera"]),
    ("url", &["URL", "RTSP", "RTSP URL", "Stream", "Stream URL", "Main Stream", "Camera URL"]),
];

/// What the user has said about columns, by their headers.
#[derive(Clone, Debug, Default)]
pub struct ColumnChoices {
    pub labels: Vec<String>,
    pub ignored: Vec<String>,
}

/// Returns the key that an unknown header must be a misspelling of.
pub(super) fn misspelt(name: &str) -> Option<&'static str> {
    let others = ["camera", "password", "camera_networks", "recording_hours", "encrypt_footage"];
    let mut known = [CAMERA, LOGIN, FOOTAGE, SETTINGS, &others].concat();
    known.retain(|key| !EVERYDAY_KEYS.contains(key));
    closest_key(name, &known)
}

/// Returns the header that an unknown one resembles, although it may well be a word of its own, as `Encrypted` is.
pub(super) fn resembled(name: &str) -> Option<&'static str> {
    let key = closest_key(name, EVERYDAY_KEYS)?;
    Some(if key == "hours" { "Recording Hours" } else { "Encrypt Footage" })
}

/// Short names resemble too many words: `date` is not `name`, and `size` is not `site`.
fn closest_key(name: &str, known: &[&'static str]) -> Option<&'static str> {
    let squeezed: Vec<_> = known.iter().map(|key| key.replace('_', "")).collect();
    let meant = keys::closest(name, squeezed.iter().map(String::as_str).filter(|key| key.len() > 4))?;
    known.iter().copied().find(|key| key.replace('_', "") == meant)
}

//! What the names in a header mean.

use std::collections::BTreeMap;

use wire::text::excerpt;

use super::ids::slug;
use super::row::Row;
use crate::keys::{self, CAMERA, FOOTAGE, LOGIN, SETTINGS};
use crate::mistakes::Findings;
use crate::partner::PARTNER;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Column {
    Site,
    Camera,
    Password,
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
    ("site", &["siteid", "sitename", "shop", "shopid", "store", "storeid", "branch", "standort", "filiale"]),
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
    ("labels", &["tags"]),
];

/// In lower case, without spaces and signs.
fn squeezed(name: &str) -> String {
    input::pasted::plain(name).to_lowercase().replace(|c: char| !c.is_alphanumeric(), "")
}

impl Column {
    pub(super) fn named(header: &str) -> Option<Self> {
        if header.len() > 200 {
            return None;
        }
        let typed = squeezed(header);
        let synonym = SYNONYMS.iter().find(|(_, others)| others.contains(&typed.as_str()));
        let name = synonym.map_or(typed.as_str(), |(name, _)| name);
        let among = |keys: &[&'static str], name: &str| {
            keys.iter().copied().find(|key| key.bytes().filter(|byte| *byte != b'_').eq(name.bytes()))
        };
        let of_site =
            || name.strip_prefix("site").and_then(|key| among(FOOTAGE, key).or(among(SETTINGS, key)));
        match name {
            "site" => Some(Self::Site),
            "camera" => Some(Self::Camera),
            "password" => Some(Self::Password),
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

    fn label(name: &str) -> Self {
        let name = name.trim().to_lowercase();
        Self::Label(if keys::check_label_name(&name).is_ok() {
            name
        } else {
            slug(&name).unwrap_or_default()
        })
    }
}

/// What the user has said about columns, by their headers.
#[derive(Clone, Debug, Default)]
pub struct ColumnChoices {
    pub labels: Vec<String>,
    pub ignored: Vec<String>,
}

/// One for each cell of the header; `None` if it isn't read.
pub(super) fn read_header(
    row: &Row,
    choices: &ColumnChoices,
    findings: &mut Findings,
) -> Vec<Option<Column>> {
    let (mut columns, mut seen, mut unknown) = (Vec::new(), BTreeMap::new(), Vec::new());
    for header in &row.cells {
        let (name, shown) = (squeezed(header), excerpt(header.trim()));
        let is_among = |chosen: &[String]| chosen.iter().any(|one| squeezed(one) == name);
        let column = match Column::named(header) {
            _ if name.is_empty() || is_among(&choices.ignored) => None,
            Some(label @ Column::Label(_)) => Some(label),
            _ if is_among(&choices.labels) => Some(Column::label(header)),
            Some(column) => Some(column),
            None => {
                match misspelt(&name) {
                    Some(meant) => findings.mistake(
                        row.line,
                        format!(
                            "the column `{shown}` is unknown; did you mean `{meant}`? If not, give --ignore"
                        ),
                    ),
                    None => unknown.push(format!("`{shown}`")),
                }
                None
            }
        };
        if let Some(Column::Label(label)) = &column
            && let Err(why) = keys::check_label_name(label)
        {
            findings.mistake(row.line, format!("the column `{shown}` can't be a label: {why}"));
        }
        if let Some(first) = column.clone().and_then(|column| seen.insert(column, shown.clone())) {
            let message = format!("the columns `{first}` and `{shown}` mean the same: give --ignore for one");
            findings.mistake(row.line, message);
        }
        columns.push(column);
    }
    for chosen in choices.labels.iter().chain(&choices.ignored) {
        if !row.cells.iter().any(|header| squeezed(header) == squeezed(chosen)) {
            findings.mistake(row.line, format!("there is no column `{}`", excerpt(chosen)));
        }
    }
    let needed = [
        ("site", seen.contains_key(&Column::Site)),
        ("camera", seen.contains_key(&Column::Camera) || seen.contains_key(&Column::OfCamera("name"))),
        ("url", seen.contains_key(&Column::OfCamera("url"))),
    ];
    for (name, _) in needed.iter().filter(|(_, is_there)| !is_there) {
        findings.mistake(row.line, format!("the header lacks the column `{name}`"));
    }
    if !unknown.is_empty() {
        let unknown = unknown.join(", ");
        findings.note(row.line, format!("these columns aren't read: {unknown}; --label makes one a label"));
    }
    columns
}

/// Short names resemble too many words: `date` is not `name`, and `size` is not `site`.
fn misspelt(name: &str) -> Option<&'static str> {
    let known = [CAMERA, LOGIN, FOOTAGE, SETTINGS, &["camera", "password"]].concat();
    let squeezed: Vec<_> = known.iter().map(|key| key.replace('_', "")).collect();
    let meant = keys::closest(name, squeezed.iter().map(String::as_str).filter(|key| key.len() > 4))?;
    known.into_iter().find(|key| key.replace('_', "") == meant)
}

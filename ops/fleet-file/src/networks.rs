//! The key `camera_networks`, and what to propose for it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use api::fleet::{FleetCamera, FleetSite};
use api::joining::CameraNetworks;
use input::address_range::{AddressRange, RangeError};

use crate::value::Value;

const RTSP_PORT: u16 = 554;

/// The error is the end of a sentence that begins with the key.
pub(crate) fn read(value: Value<'_>) -> Result<Vec<String>, String> {
    if value.word(&[("none", ())]).is_ok() {
        return Ok(Vec::new());
    }
    let mut ranges = Vec::new();
    for item in value.items(&[',', ';']).unwrap_or_else(|| vec![value]) {
        let text = item.long_text().map_err(|_| "must be a list such as [\"10.7.1.0/24\"]")?;
        // A blank may also stand before a netmask.
        let read: Result<Vec<AddressRange>, RangeError> = match text.parse() {
            Err(RangeError::NotARange) if text.split_whitespace().count() > 1 && text.contains('/') => {
                text.split_whitespace().map(str::parse).collect()
            }
            one => one.map(|range| vec![range]),
        };
        ranges.extend(read.map_err(|why| why.to_string())?.iter().map(AddressRange::to_string));
    }
    match ranges.len() {
        0..=CameraNetworks::MAX => Ok(ranges),
        count => Err(format!("has {count} entries, but at most {} are allowed", CameraNetworks::MAX)),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    Proposed,
    NotForAll,
    SameAddress,
    TooMany,
}

impl Outcome {
    /// `sites` is such as `a and 3 more sites`.
    pub(crate) fn note(self, sites: &str) -> String {
        match self {
            Self::Proposed => format!(
                "camera_networks is proposed from the cameras' addresses for {sites}: the hub may connect there to \
                 record in place of a failed recorder. A column `camera networks` states others, or `none`"
            ),
            Self::NotForAll => format!(
                "no network can be proposed for cameras with a host name or a link-local address, at {sites}: state \
                 it in a column `camera networks`, or no standby records them"
            ),
            Self::SameAddress => format!(
                "no camera_networks is proposed for {sites}, since other sites have cameras at the same private \
                 addresses, which the hub can't tell apart: for a standby, use gateways or [[standby.map]]"
            ),
            Self::TooMany => format!(
                "no camera_networks is proposed for {sites}, since it would have more than {} entries: state wider \
                 ones in a column `camera networks`",
                CameraNetworks::MAX
            ),
        }
    }
}

/// A camera with an address that the hub could connect to.
struct Endpoint {
    socket: (IpAddr, u16),
    network: String,
}

/// Gives networks to the sites that state none, and returns the ids of those sites by outcome. A proposed range has no
/// camera of another site, to which a stolen recorder could otherwise send the hub.
pub(crate) fn propose(sites: &mut [FleetSite]) -> BTreeMap<Outcome, Vec<String>> {
    let cameras: Vec<Vec<_>> = sites.iter().map(|site| site.cameras.iter().map(endpoint).collect()).collect();
    let (mut at_socket, mut in_network) = (BTreeMap::new(), BTreeMap::new());
    for (site, cameras) in cameras.iter().enumerate() {
        for camera in cameras.iter().flatten() {
            at_socket.entry(camera.socket).or_insert_with(BTreeSet::new).insert(site);
            in_network.entry(camera.network.as_str()).or_insert_with(BTreeSet::new).insert(site);
        }
    }
    let range = |camera: &Endpoint| match in_network[camera.network.as_str()].len() {
        1 => camera.network.clone(),
        _ => AddressRange::single(camera.socket.0).to_string(),
    };
    // Any other address means the same device at every site.
    let is_ambiguous = |camera: &Endpoint| {
        matches!(camera.socket.0, IpAddr::V4(address) if address.is_private())
            && at_socket[&camera.socket].len() > 1
    };
    let mut outcomes = BTreeMap::<_, Vec<_>>::new();
    for (site, cameras) in sites.iter_mut().zip(&cameras).filter(|(site, _)| site.camera_networks.is_none()) {
        let ranges: BTreeSet<_> = cameras.iter().flatten().map(range).collect();
        let mut note = |outcome| outcomes.entry(outcome).or_default().push(site.id.clone());
        if cameras.iter().flatten().any(is_ambiguous) {
            note(Outcome::SameAddress);
            continue;
        }
        if cameras.iter().any(Option::is_none) {
            note(Outcome::NotForAll);
        }
        if ranges.len() > CameraNetworks::MAX {
            note(Outcome::TooMany);
        } else if !ranges.is_empty() {
            note(Outcome::Proposed);
            site.camera_networks = Some(ranges.into_iter().collect());
        }
    }
    outcomes
}

fn endpoint(camera: &FleetCamera) -> Option<Endpoint> {
    let url = input::url::read(&camera.url, "rtsp").ok()?.value;
    let address = url.host_str()?.trim_matches(['[', ']']).parse::<IpAddr>().ok()?.to_canonical();
    // For a trial on one machine. Unlike an address that a site reports, this one is the administrator's own word.
    let loopback = address.is_loopback().then(|| AddressRange::single(address));
    let network = AddressRange::proposed_for(address).or(loopback)?.to_string();
    Some(Endpoint { socket: (address, url.port().unwrap_or(RTSP_PORT)), network })
}

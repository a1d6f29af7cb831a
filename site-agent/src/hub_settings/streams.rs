//! Gives the cameras of the catalog the streams that the hub's settings name. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use catalog::settings::ExceptionReason::{InFile, Invalid, Locked};
use catalog::settings::SiteSettings;
use provision::settings::set_streams;
use wire::{ReplicationMode, StreamId};

use super::exceptions::Exceptions;
use super::guard::wanted;
use super::saved::{PrivateDevice, Saved};
use crate::config::SiteConfig;

/// The streams that were added, each with its own `replicate` if it has one.
pub(super) type Added = BTreeMap<StreamId, Option<ReplicationMode>>;

pub(super) fn layer(settings: &SiteSettings, config: &mut SiteConfig, found: &mut Exceptions) -> Added {
    let mut added = Added::new();
    for camera in &mut config.cameras {
        let (keys, key) = (wanted(settings, Some(&camera.id)), format!("cameras.{}.streams", camera.id));
        let Some(asked) = &keys.streams else { continue };
        if config.fleet.stated.events.contains_key(&camera.id) {
            found.add(&key, InFile, format!("site.toml defines {}, so only its streams apply", camera.id));
            continue;
        }
        let before = camera.streams.len();
        for why in set_streams(camera, &keys) {
            found.add(&key, Invalid, format!("{} ignores the hub's {why}", camera.id));
        }
        for stream in &mut camera.streams[before..] {
            stream.replicate = config.fleet.own_modes.get(&stream.id).copied().unwrap_or(stream.replicate);
            let asked = asked.iter().find(|one| one.name == stream.id.stream());
            added.insert(stream.id.clone(), asked.and_then(|one| one.replicate));
        }
    }
    added
}

/// An added stream could show what another stream of its device must never send. Returns those that are `never`
/// for this reason, unless `site.toml` once kept them at the site.
pub(super) fn keep_private(
    saved: &Saved,
    added: &Added,
    config: &mut SiteConfig,
    found: &mut Exceptions,
) -> Vec<StreamId> {
    let streams = config.cameras.iter().flat_map(|camera| &camera.streams);
    let private = streams.filter(|stream| stream.replicate == ReplicationMode::Never).map(PrivateDevice::of);
    let private: Vec<_> = private.chain(saved.private.iter().cloned()).collect();
    let mut kept = Vec::new();
    for stream in config.cameras.iter_mut().flat_map(|camera| &mut camera.streams) {
        if !added.contains_key(&stream.id) || stream.replicate == ReplicationMode::Never {
            continue;
        }
        let PrivateDevice { stream: id, host } = PrivateDevice::of(stream);
        let Some(other) = private.iter().find(|other| may_be_same(&other.host, &host)) else { continue };
        let message = format!(
            "{id} stays \"never\": it may come from the same device as {}, which must never leave the site",
            other.stream
        );
        found.add(&format!("cameras.{}.streams", id.camera()), Locked, message);
        stream.replicate = ReplicationMode::Never;
        kept.extend(config.fleet.own_modes.get(&id).is_none_or(|own| !own.stays_at_site()).then_some(id));
    }
    kept
}

/// A name could point to any device.
fn may_be_same(one: &str, other: &str) -> bool {
    let address = |host: &str| Some(host.trim_matches(['[', ']']).parse::<IpAddr>().ok()?.to_canonical());
    address(one).zip(address(other)).is_none_or(|(one, other)| one == other)
}

//! What a site tells its partner about its cameras (pure).

use recorder::settings::{Camera, StandbySettings, Tier, address_of, standby_config};
use url::Url;
use wire::seal::SealingKey;
use wire::{SiteId, proto};

use super::saved::{OwnPair, Serials};
use crate::config::SiteConfig;

/// Tells the channels of one device apart without showing their paths. `None` if the URL may contain a password, of
/// which even 16 bits of a hash would say too much.
pub(super) fn path_mark(url: &Url) -> Option<String> {
    let path = &url[url::Position::BeforePath..];
    let is_secret = ["pass", "pwd"].iter().any(|word| path.to_ascii_lowercase().contains(word));
    (!is_secret).then(|| blake3::hash(path.as_bytes()).to_hex()[..4].to_owned())
}

pub(super) fn has_consent(config: &SiteConfig, partner: &SiteId) -> bool {
    config.pair.share_with.contains(partner)
}

/// The key for which the offer is sealed, or why the site makes none. `None` while the partner's key isn't known.
pub(super) fn accepted_key(
    config: &SiteConfig,
    pair: &OwnPair,
    pinned: Option<&String>,
) -> Option<Result<SealingKey, String>> {
    let (site, partner) = (&config.site.id, &pair.partner);
    if config.standby.tier == Tier::None && !has_consent(config, partner) {
        return Some(Err(format!(
            "{site} has the standby tier none, so the addresses of its cameras stay there; add \"{partner}\" to \
             pair.share_with in its file"
        )));
    }
    let shown = pair.shown_key.as_ref()?;
    let expected = config.pair.partner_key.as_ref().map(SealingKey::to_text).or_else(|| pinned.cloned());
    Some(match expected {
        Some(expected) if expected != *shown => Err(format!(
            "{site} expects another key of {partner}; if that machine was replaced, copy partner_key from its status \
             into pair.partner_key in the file of {site}"
        )),
        _ => SealingKey::from_text(shown).map_err(|error| format!("{partner} has shown an {error}")),
    })
}

/// Its revision is 0.
pub(super) fn content(config: &SiteConfig, pair: &OwnPair, serials: &Serials) -> proto::PartnerCameras {
    let chosen: Vec<Camera> =
        config.cameras.iter().filter(|camera| pair.terms.has(&camera.id)).cloned().collect();
    let lengths = (config.archive.segment, config.archive.fragment);
    let mut configuration = standby_config::to_proto(&chosen, &StandbySettings::default(), lengths, 0);
    for camera in &mut configuration.cameras {
        (camera.modules, camera.motion, camera.card) = (Vec::new(), None, false);
        if !has_consent(config, &pair.partner) {
            camera.onvif.clear();
            for stream in &mut camera.streams {
                (stream.url, stream.log_in) = (without_path(&stream.url), None);
            }
        }
    }
    let serial = |camera: &Camera| Some((camera.id.clone(), serials.of(camera)?.to_owned()));
    proto::PartnerCameras {
        configuration: Some(configuration),
        policies: config.policies().to_proto(),
        serials: chosen.iter().filter_map(serial).collect(),
    }
}

fn without_path(url: &str) -> String {
    let Ok(url) = Url::parse(url) else { return String::new() };
    let (host, port) = address_of(&url);
    format!("{}://{host}:{port}/{}", url.scheme(), path_mark(&url).unwrap_or_default())
}

//! Which streams a gateway may reach. Pure.
//!
//! The hub can change a site's cameras, so the configuration only ever removes from the list. Addresses, ports and paths
//! enter it by having delivered pictures, or by having answered as an ONVIF service.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use recorder::recording::camera::StreamEndpoint;
use recorder::settings::{Camera, Stream, Tier, address_of, standby_config, uses_tls};
use url::{Position, Url};
use wire::gateway::{CameraList, ListedCard, ListedOnvifService, ListedStream, STREAMS_MAX, UrlPathHash};
use wire::{ReplicationMode, SiteId, StreamId, UnixMicros};

use crate::config::SiteConfig;

/// Keeps the longest list within the size of a message.
const ONVIF_PATH_BYTES_MAX: usize = 128;
/// What a listed card takes besides its paths. Both count towards the room of the two paths above.
const CARD_BYTES: usize = 50;

/// `source` tells where a stream's pictures last came from in this run. Without any, a stream stays as it was `before`:
/// a recorder that fails again soon after its start must not take the cameras away from its standby.
pub(super) fn streams(
    config: &SiteConfig,
    source: impl Fn(&StreamId) -> Option<Arc<StreamEndpoint>>,
    before: &CameraList,
) -> BTreeMap<StreamId, ListedStream> {
    let listed = |(camera, stream): (&Camera, &Stream)| {
        let path = UrlPathHash::new(&config.site.id, path_and_query(&stream.url));
        let before = before.streams.get(&stream.id);
        let (address, mac) = match source(&stream.id) {
            Some(source) => (source.url == stream.url).then_some((source.address, source.mac))?,
            None => {
                let before =
                    before.filter(|before| before.path == path && may_be_at(&stream.url, before.address))?;
                (before.address, before.mac)
            }
        };
        let same_device = before.filter(|before| (before.address, before.mac) == (address, mac));
        let onvif = onvif(camera, address, same_device.and_then(|before| before.onvif.as_ref()));
        let plaintext_login = camera.devices.uses_plaintext(stream);
        let certificate = if uses_tls(&stream.url) { Some(stream.facts().certificate?) } else { None };
        // Another path may be another channel of the device, with a recording of its own.
        let known = same_device.filter(|before| before.path == path).and_then(|before| before.card.as_ref());
        let card = card(&config.site.id, camera, address, known);
        let card = card.filter(|card| onvif.as_ref().is_some_and(|onvif| has_room(onvif, card)));
        Some((
            stream.id.clone(),
            ListedStream { address, mac, path, onvif, plaintext_login, certificate, card },
        ))
    };
    let cameras = config.cameras.iter().filter(|_| config.standby.tier != Tier::None);
    let shared = cameras.flat_map(|camera| {
        let streams = standby_config::standby_streams(camera, config.standby.stream).into_iter();
        streams
            .filter(|stream| stream.replicate != ReplicationMode::Never)
            .map(move |stream| (camera, stream))
    });
    shared.filter_map(listed).take(STREAMS_MAX).collect()
}

/// The list after `before`, if anything has changed. Numbers don't fall behind the time in seconds, so that they still
/// increase after the file was lost.
pub(super) fn successor(
    before: &CameraList,
    streams: BTreeMap<StreamId, ListedStream>,
    challenge_address: Option<SocketAddr>,
    now: UnixMicros,
) -> Option<CameraList> {
    let is_same =
        before.number > 0 && before.streams == streams && before.challenge_address == challenge_address;
    let number = before.number.saturating_add(1).max(u64::try_from(now.0 / 1_000_000).unwrap_or(0));
    (!is_same).then_some(CameraList { number, streams, challenge_address })
}

fn onvif(
    camera: &Camera,
    pictures: SocketAddr,
    before: Option<&ListedOnvifService>,
) -> Option<ListedOnvifService> {
    let onvif = camera.onvif.as_ref().filter(|onvif| onvif.passes_gateways())?;
    let Some((address, media)) = onvif.media_endpoint() else { return before.cloned() };
    let paths = [onvif.service(), &media].map(|url| path_and_query(url).to_owned());
    let fits = paths.iter().all(|path| path.len() <= ONVIF_PATH_BYTES_MAX);
    (fits && address.ip() == pictures.ip())
        .then(|| ListedOnvifService { port: address.port(), paths: paths.into() })
}

/// A card may hold any of the camera's streams, so none of them may have to stay at the site.
fn card(
    site: &SiteId,
    camera: &Camera,
    pictures: SocketAddr,
    before: Option<&ListedCard>,
) -> Option<ListedCard> {
    let is_private = camera.streams.iter().any(|stream| stream.replicate == ReplicationMode::Never);
    let onvif = camera.onvif.as_ref().filter(|_| camera.card && !is_private)?;
    let found = onvif.card_endpoint().filter(|found| camera.streams.iter().any(|own| own.url == found.live));
    let Some(found) = found else { return before.cloned() };
    (found.address.ip() == pictures.ip()).then(|| ListedCard {
        port: address_of(&found.replay).1,
        path: UrlPathHash::new(site, path_and_query(&found.replay)),
        onvif_paths: found.services.iter().map(|url| path_and_query(url).to_owned()).collect(),
    })
}

fn has_room(onvif: &ListedOnvifService, card: &ListedCard) -> bool {
    let path_bytes: usize = onvif.paths.iter().chain(&card.onvif_paths).map(String::len).sum();
    path_bytes + CARD_BYTES <= 2 * ONVIF_PATH_BYTES_MAX
}

/// A host name may stand for any address.
fn may_be_at(url: &Url, address: SocketAddr) -> bool {
    url.host_str().and_then(|host| host.parse().ok()).is_none_or(|ip: std::net::IpAddr| ip == address.ip())
}

fn path_and_query(url: &Url) -> &str {
    &url[Position::BeforePath..Position::AfterQuery]
}

#[cfg(test)]
mod tests {
    use wire::gateway::MacAddress;

    use super::*;
    use crate::config::load_site_with_env;

    const URL: &str = "rtsp://10.0.0.5/main";

    fn config(url: &str) -> SiteConfig {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("site.toml");
        let text = format!(
            "[site]\nid = \"shop-1\"\n[[camera]]\nid = \"till-1\"\n[[camera.stream]]\nname = \"main\"\nurl = \"{url}\"\n"
        );
        std::fs::write(&file, text).unwrap();
        let mut config = load_site_with_env(&file, std::iter::empty()).unwrap().0;
        config.standby.tier = Tier::Warm;
        let onvif =
            recorder::recording::camera::OnvifClient::new("http://10.0.0.5:8080/admin".parse().unwrap());
        config.cameras[0].onvif = Some(Arc::new(onvif));
        config
    }

    fn pictures(_: &StreamId) -> Option<Arc<StreamEndpoint>> {
        let (url, address) = (URL.parse().unwrap(), "10.0.0.5:554".parse().unwrap());
        Some(Arc::new(StreamEndpoint { url, address, mac: Some(MacAddress([2; 6])) }))
    }

    fn first_list() -> CameraList {
        let empty = CameraList::default();
        successor(&empty, streams(&config(URL), pictures, &empty), None, UnixMicros(7_000_000)).unwrap()
    }

    #[test]
    fn a_stream_is_listed_only_after_its_url_has_delivered_video() {
        let list = first_list();
        let listed = list.streams.values().next().unwrap();
        assert_eq!((listed.mac, &listed.onvif), (Some(MacAddress([2; 6])), &None));
        assert!(streams(&config(URL), |_| None, &CameraList::default()).is_empty());
        for changed in ["rtsp://10.0.0.1/main", "rtsp://10.0.0.5/private"] {
            assert!(streams(&config(changed), pictures, &list).is_empty(), "{changed}");
            assert!(streams(&config(changed), |_| None, &list).is_empty(), "{changed} after a restart");
        }
    }

    #[test]
    fn streams_that_no_standby_may_record_are_removed() {
        let (mut private, mut unprotected) = (config(URL), config(URL));
        private.cameras[0].streams[0].replicate = ReplicationMode::Never;
        unprotected.standby.tier = Tier::None;
        for config in [private, unprotected] {
            assert!(streams(&config, pictures, &first_list()).is_empty());
        }
    }

    #[test]
    fn a_card_stays_listed_unless_it_is_switched_off_or_may_hold_a_private_stream() {
        let mut before = first_list();
        for listed in before.streams.values_mut() {
            listed.onvif = Some(ListedOnvifService { port: 8080, paths: vec!["/admin".into()] });
            listed.card =
                Some(ListedCard { port: 554, path: listed.path, onvif_paths: vec!["/search".into()] });
        }
        let has_card = |change: fn(&mut Camera)| {
            let mut config = config(URL);
            config.cameras[0].card = true;
            change(&mut config.cameras[0]);
            streams(&config, pictures, &before).values().next().unwrap().card.is_some()
        };
        assert!(has_card(|_| {}));
        let mut other_channel = before.clone();
        for listed in other_channel.streams.values_mut() {
            listed.path = UrlPathHash::new(&SiteId::new("shop-1").unwrap(), "/other");
        }
        let mut changed = config(URL);
        changed.cameras[0].card = true;
        assert_eq!(streams(&changed, pictures, &other_channel).values().next().unwrap().card, None);
        assert!(!has_card(|camera| camera.card = false));
        assert!(!has_card(|camera| {
            let (id, replicate) = (StreamId::new("till-1", "sub").unwrap(), ReplicationMode::Never);
            camera.streams.push(Stream { id, replicate, ..camera.streams[0].clone() });
        }));
    }

    #[test]
    fn the_list_number_increases_on_changes_but_not_on_restarts() {
        let list = first_list();
        let restarted = streams(&config(URL), |_| None, &list);
        assert_eq!(successor(&list, restarted, None, UnixMicros(9_000_000)), None);
        let emptied = successor(&list, BTreeMap::new(), None, UnixMicros(0)).unwrap();
        assert_eq!((list.number, emptied.number), (7, 8), "even if the clock was set back");
    }
}

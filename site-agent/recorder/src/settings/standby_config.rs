//! The part of a site's configuration that a standby needs to record the site's cameras.
//!
//! The site sends it as a numbered [`proto::Configuration`]; a hub node converts it back to the recorder's types. The hub
//! validates it like any other configuration, since it was written by a site. The cameras can't be connected to until the
//! hub's own configuration allows their addresses.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use service::config::Secret;
use service::config::check::EnumSetting;
use url::Url;
use wire::camera_tls::Fingerprint;
use wire::gateway::MacAddress;
use wire::id::check_slug;
use wire::{ReplicationMode, SiteId, StreamId, proto};

use super::defaults::{self, CAMERAS_MAX, STREAMS_MAX, TEXT_BYTES_MAX};
use super::standby::{Drills, StandbySettings, StandbyStream, Tier};
use super::standby_modules;
use super::urls::{onvif_url, rtsp_url};
use super::{Camera, Schedule};
use crate::onvif::OnvifClient;
use crate::source::access::AllowedAddresses;
use crate::source::device::{DeviceRegistry, FailedLoginLimit};
use crate::source::stream::quirks::Transport;
use crate::source::stream::{
    Credentials, DeviceIdentity, DeviceMacs, Knowledge, Quirks, Stream, StreamFacts,
};

/// The camera configuration received from a site.
#[derive(Clone, Debug)]
pub struct StandbyConfig {
    pub site: SiteId,
    /// Assigned by the site; increases with each change.
    pub revision: u64,
    pub tier: Tier,
    /// Approximate length of a segment.
    pub segment: Duration,
    /// Maximum length of a fragment.
    pub fragment: Duration,
    /// Ids of all cameras of the site.
    pub camera_ids: Vec<String>,
    /// The cameras to record. Empty if the site doesn't want a standby.
    pub cameras: Vec<Camera>,
    /// The cameras whose modules no standby may run.
    pub modules_stay: BTreeSet<String>,
    /// The revision since which the oldest of the camera logins is in use; 0 if the site can't tell.
    pub log_ins_since: u64,
    /// Sites nearby whose machines may record for this one.
    pub hosts: Vec<SiteId>,
    /// The drills that the site permits.
    pub drills: Drills,
}

/// Why a site's configuration was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid configuration of site {site}: {what}")]
pub struct InvalidStandbyConfig {
    pub site: SiteId,
    /// What is wrong. Never contains a password.
    pub what: String,
}

impl StandbyConfig {
    /// Validates and converts what a site has sent.
    pub fn from_proto(site: &SiteId, config: &proto::Configuration) -> Result<Self, InvalidStandbyConfig> {
        let refused = |what: String| InvalidStandbyConfig { site: site.clone(), what };
        let (segment, fragment) = (millis(config.segment_ms), millis(config.fragment_ms));
        let whole_s = |range: std::ops::RangeInclusive<u64>| {
            Duration::from_secs(*range.start())..=Duration::from_secs(*range.end())
        };
        let fragments = defaults::FRAGMENT_MS_RANGE;
        let fragments = Duration::from_millis(*fragments.start())..=Duration::from_millis(*fragments.end());
        if !whole_s(defaults::SEGMENT_S_RANGE).contains(&segment) || !fragments.contains(&fragment) {
            return Err(refused(format!(
                "segments of {segment:?} with fragments of {fragment:?} aren't supported"
            )));
        }
        if config.cameras.len() > CAMERAS_MAX {
            return Err(refused(format!(
                "it has {} cameras; at most {CAMERAS_MAX} are supported",
                config.cameras.len()
            )));
        }
        let tier = Tier::from_name(&config.tier);
        let mut camera_ids = Vec::new();
        for camera in &config.cameras {
            check_slug(&camera.id).map_err(|error| refused(format!("invalid camera id: {error}")))?;
            camera_ids.push(camera.id.clone());
        }
        let mut cameras: Vec<Camera> = Vec::new();
        for config in config.cameras.iter().filter(|_| tier != Tier::None) {
            let camera = camera(config).map_err(|what| refused(format!("invalid camera: {what}")))?;
            if cameras.iter().any(|known| known.id == camera.id) {
                return Err(refused(format!("camera id `{}` occurs twice", camera.id)));
            }
            cameras.push(camera);
        }
        if config.hosts.len() > defaults::HOSTS_MAX {
            return Err(refused(format!(
                "it has {} hosts; at most {} are supported",
                config.hosts.len(),
                defaults::HOSTS_MAX
            )));
        }
        let hosts = config.hosts.iter().map(SiteId::new).collect::<Result<Vec<_>, _>>();
        let hosts = hosts.map_err(|error| refused(format!("invalid host: {error}")))?;
        let site = site.clone();
        let (revision, log_ins_since) = (config.revision, config.log_ins_since);
        let drills = Drills::from_name(&config.drills); // absent if the site has an earlier version without this setting
        let staying = config.cameras.iter().filter(|camera| camera.modules_stay);
        Ok(Self {
            site,
            revision,
            tier,
            segment,
            fragment,
            camera_ids,
            cameras,
            modules_stay: staying.map(|camera| camera.id.clone()).collect(),
            log_ins_since,
            hosts,
            drills,
        })
    }

    /// Adapts it to a hub node, which gets neither a site's multicast groups nor the MAC addresses of its packets.
    #[must_use]
    pub fn seen_from_hub(mut self) -> Self {
        for stream in self.cameras.iter_mut().flat_map(|camera| &mut camera.streams) {
            if stream.quirks.transport == Transport::Multicast {
                stream.quirks.transport = Transport::Tcp;
            }
            if let Knowledge::Told(StreamFacts { device: Some(device), .. }) = &mut stream.knowledge {
                device.macs.seen = None;
            }
        }
        self
    }

    pub fn camera(&self, id: &str) -> Option<&Camera> {
        self.cameras.iter().find(|camera| camera.id == id)
    }
}

/// The message that a site sends to the hub. `segment` and `fragment` are the lengths with which it records.
pub fn to_proto(
    cameras: &[Camera],
    standby: &StandbySettings,
    (segment, fragment): (Duration, Duration),
    revision: u64,
) -> proto::Configuration {
    proto::Configuration {
        revision,
        tier: standby.tier.name().to_owned(),
        segment_ms: as_millis(segment),
        fragment_ms: as_millis(fragment),
        // Without a standby, nobody needs the cameras' addresses and logins.
        cameras: match standby.tier {
            Tier::None => cameras.iter().map(camera_without_access).collect(),
            _ => cameras.iter().map(|camera| camera_to_proto(camera, standby.stream)).collect(),
        },
        log_ins_since: 0,
        hosts: standby.hosts.iter().map(|site| site.as_str().to_owned()).collect(),
        drills: match standby.drills {
            Drills::All => String::new(),
            some => some.name().to_owned(),
        },
    }
}

fn camera_without_access(camera: &Camera) -> proto::CameraConfiguration {
    proto::CameraConfiguration { id: camera.id.clone(), name: camera.name.clone(), ..Default::default() }
}

fn camera_to_proto(camera: &Camera, wanted: StandbyStream) -> proto::CameraConfiguration {
    let streams = standby_streams(camera, wanted);
    let has_main = streams.first().copied() == camera.streams.first();
    proto::CameraConfiguration {
        id: camera.id.clone(),
        name: camera.name.clone(),
        audio: camera.audio,
        metadata: camera.metadata,
        priority: camera.priority.into(),
        single_session: camera.single_session,
        streams: streams.into_iter().map(stream_to_proto).collect(),
        onvif: camera.onvif.as_ref().map(|onvif| onvif.service().to_string()).unwrap_or_default(),
        onvif_events: camera.onvif_events,
        // A card has the main stream's picture, which a standby for the sub-stream must not get.
        card: camera.card && has_main,
        hours: camera.schedule.as_ref().map(|schedule| schedule.text.clone()).unwrap_or_default(),
        time_zone: camera
            .schedule
            .as_ref()
            .and_then(|schedule| schedule.zone.iana_name())
            .unwrap_or_default()
            .to_owned(),
        modules: camera.analysis.modules.clone(),
        motion: camera.analysis.motion.as_ref().map(standby_modules::motion_to_proto),
        modules_stay: camera.has_modules() && camera.modules_stay(),
    }
}

/// The streams that a standby may record. A standby for the sub-stream doesn't learn about the others.
pub fn standby_streams(camera: &Camera, wanted: StandbyStream) -> Vec<&Stream> {
    let smallest = || camera.streams.iter().skip(1).min_by_key(|stream| stream.rate_bps);
    match wanted {
        StandbyStream::Main => camera.streams.iter().collect(),
        StandbyStream::Sub => vec![smallest().or(camera.streams.first())].into_iter().flatten().collect(),
    }
}

fn stream_to_proto(stream: &Stream) -> proto::StreamConfiguration {
    let (quirks, facts) = (stream.quirks.key_values().into_iter(), stream.facts());
    let macs = facts.device.as_ref().map(|device| device.macs).unwrap_or_default();
    let mac_field = |mac: Option<MacAddress>| mac.map(|mac| mac.0.to_vec().into()).unwrap_or_default();
    proto::StreamConfiguration {
        name: stream.id.stream().to_owned(),
        url: stream.url.to_string(),
        rate_bps: stream.planned_rate_bps(),
        log_in: stream.credentials.as_ref().map(|known| proto::LogIn {
            username: known.username.clone(),
            password: known.password.reveal().to_owned(),
        }),
        quirks: quirks.map(|(name, word)| proto::Setting { name: name.to_owned(), word }).collect(),
        connect_timeout_ms: as_millis(stream.known_timeout()),
        max_timestamp_jump_s: stream.quirks.max_timestamp_jump_s.map_or(0, NonZeroU32::get),
        certificate: Fingerprint::to_field(facts.certificate),
        udp_only: facts.udp_only,
        serial: facts.device.map(|device| device.serial).unwrap_or_default(),
        seen_mac: mac_field(macs.seen),
        stated_mac: mac_field(macs.stated),
        stays: matches!(stream.replicate, ReplicationMode::Never | ReplicationMode::OnDemand),
    }
}

fn camera(config: &proto::CameraConfiguration) -> Result<Camera, String> {
    check_slug(&config.id).map_err(|error| error.to_string())?;
    if !(1..=STREAMS_MAX).contains(&config.streams.len()) {
        return Err(format!(
            "`{}` has {} streams; 1 to {STREAMS_MAX} are supported",
            config.id,
            config.streams.len()
        ));
    }
    let mut streams: Vec<Stream> = Vec::new();
    for stream_config in &config.streams {
        let stream = stream(&config.id, stream_config)?;
        if streams.iter().any(|known| known.id == stream.id) {
            return Err(format!("stream id `{}` occurs twice", stream.id));
        }
        streams.push(stream);
    }
    let onvif = match check_length(&config.onvif)? {
        "" => None,
        url => {
            let url = onvif_url(url, &streams)
                .map_err(|what| format!("the onvif URL of `{}` {what}", config.id))?;
            Some(Arc::new(OnvifClient::new(url.value)))
        }
    };
    Ok(Camera {
        id: config.id.clone(),
        name: check_length(&config.name)?.to_owned(),
        audio: config.audio,
        metadata: config.metadata,
        analysis: standby_modules::analysis(config)?,
        priority: u8::try_from(config.priority).unwrap_or(u8::MAX),
        single_session: config.single_session,
        card: config.card && onvif.is_some() && !config.single_session,
        onvif,
        onvif_events: config.onvif_events,
        addresses: AllowedAddresses::none(),
        devices: Arc::new(DeviceRegistry::in_memory(FailedLoginLimit::Standby)),
        schedule: schedule(config),
        keep: None, // the hub's archive has its own retention
        streams,
    })
}

/// A machine that can't follow the hours records always.
fn schedule(config: &proto::CameraConfiguration) -> Option<Schedule> {
    let hours = Some(&config.hours).filter(|hours| !hours.is_empty())?;
    let zone = input::zone::named(&config.time_zone)
        .ok_or_else(|| "has a time zone that this machine doesn't know (package tzdata)".to_owned());
    let read = zone.and_then(|zone| Schedule::read(hours, zone));
    read.inspect_err(|why| {
        tracing::warn!(camera = config.id, why, "can't follow the camera's hours of recording")
    })
    .ok()?
}

fn stream(camera: &str, config: &proto::StreamConfiguration) -> Result<Stream, String> {
    let id = StreamId::new(camera, &config.name).map_err(|error| error.to_string())?;
    let credentials = match &config.log_in {
        Some(known) => Some(Credentials {
            username: check_length(&known.username)?.to_owned(),
            password: Secret::new(check_length(&known.password)?),
        }),
        None => None,
    };
    let words = config.quirks.iter().map(|setting| (setting.name.as_str(), setting.word.as_str()));
    let mut quirks = Quirks::from_names(words);
    quirks.max_timestamp_jump_s =
        quirks.max_timestamp_jump_s.or(NonZeroU32::new(config.max_timestamp_jump_s));
    Ok(Stream {
        // A standby records directly into the hub's archive: it only has to know what it must not fetch unasked.
        replicate: if config.stays { ReplicationMode::Never } else { ReplicationMode::default() },
        url: address(&config.url).map_err(|what| format!("the URL of `{id}` {what}"))?,
        id,
        rate_bps: config.rate_bps,
        is_rate_stated: true,
        credentials,
        connect_timeout: connect_timeout(config.connect_timeout_ms),
        quirks,
        knowledge: Knowledge::Told(StreamFacts {
            certificate: Fingerprint::from_bytes(&config.certificate),
            udp_only: config.udp_only,
            device: device(config),
            rate_bps: None,
            timeout: None,
        }),
    })
}

fn device(config: &proto::StreamConfiguration) -> Option<DeviceIdentity> {
    let mac = |field: &[u8]| field.try_into().ok().map(MacAddress);
    (!config.serial.is_empty()).then(|| DeviceIdentity {
        serial: wire::text::excerpt(&config.serial),
        macs: DeviceMacs { seen: mac(&config.seen_mac), stated: mac(&config.stated_mac) },
    })
}

fn connect_timeout(ms: u32) -> Duration {
    let (least, most) = defaults::CONNECT_TIMEOUT_S_RANGE.into_inner();
    match ms {
        0 => defaults::CONNECT_TIMEOUT,
        ms => millis(ms).clamp(Duration::from_secs(least), Duration::from_secs(most)),
    }
}

fn address(text: &str) -> Result<Url, String> {
    check_length(text).map_err(|_| "is too long".to_owned()).and_then(rtsp_url).map(|url| url.value)
}

fn check_length(text: &str) -> Result<&str, String> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(format!("contains a text longer than {TEXT_BYTES_MAX} bytes"));
    }
    Ok(text)
}

fn millis(millis: u32) -> Duration {
    Duration::from_millis(millis.into())
}

fn as_millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}

//! Which of the offered cameras a partner records, and with whose login (pure).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use prost::Message;
use recorder::recording::camera::{AllowedAddresses, DeviceRegistry};
use recorder::settings::standby_config::standby_streams;
use recorder::settings::{
    Camera, DeviceIdentity, Knowledge, Likeness, StandbyConfig, StandbyStream, Stream, StreamFacts,
    address_of,
};
use wire::proto::LeftOutCause;
use wire::seal::OpeningKey;
use wire::{ReplicationMode, SiteId, StreamId, StreamPolicies, StreamPolicy, proto};

use super::offer::path_mark;
use super::saved::{Serials, Terms};
use crate::config::SiteConfig;

/// An offer that was decrypted and validated.
#[derive(Clone, Debug)]
pub(super) struct Offer {
    /// Later offers have higher ones.
    pub(super) revision: u64,
    has_logins: bool,
    cameras: Vec<Camera>,
    policies: StreamPolicies,
    serials: BTreeMap<String, String>,
}

impl Offer {
    /// The error is for people, and contains no password.
    pub(super) fn open(site: &SiteId, offer: &proto::PartnerOffer, key: &OpeningKey) -> Result<Self, String> {
        let sealed =
            offer.cameras.as_ref().ok_or_else(|| format!("{site} refuses this machine as its partner"))?;
        let unreadable = |why: &dyn std::fmt::Display| format!("can't read what {site} offers: {why}");
        let text = key.open(site, sealed).map_err(|error| unreadable(&error))?;
        let content = proto::PartnerCameras::decode(&text[..]).map_err(|error| unreadable(&error))?;
        Self::read(site, content, offer.has_logins).map_err(|why| unreadable(&why))
    }

    pub(super) fn read(
        site: &SiteId,
        content: proto::PartnerCameras,
        has_logins: bool,
    ) -> Result<Self, String> {
        let config = StandbyConfig::from_proto(site, &content.configuration.unwrap_or_default());
        let StandbyConfig { revision, cameras, .. } = config.map_err(|error| error.what)?;
        let policies = StreamPolicies::from_proto(&content.policies).map_err(|error| error.to_string())?;
        Ok(Self { revision, has_logins, cameras, policies, serials: content.serials })
    }

    fn mark(&self, stream: &Stream) -> Option<String> {
        match self.has_logins {
            true => path_mark(&stream.url),
            false => stream.url.path().strip_prefix('/').filter(|mark| !mark.is_empty()).map(str::to_owned),
        }
    }
}

/// What the partner does for one site.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// Each with the one stream that is recorded.
    pub(super) cameras: Vec<Camera>,
    pub(super) left_out: Vec<proto::LeftOutCamera>,
    /// Of the recorded streams, and of all that must never be sent.
    pub(super) policies: BTreeMap<StreamId, StreamPolicy>,
}

pub(super) struct Request<'a> {
    pub(super) terms: &'a Terms,
    /// `None` until the site has made one.
    pub(super) offer: Option<&'a Offer>,
}

/// The partner's machine.
pub(super) struct Partner<'a> {
    pub(super) config: &'a SiteConfig,
    pub(super) serials: &'a Serials,
    pub(super) devices: &'a Arc<DeviceRegistry>,
}

impl Partner<'_> {
    /// One plan for each request. Capacity goes to the cameras with the highest priority, and then to earlier requests.
    pub(super) fn plan(&self, requests: &[Request<'_>]) -> Vec<Plan> {
        let mut plans: Vec<Plan> = requests.iter().map(|_| Plan::default()).collect();
        let mut wanted = Vec::new();
        for (at, request) in requests.iter().enumerate() {
            let Some(offer) = request.offer else { continue };
            let staying =
                offer.policies.iter().filter(|(_, policy)| policy.replicate == ReplicationMode::Never);
            plans[at].policies.extend(staying.map(|(stream, policy)| (stream.clone(), policy)));
            let chosen = offer.cameras.iter().filter(|camera| request.terms.has(&camera.id));
            wanted.extend(chosen.map(|camera| (at, offer, camera)));
        }
        wanted.sort_by_key(|(_, _, camera)| Reverse(camera.priority));
        let limits = &self.config.pair;
        let (mut cameras_left, mut bps_left) = (limits.cameras_max, limits.rate_bps_max.unwrap_or(u64::MAX));
        for (at, offer, offered) in wanted {
            let plan = &mut plans[at];
            let mut leave_out = |cause: LeftOutCause| {
                plan.left_out.push(proto::LeftOutCamera { id: offered.id.clone(), cause: cause.into() });
            };
            match self.reach(offer, offered, requests[at].terms.sub_stream) {
                Err(cause) => leave_out(cause),
                Ok((_, stream)) if cameras_left == 0 || stream.rate_bps > bps_left => {
                    leave_out(LeftOutCause::BeyondCapacity)
                }
                Ok((camera, stream)) => {
                    (cameras_left, bps_left) = (cameras_left - 1, bps_left - stream.rate_bps);
                    let mut policy = offer.policies.of(&stream.id);
                    // A pair must not become a way out for a stream that this machine's own file keeps here.
                    if stream.replicate == ReplicationMode::Never {
                        policy.replicate = ReplicationMode::Never;
                    }
                    plan.policies.insert(stream.id.clone(), policy);
                    let devices = self.devices.clone();
                    plan.cameras.push(Camera { devices, streams: vec![stream], ..camera });
                }
            }
        }
        plans
    }

    /// The way to a camera: by this machine's own configuration if that has the wanted stream, else by the offered
    /// login, else by another stream that both know.
    fn reach(
        &self,
        offer: &Offer,
        offered: &Camera,
        sub_stream: bool,
    ) -> Result<(Camera, Stream), LeftOutCause> {
        let own = |stream: &Stream| self.counterpart(offer, offered, stream);
        let mut known = offered.streams.iter().filter_map(own);
        if offered.single_session || known.clone().any(|(camera, _)| camera.single_session) {
            return Err(LeftOutCause::SingleSession);
        }
        let kind = if sub_stream { StandbyStream::Sub } else { StandbyStream::Main };
        let wanted = standby_streams(offered, kind).first().copied().ok_or(LeftOutCause::Unmatched)?;
        let addresses = AllowedAddresses::Within(self.config.pair.allow.as_slice().into());
        let is_allowed = offer.has_logins && !addresses.certainly_denies(address_of(&wanted.url).0);
        // The offer's policies say how it is sent.
        let stream = Stream { replicate: ReplicationMode::default(), ..wanted.clone() };
        let as_offered = || is_allowed.then(|| (Camera { addresses, ..offered.clone() }, stream));
        let cause = if offer.has_logins { LeftOutCause::AddressNotAllowed } else { LeftOutCause::Unmatched };
        own(wanted).or_else(as_offered).or_else(|| known.next()).ok_or(cause)
    }

    /// The same stream in this machine's configuration, under the offered names. Address and login are both its own, so
    /// that no offer can send a password elsewhere.
    ///
    /// A device may have many channels, so its address or identity isn't enough: the paths must be equal as well,
    /// or else the names of camera and stream.
    fn counterpart(&self, offer: &Offer, offered: &Camera, stream: &Stream) -> Option<(Camera, Stream)> {
        let by_serial = || offer.serials.get(&offered.id).map(|serial| DeviceIdentity::of_serial(serial));
        let wanted = stream.facts().device.or_else(by_serial);
        let (host, port) = address_of(&stream.url);
        let is_same_device = |(camera, own): &(&Camera, &Stream)| {
            let (own_host, own_port) = address_of(&own.url);
            let found = own.last_device().or_else(|| self.serials.of(camera).map(DeviceIdentity::of_serial));
            match wanted.as_ref().zip(found).map(|(wanted, found)| wanted.compare(&found)) {
                Some(Likeness::Same) => true,
                // Two networks may use the same addresses.
                Some(Likeness::Different) => false,
                // All units of some models have one serial number.
                Some(Likeness::SameSerial) | None => own_host.eq_ignore_ascii_case(host) && own_port == port,
            }
        };
        let all =
            self.config.all_cameras().flat_map(|camera| camera.streams.iter().map(move |own| (camera, own)));
        let on_device: Vec<_> = all.filter(is_same_device).collect();
        let mark = offer.mark(stream);
        let likeness = |own: &Stream| (mark.is_some() && path_mark(&own.url) == mark, own.id == stream.id);
        let alike = on_device.into_iter().filter(|(_, own)| likeness(own) != (false, false));
        let (camera, own) = alike.min_by_key(|(_, own)| Reverse(likeness(own)))?;
        let facts = own.facts();
        let certificate = facts.certificate.or(stream.facts().certificate);
        let device = stream.facts().device.or_else(|| facts.device.clone());
        let stream = Stream {
            id: stream.id.clone(),
            rate_bps: stream.rate_bps,
            knowledge: Knowledge::Told(StreamFacts { certificate, device, rate_bps: None, ..facts }),
            ..own.clone()
        };
        let camera = Camera {
            id: offered.id.clone(),
            name: offered.name.clone(),
            audio: offered.audio && camera.audio,
            metadata: offered.metadata,
            schedule: offered.schedule.clone(),
            ..camera.clone()
        };
        Some((camera, stream))
    }
}

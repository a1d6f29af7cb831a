//! The list of camera streams that a recorder signs for its site's gateways.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};

use super::key::{Purpose, RecorderKey, RecorderPublicKey, SignatureError};
use super::mac::MacAddress;
use crate::camera_tls::Fingerprint;
use crate::text::excerpt;
use crate::{SiteId, StreamId, proto};

/// Streams in a camera list.
pub const STREAMS_MAX: usize = 256;
/// Successions in a camera list. A gateway that has missed more rotations needs a person.
pub const KEY_ROTATIONS_MAX: usize = 16;
pub(super) const LIST_BYTES_MAX: usize = 127 << 10;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CameraListError {
    #[error("the camera list is invalid: {0}")]
    Signature(#[from] SignatureError),
    #[error("the camera list is signed by a key that is neither the pinned one nor its successor")]
    NotPinned,
    #[error("the camera list has more than {STREAMS_MAX} streams or {KEY_ROTATIONS_MAX} earlier keys")]
    TooLong,
    #[error("the camera list is malformed: {0}")]
    Malformed(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraList {
    /// At least 1. It increases with every change, and may start again under a new key.
    pub number: u64,
    pub streams: BTreeMap<StreamId, ListedStream>,
    /// Where the recorder answers challenges.
    pub challenge_address: Option<SocketAddr>,
}

/// Where the recorder has received a stream's pictures from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedStream {
    pub address: SocketAddr,
    /// `None` if a router is between recorder and camera.
    pub mac: Option<MacAddress>,
    pub path: UrlPathHash,
    pub onvif: Option<ListedOnvifService>,
    /// The camera asks the recorder for Basic authentication. Otherwise a hub never sends the password in plain
    /// text through a gateway, which could ask for it in the camera's name.
    pub plaintext_login: bool,
    /// The gateway speaks TLS to the camera, and only if it shows this certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Fingerprint>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub card: Option<ListedCard>,
}

/// The newest recording that the recorder has found on the card of the stream's camera.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedCard {
    /// Of the RTSP server that replays it, at the stream's IP address.
    pub port: u16,
    pub path: UrlPathHash,
    /// Path and query of the search, replay and recording services.
    pub onvif_paths: Vec<String>,
}

/// An ONVIF service at the stream's IP address that has answered the recorder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedOnvifService {
    pub port: u16,
    /// Path and query of the device and media services.
    pub paths: Vec<String>,
}

/// Stands for the path and query of a stream's URL, in which some cameras expect a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UrlPathHash([u8; 32]);

impl UrlPathHash {
    /// `path_and_query` as it is sent to the camera, such as `/live?channel=1`.
    pub fn new(site: &SiteId, path_and_query: &str) -> Self {
        let path = path_and_query.strip_prefix('/').unwrap_or(path_and_query);
        Self(blake3::derive_key("holdfast 2026-12 path of a stream v1", format!("{site}/{path}").as_bytes()))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedCameraList {
    /// The key that has signed it.
    pub key: RecorderPublicKey,
    pub list: CameraList,
}

impl CameraList {
    /// `successions` lead to `key`, oldest first. Only the last [`KEY_ROTATIONS_MAX`] are included.
    pub fn sign(
        &self,
        site: &SiteId,
        key: &RecorderKey,
        successions: &[proto::KeySuccession],
    ) -> proto::SignedCameraList {
        let list = proto::CameraList {
            number: self.number,
            streams: self.streams.iter().map(|(id, stream)| stream.to_proto(id)).collect(),
            challenge_address: self.challenge_address.map(|address| address.to_string()).unwrap_or_default(),
        }
        .encode_to_vec();
        proto::SignedCameraList {
            signature: key.sign(Purpose::CameraList, site, &list),
            list: list.into(),
            key: key.public().to_bytes(),
            successions: successions[successions.len().saturating_sub(KEY_ROTATIONS_MAX)..].to_vec(),
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, CameraListError> {
        let malformed = |what: &str| CameraListError::Malformed(excerpt(what));
        let list = proto::CameraList::decode(bytes).map_err(|error| malformed(&error.to_string()))?;
        if list.streams.len() > STREAMS_MAX {
            return Err(CameraListError::TooLong);
        }
        let streams = list.streams.iter().map(|stream| {
            ListedStream::from_proto(stream).ok_or_else(|| malformed(&format!("stream `{}`", stream.stream)))
        });
        let challenge_address = match list.challenge_address.as_str() {
            "" => None,
            address => Some(address.parse().map_err(|_| malformed("the address for challenges"))?),
        };
        Ok(Self { number: list.number, streams: streams.collect::<Result<_, _>>()?, challenge_address })
    }
}

impl ListedStream {
    fn to_proto(&self, id: &StreamId) -> proto::ListedStream {
        proto::ListedStream {
            stream: id.to_string(),
            address: self.address.to_string(),
            mac: self.mac.map(|mac| Bytes::copy_from_slice(&mac.0)).unwrap_or_default(),
            path_digest: Bytes::copy_from_slice(&self.path.0),
            plaintext_login: self.plaintext_login,
            certificate: Fingerprint::to_field(self.certificate),
            onvif_port: self.onvif.as_ref().map_or(0, |onvif| onvif.port.into()),
            onvif_paths: self.onvif.as_ref().map(|onvif| onvif.paths.clone()).unwrap_or_default(),
            card: self.card.as_ref().map(|card| proto::ListedCard {
                port: card.port.into(),
                path_digest: Bytes::copy_from_slice(&card.path.0),
                onvif_paths: card.onvif_paths.clone(),
            }),
        }
    }

    fn from_proto(stream: &proto::ListedStream) -> Option<(StreamId, Self)> {
        let mac = match &stream.mac[..] {
            [] => None,
            mac => Some(MacAddress(mac.try_into().ok()?)),
        };
        let certificate = match &stream.certificate[..] {
            [] => None,
            certificate => Some(Fingerprint::from_bytes(certificate)?),
        };
        let port = u16::try_from(stream.onvif_port).ok()?;
        let onvif = (port != 0).then(|| ListedOnvifService { port, paths: stream.onvif_paths.clone() });
        let path = UrlPathHash(stream.path_digest[..].try_into().ok()?);
        let card = match &stream.card {
            None => None,
            Some(card) => Some(ListedCard {
                port: card.port.try_into().ok()?,
                path: UrlPathHash(card.path_digest[..].try_into().ok()?),
                onvif_paths: card.onvif_paths.clone(),
            }),
        };
        Some((
            stream.stream.parse().ok()?,
            Self {
                address: stream.address.parse().ok()?,
                mac,
                path,
                onvif,
                plaintext_login: stream.plaintext_login,
                certificate,
                card,
            },
        ))
    }
}

impl proto::SignedCameraList {
    /// For a gateway: the list must be signed by `pinned` or by a successor of it.
    pub fn verify_pinned(
        &self,
        site: &SiteId,
        pinned: &RecorderPublicKey,
    ) -> Result<VerifiedCameraList, CameraListError> {
        self.check_length()?;
        if pinned.follow(site, &self.successions)? != RecorderPublicKey::from_bytes(&self.key)? {
            return Err(CameraListError::NotPinned);
        }
        self.verify_self_signed(site)
    }

    /// For a hub node, which has the list from the site itself: any key is accepted.
    pub fn verify_self_signed(&self, site: &SiteId) -> Result<VerifiedCameraList, CameraListError> {
        self.check_length()?;
        let key = RecorderPublicKey::from_bytes(&self.key)?;
        key.verify(Purpose::CameraList, site, &self.list, &self.signature)?;
        Ok(VerifiedCameraList { key, list: CameraList::decode(&self.list)? })
    }

    fn check_length(&self) -> Result<(), CameraListError> {
        let fits = self.successions.len() <= KEY_ROTATIONS_MAX && self.encoded_len() <= LIST_BYTES_MAX;
        if fits { Ok(()) } else { Err(CameraListError::TooLong) }
    }
}

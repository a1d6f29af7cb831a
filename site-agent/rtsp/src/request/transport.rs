//! The header `Transport` (RFC 2326, section 12.39).

use std::net::IpAddr;
use std::str::FromStr;

use rtsp_types::StatusCode;

use crate::response::Refusal;

/// Lower ports belong to services, not to players.
const CLIENT_PORT_MIN: u16 = 1024;

/// Two ports or channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pair<T> {
    pub rtp: T,
    pub rtcp: T,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transport {
    /// In the connection. Without channels, the server chooses.
    Interleaved(Option<Pair<u8>>),
    Udp {
        ports: Pair<u16>,
        destination: Destination,
    },
}

/// Where a client wants its packets. They only ever go to the address of its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination {
    Unstated,
    Address(IpAddr),
    /// It isn't looked up.
    Name,
}

impl Destination {
    fn read(text: &str) -> Self {
        let address = text.trim_matches(['[', ']']).split('%').next().unwrap_or_default();
        match address.parse::<IpAddr>() {
            _ if text.is_empty() => Self::Unstated,
            Ok(address) if address.is_unspecified() => Self::Unstated,
            Ok(address) => Self::Address(address.to_canonical()),
            Err(_) => Self::Name,
        }
    }

    pub fn is(self, client: IpAddr) -> bool {
        self == Self::Unstated || self == Self::Address(client.to_canonical())
    }
}

/// The offers that this server knows: at least one.
pub(super) fn read(header: &str) -> Result<Vec<Transport>, Refusal> {
    let transports: Vec<_> = header.split(',').filter_map(offer).collect();
    if transports.is_empty() {
        let reason = format!(
            "ask for RTP/AVP/TCP, or for RTP/AVP;unicast with a client_port of at least {CLIENT_PORT_MIN}"
        );
        return Err(Refusal::new(StatusCode::UnsupportedTransport, reason));
    }
    Ok(transports)
}

fn offer(text: &str) -> Option<Transport> {
    let text = text.to_ascii_lowercase();
    let mut parts = text.split(';').map(str::trim);
    let protocol = parts.next()?;
    let (mut channels, mut ports, mut destination) = (None, None, Destination::Unstated);
    for part in parts {
        let (key, value) = part.split_once('=').unwrap_or((part, ""));
        let value = value.trim().trim_matches('"');
        match key.trim() {
            "multicast" => return None,
            "mode" if value != "play" => return None,
            "interleaved" => channels = Some(pair::<u8>(value)?),
            "client_port" => ports = pair::<u16>(value),
            "destination" => destination = Destination::read(value),
            _ => {}
        }
    }
    match protocol {
        "rtp/avp/tcp" => Some(Transport::Interleaved(channels)),
        "rtp/avp" | "rtp/avp/udp" => {
            let ports = ports.filter(|ports| ports.rtp.min(ports.rtcp) >= CLIENT_PORT_MIN)?;
            Some(Transport::Udp { ports, destination })
        }
        _ => None,
    }
}

/// `4-5`, or `4` for the same.
fn pair<T: FromStr + Copy + PartialEq + Into<u32> + TryFrom<u32>>(text: &str) -> Option<Pair<T>> {
    let (first, second) = text.split_once('-').map_or((text, None), |(first, second)| (first, Some(second)));
    let rtp: T = first.trim().parse().ok()?;
    let rtcp = match second {
        Some(second) => second.trim().parse().ok()?,
        None => T::try_from(Into::<u32>::into(rtp) + 1).ok()?,
    };
    (rtp != rtcp).then_some(Pair { rtp, rtcp })
}

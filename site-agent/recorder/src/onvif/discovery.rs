//! Finds ONVIF devices with WS-Discovery, in the IPv4 networks that this machine is attached to.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use futures::future::join_all;
use percent_encoding::percent_decode_str;
use tokio::net::UdpSocket;
use url::Url;
use wire::text::excerpt;

use super::xml::Element;

const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 255, 255, 250), 3702);
/// Datagrams get lost, and some devices answer to only one of the two types.
const PROBES: [&str; 3] = ["dn:NetworkVideoTransmitter", "tds:Device", "dn:NetworkVideoTransmitter"];
/// Devices delay their answers by up to 500 ms.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const DEVICES_MAX: usize = 256;
const URL_BYTES_MAX: usize = 255;
const DATAGRAM_BYTES_MAX: usize = 32 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// The URL of its device service.
    pub service: Url,
    /// Empty if the device has none.
    pub name: String,
    pub hardware: String,
}

impl Device {
    /// The device at `HOST`, `HOST:PORT`, the URL of its service, or that of its web page or stream.
    pub fn at(address: &str) -> Result<Self, String> {
        const FORMS: &str = "write HOST, HOST:PORT or the URL of the ONVIF service";
        if input::address::range(address).is_ok() && input::address::ip(address).is_none() {
            return Err(format!("it is a range, but one device is asked; {FORMS}"));
        }
        let url = input::url::read(address, "http").map_err(|error| format!("it {error}; {FORMS}"))?.value;
        let is_page = [".htm", ".html", ".asp", ".php"].iter().any(|end| url.path().ends_with(end));
        let scheme = if url.scheme() == "https" || url.port() == Some(443) { "https" } else { "http" };
        let usual = |place: &str| format!("{scheme}://{place}/onvif/device_service");
        let service = match url.scheme() {
            "rtsp" | "rtsps" => usual(url.host_str().unwrap_or_default()),
            "http" | "https" if is_page || url.path() == "/" || url.fragment().is_some() => {
                usual(url.authority())
            }
            _ => url.into(),
        };
        Ok(Self {
            service: service_url(&service).ok_or(FORMS)?,
            name: String::new(),
            hardware: String::new(),
        })
    }
}

/// Takes three seconds. The devices are sorted by address.
pub async fn discover() -> io::Result<Vec<Device>> {
    let addresses = if_addrs::get_if_addrs()?.into_iter().map(|interface| interface.ip());
    let searches = addresses.filter(|own| own.is_ipv4() && !own.is_loopback()).map(|own| async move {
        // Tunnels and interfaces that are down can't send multicast.
        search(own)
            .await
            .inspect_err(|error| tracing::info!(%own, %error, "can't search this network for cameras"))
    });
    let found: Found = join_all(searches).await.into_iter().flatten().flatten().collect();
    Ok(found.into_values().take(DEVICES_MAX).collect())
}

type Found = BTreeMap<(IpAddr, Url), Device>;

async fn search(own: IpAddr) -> io::Result<Found> {
    // Linux sends multicast from the interface that has the socket's address.
    let socket = UdpSocket::bind((own, 0)).await?;
    let mut found = Found::new();
    for types in PROBES {
        socket.send_to(probe(types, wire::clock::random_id()).as_bytes(), GROUP).await?;
        tokio::time::timeout(PROBE_INTERVAL, receive(&socket, &mut found)).await.unwrap_or(Ok(()))?;
    }
    Ok(found)
}

async fn receive(socket: &UdpSocket, found: &mut Found) -> io::Result<()> {
    let mut datagram = vec![0; DATAGRAM_BYTES_MAX];
    while found.len() < DEVICES_MAX {
        let (length, from) = socket.recv_from(&mut datagram).await?;
        if let Some(device) = parse_match(&Element::parse(&datagram[..length]).unwrap_or_default(), from.ip())
        {
            found.insert((from.ip(), device.service.clone()), device);
        }
    }
    Ok(())
}

fn probe(types: &str, id: [u8; 16]) -> String {
    let hex = format!("{:032x}", u128::from_be_bytes(id));
    let uuid = format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..]);
    format!(
        "<?xml version=\"1.0\" encoding=\"utf-8\"?>\
         <s:Envelope xmlns:s=\"http://www.w3.org/2003/05/soap-envelope\" \
         xmlns:a=\"http://schemas.xmlsoap.org/ws/2004/08/addressing\" \
         xmlns:d=\"http://schemas.xmlsoap.org/ws/2005/04/discovery\" \
         xmlns:dn=\"http://www.onvif.org/ver10/network/wsdl\" xmlns:tds=\"http://www.onvif.org/ver10/device/wsdl\">\
         <s:Header><a:Action>http://schemas.xmlsoap.org/ws/2005/04/discovery/Probe</a:Action>\
         <a:MessageID>urn:uuid:{uuid}</a:MessageID><a:To>urn:schemas-xmlsoap-org:ws:2005:04:discovery</a:To>\
         </s:Header><s:Body><d:Probe><d:Types>{types}</d:Types></d:Probe></s:Body></s:Envelope>"
    )
}

/// The service is taken to be at the sender's address, so that an answer can't direct logins to another host.
pub(super) fn parse_match(answer: &Element, from: IpAddr) -> Option<Device> {
    let found = answer.first("ProbeMatch")?;
    let scopes = found.text("Scopes")?;
    let scopes: Vec<_> = scopes.split("onvif://www.onvif.org/").skip(1).map(str::trim).collect();
    // Printers and Windows machines use WS-Discovery too.
    if scopes.is_empty() {
        return None;
    }
    let scope = |prefix: &str| {
        let value = scopes.iter().find_map(|scope| scope.strip_prefix(prefix)?.split_whitespace().next());
        excerpt(&percent_decode_str(value.unwrap_or_default()).decode_utf8_lossy())
    };
    // HTTP first: keyframes are requested only there.
    let services = found.text("XAddrs")?.split_whitespace().filter_map(service_url);
    let mut service = services.min_by_key(|service| service.scheme() == "https")?;
    service.set_ip_host(from).ok()?;
    Some(Device { service, name: scope("name/"), hardware: scope("hardware/") })
}

fn service_url(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    (matches!(url.scheme(), "http" | "https")
        && !url.authority().contains('@')
        && url.as_str().len() <= URL_BYTES_MAX)
        .then_some(url)
}

#[cfg(test)]
mod tests {
    use super::super::xml::tests::xml;
    use super::*;

    const ANSWER: &str = "<d:ProbeMatches><d:ProbeMatch><d:Scopes>onvif://www.onvif.org/name/Till%201 \
        onvif://www.onvif.org/hardware/M3&amp;4</d:Scopes>\
        <d:XAddrs>https://10.0.0.5/x http://203.0.113.9:8000/onvif</d:XAddrs></d:ProbeMatch></d:ProbeMatches>";

    #[test]
    fn the_service_url_uses_the_source_address_of_the_response() {
        let device = parse_match(&xml(ANSWER), [10, 0, 0, 5].into()).unwrap();
        assert_eq!(device.service.as_str(), "http://10.0.0.5:8000/onvif");
        assert_eq!((device.name.as_str(), device.hardware.as_str()), ("Till 1", "M3&4"));
    }

    #[test]
    fn other_devices_are_ignored() {
        assert_eq!(parse_match(&xml(&ANSWER.replace("onvif://", "ldap://")), [10, 0, 0, 5].into()), None);
    }

    #[test]
    fn a_device_is_found_by_any_of_its_addresses() {
        let service = |address| Device::at(address).map(|device| device.service.to_string());
        for address in
            ["10.0.0.010", "http://10.0.0.10/", "10.0.0.10/doc/page/login.asp?_1", "rtsp://10.0.0.10:554/a"]
        {
            assert_eq!(service(address).unwrap(), "http://10.0.0.10/onvif/device_service");
        }
        assert_eq!(service("http://cam:81/onvif/services").unwrap(), "http://cam:81/onvif/services");
        for address in ["cam:443", "https://cam", "https://cam/onvif/device_service"] {
            assert_eq!(service(address).unwrap(), "https://cam/onvif/device_service");
        }
        assert!(service("10.0.0.0/24").unwrap_err().contains("is a range"));
        assert!(service("10.0.10").unwrap_err().contains("four numbers"));
    }
}

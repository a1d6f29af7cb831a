//! The URLs of a camera. Messages don't repeat them, since they may contain a password.

use input::Noted;
use input::url::{UrlError, read_stored};
use url::Url;

use crate::source::stream::quirks::Transport;
use crate::source::stream::{Stream, uses_tls};

pub fn rtsp_url(text: &str) -> Result<Noted<Url>, String> {
    let mut url = read_stored(text, "rtsp").map_err(|error| explain(&error, "rtsp"))?;
    match url.value.scheme() {
        // UniFi consoles show it, and then encrypt the packets a second time.
        "rtsps" if url.value.query() == Some("enableSrtp") => url.value.set_query(None),
        "rtsp" | "rtsps" => {}
        web @ ("http" | "https") => {
            return Err(format!(
                "is {web}, but cameras are reached over RTSP; write rtsp://… or rtsps://…, with the web port for RTSP over HTTP"
            ));
        }
        other => {
            return Err(format!(
                "is {other}, but cameras are reached over RTSP; write rtsp://… or rtsps://…"
            ));
        }
    }
    Ok(url)
}

pub fn check_transport(url: &Url, transport: Transport) -> Result<(), &'static str> {
    match transport {
        Transport::Udp if uses_tls(url) => {
            Err("is udp, which would send the pictures of an rtsps URL unencrypted; use tcp")
        }
        Transport::Multicast if uses_tls(url) => {
            Err("is multicast, which would send the pictures of an rtsps URL unencrypted; use tcp")
        }
        _ => Ok(()),
    }
}

/// The streams' login is used for ONVIF as well, so the host must be the same.
pub fn onvif_url(text: &str, streams: &[Stream]) -> Result<Noted<Url>, String> {
    let url = read_stored(text, "http").map_err(|error| explain(&error, "http"))?;
    if !matches!(url.value.scheme(), "http" | "https") {
        return Err(format!(
            "is {}, but ONVIF requests are sent over http or https; {}",
            url.value.scheme(),
            example("http")
        ));
    }
    // Compared as text, since the parser recognizes IP addresses only in URLs of certain schemes such as http.
    match streams.iter().find(|stream| stream.url.host_str() != url.value.host_str()) {
        Some(other) => Err(format!(
            "has another host than the stream `{}`, whose password would be sent there; write both hosts the same way",
            other.id.stream()
        )),
        None => Ok(url),
    }
}

/// The text to store for a URL that somebody has just entered. It gets none of the leniency for stored ones.
pub fn entered_url(text: &str, scheme: &str) -> Result<String, String> {
    input::url::read_entered(text, scheme).map_err(|error| explain(&error, scheme))?;
    Ok(input::url::tidy(text, scheme))
}

fn explain(error: &UrlError, scheme: &str) -> String {
    match error {
        UrlError::Login => format!("{error}; move them to username and password"),
        _ => format!("{error}; {}", example(scheme)),
    }
}

fn example(scheme: &str) -> &'static str {
    match scheme {
        "rtsp" => "write, for example, \"rtsp://10.0.0.5:554/stream1\"",
        _ => "write, for example, \"http://10.0.0.5/onvif/device_service\"",
    }
}

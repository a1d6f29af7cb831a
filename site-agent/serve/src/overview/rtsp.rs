//! Where players find the RTSP server.

use std::net::SocketAddr;

use api::rtsp::{RtspListener, RtspServer};
use axum::Json;
use axum::extract::State;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};

use crate::context::app::App;
use crate::context::rtsp_state::{RtspAddresses, RtspState};
use crate::http::error::{ApiError, ErrorKind};

/// Where this machine serves cameras over RTSP
///
/// If the server is configured but can't listen, the answer is an error that says why.
#[utoipa::path(get, path = "/rtsp", tag = "footage", responses((status = 200, body = RtspServer)))]
pub(crate) async fn get_rtsp_server(
    State(shared): App,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Json<RtspServer>, ApiError> {
    let in_header = || Authority::try_from(headers.get(header::HOST)?.as_bytes()).ok();
    let asked = uri.authority().cloned().or_else(in_header);
    let state = shared.rtsp.lock().clone();
    let listeners = match state {
        RtspState::Off => Vec::new(),
        RtspState::Down(why) => {
            return Err(ApiError::new(ErrorKind::Refused, format!("the RTSP server isn't running: {why}")));
        }
        RtspState::Listening(at) => listeners(&at, asked.as_ref().map_or("localhost", Authority::host)),
    };
    Ok(Json(RtspServer { listeners }))
}

/// `host` is the name under which the client has reached this machine.
fn listeners(at: &RtspAddresses, host: &str) -> Vec<RtspListener> {
    let listener = |scheme: &str, bound: Option<SocketAddr>| {
        if let Some(url) = at.public_url.as_ref().filter(|url| url.starts_with(scheme)) {
            return Some(RtspListener { url: url.clone(), local_only: false });
        }
        let bound = bound?;
        let url = match bound.ip().is_unspecified() {
            true => format!("{scheme}{host}:{}", bound.port()),
            false => format!("{scheme}{bound}"),
        };
        Some(RtspListener { url, local_only: bound.ip().to_canonical().is_loopback() })
    };
    [listener("rtsps://", at.tls), listener("rtsp://", at.plain)].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_the_public_name_or_else_the_bound_address_or_else_the_name_that_was_asked() {
        let shown = |plain: &str, tls: &str, public_url: Option<&str>| {
            let public_url = public_url.map(str::to_owned);
            let at = RtspAddresses { plain: plain.parse().ok(), tls: tls.parse().ok(), public_url };
            let text = |one: RtspListener| one.url + if one.local_only { " local" } else { "" };
            listeners(&at, "hub.example").into_iter().map(text).collect::<Vec<_>>()
        };
        assert_eq!(
            shown("[::1]:8554", "0.0.0.0:8322", None),
            ["rtsps://hub.example:8322", "rtsp://[::1]:8554 local"]
        );
        assert_eq!(shown("10.0.0.2:554", "", None), ["rtsp://10.0.0.2:554"]);
        assert_eq!(shown("127.0.0.1:1", "[::]:2", Some("rtsp://a")), ["rtsps://hub.example:2", "rtsp://a"]);
        assert_eq!(shown("127.0.0.1:1", "", Some("rtsps://a")), ["rtsps://a", "rtsp://127.0.0.1:1 local"]);
    }
}

//! Gets a stream's description: connects, follows redirects, and goes through HTTP if the camera is a web server.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use url::Url;

use super::client::{Client, Request};
use super::error::RtspError;
use super::login::Login;
use super::message::Response;
use super::transcript::Transcript;
use super::transport::Route;
use crate::source::access::AllowedAddresses;
use crate::source::device::login::LoginAttempt;
use crate::source::stream::{Quirks, Stream, address_of};

const REDIRECTS_MAX: usize = 3;
const ACCEPT: &str = "Accept: application/sdp\r\n";
/// Of RTSP and RTSPS. Nobody runs a web server there.
const USUAL_PORTS: [u16; 3] = [554, 8554, 322];

pub(crate) struct SessionOptions<'a> {
    pub(crate) stream: &'a Stream,
    pub(crate) quirks: Quirks,
    pub(crate) addresses: &'a AllowedAddresses,
    pub(crate) log_in: Arc<LoginAttempt>,
    pub(crate) transcript: Transcript,
    /// It is set once a connection is made, which tells a slow device from an absent one.
    pub(crate) has_connected: &'a AtomicBool,
}

pub(super) struct Answered {
    pub(super) client: Client,
    /// What was described, after any redirect.
    pub(super) url: Url,
    /// Whatever its status.
    pub(super) answer: Response,
    /// Where the configured URL leads, before any redirect. `None` through a tunnel.
    pub(super) address: Option<SocketAddr>,
}

pub(super) async fn describe_live(options: &SessionOptions<'_>) -> Result<Answered, RtspError> {
    let (mut url, mut address) = (options.stream.url.clone(), None);
    for _ in 0..=REDIRECTS_MAX {
        let mut client = connect(options, &url, address, |route| route).await?;
        address = address.or(client.route.address());
        let mut answer = ask_either_way(&mut client, &url).await?;
        if let Some(accepted) = ask_like_others(&mut client, &url, answer.status).await {
            (url, answer) = accepted;
        }
        match answer.head.get("Location").filter(|_| (300..400).contains(&answer.status)) {
            Some(location) => url = redirected(&url, location, options.addresses)?,
            None if answer.status == 401 && !is_configured_host(options, &url) => {
                let host = url.host_str().unwrap_or_default();
                return Err(RtspError::Unsupported(format!(
                    "redirects to {host}, which asks for a password; that goes to the configured host only, so configure {host} instead"
                )));
            }
            None => return Ok(Answered { client, url, answer, address }),
        }
    }
    Err(RtspError::Unsupported(format!("redirects more than {REDIRECTS_MAX} times: check its url")))
}

/// It follows no redirect.
pub(super) async fn describe_replay(options: &SessionOptions<'_>, url: &Url) -> Result<Answered, RtspError> {
    let mut client = connect(options, url, None, Route::for_replay).await?;
    let (answer, address) = (ask(&mut client, url).await?, client.route.address());
    Ok(Answered { client, url: url.clone(), answer, address })
}

async fn ask(client: &mut Client, url: &Url) -> Result<Response, RtspError> {
    client.request(&Request { method: "DESCRIBE", url, headers: ACCEPT }).await
}

/// A web server answers RTSP with HTTP, or hangs up.
async fn ask_either_way(client: &mut Client, url: &Url) -> Result<Response, RtspError> {
    let is_direct = client.route.address().is_some();
    let may_be_web_port = is_direct && !USUAL_PORTS.contains(&address_of(url).1);
    let first = ask(client, url).await;
    let is_web_server = match &first {
        Ok(answer) => answer.head.is_http(),
        Err(RtspError::Closed | RtspError::Broken(_)) => may_be_web_port && !client.has_spoken(),
        Err(_) => false,
    };
    if !is_web_server {
        return first;
    }
    if !is_direct {
        let what =
            "is a web server at this port, and a gateway doesn't carry RTSP over HTTP: use its RTSP port";
        return Err(RtspError::Unsupported(what.to_owned()));
    }
    client.change_to_http(url).await?;
    ask(client, url).await
}

/// After a refusal: with OPTIONS first, as ffmpeg and gortsplib ask, and with the port in the URL, as ffmpeg does. `None` if that
/// changes nothing.
async fn ask_like_others(client: &mut Client, url: &Url, status: u16) -> Option<(Url, Response)> {
    if !(matches!(status, 400 | 405 | 454 | 455) || (status == 404 && url.port().is_none())) {
        return None;
    }
    let mut spelled = url.clone();
    spelled.set_port(Some(address_of(url).1)).ok()?;
    let options = client.request(&Request { method: "OPTIONS", url: &spelled, headers: "" }).await.ok()?;
    let answer = match options.status {
        401 | 403 => options,
        _ => ask(client, &spelled).await.ok()?,
    };
    (answer.status < 400 || matches!(answer.status, 401 | 403)).then_some((spelled, answer))
}

fn is_configured_host(options: &SessionOptions<'_>, url: &Url) -> bool {
    let [configured, host] = [&options.stream.url, url].map(|url| url.host_str().unwrap_or_default());
    configured.eq_ignore_ascii_case(host)
}

/// Connects to the first of the host's addresses that accepts. `redirected_by` is the camera that has named this URL.
async fn connect(
    options: &SessionOptions<'_>,
    url: &Url,
    redirected_by: Option<SocketAddr>,
    purpose: fn(Route) -> Route,
) -> Result<Client, RtspError> {
    let (host, port) = address_of(url);
    let endpoints =
        options.addresses.endpoints(&options.stream.id, host, port).await.map_err(RtspError::Address)?;
    let mut failed =
        RtspError::Unsupported(format!("redirects to {host}, an address of this machine or its link"));
    for endpoint in endpoints {
        if let (Some(camera), Some(target)) = (redirected_by, endpoint.address())
            && is_local(target.ip())
            && !is_local(camera.ip())
        {
            continue;
        }
        let credentials = options.stream.credentials.clone().filter(|_| is_configured_host(options, url));
        let login = credentials.map(|credentials| Login { credentials, attempt: options.log_in.clone() });
        let route = purpose(Route::new(endpoint, options.stream.clone(), options.transcript.clone()));
        match Client::connect(route, login).await {
            Err(error @ RtspError::Unreachable(_)) => failed = error,
            Err(RtspError::NewCertificate(_)) if redirected_by.is_some() => {
                let what = format!(
                    "redirects to {host}, which has another certificate: configure the address of the stream itself"
                );
                return Err(RtspError::Unsupported(what));
            }
            done => return done.inspect(|_| options.has_connected.store(true, Ordering::Relaxed)),
        }
    }
    Err(failed)
}

fn is_local(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_loopback() || address.is_link_local() || address.octets()[0] == 0,
        IpAddr::V6(address) => {
            address.is_loopback() || address.is_unicast_link_local() || address.is_unspecified()
        }
    }
}

fn redirected(from: &Url, location: &str, addresses: &AllowedAddresses) -> Result<Url, RtspError> {
    let refused = |what: &str| {
        RtspError::Unsupported(format!("redirects {what}: configure the address of the stream itself"))
    };
    if addresses.tunnels().is_some() {
        return Err(refused("elsewhere, where a gateway doesn't follow"));
    }
    let mut url = from
        .join(location)
        .ok()
        .filter(Url::has_host)
        .ok_or_else(|| refused("to something that is no URL"))?;
    if url.scheme() != from.scheme() {
        return Err(refused(&format!("from {} to {:.10}", from.scheme(), url.scheme())));
    }
    let _ = (url.set_username(""), url.set_password(None)); // they fail only without a host
    Ok(url)
}

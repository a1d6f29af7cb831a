//! One subscription to a camera's events. Blocks its thread.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use quick_xml::escape::{escape, partial_escape};
use url::Url;
use wire::clock;

use super::super::client::{Client, OnvifError, at_configured_host};
use super::super::soap::{ADDRESSING, Request, SUBSCRIPTION_S};
use super::super::xml::Element;
use super::channels;
use super::messages::{Channel, Report};
use crate::source::access::tunnel::CameraEndpoint;
use crate::source::stream::Credentials;

/// For everything up to the subscription. A recorder with 64 channels takes 130 requests.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(30);
/// Beyond the time that the camera may wait for events.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const WAIT_MAX_S: u32 = 5;
const PARAMETERS_MAX: usize = 8;

/// Whose events.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Target {
    pub(super) service: Url,
    pub(super) stream: Url,
    pub(super) login: Option<Credentials>,
}

pub(super) struct PullPoint<'a> {
    client: Client<'a>,
    clock_offset_s: i64,
    at: Url,
    /// Tells the camera which subscription is meant.
    header: String,
    pub(super) channel: Option<Channel>,
    renew_every: Duration,
    renewed: Instant,
    has_pulled: bool,
}

impl<'a> PullPoint<'a> {
    /// Stops at the first refusal of the login.
    pub(super) fn create(target: &'a Target, address: SocketAddr) -> Result<Self, OnvifError> {
        let Target { service, stream, login } = target;
        let deadline = clock::now() + SUBSCRIBE_TIMEOUT;
        let mut client = Client::new(CameraEndpoint::Socket(address), login.as_ref(), deadline);
        client.greet(service)?;
        let clock_offset_s = client.clock_offset_s(service);
        let capabilities = client.send_unless_refused(service, Request::EventService, clock_offset_s)?;
        let advertised = capabilities.as_ref().and_then(|answer| answer.first("Events")?.text("XAddr"));
        let events = at_configured_host(service, advertised);
        let channel = channels::find(&client, service, stream, clock_offset_s)?;
        let answer = client.send(&events, Request::Subscribe, Some(clock_offset_s))?;
        let reference = answer.first("SubscriptionReference");
        let advertised =
            reference.and_then(|reference| reference.text("Address")).filter(|text| !text.is_empty());
        let mut at = at_configured_host(&events, advertised);
        if let Some(port) = advertised.and_then(|advertised| own_port(service, address, advertised)) {
            let _ = at.set_port(Some(port)); // it fails only for other schemes
            client.set_port(port);
        }
        Ok(Self {
            header: header(&answer, advertised.unwrap_or(at.as_str())),
            client,
            clock_offset_s,
            at,
            channel,
            renew_every: renew_every(&answer),
            renewed: clock::now(),
            has_pulled: false,
        })
    }

    /// Waits up to [`WAIT_MAX_S`] for events.
    pub(super) fn pull(&mut self) -> Result<Report, OnvifError> {
        if clock::now() >= self.renewed + self.renew_every {
            self.client.set_deadline(clock::now() + RESPONSE_TIMEOUT);
            self.renewed = clock::now();
            // Many devices know no renewal, and extend a subscription with each pull.
            let answer = self.client.send_unless_refused(
                &self.at,
                Request::Renew(&self.header),
                self.clock_offset_s,
            )?;
            self.renew_every = answer.as_ref().map_or(self.renew_every, renew_every);
        }
        // The first answer shows that the subscription works, so it shouldn't take long.
        let is_first = !std::mem::replace(&mut self.has_pulled, true);
        let wait_s = if is_first { 1 } else { (self.renew_every.as_secs() as u32 / 2).clamp(1, WAIT_MAX_S) };
        self.client.set_deadline(clock::now() + Duration::from_secs(wait_s.into()) + RESPONSE_TIMEOUT);
        let request = Request::Pull { header: &self.header, wait_s };
        let answer = self.client.send(&self.at, request, Some(self.clock_offset_s))?;
        Ok(Report::read(&answer, self.channel.as_ref()))
    }

    /// Cameras have few subscriptions. If this fails, ours expires within a minute.
    pub(super) fn unsubscribe(mut self) {
        self.client.set_deadline(clock::now() + RESPONSE_TIMEOUT);
        let _ = self.client.send(&self.at, Request::Unsubscribe(&self.header), Some(self.clock_offset_s));
    }
}

/// Some cameras open a port for each subscription. One at another host is behind an address translation, and not ours to use.
fn own_port(service: &Url, address: SocketAddr, advertised: &str) -> Option<u16> {
    let advertised = Url::parse(advertised).ok().filter(|url| url.scheme() == service.scheme())?;
    let host = advertised.host_str()?;
    let is_own =
        Some(host) == service.host_str() || host.trim_matches(['[', ']']).parse() == Ok(address.ip());
    advertised.port().filter(|_| is_own)
}

/// Half of what was granted. Both times are of the camera's clock.
pub(super) fn renew_every(answer: &Element) -> Duration {
    let time = |name: &str| Some(answer.text(name)?.parse::<Timestamp>().ok()?.as_second());
    let granted_s = time("TerminationTime").zip(time("CurrentTime")).map(|(end, now)| end - now);
    let granted_s = granted_s.filter(|seconds| *seconds > 0).unwrap_or(SUBSCRIPTION_S);
    Duration::from_secs(granted_s.clamp(2, SUBSCRIPTION_S).unsigned_abs() / 2)
}

/// The address as the camera has named it, and the parameters that it wants back.
pub(super) fn header(answer: &Element, to: &str) -> String {
    let mut header = format!("<a:To xmlns:a=\"{ADDRESSING}\">{}</a:To>", partial_escape(to));
    let parameters = answer.first("ReferenceParameters").map(Element::children).unwrap_or_default();
    for parameter in parameters.iter().take(PARAMETERS_MAX) {
        let (name, text) = (parameter.name(), partial_escape(parameter.own_text()));
        let namespace = escape(parameter.namespace(answer).unwrap_or_default());
        if name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
        {
            header += &format!(
                "<{name} xmlns=\"{namespace}\" xmlns:a=\"{ADDRESSING}\" a:IsReferenceParameter=\"true\">{text}</{name}>"
            );
        }
    }
    header
}

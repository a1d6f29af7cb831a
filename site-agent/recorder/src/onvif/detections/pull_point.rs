//! One subscription to a camera's events. Blocks its thread.
//!
//! Events wait at the camera only while the subscription exists, so one failed request doesn't end it.

use std::net::SocketAddr;
use std::time::Duration;

use events::now;
use url::Url;
use wire::clock;

use super::super::address::{at_configured_host, own_port};
use super::super::client::{Client, OnvifError};
use super::super::soap::{self, Fault, PullLimits, Request};
use super::super::xml::Element;
use super::lease::{self, Lease, Term};
use super::messages::{Channel, Report};
use super::{channels, reference};
use crate::source::access::tunnel::CameraEndpoint;
use crate::source::stream::Credentials;

/// For everything up to the subscription. A recorder with 64 channels takes 130 requests.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(30);
/// Beyond the time that the camera may wait for events.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const LIMITS: PullLimits = PullLimits { wait_s: 5, messages: 100 };
/// The first answer shows that the subscription works, so it shouldn't take long.
const FIRST_WAIT_S: u32 = 2;
/// A camera that ends a pull without an answer had nothing to say if it has waited so long. Sooner, it has failed.
const IDLE_MIN: Duration = Duration::from_millis(500);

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
    /// The configured one, until the subscription's own port has proved to be open.
    other_port: Option<u16>,
    /// Tells the camera which subscription is meant.
    header: String,
    pub(super) channel: Option<Channel>,
    lease: Lease,
    limits: PullLimits,
    /// Beyond the time for which a pull asks the camera to wait.
    patience: Duration,
    last_pull: Option<Pull>,
}

#[derive(Clone, Copy)]
struct Pull {
    took: Duration,
    is_answered: bool,
}

impl<'a> PullPoint<'a> {
    /// Stops at the first refusal of the login.
    pub(super) fn create(target: &'a Target, address: SocketAddr) -> Result<Self, OnvifError> {
        let Target { service, stream, login } = target;
        let deadline = clock::now() + SUBSCRIBE_TIMEOUT;
        let mut client = Client::new(CameraEndpoint::Socket(address), login.as_ref(), deadline);
        client.greet(service)?;
        let clock_offset_s = client.clock_offset_s(service);
        let events = event_service(&client, service, clock_offset_s)?;
        let channel = channels::find(&client, service, stream, clock_offset_s)?;
        let (answer, lease) = subscribe(&client, &events, clock_offset_s)?;
        let advertised = answer.first("SubscriptionReference").and_then(|found| found.text("Address"));
        let mut at = at_configured_host(&events, advertised);
        let port = advertised.and_then(|advertised| own_port(service, address.ip(), advertised));
        if let Some(port) = port {
            let _ = at.set_port(Some(port)); // it fails only for other schemes
            client.set_port(port);
        }
        let named = advertised.filter(|advertised| Url::parse(advertised).is_ok());
        Ok(Self {
            header: reference::to(named.unwrap_or(at.as_str())) + &reference::parameters(&answer),
            client,
            clock_offset_s,
            at,
            other_port: port.and(Some(address.port())).filter(|other| Some(*other) != port),
            channel,
            lease,
            limits: LIMITS,
            patience: RESPONSE_TIMEOUT,
            last_pull: None,
        })
    }

    /// Waits a few seconds for events. After an error, the subscription is of no more use.
    pub(super) fn pull(&mut self) -> Result<Report, OnvifError> {
        self.pull_once().or_else(|error| {
            self.recover(error)?;
            self.pull_once()
        })
    }

    fn pull_once(&mut self) -> Result<Report, OnvifError> {
        self.renew_if_due()?;
        let most_s = if self.last_pull.is_none() { FIRST_WAIT_S } else { u32::MAX }.min(self.limits.wait_s);
        let wait_s = (self.lease.granted().as_secs() as u32 / 4).min(most_s).max(1);
        let began = clock::now();
        self.client.set_deadline(began + Duration::from_secs(wait_s.into()) + self.patience);
        let limits = PullLimits { wait_s, ..self.limits };
        let answer = self.send(Request::Pull { header: &self.header(), limits });
        let took = clock::now().saturating_duration_since(began);
        let answer = match answer {
            Err(error) if took >= IDLE_MIN && is_no_answer(&error) => None,
            answer => Some(answer?),
        };
        (self.last_pull, self.other_port) = (Some(Pull { took, is_answered: answer.is_some() }), None);
        Ok(answer.map(|answer| Report::read(&answer, self.channel.as_ref())).unwrap_or_default())
    }

    /// While pulls get no answer, only this shows that the subscription still exists.
    fn renew_if_due(&mut self) -> Result<(), OnvifError> {
        // The next pull may take as long as the last.
        if !self.lease.is_due(clock::now() + self.last_pull.map(|pull| pull.took).unwrap_or_default()) {
            return Ok(());
        }
        let is_in_doubt = self.last_pull.is_some_and(|pull| !pull.is_answered);
        self.client.set_deadline(clock::now() + RESPONSE_TIMEOUT);
        match self.send(Request::Renew { header: &self.header(), end: &self.lease.next_end(now()) }) {
            Ok(answer) => self.lease.grant(&answer, now()),
            Err(error) if error.is_about_login() => return Err(error),
            Err(OnvifError::Refused { fault, .. }) if !is_in_doubt || fault != Fault::UnknownSubscription => {
                self.lease.refuse(fault == Fault::TerminationTime, now());
            }
            Err(error) if is_in_doubt => return Err(error),
            Err(_) => self.lease.miss(now()),
        }
        Ok(())
    }

    /// Prepares a second attempt, unless that is useless.
    fn recover(&mut self, error: OnvifError) -> Result<(), OnvifError> {
        match error {
            _ if error.is_about_login() => return Err(error),
            OnvifError::Refused { fault: Fault::UnknownSubscription, .. } => return Err(error),
            OnvifError::Refused { fault: Fault::Limits(PullLimits { wait_s, messages }), .. } => {
                self.limits =
                    PullLimits { wait_s: wait_s.min(LIMITS.wait_s), messages: messages.min(LIMITS.messages) };
                return Ok(());
            }
            // It may ignore the time that is asked for, and would send the next event where nobody listens.
            OnvifError::Unreachable(ureq::Error::Timeout(_)) if self.last_pull.is_some() => {
                self.patience = lease::ASKED;
            }
            _ => {}
        }
        loop {
            // An answer may be lost, so the camera is asked to tell all its states again.
            self.client.set_deadline(clock::now() + RESPONSE_TIMEOUT);
            match self.send(Request::Synchronize(&self.header())) {
                Err(refusal) if refusal.is_about_login() => return Err(refusal),
                Err(OnvifError::Unreachable(_)) => {
                    // A router may forward only the configured port.
                    let Some(port) = self.other_port.take() else { return Err(error) };
                    let _ = self.at.set_port(Some(port));
                    self.client.set_port(port);
                }
                _ => return Ok(()),
            }
        }
    }

    /// Cameras have few subscriptions. If this fails, ours expires within a minute.
    pub(super) fn unsubscribe(mut self) {
        self.client.set_deadline(clock::now() + RESPONSE_TIMEOUT);
        let _ = self.send(Request::Unsubscribe(&self.header()));
    }

    fn header(&self) -> String {
        soap::message_id(clock::random_id()) + &self.header
    }

    fn send(&self, request: Request<'_>) -> Result<Element, OnvifError> {
        self.client.send(&self.at, request, Some(self.clock_offset_s))
    }
}

/// Newer devices need not list it among their capabilities. Some serve everything at one address.
fn event_service(client: &Client<'_>, service: &Url, clock_offset_s: i64) -> Result<Url, OnvifError> {
    let ask = |request| client.send_unless_refused(service, request, clock_offset_s);
    let capabilities = ask(Request::EventService)?;
    if let Some(advertised) = capabilities.as_ref().and_then(|answer| answer.first("Events")?.text("XAddr")) {
        return Ok(at_configured_host(service, Some(advertised)));
    }
    let services = ask(Request::Services)?;
    Ok(at_configured_host(service, services.as_ref().and_then(|answer| soap::service(answer, soap::EVENTS))))
}

/// Devices rarely say what they don't like, so each refusal is tried with the next form.
fn subscribe(client: &Client<'_>, events: &Url, clock_offset_s: i64) -> Result<(Element, Lease), OnvifError> {
    let attempt = |term| {
        let mut lease = Lease::new(term, clock_offset_s, now());
        let header = soap::message_id(clock::random_id()) + &reference::to(events.as_str());
        let end = lease.first_end(now());
        let request = Request::Subscribe { header: &header, end: end.as_deref() };
        let answer = client.send(events, request, Some(clock_offset_s))?;
        lease.grant(&answer, now());
        Ok((answer, lease))
    };
    let mut outcome = attempt(Term::Relative);
    for term in [Term::Absolute, Term::Unstated] {
        if matches!(outcome, Err(OnvifError::Refused { is_about_login: false, .. })) {
            outcome = attempt(term);
        }
    }
    outcome
}

/// How cameras, and web servers in front of them, end a pull for which there were no events.
fn is_no_answer(error: &OnvifError) -> bool {
    matches!(
        error,
        OnvifError::HungUp | OnvifError::Refused { status: 202 | 204 | 408 | 504, is_about_login: false, .. }
    )
}

#[cfg(test)]
mod tests;

//! Keeps a subscription to a camera's events.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use url::Url;
use wire::backoff::Backoff;
use wire::clock;
use wire::text::excerpt;

use super::super::client::OnvifError;
use super::messages::{Channel, Report};
use super::pull_point::{PullPoint, Target};
use crate::source::access::AllowedAddresses;
use crate::source::device::DeviceRegistry;
use crate::source::stream::Stream;

const RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
/// The loss of a subscription that has lasted this long is no failure yet.
const HEALTHY_AFTER: Duration = Duration::from_secs(30);
/// Between the beginnings of two pulls, since some cameras answer at once.
const PULL_INTERVAL_MIN: Duration = Duration::from_millis(200);
const IDLE_PULL_INTERVAL_MIN: Duration = Duration::from_secs(1);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, PartialEq)]
pub(crate) struct Subscriber {
    target: Target,
    addresses: AllowedAddresses,
    devices: Arc<DeviceRegistry>,
}

pub(crate) enum News {
    /// `None` unless the device has several channels.
    Subscribed(Option<Channel>),
    Pulled(Report),
    /// It tries again by itself.
    Lost {
        why: String,
        is_failure: bool,
    },
}

#[derive(Debug, PartialEq, thiserror::Error)]
enum Failure {
    #[error(
        "its ONVIF service refuses the login, and is asked only rarely to avoid a lockout: check that the user may use ONVIF"
    )]
    Login,
    #[error("{0}")]
    Other(String),
}

impl From<OnvifError> for Failure {
    fn from(error: OnvifError) -> Self {
        if error.is_about_login() { Self::Login } else { failure(error) }
    }
}

fn failure(why: impl ToString) -> Failure {
    Failure::Other(excerpt(&why.to_string()))
}

type Pulls = mpsc::Receiver<Result<News, Failure>>;

impl Subscriber {
    /// The error says why there can be no subscription.
    pub(crate) fn new(
        service: Option<&Url>,
        stream: &Stream,
        addresses: &AllowedAddresses,
        devices: &Arc<DeviceRegistry>,
    ) -> Result<Self, &'static str> {
        let service = service.ok_or("`onvif_events` needs the camera's `onvif` address")?;
        if service.host_str() != stream.url.host_str() {
            return Err("its ONVIF URL and its RTSP URL have different hosts");
        }
        if addresses.tunnels().is_some() {
            return Err("a gateway carries no subscription to ONVIF events, only the metadata stream");
        }
        let target = Target {
            service: service.clone(),
            stream: stream.url.clone(),
            login: stream.credentials.clone(),
        };
        Ok(Self { target, addresses: addresses.clone(), devices: devices.clone() })
    }

    /// When it is dropped, the subscription is ended in the background.
    pub(crate) async fn run(self, news: mpsc::Sender<News>) -> Infallible {
        let mut retry = RETRY;
        loop {
            let (mut lasted, mut wait) = (Duration::ZERO, Duration::ZERO);
            let why = match self.subscribe_within_limits(&news).await {
                Ok(Ok(pulls)) => {
                    let began = clock::now();
                    let why = forward(pulls, &news).await;
                    lasted = clock::now().saturating_duration_since(began);
                    why
                }
                Ok(Err(why)) => why,
                Err(left) => {
                    wait = left;
                    Failure::Login
                }
            };
            let is_failure = lasted < HEALTHY_AFTER;
            retry = if is_failure { retry } else { RETRY };
            // Without a password, the limiter doesn't slow it down.
            if why == Failure::Login && is_failure {
                retry = Backoff::new(RETRY.longest(), RETRY.longest());
            }
            let _ = news.send(News::Lost { why: why.to_string(), is_failure }).await;
            tokio::time::sleep(wait.max(retry.advance())).await;
        }
    }

    /// The outer error is the time until the login may be tried again.
    async fn subscribe_within_limits(
        &self,
        news: &mpsc::Sender<News>,
    ) -> Result<Result<Pulls, Failure>, Duration> {
        let attempt = self.subscribe(news);
        match &self.target.login {
            Some(login) => {
                self.devices.limit_onvif(&self.target.service, login, attempt, &Failure::Login).await
            }
            None => Ok(attempt.await),
        }
    }

    /// With the first pull, which shows whether the login is good for that too.
    async fn subscribe(&self, news: &mpsc::Sender<News>) -> Result<Pulls, Failure> {
        let service = &self.target.service;
        let (host, port) =
            (service.host_str().unwrap_or_default(), service.port_or_known_default().unwrap_or(80));
        let found = tokio::time::timeout(LOOKUP_TIMEOUT, self.addresses.resolve(host, port)).await;
        let address = found.map_err(|_| failure("resolving its host name timed out"))?.map_err(failure)?[0];
        let ((sender, mut pulls), target) = (mpsc::channel(1), self.target.clone());
        // Not one of the runtime's blocking threads: it would keep that from the archive for good.
        let thread = std::thread::Builder::new().name("onvif-events".to_owned());
        thread.spawn(move || pull(&target, address, &sender)).map_err(failure)?;
        loop {
            let next = next(&mut pulls).await?;
            let has_pulled = matches!(next, News::Pulled(_));
            let _ = news.send(next).await;
            if has_pulled {
                return Ok(pulls);
            }
        }
    }
}

async fn next(pulls: &mut Pulls) -> Result<News, Failure> {
    pulls.recv().await.unwrap_or_else(|| Err(failure("reading its answer has caused a panic")))
}

async fn forward(mut pulls: Pulls, news: &mpsc::Sender<News>) -> Failure {
    loop {
        match next(&mut pulls).await {
            Ok(next) => drop(news.send(next).await),
            Err(why) => return why,
        }
    }
}

/// Until it fails, or nobody listens.
fn pull(target: &Target, address: SocketAddr, news: &mpsc::Sender<Result<News, Failure>>) {
    let mut pull_point = match PullPoint::create(target, address) {
        Ok(pull_point) => pull_point,
        Err(error) => return drop(news.blocking_send(Err(error.into()))),
    };
    let _ = news.blocking_send(Ok(News::Subscribed(pull_point.channel.clone())));
    while !news.is_closed() {
        let began = clock::now();
        let report = match pull_point.pull().map_err(Failure::from) {
            Ok(report) => report,
            Err(why) => {
                let may_log_in = why != Failure::Login;
                let _ = news.blocking_send(Err(why));
                if may_log_in {
                    break;
                }
                return;
            }
        };
        let interval = if report.has_notifications { PULL_INTERVAL_MIN } else { IDLE_PULL_INTERVAL_MIN };
        let _ = news.blocking_send(Ok(News::Pulled(report)));
        std::thread::sleep((began + interval).saturating_duration_since(clock::now()));
    }
    pull_point.unsubscribe();
}

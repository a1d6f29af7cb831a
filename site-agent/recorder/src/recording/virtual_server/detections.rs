//! Enters a camera's own detections into the ledger of one of its streams: at a site the main one, on a standby the
//! one that it records. Recording never waits for this.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::events::{DetectorState, DetectorStatus, EventSource};
use archive::Archive;
use events::{EventWriter, Observation, now};
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use wire::proto::RecordingState;
use wire::{LedgerId, clock};

use super::recorder::RecorderContext;
use super::status::StreamStatus;
use crate::onvif::detections::{Channel, Detections, News, Report, Subscriber, Way};
use crate::recording::camera::{CameraSessionOptions, Metadata};

const TICK: Duration = Duration::from_millis(500);
/// For how long a refused event makes the detector a failing one.
const REFUSAL_SHOWN: Duration = Duration::from_secs(60);

/// Ends after `cancel`, once its events are committed.
pub(super) fn start(
    context: RecorderContext,
    options: watch::Receiver<Arc<CameraSessionOptions>>,
    cancel: CancellationToken,
) -> JoinHandle<()> {
    let current = options.borrow().clone();
    let metadata = current.observer.listen_to_metadata();
    let task = Task {
        archive: context.archive,
        ledger: context.ledger,
        is_standby: context.is_standby,
        status: context.status,
        options: current,
        detections: Detections::default(),
        writer: None,
        subscription: None,
        channel: None,
        metadata_state: None,
        refusal: None,
    };
    tokio::spawn(task.run(options, metadata, cancel))
}

struct Task {
    archive: Archive,
    ledger: LedgerId,
    is_standby: bool,
    status: Arc<Mutex<StreamStatus>>,
    options: Arc<CameraSessionOptions>,
    detections: Detections,
    /// `None` while the camera's detections are left to another stream or recorder.
    writer: Option<EventWriter>,
    subscription: Option<Subscription>,
    channel: Option<Channel>,
    /// `None` until the metadata stream has said something about the picture: most cameras' never does.
    metadata_state: Option<DetectorState>,
    refusal: Option<(Instant, String)>,
}

struct Subscription {
    subscriber: Result<Subscriber, &'static str>,
    running: Option<(AbortOnDropHandle<Infallible>, mpsc::Receiver<News>)>,
    state: DetectorState,
    detail: String,
}

impl Task {
    async fn run(
        mut self,
        options: watch::Receiver<Arc<CameraSessionOptions>>,
        mut metadata: mpsc::Receiver<Metadata>,
        cancel: CancellationToken,
    ) {
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let seen = tokio::select! {
                () = cancel.cancelled() => break,
                _ = ticks.tick() => {
                    self.options = options.borrow().clone();
                    self.review().await
                }
                Some(message) = metadata.recv() => self.take_metadata(message),
                Some(news) = next_news(&mut self.subscription) => self.take_news(news),
            };
            self.write(seen);
            self.show();
        }
        self.subscription = None;
        self.close_writer().await;
        self.options.observer.detectors().remove(&EventSource::Camera);
    }

    async fn review(&mut self) -> Vec<Observation> {
        let options = self.options.clone();
        let is_wanted = if self.is_standby { options.observer.stands_in() } else { options.is_main };
        let is_wanted = is_wanted && options.pause().is_none();
        let mut seen = self.detections.tick(now());
        if !is_wanted {
            self.close_writer().await;
        } else if self.writer.is_none() {
            self.writer =
                Some(EventWriter::new(self.archive.clone(), self.ledger.clone(), EventSource::Camera));
            seen = self.detections.lasting(now());
        }
        self.metadata_state = self.metadata_state.filter(|_| options.metadata);
        let service = options.onvif.as_ref().map(|onvif| onvif.service());
        let subscriber = (is_wanted && options.onvif_events)
            .then(|| Subscriber::new(service, &options.stream, &options.addresses, &options.devices));
        if subscriber.as_ref() != self.subscription.as_ref().map(|known| &known.subscriber) {
            (self.subscription, self.channel) = (subscriber.map(Subscription::new), None);
            seen.extend(self.detections.lose(Way::PullPoint, now()));
        }
        let is_recorded = self.status.lock().state == RecordingState::Recording;
        self.subscription.iter_mut().for_each(|subscription| subscription.follow(is_recorded));
        seen
    }

    async fn close_writer(&mut self) {
        let mut seen = self.detections.lasting(now());
        seen.iter_mut().for_each(|observation| observation.open = false);
        self.write(seen);
        if let Some(writer) = self.writer.take() {
            writer.close().await;
        }
    }

    fn take_metadata(&mut self, message: Metadata) -> Vec<Observation> {
        match message {
            Metadata::Xml(_) if !self.is_standby && !self.options.is_main => Vec::new(),
            Metadata::Xml(bytes) => {
                let report = Report::of_metadata(&bytes, self.channel.as_ref());
                if report.is_about_picture {
                    self.metadata_state = Some(DetectorState::Working);
                }
                self.take_report(report, Way::Metadata)
            }
            Metadata::SessionEnded => {
                self.metadata_state = self.metadata_state.and(Some(DetectorState::Waiting));
                self.detections.lose(Way::Metadata, now())
            }
        }
    }

    fn take_news(&mut self, news: News) -> Vec<Observation> {
        let Some(subscription) = &mut self.subscription else { return Vec::new() };
        match news {
            News::Subscribed(channel) => {
                self.channel = channel;
                Vec::new()
            }
            News::Pulled(report) => {
                (subscription.state, subscription.detail) = (DetectorState::Working, String::new());
                self.take_report(report, Way::PullPoint)
            }
            News::Lost { why, is_failure } => {
                if is_failure && subscription.state != DetectorState::Failing {
                    tracing::warn!(stream = %self.ledger.stream, why, "can't get the camera's ONVIF events");
                }
                subscription.state = if is_failure { DetectorState::Failing } else { DetectorState::Waiting };
                subscription.detail = why;
                self.detections.lose(Way::PullPoint, now())
            }
        }
    }

    fn take_report(&mut self, report: Report, way: Way) -> Vec<Observation> {
        self.options.observer.detectors().add_unknown_topics(&report.unknown_topics);
        self.detections.take(report, way, now())
    }

    fn write(&mut self, seen: Vec<Observation>) {
        let Some(writer) = &self.writer else { return };
        for why in seen.into_iter().filter_map(|observation| writer.observe(observation).err()) {
            self.refusal = Some((clock::now(), format!("events were left out: {why}")));
        }
    }

    fn show(&self) {
        let (board, source) = (self.options.observer.detectors(), EventSource::Camera);
        let Some(writer) = &self.writer else { return board.remove(&source) };
        let refusal = self.refusal.as_ref().filter(|(at, _)| clock::now() < *at + REFUSAL_SHOWN);
        let trouble = writer.write_error().or(refusal.map(|(_, why)| why.clone()));
        let (state, detail) = match (trouble, &self.subscription, self.metadata_state) {
            (Some(why), ..) => (DetectorState::Failing, why),
            (None, Some(subscription), _) => (subscription.state, subscription.detail.clone()),
            (None, None, Some(state)) => (state, String::new()),
            (None, None, None) => return board.remove(&source),
        };
        board.set(DetectorStatus { source, state, detail, tamper: writer.tamper() });
    }
}

impl Subscription {
    fn new(subscriber: Result<Subscriber, &'static str>) -> Self {
        let (state, detail) = match &subscriber {
            Ok(_) => (DetectorState::Waiting, String::new()),
            Err(why) => (DetectorState::Failing, (*why).to_owned()),
        };
        Self { subscriber, running: None, state, detail }
    }

    /// It subscribes only to a camera that is recorded, so a wrong password isn't tried a second way, and a camera that
    /// is back isn't left waiting for a long delay.
    fn follow(&mut self, is_recorded: bool) {
        let Ok(subscriber) = &self.subscriber else { return };
        if is_recorded && self.running.is_none() {
            let (sender, news) = mpsc::channel(1);
            self.running = Some((AbortOnDropHandle::new(tokio::spawn(subscriber.clone().run(sender))), news));
        } else if !is_recorded && self.state == DetectorState::Failing {
            (self.running, self.state, self.detail) = (None, DetectorState::Waiting, String::new());
        }
    }
}

async fn next_news(subscription: &mut Option<Subscription>) -> Option<News> {
    subscription.as_mut()?.running.as_mut()?.1.recv().await
}

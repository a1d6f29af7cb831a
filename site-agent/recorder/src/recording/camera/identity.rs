//! Whether a stream's pictures come from the device that is known as its camera.
//!
//! The site's recorder compares with its memory. A standby compares with what the site has told it, and remembers nothing.

use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;
use std::sync::Arc;

use api::status::OtherDevice;
use futures::future::OptionFuture;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use url::Url;
use wire::gateway::MacAddress;

use super::receive::send_event;
use super::{CameraEvent, CameraSessionOptions};
use crate::onvif::identify;
use crate::source::stream::{CameraMemory, DeviceIdentity, Knowledge, MemoryChanges};

/// The URL of the stream's latest session whose device has answered, and that device.
#[derive(Default)]
pub(super) struct IdentityWatch(watch::Sender<Option<(Url, DeviceIdentity)>>);

impl IdentityWatch {
    /// Runs beside a session with the device at `address`. A keyframe comes first, since recording waits for that.
    pub(super) async fn ask(
        &self,
        task: &CameraSessionOptions,
        address: Option<SocketAddr>,
        keyframe: Option<JoinHandle<()>>,
    ) -> Infallible {
        OptionFuture::from(keyframe).await;
        if let Some(service) = task.onvif().filter(|_| !task.is_trial)
            && let Some(mut found) = identify(service).await
        {
            found.macs.seen = address.and_then(|address| MacAddress::of_neighbor(address.ip()).ok()?);
            let stream = &task.stream;
            if let Some(memory) = stream.memory() {
                memory.note_device(&stream.id, &stream.url, &found);
            }
            self.0.send_replace(Some((stream.url.clone(), found)));
        }
        pending().await
    }

    /// Keeps the status and the recorder up to date, also between sessions.
    pub(super) async fn report(
        &self,
        mut tasks: watch::Receiver<Arc<CameraSessionOptions>>,
        events: &mpsc::Sender<CameraEvent>,
    ) -> Infallible {
        let mut answers = self.0.subscribe();
        let (mut marked, mut has_ever_marked, mut has_answered) = (None::<OtherDevice>, false, false);
        loop {
            let task = tasks.borrow_and_update().clone();
            let mut learnt = task.stream.memory().map(CameraMemory::changes);
            let other = self.other_device(&task);
            task.observer.set_other_device(other.clone().filter(|_| task.is_main));
            let mark = other.map(|other| OtherDevice { moved_to: None, ..other });
            if let Some(OtherDevice { expected, found, .. }) = mark.as_ref().filter(|_| mark != marked) {
                tracing::warn!(stream = %task.stream.id, expected, found, "another device has the camera's address");
            }
            has_ever_marked |= mark.is_some();
            if mark != marked || has_answered && has_ever_marked {
                marked.clone_from(&mark);
                send_event(events, CameraEvent::Device { other: mark, is_of_session: has_answered }).await;
            }
            has_answered = tokio::select! {
                Ok(()) = answers.changed() => true,
                Ok(()) = tasks.changed() => false,
                Some(()) = OptionFuture::from(learnt.as_mut().map(MemoryChanges::next)) => false,
            };
        }
    }

    fn other_device(&self, task: &CameraSessionOptions) -> Option<OtherDevice> {
        let stream = &task.stream;
        match &stream.knowledge {
            _ if task.onvif.is_none() || task.is_trial => None,
            Knowledge::Own(memory) => memory.other_device(&stream.id, &stream.url),
            Knowledge::Told(facts) => {
                let expected = facts.device.as_ref()?;
                let (url, found) = self.0.borrow().clone()?;
                (url == stream.url && found.differs_from(expected)).then(|| OtherDevice {
                    expected: expected.name_beside(&found),
                    found: found.name_beside(expected),
                    moved_to: None,
                })
            }
        }
    }
}

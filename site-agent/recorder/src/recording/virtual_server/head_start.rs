//! A stream that is received into memory, in case it will have to be recorded from this moment on.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use media::ArrivalTime;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};
use wire::StreamId;

use super::session::{CameraEvents, CameraSession};
use crate::recording::camera::{CameraEvent, CameraSessionOptions, StreamDelivery, arrival_now};

/// 20 s at 13 Mbit/s. Beyond it, the stream is closed, and the frames so far are kept.
const STREAM_BYTES_MAX: usize = 32 << 20;
/// Counted for each event on top of its data, so that tiny ones are limited, too.
const EVENT_BYTES: usize = 256;

/// The memory that all head starts of a machine share.
#[derive(Clone, Debug)]
pub struct HeadStartMemory(Arc<Semaphore>);

impl HeadStartMemory {
    pub fn new(bytes: usize) -> Self {
        Self(Arc::new(Semaphore::new(bytes)))
    }

    /// Adds `bytes` to what one stream has `held`. Returns whether both the stream and the machine had room for them.
    fn reserve(&self, bytes: usize, held: &mut Option<OwnedSemaphorePermit>) -> bool {
        let left = STREAM_BYTES_MAX - held.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        let Some(needed) = u32::try_from(bytes).ok().filter(|_| bytes <= left) else { return false };
        let Ok(more) = self.0.clone().try_acquire_many_owned(needed) else { return false };
        match held {
            Some(held) => held.merge(more),
            None => *held = Some(more),
        }
        true
    }
}

/// Has no way to a disk. Dropping it closes the session and frees its frames.
pub struct HeadStart {
    stream: StreamId,
    began: ArrivalTime,
    session: CameraSession,
    close_on_drop: DropGuard,
    enough: DropGuard,
    collecting: JoinHandle<Collected>,
    received_bytes: Arc<AtomicU64>,
}

/// What a head start has received.
struct Collected {
    events: Vec<CameraEvent>,
    /// What follows them. `None` if the session was closed for lack of memory.
    queue: Option<mpsc::Receiver<CameraEvent>>,
    _memory: Option<OwnedSemaphorePermit>,
}

impl HeadStart {
    pub fn begin(options: CameraSessionOptions, memory: &HeadStartMemory) -> Self {
        let (stream, began) = (options.stream.id.clone(), arrival_now());
        let (session, events) = CameraSession::start(options, None);
        let (enough, received_bytes) = (CancellationToken::new(), Arc::<AtomicU64>::default());
        let collecting = collect(events.queue, memory.clone(), enough.clone(), received_bytes.clone());
        Self {
            stream,
            began,
            close_on_drop: session.cancel.clone().drop_guard(),
            session,
            enough: enough.drop_guard(),
            collecting: tokio::spawn(collecting),
            received_bytes,
        }
    }

    pub fn stream(&self) -> &StreamId {
        &self.stream
    }

    pub fn received_bytes(&self) -> u64 {
        self.received_bytes.load(Ordering::Relaxed)
    }

    pub fn delivery(&self) -> StreamDelivery {
        self.session.options.borrow().observer.delivery()
    }

    pub(super) fn began(&self) -> ArrivalTime {
        self.began
    }

    /// Returns a running session, and all that the head start has received. The session is a new one if memory ran out. `None`
    /// after a panic.
    pub(super) async fn take_over(self) -> Option<(CameraSession, CameraEvents)> {
        drop(self.enough);
        let collected = self.collecting.await.ok()?;
        let earlier = collected.events;
        let Some(queue) = collected.queue else {
            let options = CameraSessionOptions::clone(&self.session.options.borrow());
            let (session, events) = CameraSession::start(options, None);
            return Some((session, CameraEvents { earlier, is_cut_short: true, ..events }));
        };
        self.close_on_drop.disarm();
        Some((self.session, CameraEvents { earlier, is_cut_short: false, queue }))
    }
}

/// Collects events until there are `enough`, or until one doesn't fit. It then drops the queue, which ends the session.
async fn collect(
    mut queue: mpsc::Receiver<CameraEvent>,
    memory: HeadStartMemory,
    enough: CancellationToken,
    received_bytes: Arc<AtomicU64>,
) -> Collected {
    let mut events = Vec::new();
    let mut held = None;
    while let Some(event) = enough.run_until_cancelled(queue.recv()).await {
        let bytes = event.as_ref().map_or(0, data_bytes);
        received_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        match event.filter(|_| memory.reserve(bytes + EVENT_BYTES, &mut held)) {
            Some(event) => events.push(event),
            None => return Collected { events, queue: None, _memory: held },
        }
    }
    Collected { events, queue: Some(queue), _memory: held }
}

fn data_bytes(event: &CameraEvent) -> usize {
    match event {
        CameraEvent::Video(frame) => frame.data.len(),
        CameraEvent::Audio(frame) => frame.data.len(),
        CameraEvent::Metadata { body, .. } => body.len(),
        CameraEvent::Connected { .. }
        | CameraEvent::FramesLost { .. }
        | CameraEvent::Skipped { .. }
        | CameraEvent::Device { .. }
        | CameraEvent::Down { .. } => 0,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn message(bytes: usize) -> CameraEvent {
        let body = Bytes::from(vec![0; bytes]);
        CameraEvent::Metadata { arrival: arrival_now(), content_type: "application/xml", body }
    }

    #[tokio::test]
    async fn a_stream_that_outgrows_its_memory_is_closed_and_keeps_what_it_has() {
        for (shared, fitting) in [(3 << 20, 2), (64 << 20, 31)] {
            let memory = HeadStartMemory::new(shared);
            let (events, queue) = mpsc::channel(64);
            (0..40).for_each(|_| events.try_send(message(1 << 20)).unwrap());
            let kept = collect(queue, memory.clone(), CancellationToken::new(), Arc::default()).await;
            assert!(kept.queue.is_none() && events.is_closed());
            assert_eq!(kept.events.len(), fitting);
            assert_eq!(memory.0.available_permits(), shared - fitting * ((1 << 20) + EVENT_BYTES));
            drop(kept);
            assert_eq!(memory.0.available_permits(), shared);
        }
    }
}

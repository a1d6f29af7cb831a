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

/// 20 s at 13 Mbit/s. Beyond it, the stream is closed and its frames are dropped.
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
}

/// Has no way to a disk. Dropping it closes the session and frees its frames.
pub struct HeadStart {
    stream: StreamId,
    began: ArrivalTime,
    session: CameraSession,
    close_on_drop: DropGuard,
    enough: DropGuard,
    collecting: JoinHandle<Option<CameraEvents>>,
    received_bytes: Arc<AtomicU64>,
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

    /// The running session with all that it has received. `None` if there wasn't enough memory.
    pub(super) async fn take_over(self) -> Option<(CameraSession, CameraEvents)> {
        drop(self.enough);
        let events = self.collecting.await.ok().flatten()?;
        self.close_on_drop.disarm();
        Some((self.session, events))
    }
}

/// Returning `None` drops the queue, which ends the session.
async fn collect(
    mut queue: mpsc::Receiver<CameraEvent>,
    memory: HeadStartMemory,
    enough: CancellationToken,
    received_bytes: Arc<AtomicU64>,
) -> Option<CameraEvents> {
    let (mut earlier, mut held): (_, OwnedSemaphorePermit) =
        (Vec::new(), memory.0.clone().try_acquire_many_owned(0).ok()?);
    while let Some(event) = enough.run_until_cancelled(queue.recv()).await {
        let event = event?;
        let bytes = data_bytes(&event);
        received_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        let needed = u32::try_from(bytes + EVENT_BYTES).ok()?;
        held.merge(memory.0.clone().try_acquire_many_owned(needed).ok()?);
        if held.num_permits() > STREAM_BYTES_MAX {
            return None;
        }
        earlier.push(event);
    }
    Some(CameraEvents { earlier, queue })
}

fn data_bytes(event: &CameraEvent) -> usize {
    match event {
        CameraEvent::Video(frame) => frame.data.len(),
        CameraEvent::Audio(frame) => frame.data.len(),
        CameraEvent::Metadata { body, .. } => body.len(),
        CameraEvent::Connected { .. }
        | CameraEvent::FramesLost { .. }
        | CameraEvent::Skipped(_)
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
    async fn a_stream_that_outgrows_its_memory_is_closed_and_gives_it_back() {
        for (shared, sent) in [(3 << 20, 3), (64 << 20, 32)] {
            let (memory, (events, queue)) = (HeadStartMemory::new(shared), mpsc::channel(64));
            (0..sent).for_each(|_| events.try_send(message(1 << 20)).unwrap());
            let received = Arc::<AtomicU64>::default();
            let kept = collect(queue, memory.clone(), CancellationToken::new(), received.clone()).await;
            assert!(kept.is_none() && events.is_closed());
            assert_eq!(
                (memory.0.available_permits(), received.load(Ordering::Relaxed)),
                (shared, sent << 20)
            );
        }
    }
}

//! A camera's events, as the recorder's thread takes them.
//!
//! Waking a thread for each frame costs more than handling it, and frames only pile up until their fragment ends. So the
//! thread sleeps until shortly before that, and only then waits for single frames.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use tokio::sync::mpsc;
use wire::clock;

use crate::recording::camera::CameraEvent;

/// How often a recorder checks the time while there are no frames.
const TICK: Duration = Duration::from_secs(1);
/// Whatever wasn't foreseen is late by up to this: a keyframe, a new viewer, the end of a session.
const SLEEP_MAX: Duration = Duration::from_millis(250);
/// Frames arrive unevenly.
const MARGIN_US: u64 = 50_000;

pub(super) enum Input {
    Camera(CameraEvent),
    Tick,
}

pub(super) struct Inbox {
    events: mpsc::Receiver<CameraEvent>,
    waker: Waker,
    next_tick: Instant,
    /// Arrival of the last keyframe, and the time between it and the one before.
    keyframes_us: (u64, u64),
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

impl Inbox {
    /// For the calling thread.
    pub(super) fn new(events: mpsc::Receiver<CameraEvent>) -> Self {
        let waker = Arc::new(Unpark(thread::current())).into();
        Self { events, waker, next_tick: clock::now(), keyframes_us: (0, 0) }
    }

    /// Whether the camera's task has to wait for room.
    pub(super) fn is_full(&self) -> bool {
        self.events.capacity() == 0
    }

    /// Brings the next tick forward to this time since boot.
    pub(super) fn tick_by(&mut self, boot_us: u64) {
        let wait = Duration::from_micros(boot_us.saturating_sub(clock::boot_us()));
        self.next_tick = self.next_tick.min(clock::now() + wait);
    }

    /// Blocks. No frame but a keyframe is needed before `needed_boot_us`. `None` once the camera's task has ended.
    pub(super) fn next(&mut self, needed_boot_us: u64) -> Option<Input> {
        loop {
            let now = clock::now();
            if self.events.is_empty() {
                if now >= self.next_tick {
                    self.next_tick = now + TICK;
                    return Some(Input::Tick);
                }
                let (last_us, interval_us) = self.keyframes_us;
                let due_us = needed_boot_us.min(last_us.saturating_add(interval_us));
                let spare = Duration::from_micros(due_us.saturating_sub(clock::boot_us() + MARGIN_US));
                if !spare.is_zero() && !self.events.is_closed() {
                    thread::sleep(spare.min(SLEEP_MAX));
                    continue;
                }
            }
            let Poll::Ready(event) = self.events.poll_recv(&mut Context::from_waker(&self.waker)) else {
                thread::park_timeout(self.next_tick.saturating_duration_since(now));
                continue;
            };
            if let Some(CameraEvent::Video(frame)) = &event
                && frame.key
            {
                self.keyframes_us =
                    (frame.arrival.boot_us, frame.arrival.boot_us.saturating_sub(self.keyframes_us.0));
            }
            return event.map(Input::Camera);
        }
    }
}

//! Lets a thread wait for a channel and for something else at the same time.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// How often [`block_unless`] asks whether to give up.
const GIVE_UP_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A list of items for which one thread waits. It is also a waker, so a channel or a future that is polled with it ends that wait.
pub(super) struct Inbox<T> {
    state: Mutex<State<T>>,
    changed: Condvar,
}

struct State<T> {
    items: Vec<T>,
    is_woken: bool,
}

impl<T> Inbox<T> {
    pub(super) fn new() -> Self {
        Self { state: Mutex::new(State { items: Vec::new(), is_woken: false }), changed: Condvar::new() }
    }

    pub(super) fn deliver(&self, items: impl IntoIterator<Item = T>) {
        let mut state = self.state.lock();
        state.items.extend(items);
        state.is_woken = true;
        self.changed.notify_one();
    }

    /// Takes all items without waiting, and forgets earlier wake-ups.
    pub(super) fn take(&self) -> Vec<T> {
        let mut state = self.state.lock();
        state.is_woken = false;
        std::mem::take(&mut state.items)
    }

    /// Returns as soon as there has been a delivery or a wake-up since the last [`Inbox::take`].
    pub(super) fn wait(&self) {
        self.changed.wait_while(&mut self.state.lock(), |state| !state.is_woken);
    }
}

impl<T> Wake for Inbox<T> {
    fn wake(self: Arc<Self>) {
        self.deliver([]);
    }
}

/// Blocks until the future is ready, and returns its output. Returns `None` if `gives_up` returns true before that.
pub(super) fn block_unless<T>(gives_up: impl Fn() -> bool, future: impl Future<Output = T>) -> Option<T> {
    let inbox = Arc::new(Inbox::<()>::new());
    let mut future = pin!(future);
    let waker = Waker::from(inbox.clone());
    loop {
        inbox.take();
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return Some(output),
            Poll::Pending if gives_up() => return None,
            Poll::Pending => {
                _ = inbox.changed.wait_while_for(
                    &mut inbox.state.lock(),
                    |state| !state.is_woken,
                    GIVE_UP_POLL_INTERVAL,
                )
            }
        }
    }
}

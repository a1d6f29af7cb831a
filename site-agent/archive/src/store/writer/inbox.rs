//! Lets the writer's thread wait for its disks and for a channel at the same time.

use std::sync::Arc;
use std::task::Wake;

use parking_lot::{Condvar, Mutex};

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

//! How many packs a node uploads at once: as many as fit into its memory, and fewer while the line to the store is too slow for that.

use std::time::Duration;

use tokio::sync::{Mutex, watch};

use crate::bucket::transfer_timeout;
use crate::upload_memory::UPLOAD_MEMORY_MIN;

/// Each needs a connection or a thread, and other requests need some too.
pub(crate) const PACKS_AT_ONCE_MAX: usize = 48;

/// The packs that are on their way, and the room for them. Pure.
#[derive(Clone, Copy, Debug)]
struct Window {
    memory: u64,
    /// The bytes that may be on their way now. It is at most `memory`.
    size: u64,
    bytes: u64,
    packs: usize,
}

impl Window {
    fn new(memory: u64) -> Self {
        Self { memory, size: memory, bytes: 0, packs: 0 }
    }

    /// A pack that is larger than the window goes alone.
    fn admits(&self, bytes: u64) -> bool {
        self.packs == 0 || (self.packs < PACKS_AT_ONCE_MAX && self.bytes.saturating_add(bytes) <= self.size)
    }

    /// Packs share the line, so too many at once would all run into their timeout, and none would ever arrive.
    fn adapt(&mut self, bytes: u64, took: Duration, has_arrived: bool) {
        let timeout = transfer_timeout(bytes);
        if took > timeout / 2 {
            self.size = (self.size / 2).max(UPLOAD_MEMORY_MIN);
        } else if has_arrived && took < timeout / 4 {
            self.size = self.size.saturating_add(bytes).min(self.memory);
        }
    }
}

/// Admits packs in the order in which they have asked.
pub(crate) struct UploadWindow {
    turn: Mutex<()>,
    window: watch::Sender<Window>,
}

/// One pack's room in the window, which is free again when this is dropped.
pub(crate) struct Slot<'a> {
    window: &'a watch::Sender<Window>,
    bytes: u64,
}

impl Default for UploadWindow {
    fn default() -> Self {
        Self { turn: Mutex::default(), window: watch::Sender::new(Window::new(UPLOAD_MEMORY_MIN)) }
    }
}

impl UploadWindow {
    pub(crate) fn set_memory(&self, bytes: u64) {
        let memory = bytes.max(UPLOAD_MEMORY_MIN);
        self.window.send_modify(|window| *window = Window { memory, size: memory, ..*window });
    }

    pub(crate) fn size(&self) -> u64 {
        self.window.borrow().size
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        let window = *self.window.borrow();
        window.size.saturating_sub(window.bytes)
    }

    pub(crate) async fn enter(&self, bytes: u64) -> Slot<'_> {
        let _turn = self.turn.lock().await;
        drop(self.window.subscribe().wait_for(|window| window.admits(bytes)).await); // `self` has the sender
        self.window.send_modify(|window| {
            window.bytes += bytes;
            window.packs += 1;
        });
        Slot { window: &self.window, bytes }
    }
}

impl Slot<'_> {
    /// Frees the room, and lets the window learn from the transfer.
    pub(crate) fn leave(self, took: Duration, has_arrived: bool) {
        self.window.send_modify(|window| window.adapt(self.bytes, took, has_arrived));
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.window.send_modify(|window| {
            window.bytes -= self.bytes;
            window.packs -= 1;
        });
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::round::PACK_BYTES_MAX;
    use crate::upload_memory::default_upload_memory;

    const GIB: u64 = 1 << 30;

    /// Enters packs of this size until one has to wait.
    fn fill(window: &UploadWindow, bytes: u64) -> Vec<Slot<'_>> {
        std::iter::from_fn(|| window.enter(bytes).now_or_never()).collect()
    }

    fn window_of(memory: u64) -> UploadWindow {
        let window = UploadWindow::default();
        window.set_memory(memory);
        window
    }

    #[test]
    fn the_number_of_packs_follows_the_machines_memory() {
        let packs = |gib: u64| fill(&window_of(default_upload_memory(gib * GIB)), PACK_BYTES_MAX).len();
        assert_eq!([0, 1, 2, 4, 8, 9, 512].map(packs), [2, 2, 4, 12, 28, 32, 32]);
        let window = window_of(GIB);
        assert_eq!(fill(&window, 1000).len(), PACKS_AT_ONCE_MAX);
        assert_eq!(fill(&window, 2 * GIB).len(), 1);
        assert_eq!(window.free_bytes(), GIB, "a pack that is given up frees its room");
    }

    #[test]
    fn a_slow_line_gets_only_as_many_packs_as_arrive_in_time() {
        let window = window_of(2 * GIB);
        // Returns how many packs have arrived, of those that have shared the line.
        let wave = |line_bytes_per_s: u64| {
            let slots = fill(&window, PACK_BYTES_MAX);
            let count = slots.len() as u64;
            let needed = Duration::from_secs(count * PACK_BYTES_MAX / line_bytes_per_s);
            let timeout = transfer_timeout(PACK_BYTES_MAX);
            slots.into_iter().for_each(|slot| slot.leave(needed.min(timeout), needed < timeout));
            if needed < timeout { count } else { 0 }
        };
        assert_eq!([1_000_000; 4].map(wave), [0, 2, 2, 2]);
        assert_eq!([5_000_000; 4].map(wave), [2, 4, 8, 8]);
        assert_eq!([1_000_000_000; 4].map(wave), [8, 16, 32, 32]);

        fill(&window, PACK_BYTES_MAX).into_iter().for_each(|slot| slot.leave(Duration::ZERO, false));
        assert_eq!(window.size(), 2 * GIB, "a store that refuses says nothing about the line");
    }
}

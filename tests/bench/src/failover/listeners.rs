//! Clients that keep a hub node's API busy during failovers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use ops::client::Client;

const PAUSE: Duration = Duration::from_millis(500);

/// They reconnect until this is dropped.
#[derive(Default)]
pub(super) struct Listeners(Arc<Counts>);

#[derive(Default)]
struct Counts {
    is_over: AtomicBool,
    event_streams: AtomicUsize,
    slow_readers: AtomicUsize,
}

impl Listeners {
    /// Opens event streams, and reads the video at `slow_path` at 2 kB/s. Call it in the node's network namespace.
    pub(super) fn add(&self, client: Client, event_streams: usize, slow_path: &str) {
        let client = Arc::new(client);
        for (path, is_slow) in
            std::iter::repeat_n(("/changes", false), event_streams).chain([(slow_path, true)])
        {
            let (client, counts, path) = (client.clone(), self.0.clone(), path.to_owned());
            std::thread::spawn(move || {
                while !counts.is_over.load(Relaxed) {
                    counts.read(&client, &path, is_slow);
                    std::thread::sleep(PAUSE);
                }
            });
        }
    }

    /// Only the node that receives the site has video, so one slow reader is enough.
    pub(super) fn are_connected(&self, event_streams: usize) -> bool {
        self.0.event_streams.load(Relaxed) == event_streams && self.0.slow_readers.load(Relaxed) > 0
    }
}

impl Counts {
    fn read(&self, client: &Client, path: &str, is_slow: bool) {
        let Ok((_, mut body)) = client.download(path) else { return };
        let open = if is_slow { &self.slow_readers } else { &self.event_streams };
        open.fetch_add(1, Relaxed);
        while !self.is_over.load(Relaxed) && matches!(body.read(&mut [0; 1000]), Ok(1..)) {
            if is_slow {
                std::thread::sleep(PAUSE);
            }
        }
        open.fetch_sub(1, Relaxed);
    }
}

impl Drop for Listeners {
    fn drop(&mut self) {
        self.0.is_over.store(true, Relaxed);
    }
}

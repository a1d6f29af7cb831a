//! Lets callers take turns at work of which only so much may run at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::limit::{Refusal, SharedLimit};
use super::places::{Place, Places};

/// Each caller has a line of his own, from which only as much as he may run joins the common line. So nobody waits behind all
/// of another's work. Clones share the limits.
#[derive(Clone)]
pub struct Queue {
    running_limit: SharedLimit,
    caller_max: usize,
    running_or_waiting: Places,
    running: Arc<Semaphore>,
    /// Only of callers who run or wait.
    lines: Arc<Mutex<BTreeMap<String, Arc<Semaphore>>>>,
}

/// Permission to run. The next in the queue gets it when this is dropped.
#[derive(Debug)]
pub struct Turn {
    _place: Place,
    _permits: [OwnedSemaphorePermit; 2],
}

impl Queue {
    /// `what` is in the plural, for messages.
    pub fn new(what: &'static str, running_max: usize, waiting_max: usize) -> Self {
        Self {
            running_limit: SharedLimit::new(what, running_max as u64),
            caller_max: running_max,
            running_or_waiting: Places::new(SharedLimit::new(what, (running_max + waiting_max) as u64)),
            running: Arc::new(Semaphore::new(running_max)),
            lines: Arc::default(),
        }
    }

    /// Only so much of one caller's work runs at once. For work that lasts, since others would wait for its end.
    #[must_use]
    pub fn for_one_caller(self, caller_max: usize) -> Self {
        Self { caller_max, ..self }
    }

    /// Refuses at once if too much is waiting.
    pub async fn turn(&self, caller: &str) -> Result<Turn, Refusal> {
        self.turn_within(caller, Duration::MAX).await
    }

    /// Waits for up to `timeout` in each of the two lines.
    pub async fn turn_within(&self, caller: &str, timeout: Duration) -> Result<Turn, Refusal> {
        let place = self.running_or_waiting.take(caller)?;
        let own = acquire(self.line_of(caller), timeout).await;
        let own = own.ok_or_else(|| self.running_limit.beyond_share(caller, self.caller_max as u64))?;
        let common = acquire(self.running.clone(), timeout).await.ok_or_else(|| self.running_limit.full())?;
        Ok(Turn { _place: place, _permits: [own, common] })
    }

    fn line_of(&self, caller: &str) -> Arc<Semaphore> {
        let mut lines = self.lines.lock();
        lines.retain(|_, line| Arc::strong_count(line) > 1);
        lines.entry(caller.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(self.caller_max))).clone()
    }
}

async fn acquire(semaphore: Arc<Semaphore>, timeout: Duration) -> Option<OwnedSemaphorePermit> {
    tokio::time::timeout(timeout, semaphore.acquire_owned()).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_caller_is_served_before_the_rest_of_a_flood() {
        let queue = Queue::new("queries", 1, 19);
        let running = queue.turn("flood").await.unwrap();
        let mut flood = Vec::from_iter((0..17).map(|_| Box::pin(queue.turn("flood"))));
        for waiting in &mut flood {
            assert!(futures::poll!(waiting).is_pending());
        }
        assert!(queue.turn("flood").await.unwrap_err().is_own());

        let mut other = Box::pin(queue.turn("other"));
        assert!(futures::poll!(&mut other).is_pending());
        drop(running);
        assert!(futures::poll!(&mut flood[0]).is_pending());
        drop(other.await.unwrap());
        flood.remove(0).await.unwrap();
    }
}

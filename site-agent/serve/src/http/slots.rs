//! Limits how many of something run at once, so that no single caller can take them all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Caller;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::http::error::{ApiError, ErrorKind};

pub(crate) struct Slots {
    /// In the plural, for messages.
    what: &'static str,
    total_max: usize,
    per_caller_max: usize,
    total: Arc<Semaphore>,
    /// Only callers who have a slot or wait for one.
    callers: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// Given back when it is dropped.
#[derive(Debug)]
pub(crate) struct Slot {
    _permits: [OwnedSemaphorePermit; 2],
}

impl Slots {
    pub(crate) fn new(what: &'static str, total_max: usize, per_caller_max: usize) -> Self {
        let total = Arc::new(Semaphore::new(total_max));
        Self { what, total_max, per_caller_max, total, callers: Mutex::default() }
    }

    /// Callers are served in order, so whoever gives a slot back can't retake it ahead of others who wait.
    pub(crate) async fn take(&self, caller: &Caller, timeout: Duration) -> Result<Slot, ApiError> {
        let (Self { what, total_max, per_caller_max, .. }, name) = (self, caller.name());
        let own = acquire(self.share_of(name), timeout).await.ok_or_else(|| {
            let detail = format!("{name} already has {per_caller_max} {what}; try again when one has ended");
            ApiError::new(ErrorKind::TooManyRequests, detail)
        })?;
        let common = acquire(self.total.clone(), timeout).await.ok_or_else(|| {
            ApiError::new(
                ErrorKind::Busy,
                format!("there are already {total_max} {what}; try again in a moment"),
            )
        })?;
        Ok(Slot { _permits: [own, common] })
    }

    fn share_of(&self, name: &str) -> Arc<Semaphore> {
        let mut callers = self.callers.lock();
        callers.retain(|_, share| Arc::strong_count(share) > 1);
        callers
            .entry(name.to_owned())
            .or_insert_with(|| Arc::new(Semaphore::new(self.per_caller_max)))
            .clone()
    }
}

async fn acquire(semaphore: Arc<Semaphore>, timeout: Duration) -> Option<OwnedSemaphorePermit> {
    tokio::time::timeout(timeout, semaphore.acquire_owned()).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;

    use super::*;

    #[tokio::test]
    async fn one_caller_can_neither_take_all_slots_nor_keep_retaking_one() {
        let slots = Slots::new("downloads", 3, 2);
        let [greedy, other] = ["greedy", "other"].map(|name| Caller::new(name, &[], Arc::default()));
        let take = async |caller| {
            slots.take(caller, Duration::ZERO).await.map_err(|error| error.into_response().status())
        };
        let (first, _second) = (take(&greedy).await.unwrap(), take(&greedy).await.unwrap());
        assert_eq!(take(&greedy).await.unwrap_err(), 429);
        let _third = take(&other).await.unwrap();

        let mut waiting = Box::pin(slots.take(&other, Duration::from_secs(60)));
        assert!(futures::poll!(&mut waiting).is_pending());
        drop(first);
        assert_eq!(take(&greedy).await.unwrap_err(), 503);
        waiting.await.unwrap();
    }
}

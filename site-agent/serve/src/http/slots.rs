//! Limits how many of something that lasts run at once, such as downloads and streams.

use std::time::Duration;

use access::Caller;
use wire::shares::{Queue, Turn};

use crate::http::error::ApiError;

const WAITING_MAX: usize = 1000;

pub(crate) struct Slots(Queue);

/// Given back when it is dropped.
pub(crate) type Slot = Turn;

impl Slots {
    pub(crate) fn new(what: &'static str, total_max: usize, per_caller_max: usize) -> Self {
        Self(Queue::new(what, total_max, WAITING_MAX).for_one_caller(per_caller_max))
    }

    /// Callers are served in order, so whoever gives a slot back can't retake it ahead of others who wait.
    pub(crate) async fn take(&self, caller: &Caller, timeout: Duration) -> Result<Slot, ApiError> {
        Ok(self.0.turn_within(caller.name(), timeout).await?)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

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

//! Sends the requests that carry a login one after the other, so that one refusal stops those that follow.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::timeout;

/// For how long a request keeps those for other targets waiting. A proxy that is silent for longer is probably trying a host
/// that is down.
const TURN_MAX: Duration = Duration::from_secs(1);

/// The queues of one proxy. Each target has one of its own, so that many attempts to reach a dead node take only one place
/// in the common queue.
#[derive(Debug, Default)]
pub(super) struct Turns {
    by_target: parking_lot::Mutex<BTreeMap<String, Arc<Mutex<()>>>>,
    common: Mutex<()>,
}

impl Turns {
    /// Runs `request` in its turn. Returns `None` if earlier requests for the same target take longer than `limit`.
    pub(super) async fn run<T>(
        &self,
        target: &str,
        limit: Duration,
        request: impl Future<Output = T>,
    ) -> Option<T> {
        let _first_for_target = timeout(limit, self.first_for(target)).await.ok()?;
        let turn = self.common.lock().await;
        let mut request = pin!(request);
        if let Ok(answer) = timeout(TURN_MAX, &mut request).await {
            return Some(answer);
        }
        drop(turn);
        Some(request.await)
    }

    fn first_for(&self, target: &str) -> impl Future<Output = OwnedMutexGuard<()>> + use<> {
        let mut queues = self.by_target.lock();
        queues.retain(|_, queue| Arc::strong_count(queue) > 1);
        queues.entry(target.to_owned()).or_default().clone().lock_owned()
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn many_attempts_to_reach_a_dead_node_delay_a_live_one_by_one_turn() {
        let limit = Duration::from_secs(5);
        let turns = Turns::default();
        let dead = join_all((0..20).map(|_| turns.run("dead:1", limit, sleep(limit))));
        let live = async {
            sleep(Duration::from_millis(1)).await;
            let request = turns.run("live:1", limit, async {});
            timeout(TURN_MAX + Duration::from_millis(10), request).await
        };
        assert_eq!(tokio::join!(dead, live).1, Ok(Some(())));
    }
}

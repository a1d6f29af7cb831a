//! Tries several ways to one goal, so that a dead one costs only a moment (RFC 8305).

use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

/// The head start of an address over the next one.
pub const NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(250);

/// Begins the attempts in their order, each `head_start` after the one before, or as soon as one fails. The first success
/// ends the others. Without any, it returns all failures in the order in which they happened.
pub async fn race<T, E, Attempt: Future<Output = Result<T, E>>>(
    attempts: Vec<Attempt>,
    head_start: Duration,
) -> Result<T, Vec<E>> {
    let (mut waiting, mut running, mut failures) =
        (attempts.into_iter(), FuturesUnordered::new(), Vec::new());
    loop {
        running.extend(waiting.next());
        if running.is_empty() {
            return Err(failures);
        }
        tokio::select! {
            biased;
            Some(ended) = running.next() => match ended {
                Ok(won) => return Ok(won),
                Err(failure) => failures.push(failure),
            },
            () = tokio::time::sleep(head_start), if !waiting.as_slice().is_empty() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each attempt ends after its seconds, with a head start of 10 s.
    async fn outcome(attempts: &[(u64, Result<u8, u8>)]) -> Result<u8, Vec<u8>> {
        let attempt = |&(seconds, end): &(u64, Result<u8, u8>)| async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            end
        };
        race(attempts.iter().map(attempt).collect(), Duration::from_secs(10)).await
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_way_is_preferred_and_a_slow_one_is_overtaken() {
        assert_eq!(outcome(&[(9, Ok(1)), (0, Ok(2))]).await, Ok(1));
        assert_eq!(outcome(&[(15, Ok(1)), (6, Ok(2))]).await, Ok(1));
        assert_eq!(outcome(&[(15, Ok(1)), (4, Ok(2))]).await, Ok(2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_begins_the_next_way_at_once() {
        assert_eq!(outcome(&[(13, Ok(1)), (1, Err(2)), (1, Ok(3))]).await, Ok(3));
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_success_all_failures_are_returned() {
        assert_eq!(outcome(&[(30, Err(1)), (1, Err(2))]).await, Err(vec![2, 1]));
        assert_eq!(outcome(&[]).await, Err(Vec::new()));
    }
}

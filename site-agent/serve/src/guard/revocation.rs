//! Ends an answer that is still being sent when its receiver may no longer have it.

use std::io;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::response::Response;
use futures::{StreamExt, stream};

/// Sessions, tokens, access codes and links also end by the clock, so there is no event to wait for.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Returns once `may` is false.
pub(crate) async fn until_refused(may: impl Fn() -> bool) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if !may() {
            return;
        }
    }
}

/// Aborts a streamed body once `may` is false, so that the client doesn't take a part for the whole. A client that has
/// paused is checked before it gets more.
pub(crate) fn only_while(response: Response, may: impl Fn() -> bool + Send + 'static) -> Response {
    if response.body().size_hint().exact().is_some() {
        return response;
    }
    response.map(|body| {
        let state = (body.into_data_stream(), Box::pin(until_refused(may)));
        Body::from_stream(stream::try_unfold(state, |(mut pieces, mut refused)| async move {
            let piece = tokio::select! {
                biased;
                () = &mut refused => return Err(io::Error::from(io::ErrorKind::PermissionDenied)),
                piece = pieces.next() => piece.transpose().map_err(io::Error::other)?,
            };
            Ok(piece.map(|piece| (piece, (pieces, refused))))
        }))
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_paused_download_gets_nothing_more_once_it_is_refused() {
        let is_allowed = Arc::new(AtomicBool::new(true));
        let (endless, may) = (Body::from_stream(stream::repeat("x").map(io::Result::Ok)), is_allowed.clone());
        let response = only_while(Response::new(endless), move || may.load(Ordering::Relaxed));
        let mut pieces = response.into_body().into_data_stream();
        for _ in 0..3 {
            assert!(pieces.next().await.unwrap().is_ok());
            tokio::time::sleep(2 * CHECK_INTERVAL).await;
        }
        is_allowed.store(false, Ordering::Relaxed);
        assert!(pieces.next().await.unwrap().is_err());
    }
}

//! Answers requests about cameras, each of which a hub node sends on a stream of its own.

use std::convert::Infallible;

use provision::messages::{BYTES_MAX, NOT_UNDERSTOOD, Response};
use quinn::{Connection, RecvStream, SendStream};
use tokio::task::JoinSet;

use super::CameraService;

/// Per connection. Enough that a change needn't wait behind a page full of pictures.
const REQUESTS_MAX: u32 = 32;

/// Never returns: the connection's other tasks notice when it ends.
pub(crate) async fn serve_hub(service: Option<&CameraService>, connection: &Connection) -> Infallible {
    if let Some(service) = service {
        connection.set_max_concurrent_bi_streams(REQUESTS_MAX.into());
        let mut requests = JoinSet::new();
        while let Ok(stream) = connection.accept_bi().await {
            while requests.try_join_next().is_some() {}
            requests.spawn(answer(service.clone(), stream));
        }
    }
    std::future::pending().await
}

/// An error means that the hub no longer waits for the answer.
async fn answer(
    service: CameraService,
    (mut send, mut receive): (SendStream, RecvStream),
) -> anyhow::Result<()> {
    let response = match serde_json::from_slice(&receive.read_to_end(BYTES_MAX).await?) {
        Ok(request) => tokio::select! {
            response = service.answer(request) => response,
            _ = send.stopped() => return Ok(()),
        },
        Err(_) => Response::Failed(NOT_UNDERSTOOD.to_owned()),
    };
    send.set_priority(sender::priority::CONTROL)?;
    send.write_all(&serde_json::to_vec(&response)?).await?;
    Ok(send.finish()?)
}

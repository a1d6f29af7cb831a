//! Answers requests about cameras, each of which a hub node sends on a stream of its own, and passes on its other streams.

use std::convert::Infallible;
use std::sync::Arc;

use modules::sharing::STREAM_MARK;
use provision::messages::{BYTES_MAX, NOT_UNDERSTOOD, Response};
use quinn::{Connection, RecvStream, SendStream};
use tokio::task::JoinSet;

use super::CameraService;
use crate::module_handover::ModuleHandover;
use crate::updates::UpdateLink;

/// Per connection. Enough that a change needn't wait behind a page full of pictures.
const REQUESTS_MAX: u32 = 32;

/// Never returns: the connection's other tasks notice when it ends.
pub(crate) async fn serve_hub(
    service: Option<&CameraService>,
    modules: Option<&Arc<ModuleHandover>>,
    updates: Option<UpdateLink>,
    connection: &Connection,
) -> Infallible {
    if let Some(service) = service {
        connection.set_max_concurrent_bi_streams(REQUESTS_MAX.into());
        let mut requests = JoinSet::new();
        while let Ok(stream) = connection.accept_bi().await {
            while requests.try_join_next().is_some() {}
            let (service, modules, connection) = (service.clone(), modules.cloned(), connection.clone());
            let updates = updates.clone();
            requests.spawn(async move {
                let ((send, mut receive), mut first) = (stream, [0]);
                receive.read_exact(&mut first).await?;
                if let Some(updates) = updates.filter(|_| first == [wire::update_stream::STREAM_MARK]) {
                    return updates.serve(send, receive).await;
                }
                match modules.filter(|_| first == [STREAM_MARK]) {
                    Some(modules) => modules.serve(&connection, send, receive).await,
                    None => answer(service, first[0], (send, receive)).await,
                }
            });
        }
    }
    std::future::pending().await
}

/// An error means that the hub no longer waits for the answer.
async fn answer(
    service: CameraService,
    first_byte: u8,
    (mut send, mut receive): (SendStream, RecvStream),
) -> anyhow::Result<()> {
    let request = [vec![first_byte], receive.read_to_end(BYTES_MAX - 1).await?].concat();
    let response = match serde_json::from_slice(&request) {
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

//! Still pictures for the hub's own use, from the node that has a site's latest seconds.

use std::sync::Arc;

use access::Caller;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use bytes::Bytes;
use serve::{RelayedApi, RemoteClient};
use wire::{SiteId, StreamId, UnixMicros};

use super::HubNodes;
use super::requests::{RequestHead, pass_on};

const PICTURE_BYTES_MAX: usize = 1 << 20;

#[derive(Clone)]
pub(crate) struct HubStills {
    pub(crate) nodes: Arc<HubNodes>,
    pub(crate) api: RelayedApi,
}

impl HubStills {
    /// A JPEG of any of the camera's streams that the hub has at that time.
    pub(crate) async fn of_camera(self, site: SiteId, camera: String, at: UnixMicros) -> Option<Bytes> {
        let streams = self.api.survey().streams().await.ok()?.remove(&site)?;
        for stream in streams.iter().filter(|stream| stream.camera() == camera) {
            if let Some(picture) = self.of_stream(&site, stream, at).await {
                return Some(picture);
            }
        }
        None
    }

    async fn of_stream(&self, site: &SiteId, stream: &StreamId, at: UnixMicros) -> Option<Bytes> {
        let (camera, name) = (stream.camera(), stream.stream());
        let path = format!("/api/v1/sites/{site}/cameras/{camera}/still?stream={name}&at={}", at.0);
        let (head, ()) = Request::get(path).extension(Caller::local()).body(()).ok()?.into_parts();
        let answer = match self.nodes.other_reader(site) {
            Some(node) => pass_on(&self.nodes.relay, node, &RequestHead::of(&head)?, &[]).await.ok()?,
            None => {
                let request = Request::from_parts(head, Body::empty());
                self.api.handle(request, Caller::local(), RemoteClient::default()).await
            }
        };
        let picture = answer.status().is_success().then(|| answer.into_body())?;
        to_bytes(picture, PICTURE_BYTES_MAX).await.ok()
    }
}

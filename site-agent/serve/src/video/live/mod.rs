//! Live video: an endless MP4 for players, and a WebSocket with many cameras for browsers (`docs/design/video.md`).

mod mp4_stream;
mod socket;
pub(crate) mod tiles;

use std::sync::Arc;

use access::Right;
use axum::Extension;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::context::app::ApiState;
use crate::guard::rights::{Reach, needs};

pub(crate) fn operations() -> OpenApiRouter<Arc<ApiState>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(socket::watch_cameras)))
        .route_layer(Extension(socket::Limits::default()))
        .routes(needs(Right::View, Reach::Site, routes!(mp4_stream::watch_live)))
        .route_layer(Extension(Arc::new(mp4_stream::slots())))
}

//! Sends to the hub what this machine has recorded as a standby for another site.
//!
//! This is an ordinary replication session over an existing connection. This module doesn't know who chose the standby,
//! nor how the hub node was found.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use wire::dial::PathIndex;
use wire::{OriginId, proto};

use super::context::SessionHooks;
use super::control::check_welcome;
use super::session::ReplicationSession;
use super::source::ReplicationSource;

struct Host {
    source: ReplicationSource,
}

impl SessionHooks for Host {
    fn welcomed(&self, _: (&quinn::Connection, u64), welcome: &proto::Welcome) -> anyhow::Result<()> {
        check_welcome(&self.source.site, welcome)
    }

    fn path_name(&self, _: PathIndex) -> String {
        String::new()
    }
}

/// Sends existing and new recordings until the connection breaks or, after a goodbye, until `cancel`. `origin` is the run
/// of this machine, `software` its version.
pub async fn forward_recordings(
    source: &ReplicationSource,
    connection: &quinn::Connection,
    (origin, software): (OriginId, &str),
    cancel: &CancellationToken,
) -> anyhow::Result<()> {
    let hello = proto::Hello {
        protocol_min: wire::PROTOCOL,
        protocol_max: wire::PROTOCOL,
        software: software.to_owned(),
        origin: bytes::Bytes::copy_from_slice(&origin.0),
        purpose: proto::Purpose::Host.into(),
        hosted: source.site.as_str().to_owned(),
        ..Default::default()
    };
    let owner = (Arc::new(Host { source: source.clone() }) as Arc<dyn SessionHooks>, source.clone());
    let connection = (PathIndex::default(), connection.clone());
    let mut session = ReplicationSession::start(owner, connection, hello, cancel).await?;
    let ended = session.wait().await;
    session.close(ended).await.map_err(|(error, _)| error)
}

//! Sends to the hub what this machine has recorded as another site's standby or partner, or, from a hub node, its copies.
//!
//! This is an ordinary replication session, opened again until nothing is left. This module doesn't know who chose the
//! standby, nor how a hub node is found.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use wire::dial::{PathIndex, ReconnectBackoff};
use wire::{OriginId, proto};

use super::context::SessionHooks;
use super::control::check_welcome;
use super::session::ReplicationSession;
use super::source::{RecorderKind, ReplicationSource};
use super::storage::copy_contents;

/// How this machine reaches the hub node that stores a site's footage.
pub trait Route: Sync {
    type Node: Send;

    /// The nodes to try, in order. It may wait until trying makes sense.
    fn nodes(&self) -> impl Future<Output = Vec<Self::Node>> + Send;

    fn connect(&self, node: Self::Node) -> impl Future<Output = anyhow::Result<quinn::Connection>> + Send;

    /// Returns the reason if an attempt or a session has to be given up at once.
    fn interrupted(&self) -> impl Future<Output = anyhow::Error> + Send {
        std::future::pending()
    }

    /// No node has taken the footage.
    fn report_failure(&self, why: &str);
}

pub struct Forwarder<'a> {
    pub source: &'a ReplicationSource,
    /// The run of this machine.
    pub origin: OriginId,
    pub software: &'a str,
}

enum SessionEnd {
    Goodbye,
    /// The policies have changed, or there is more to offer.
    Outdated,
}

impl Forwarder<'_> {
    /// Sends existing and new recordings until nothing was left for a while or, after a goodbye, until `cancel`.
    pub async fn run(&self, route: &impl Route, cancel: &CancellationToken) {
        let mut backoff = ReconnectBackoff::new(wire::clock::now());
        'sessions: loop {
            // Random, so that not all machines reconnect at the same moment.
            let pause = backoff.pause(wire::clock::now(), (wire::clock::seed() % 1000) as f64 / 1000.0);
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = cancel.cancelled() => return,
            }
            let (mut why, mut lasted) = ("no address of the hub is known".to_owned(), Duration::ZERO);
            for node in route.nodes().await {
                let mut opened = None;
                let attempt = async {
                    let connection = route.connect(node).await?;
                    opened = Some(wire::clock::now());
                    let session = cancel.child_token();
                    tokio::select! {
                        // The hub may close the connection before this side has noticed that its goodbye has arrived.
                        sent = self.send(&connection, &session) => if session.is_cancelled() { Ok(SessionEnd::Goodbye) } else { sent },
                        never = self.source.cancel_when_idle(&session) => match never {},
                    }
                };
                let sent = tokio::select! {
                    sent = attempt => sent,
                    error = route.interrupted() => Err(error),
                };
                let error = match sent {
                    Ok(SessionEnd::Goodbye) => return,
                    Ok(SessionEnd::Outdated) => continue 'sessions,
                    Err(error) => error,
                };
                lasted = lasted.max(opened.map_or(Duration::ZERO, |opened| opened.elapsed()));
                why = wire::text::format_error_chain(&*error);
            }
            route.report_failure(&why);
            backoff.connection_ended(wire::clock::now(), lasted);
        }
    }

    async fn send(
        &self,
        connection: &quinn::Connection,
        cancel: &CancellationToken,
    ) -> anyhow::Result<SessionEnd> {
        let policies = self.source.replication.rules().policies.clone();
        let purpose =
            if self.source.recorder.is_copies() { proto::Purpose::Copies } else { proto::Purpose::Host };
        let is_partner = self.source.recorder == RecorderKind::Partner;
        let hello = proto::Hello {
            protocol_min: wire::PROTOCOL,
            protocol_max: wire::PROTOCOL,
            software: self.software.to_owned(),
            origin: bytes::Bytes::copy_from_slice(&self.origin.0),
            purpose: purpose.into(),
            policies: policies.to_proto(),
            hosted: self.source.site.as_str().to_owned(),
            disk: is_partner
                .then(|| copy_contents(&self.source.archive, &self.source.site, wire::clock::wall()))
                .flatten(),
            ..Default::default()
        };
        let owner =
            (Arc::new(Host { source: self.source.clone() }) as Arc<dyn SessionHooks>, self.source.clone());
        let connection = (PathIndex::default(), connection.clone());
        let mut session = ReplicationSession::start(owner, connection, hello, cancel).await?;
        let shared = session.shared.clone();
        let ended = tokio::select! {
            ended = session.wait() => Some(ended),
            _ = shared.needs_new_offer.wait() => None,
            () = self.source.replication.until_policies_differ(&policies) => None,
        };
        let is_outdated = ended.is_none();
        match session.close(ended.unwrap_or(Ok(()))).await {
            Ok(()) => Ok(SessionEnd::Goodbye),
            Err(_) if is_outdated => Ok(SessionEnd::Outdated),
            Err((error, _)) => Err(error),
        }
    }
}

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

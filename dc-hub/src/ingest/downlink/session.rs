//! Runs the tasks of one session.

use std::sync::Arc;

use anyhow::Context;
use archive::LedgerSender;
use takeover::heartbeats;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinSet;
use wire::session::disk_contents::DiskContents;
use wire::session::hub::Peer;
use wire::{OriginId, frame, proto};

use super::ledgers::Ledgers;
use super::memory::Window;
use super::site_connection::SiteConnection;
use super::{Downlink, control, parts, previews};

/// Stored parts that can wait for the session; more senders have to wait.
const STORED_QUEUE_SIZE: usize = 1024;

/// See the fields of [`SiteConnection`].
pub(super) struct SessionSender {
    pub(super) sender: LedgerSender,
    pub(super) origin: OriginId,
    pub(super) copies_of: Option<String>,
    pub(super) kind: Peer,
    pub(super) disk: Option<DiskContents>,
}

/// A running session.
pub(super) struct Session {
    pub(super) peer: Arc<SiteConnection>,
    /// The tasks of the session.
    pub(super) tasks: JoinSet<anyhow::Result<()>>,
}

impl Session {
    /// Accepts the session and starts its tasks.
    pub(super) async fn begin(
        downlink: Downlink,
        SessionSender { sender, origin, copies_of, kind, disk }: SessionSender,
        connection: &quinn::Connection,
        (mut send, reader): (quinn::SendStream, frame::Reader<quinn::RecvStream>),
        welcome: proto::Welcome,
    ) -> anyhow::Result<Self> {
        heartbeats::write_message(&mut send, proto::hub_message::Kind::Welcome(welcome)).await?;
        let (stored, to_session) = mpsc::channel(STORED_QUEUE_SIZE);
        let memory = downlink.memory.share(sender.host.as_deref().unwrap_or(sender.site.as_str()));
        let window = Window::open(&downlink.memory, connection);
        let turns = downlink.load.turn_queue();
        let peer = Arc::new(SiteConnection {
            downlink,
            site: sender.site.clone(),
            sender,
            copies_of,
            kind,
            disk,
            origin,
            connection: connection.clone(),
            ledgers: Ledgers::default(),
            stored,
            memory,
            window,
            turns,
            large_part_waits: Notify::new(),
            keys_when_dropped: tokio::sync::SetOnce::new(),
        });
        let mut tasks = JoinSet::new();
        let (share_turn, shared_turn) = oneshot::channel();
        let (controlling, receiving) = (peer.clone(), peer.clone());
        tasks.spawn(async move {
            let turn = controlling.downlink.session_locks.take(&controlling.sender).await;
            let _ = share_turn.send(turn.clone()); // the session may be ending
            control::run(controlling, turn, send, reader, to_session).await
        });
        tasks.spawn(
            async move { parts::accept(receiving, shared_turn.await.context("session is gone")?).await },
        );
        tasks.spawn(previews::request(peer.clone()));
        tasks.spawn(super::locked_parts::end_with_new_key(peer.clone()));
        Ok(Self { peer, tasks })
    }

    /// Waits until one of the tasks ends, then stops the others.
    pub(super) async fn wait_for_end(mut self) -> anyhow::Result<()> {
        let ended = self.tasks.join_next().await;
        self.tasks.shutdown().await;
        match ended {
            Some(Ok(result)) => result,
            Some(Err(panic)) => Err(anyhow::Error::new(panic).context("a task of the connection")),
            None => Ok(()),
        }
    }
}

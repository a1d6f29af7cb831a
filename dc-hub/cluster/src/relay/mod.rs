//! Lets a hub node ask the others. Each question has a stream of its own, which begins with the name of its topic.
//!
//! A relay's connection lasts no longer than the control log's to the same node, so only members are asked or answered.
//! Nothing is repeated: a question to a node that dies fails after the idle timeout of 3 s.
//!
//! It must not know what is asked.

mod calls;
mod dial;
mod pipes;
mod serve;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control_log::{ControlLog, Member};
use decide::NodeId;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use quinn::{RecvStream, SendStream};
use serde::Serialize;
use serde::de::DeserializeOwned;
use service::workers::Workers;
use wire::UnixMicros;
use wire::shares::{Place, Places, SharedLimit, current_caller};

use super::framing;
use super::peers::HubPeers;
pub use crate::call;
pub use calls::{Call, Payload, Raw, Streamed};
use pipes::Pool;
pub use pipes::{Pipe, PipeEnd};

/// Open streams from one node to another. Each may hold 1 MiB that its reader hasn't taken yet.
const STREAMS_MAX: u32 = 1024;
/// Of these, streams that last as long as a client likes, such as live pictures. The rest is kept for questions.
const LASTING_STREAMS: SharedLimit = SharedLimit::new("streams from other nodes", 768);
/// For a question, from its first byte to the last of its answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
const PIPE_TOPIC: &str = "pipe";
const TOPIC_BYTES_MAX: u32 = 64;
/// The stream's error code for a topic that this version doesn't know, or doesn't answer yet because it is starting.
const UNKNOWN_TOPIC: u32 = 1;
const WHY_UNKNOWN_TOPIC: &str = "it is starting or stopping, or runs an earlier version";

/// Whether a node can be asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeReach {
    Up,
    /// Dead, paused or cut off from this node. `since` is when this node noticed, or started.
    Down {
        since: UnixMicros,
    },
}

/// Each names the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RelayError {
    /// Nothing was sent.
    #[error("{0} is down")]
    Down(String),
    /// Nothing was sent.
    #[error("{0}")]
    Busy(String),
    /// The node may have acted on the question.
    #[error("{node} didn't answer: {why}")]
    Lost { node: String, why: String },
    /// The error of the node's handler.
    #[error("{why}")]
    Refused { node: String, why: String },
}

/// A stream to or from another node.
pub struct RelayStream {
    pub send: SendStream,
    pub receive: RecvStream,
    _place: Option<Place>,
}

impl RelayStream {
    pub async fn write_json(&mut self, message: &impl Serialize) -> std::io::Result<()> {
        framing::write(&mut self.send, &serde_json::to_vec(message)?).await
    }

    pub async fn read_message(&mut self) -> std::io::Result<Bytes> {
        let message = framing::read(&mut self.receive, framing::MESSAGE_MAX).await?;
        message.ok_or_else(|| std::io::Error::other("it closed the stream; it may be starting or stopping"))
    }

    pub async fn read_json<T: DeserializeOwned>(&mut self) -> std::io::Result<T> {
        Ok(serde_json::from_slice(&self.read_message().await?)?)
    }
}

impl From<RelayStream> for PipeEnd {
    fn from(stream: RelayStream) -> Self {
        Self::new(tokio::io::join(stream.receive, stream.send))
    }
}

#[derive(Clone)]
enum Handler {
    Answer(Arc<dyn Fn(Bytes) -> BoxFuture<'static, Result<Bytes, String>> + Send + Sync>),
    Stream(Arc<dyn Fn(NodeId, RelayStream) -> BoxFuture<'static, ()> + Send + Sync>),
}

type PipeHandler = Arc<dyn Fn(PipeEnd) -> BoxFuture<'static, ()> + Send + Sync>;

/// Carries questions to other nodes, which pass them to [`Relay::handle`].
pub trait CallTransport: Send + Sync {
    fn reach(&self, node: NodeId) -> NodeReach;
    /// The inner error is the handler's. It needs no timeout: the caller drops the future.
    fn ask(
        &self,
        node: NodeId,
        topic: &'static str,
        question: Bytes,
    ) -> BoxFuture<'_, std::io::Result<Result<Bytes, String>>>;
}

/// Clones share their connections and handlers.
#[derive(Clone)]
pub struct Relay(Arc<Inner>);

struct Inner {
    me: NodeId,
    transport: Box<dyn CallTransport>,
    members: tokio::sync::watch::Receiver<BTreeMap<NodeId, Member>>,
    links: dial::Links,
    handlers: Mutex<BTreeMap<&'static str, Handler>>,
    pipe_handler: Mutex<Option<PipeHandler>>,
    /// The connections from other nodes.
    callers: Mutex<BTreeMap<pipes::Secret, quinn::Connection>>,
    lasting: Places,
}

impl Relay {
    pub fn start(log: &ControlLog, me: NodeId, peers: &HubPeers, workers: &Workers) -> Self {
        let links = dial::Links::new();
        workers.keep_running(
            "relay to other nodes",
            (links.clone(), me, peers.clone(), log.members()),
            |(links, me, peers, members), _| {
                Box::pin(links.clone().keep(*me, peers.clone(), members.clone()))
            },
        );
        Self::new(log, me, Box::new(links.clone()), links)
    }

    /// A relay without connections. It has questions and answers, but no streams.
    pub fn over(log: &ControlLog, me: NodeId, transport: Box<dyn CallTransport>) -> Self {
        Self::new(log, me, transport, dial::Links::new())
    }

    fn new(log: &ControlLog, me: NodeId, transport: Box<dyn CallTransport>, links: dial::Links) -> Self {
        Self(Arc::new(Inner {
            me,
            transport,
            members: log.members(),
            links,
            handlers: Mutex::default(),
            pipe_handler: Mutex::default(),
            callers: Mutex::default(),
            lasting: Places::new(LASTING_STREAMS),
        }))
    }

    /// Drops the handlers, and with them whatever they hold open.
    pub fn stop(&self) {
        drop(std::mem::take(&mut *self.0.handlers.lock()));
        drop(self.0.pipe_handler.lock().take());
    }

    pub fn me(&self) -> NodeId {
        self.0.me
    }

    /// All nodes of the hub, this one too.
    pub fn members(&self) -> BTreeMap<NodeId, Member> {
        self.0.members.borrow().clone()
    }

    pub fn others(&self) -> Vec<NodeId> {
        self.0.members.borrow().keys().copied().filter(|node| *node != self.0.me).collect()
    }

    /// `None` if it isn't a member, or not any more.
    pub fn name_of(&self, node: NodeId) -> Option<String> {
        self.0.members.borrow().get(&node).map(|member| member.name.clone())
    }

    /// This node itself is always up.
    pub fn reach(&self, node: NodeId) -> NodeReach {
        if node == self.0.me { NodeReach::Up } else { self.0.transport.reach(node) }
    }

    /// A node that has just started or joined takes all others for down. Call this before acting on that.
    pub async fn await_first_contact(&self, node: NodeId) {
        if matches!(self.reach(node), NodeReach::Down { .. }) {
            self.0.links.await_first_contact(node).await;
        }
    }

    /// Asks a node, which may be this one.
    pub async fn ask<Q: Payload, A: Payload>(
        &self,
        node: NodeId,
        call: Call<Q, A>,
        question: &Q,
    ) -> Result<A, RelayError> {
        let question = question.encode().map_err(|error| self.lost(node, error))?;
        let answer = self.exchange(node, call.topic, call.patience, question).await?;
        A::decode(answer).map_err(|error| self.lost(node, error))
    }

    /// Asks all of `nodes` at once. Each has an entry in the result, so that one that didn't answer isn't overlooked.
    pub async fn ask_all<Q: Payload, A: Payload>(
        &self,
        nodes: Vec<NodeId>,
        call: Call<Q, A>,
        question: &Q,
    ) -> BTreeMap<NodeId, Result<A, RelayError>> {
        let answers = join_all(nodes.iter().map(|node| self.ask(*node, call, question))).await;
        nodes.into_iter().zip(answers).collect()
    }

    async fn exchange(
        &self,
        node: NodeId,
        topic: &'static str,
        patience: Option<Duration>,
        question: Bytes,
    ) -> Result<Bytes, RelayError> {
        let lost = |error: std::io::Error| match error.get_ref().and_then(|error| error.downcast_ref()) {
            Some(quinn::ReadError::Reset(code)) if *code == UNKNOWN_TOPIC.into() => {
                self.lost(node, WHY_UNKNOWN_TOPIC)
            }
            _ => self.lost(node, error),
        };
        let is_here = node == self.0.me;
        let exchange = async {
            match self.reach(node) {
                _ if is_here => self
                    .handle(topic, question)
                    .await
                    .ok_or_else(|| self.lost(node, "it is starting or stopping")),
                NodeReach::Up => self.0.transport.ask(node, topic, question).await.map_err(lost),
                NodeReach::Down { .. } => Err(RelayError::Down(self.label(node))),
            }
        };
        let patience = patience.unwrap_or(if is_here { Duration::MAX } else { ANSWER_TIMEOUT });
        let answer = tokio::time::timeout(patience, exchange).await;
        let answer = answer.map_err(|_| self.lost(node, format!("no answer within {patience:?}")))??;
        answer.map_err(|why| RelayError::Refused { node: self.label(node), why })
    }

    /// Answers a question at this node. `None` if nothing answers its topic.
    pub async fn handle(&self, topic: &str, question: Bytes) -> Option<Result<Bytes, String>> {
        let Handler::Answer(answer) = self.handler(topic)? else { return None };
        Some(answer(question).await)
    }

    /// Opens a stream that may last, to another node, and sends the question.
    pub async fn open<Q: Payload>(
        &self,
        node: NodeId,
        call: Call<Q, Streamed>,
        question: &Q,
    ) -> Result<RelayStream, RelayError> {
        let (pool, place) = (self.pool(node)?, self.place(node)?);
        let opening = async {
            let mut stream = begin(&pool.connection, call.topic, Some(place)).await?;
            framing::write(&mut stream.send, &question.encode()?).await.map(|()| stream)
        };
        let stream = tokio::time::timeout(ANSWER_TIMEOUT, opening).await;
        stream.ok().and_then(Result::ok).ok_or_else(|| RelayError::Down(self.label(node)))
    }

    /// Begins an exchange that may be large and may last, with the node's [handler of pipes](Self::accept_pipes).
    pub async fn open_pipe(&self, node: NodeId) -> Result<Pipe, RelayError> {
        let (pool, place) = (self.pool(node)?, self.place(node)?);
        if let Some(end) = pool.take().await {
            return Ok(Pipe { end, pool, is_tcp: true, _place: place });
        }
        let stream = tokio::time::timeout(ANSWER_TIMEOUT, begin(&pool.connection, PIPE_TOPIC, None)).await;
        let stream = stream.ok().and_then(Result::ok).ok_or_else(|| RelayError::Down(self.label(node)))?;
        Ok(Pipe { end: stream.into(), pool, is_tcp: false, _place: place })
    }

    /// The handler serves one exchange after the other, until the pipe ends.
    pub fn accept_pipes<F>(&self, handler: impl Fn(PipeEnd) -> F + Clone + Send + Sync + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let over_quic = handler.clone();
        let over_quic = Handler::Stream(Arc::new(move |_, stream| Box::pin(over_quic(stream.into()))));
        self.0.handlers.lock().insert(PIPE_TOPIC, over_quic);
        *self.0.pipe_handler.lock() = Some(Arc::new(move |end| Box::pin(handler(end))));
    }

    /// Answers `call` until the relay stops. The handler gets a clone of `state`.
    pub fn answer<S: Clone + Send + Sync + 'static, Q: Payload, A: Payload, F>(
        &self,
        call: Call<Q, A>,
        state: &S,
        handler: impl Fn(S, Q) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<A, String>> + Send + 'static,
    {
        let state = state.clone();
        let handler = Handler::Answer(Arc::new(move |question| {
            let answer = Q::decode(question).map(|question| handler(state.clone(), question));
            Box::pin(async move {
                let answer =
                    answer.map_err(|error| format!("the question is of another version: {error}"))?;
                answer.await?.encode().map_err(|error| error.to_string())
            })
        }));
        self.0.handlers.lock().insert(call.topic, handler);
    }

    /// Like [`Self::answer`], off the async runtime.
    pub fn answer_blocking<S: Clone + Send + Sync + 'static, Q: Payload, A: Payload>(
        &self,
        call: Call<Q, A>,
        state: &S,
        handler: fn(&S, Q) -> Result<A, String>,
    ) {
        self.answer(call, state, move |state, question| async move {
            let answering = tokio::task::spawn_blocking(move || handler(&state, question));
            answering.await.map_err(|error| error.to_string())?
        });
    }

    /// Serves the streams that other nodes [open](Self::open). The handler is dropped if the connection ends.
    pub fn accept<S: Clone + Send + Sync + 'static, Q: Payload, F>(
        &self,
        call: Call<Q, Streamed>,
        state: &S,
        handler: fn(S, NodeId, Q, RelayStream) -> F,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        let state = state.clone();
        let handler = Handler::Stream(Arc::new(move |from, mut stream| {
            let state = state.clone();
            Box::pin(async move {
                let question = tokio::time::timeout(ANSWER_TIMEOUT, stream.read_message()).await;
                if let Ok(Ok(question)) = question.map(|read| read.and_then(Q::decode)) {
                    handler(state, from, question, stream).await;
                }
            })
        }));
        self.0.handlers.lock().insert(call.topic, handler);
    }

    /// The error for a stream to `node` that broke.
    pub fn lost(&self, node: NodeId, why: impl ToString) -> RelayError {
        RelayError::Lost { node: self.label(node), why: why.to_string() }
    }

    fn handler(&self, topic: &str) -> Option<Handler> {
        self.0.handlers.lock().get(topic).cloned()
    }

    fn place(&self, node: NodeId) -> Result<Place, RelayError> {
        let place = self.0.lasting.take(&current_caller());
        place.map_err(|refusal| RelayError::Busy(format!("{refusal}; ask {} itself", self.label(node))))
    }

    fn pool(&self, node: NodeId) -> Result<Arc<Pool>, RelayError> {
        self.0.links.get(node).map_err(|_| RelayError::Down(self.label(node)))
    }

    /// Since when another node is down, or was if it has only just come back. The earliest time stands for this node's start.
    pub fn lost_at(&self, node: NodeId, back_within: Duration) -> Option<UnixMicros> {
        self.0.links.lost_at(node, back_within).filter(|_| node != self.0.me)
    }

    /// Its name, or its number if it isn't a member.
    pub fn label(&self, node: NodeId) -> String {
        self.name_of(node).unwrap_or_else(|| node.to_string())
    }
}

impl CallTransport for dial::Links {
    fn reach(&self, node: NodeId) -> NodeReach {
        self.get(node).err().unwrap_or(NodeReach::Up)
    }

    fn ask(
        &self,
        node: NodeId,
        topic: &'static str,
        question: Bytes,
    ) -> BoxFuture<'_, std::io::Result<Result<Bytes, String>>> {
        Box::pin(async move {
            let pool = self.get(node).map_err(|_| std::io::ErrorKind::NotConnected)?;
            let mut stream = begin(&pool.connection, topic, None).await?;
            framing::write(&mut stream.send, &question).await?;
            // An error, or else nothing and then the answer.
            let why = String::from_utf8_lossy(&stream.read_message().await?).into_owned();
            Ok(if why.is_empty() { Ok(stream.read_message().await?) } else { Err(why) })
        })
    }
}

async fn begin(
    connection: &quinn::Connection,
    topic: &str,
    place: Option<Place>,
) -> std::io::Result<RelayStream> {
    let (mut send, receive) = connection.open_bi().await?;
    framing::write(&mut send, topic.as_bytes()).await?;
    Ok(RelayStream { send, receive, _place: place })
}

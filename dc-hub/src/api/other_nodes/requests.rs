//! Passes an HTTP request to another node, and streams the response back.
//!
//! Each way has a head as JSON, then the body. That of the response comes in pieces, and an empty one ends it: so a client whose
//! download breaks off at either node sees an error, never a short file. The client's pace holds back the node that reads.

use std::io;

use access::{Caller, Grant, Scope};
use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use cluster::framing;
use cluster::relay::{Pipe, PipeEnd, Relay, RelayError};
use control_log::ControlLog;
use decide::NodeId;
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use serve::{AuditedByOtherNode, RelayedApi, RemoteClient};
use wire::UnixMicros;

const PIECE_BYTES_MAX: usize = 256 << 10;
/// No release passes on a larger request.
pub(super) const BODY_BYTES_MAX: u32 = 2 << 20;
/// It has the caller's roles, which came in one body, and the headers.
const HEAD_BYTES_MAX: u32 = 2 * BODY_BYTES_MAX;

/// A request whose sender this node has authenticated.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct RequestHead {
    method: String,
    uri: String,
    headers: Vec<(String, String)>,
    /// `None` for whoever has the own token of the client's node.
    caller: Option<(String, Vec<Grant>)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    posts_events: Option<Scope>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    caller_created: Option<UnixMicros>,
    client: RemoteClient,
}

#[derive(Serialize, Deserialize)]
struct ResponseHead {
    status: u16,
    headers: Vec<(String, String)>,
}

impl RequestHead {
    /// `None` if nobody is signed in.
    pub(super) fn of(request: &Parts) -> Option<Self> {
        let caller = request.extensions.get::<Caller>()?;
        let mut headers = request.headers.clone();
        if caller.is_local() {
            headers.remove(header::AUTHORIZATION);
        }
        Some(Self {
            method: request.method.to_string(),
            uri: request.uri.path_and_query()?.to_string(),
            headers: pairs(&headers),
            caller: (!caller.is_local()).then(|| (caller.name().to_owned(), caller.grants().to_vec())),
            posts_events: caller.posts_events().cloned(),
            caller_created: caller.principal().created,
            client: request.extensions.get().copied().unwrap_or_default(),
        })
    }

    /// For the link of a case, which is its own credential: the sender has no rights, whoever he is.
    pub(super) fn of_stranger(request: &Parts) -> Self {
        Self {
            method: request.method.to_string(),
            uri: request.uri.path().to_owned(),
            headers: pairs(&request.headers).into_iter().filter(|(name, _)| name == "range").collect(),
            caller: Some(("anonymous".to_owned(), Vec::new())),
            posts_events: None,
            caller_created: None,
            client: request.extensions.get().copied().unwrap_or_default(),
        }
    }

    /// Another request of the same sender.
    pub(super) fn get(&self, uri: String) -> Self {
        Self { method: "GET".to_owned(), uri, headers: Vec::new(), ..self.clone() }
    }
}

pub(super) async fn pass_on(
    relay: &Relay,
    node: NodeId,
    head: &RequestHead,
    body: &[u8],
) -> Result<Response, RelayError> {
    let mut pipe = relay.open_pipe(node).await?;
    let exchange = async {
        pipe.send(&serde_json::to_vec(head)?).await?;
        pipe.send(body).await?;
        Ok::<ResponseHead, io::Error>(serde_json::from_slice(&pipe.receive().await?)?)
    };
    let head = exchange.await.map_err(|error| relay.lost(node, error))?;
    let headers = header_map(head.headers);
    let length = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let mut response = Response::new(body_of(pipe, length));
    *response.status_mut() = StatusCode::from_u16(head.status).map_err(|error| relay.lost(node, error))?;
    *response.headers_mut() = headers;
    response.extensions_mut().insert(AuditedByOtherNode);
    Ok(response)
}

fn body_of(pipe: Pipe, length: Option<usize>) -> Body {
    Body::from_stream(futures::stream::try_unfold(Some((pipe, 0)), move |state| async move {
        let Some((mut pipe, before)) = state else { return Ok::<_, io::Error>(None) };
        let piece = pipe.receive().await?;
        let total = before + piece.len();
        // The server asks for nothing after the announced length.
        if piece.is_empty() || (Some(total) == length && pipe.receive().await?.is_empty()) {
            pipe.finish();
            return Ok(Some((piece, None)));
        }
        Ok(Some((piece, Some((pipe, total)))))
    }))
}

pub(super) fn serve(relay: &Relay, api: RelayedApi, log: ControlLog) {
    relay.accept_pipes(move |mut pipe| {
        let (api, log) = (api.clone(), log.clone());
        async move { while answer(&api, &log, &mut pipe).await.is_ok() {} }
    });
}

async fn answer(
    api: &RelayedApi,
    log: &ControlLog,
    PipeEnd { receive, send }: &mut PipeEnd,
) -> io::Result<()> {
    let head: RequestHead = serde_json::from_slice(&receive.message_of_at_most(HEAD_BYTES_MAX).await?)?;
    let request = Request::builder().method(head.method.as_str()).uri(head.uri);
    let mut request = request
        .body(Body::from(receive.message_of_at_most(BODY_BYTES_MAX).await?))
        .map_err(io::Error::other)?;
    *request.headers_mut() = header_map(head.headers);
    let caller = match head.caller {
        Some((name, grants)) => Caller::new(&name, &grants, log.state().accounts().clone())
            .created_at(head.caller_created)
            .posting_events(head.posts_events),
        None => Caller::local(),
    };
    let respond = async {
        let (response, body) = api.handle(request, caller, head.client).await.into_parts();
        let head = ResponseHead { status: response.status.as_u16(), headers: pairs(&response.headers) };
        framing::write(send, &serde_json::to_vec(&head)?).await?;
        let mut body = body.into_data_stream();
        while let Some(data) = body.next().await {
            for piece in data.map_err(io::Error::other)?.chunks(PIECE_BYTES_MAX) {
                framing::write(send, piece).await?;
            }
        }
        framing::write(send, &[]).await
    };
    tokio::select! {
        sent = respond => sent,
        () = receive.abandoned() => Err(io::ErrorKind::ConnectionAborted.into()),
    }
}

/// No header that the API reads or writes has other than visible ASCII.
fn pairs(headers: &HeaderMap) -> Vec<(String, String)> {
    headers
        .iter()
        .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())))
        .collect()
}

fn header_map(pairs: Vec<(String, String)>) -> HeaderMap {
    let header = |(name, value): (String, String)| {
        Some((HeaderName::try_from(name).ok()?, HeaderValue::try_from(value).ok()?))
    };
    pairs.into_iter().filter_map(header).collect()
}

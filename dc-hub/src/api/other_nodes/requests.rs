//! Passes an HTTP request to another node, and streams the response back.
//!
//! Each way has a head as JSON, then the body. That of the response comes in pieces, and an empty one ends it: so a client whose
//! download breaks off at either node sees an error, never a short file. The client's pace holds back the node that reads.

use std::io;

use access::{Caller, Grant};
use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use control_log::ControlLog;
use decide::NodeId;
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use serve::{AuditedByOtherNode, RelayedApi, RemoteClient};

use crate::cluster::framing;
use crate::cluster::relay::{Relay, RelayError, RelayStream};

const TOPIC: &str = "http";
const PIECE_BYTES_MAX: usize = 256 << 10;

/// A request whose sender this node has authenticated.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct RequestHead {
    method: String,
    uri: String,
    headers: Vec<(String, String)>,
    /// `None` for whoever has the own token of the client's node.
    caller: Option<(String, Vec<Grant>)>,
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
            client: request.extensions.get().copied().unwrap_or_default(),
        })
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
    let mut stream = relay.open(node, TOPIC).await?;
    let exchange = async {
        stream.write_json(head).await?;
        framing::write(&mut stream.send, body).await?;
        stream.read_json::<ResponseHead>().await
    };
    let head = exchange.await.map_err(|error| relay.lost(node, error))?;
    let pieces = futures::stream::try_unfold(stream, |mut stream| async move {
        let piece = stream.read_message().await?;
        Ok::<_, io::Error>((!piece.is_empty()).then_some((piece, stream)))
    });
    let mut response = Response::new(Body::from_stream(pieces));
    *response.status_mut() = StatusCode::from_u16(head.status).map_err(|error| relay.lost(node, error))?;
    *response.headers_mut() = header_map(head.headers);
    response.extensions_mut().insert(AuditedByOtherNode);
    Ok(response)
}

pub(super) fn serve(relay: &Relay, api: RelayedApi, log: ControlLog) {
    relay.accept(TOPIC, move |from, mut stream| {
        let (api, log) = (api.clone(), log.clone());
        async move {
            let client_gone = stream.send.stopped();
            tokio::select! {
                answered = answer(&api, &log, &mut stream) => if let Err(error) = answered {
                    tracing::debug!(%from, %error, "a relayed request has ended early");
                },
                _ = client_gone => {}
            }
        }
    });
}

async fn answer(api: &RelayedApi, log: &ControlLog, stream: &mut RelayStream) -> io::Result<()> {
    let head: RequestHead = stream.read_json().await?;
    let request = Request::builder().method(head.method.as_str()).uri(head.uri);
    let mut request = request.body(Body::from(stream.read_message().await?)).map_err(io::Error::other)?;
    *request.headers_mut() = header_map(head.headers);
    let caller = match head.caller {
        Some((name, grants)) => Caller::new(&name, &grants, log.state().accounts().clone()),
        None => Caller::local(),
    };
    let (response, body) = api.handle(request, caller, head.client).await.into_parts();
    stream
        .write_json(&ResponseHead { status: response.status.as_u16(), headers: pairs(&response.headers) })
        .await?;
    let mut body = body.into_data_stream();
    while let Some(data) = body.next().await {
        let mut data = data.map_err(io::Error::other)?;
        while !data.is_empty() {
            framing::write_bytes(&mut stream.send, data.split_to(data.len().min(PIECE_BYTES_MAX))).await?;
        }
    }
    framing::write_bytes(&mut stream.send, Bytes::new()).await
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

//! Which node answers a request. What isn't listed here needs only the control log, or asks the other nodes itself.

use std::collections::BTreeSet;
use std::time::Duration;

use api::footage::ExportList;
use axum::body::{Body, to_bytes};
use axum::extract::{MatchedPath, RawPathParams, Request};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::{Json, RequestPartsExt};
use bytes::Bytes;
use cluster::relay::RelayError;
use decide::NodeId;
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use serve::{ApiError, ErrorKind};
use wire::SiteId;

use super::HubNodes;
use super::requests::{BODY_BYTES_MAX, RequestHead, pass_on};

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Of a node's list of exports.
const LIST_BYTES_MAX: usize = 64 << 20;
const ABOUT_FOOTAGE: [&str; 12] = [
    "cameras",
    "coverage",
    "deletions",
    "events",
    "exports",
    "fetches",
    "gaps",
    "holds",
    "links",
    "report",
    "retention",
    "sites",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Destination {
    /// The node with the latest seconds of the site's footage. Any other can answer too, from the nodes that are up.
    Server,
    /// The site's keeper if it is up, since it has the site's connection. Any other can do what the control log allows.
    KeeperIfUp,
    Keeper,
    /// The node that has the export. Any node answers for a case of the hub, and one that has them gives its files.
    ExportOwner,
    AllExports,
    /// The same for the case of a link.
    LinkOwner,
}

fn destination(method: &Method, route: &str) -> Option<Destination> {
    let route = route.strip_prefix("/api/v1/")?;
    let Some(of_site) = route.strip_prefix("sites/{site}/") else {
        return match route {
            "exports" => Some(Destination::AllExports),
            _ if route.starts_with("links/{secret}") => Some(Destination::LinkOwner),
            _ => route.starts_with("exports/{id}").then_some(Destination::ExportOwner),
        };
    };
    Some(match of_site.strip_prefix("cameras/{camera}/") {
        Some("diagnosis" | "fetch" | "multicast.sdp") => Destination::Keeper,
        Some("certificate" | "device") => Destination::KeeperIfUp,
        // Every node has a connection to the site.
        Some("restart") => return None,
        Some(_) => Destination::Server,
        None => match of_site {
            "exports" | "masked-copies" | "event-marks" => Destination::Server,
            "holds" if method == Method::POST => Destination::Server,
            "reconcile" | "scrub" | "camera-search" | "camera-trial" => Destination::Keeper,
            "cameras" | "cameras/{camera}" | "camera-settings" | "camera-revisions" | "camera-rollback" => {
                Destination::KeeperIfUp
            }
            _ => return None,
        },
    })
}

/// Whether the answer tells what footage there is, or what keeps it. Without the control log it would say that there is none.
fn is_about_footage(route: &str) -> bool {
    let subject = route.strip_prefix("/api/v1/").and_then(|route| route.split('/').next());
    subject.is_some_and(|subject| ABOUT_FOOTAGE.contains(&subject))
}

/// A request that can be sent several times.
struct Passable {
    head: RequestHead,
    body: Bytes,
    is_change: bool,
    /// For this node.
    request: Request,
    here: Next,
}

impl Passable {
    async fn answer_here(self) -> Response {
        self.here.run(self.request).await
    }
}

impl HubNodes {
    pub(super) async fn answer(&self, request: Request, here: Next) -> Response {
        let route = request.extensions().get::<MatchedPath>();
        if self.log.is_fetched_anew() && route.is_some_and(|route| is_about_footage(route.as_str())) {
            let detail = "this server is fetching the control log anew: ask another one, or try again later";
            return ApiError::new(ErrorKind::NodeDown, detail).into_response();
        }
        let is_file = route.is_some_and(|route| {
            ["/files/{name}", "/videos/{name}"].iter().any(|end| route.as_str().ends_with(end))
        });
        let destination = route.and_then(|route| destination(request.method(), route.as_str()));
        let Some(destination) = destination.filter(|_| self.relay.members().len() > 1) else {
            return here.run(request).await;
        };
        let (mut parts, body) = request.into_parts();
        // It is in memory already, within its route's limit and this node's budget.
        let Ok(body) = to_bytes(body, BODY_BYTES_MAX as usize).await else {
            return ApiError::new(ErrorKind::TooLarge, "the body is incomplete, or larger than 2 MiB")
                .into_response();
        };
        // The first is the site, the id of an export, or the secret of a link.
        let parameters = parts.extract::<RawPathParams>().await.ok();
        let subject = parameters.and_then(|all| Some(all.iter().next()?.1.to_owned())).unwrap_or_default();
        let head = match destination {
            Destination::LinkOwner => Some(RequestHead::of_stranger(&parts)),
            _ => RequestHead::of(&parts),
        };
        let is_change = !parts.method.is_safe();
        let request = Request::from_parts(parts, Body::from(body.clone()));
        let Some(head) = head else { return here.run(request).await };
        let request = Passable { head, body, is_change, request, here };
        let case = match destination {
            Destination::ExportOwner => self.log.state().cases().get(&subject).map(|_| subject.clone()),
            Destination::LinkOwner => self.cases.of_link(&subject),
            _ => None,
        };
        if let Some(case) = case {
            return if is_file { self.at_holder(request, &case).await } else { request.answer_here().await };
        }
        let site = SiteId::new(&subject).ok();
        let node = match destination {
            Destination::Server => site.and_then(|site| self.other_reader(&site)),
            Destination::KeeperIfUp | Destination::Keeper => site.and_then(|site| self.other_keeper(&site)),
            Destination::AllExports => return self.all_exports(request).await.into_response(),
            Destination::ExportOwner => return self.at_export_owner(request, &subject).await,
            Destination::LinkOwner => return self.at_link_owner(request, &subject).await,
        };
        let Some(node) = node else { return request.answer_here().await };
        let passed = tokio::select! {
            passed = pass_on(&self.relay, node, &request.head, &request.body) => passed,
            () = self.until_unsound(node), if destination == Destination::Server && !request.is_change => {
                Err(self.relay.lost(node, "it has stopped working"))
            }
        };
        match passed {
            Ok(response) => response,
            Err(error @ RelayError::Busy(_)) => {
                ApiError::new(ErrorKind::Busy, error.to_string()).into_response()
            }
            Err(error @ RelayError::Lost { .. }) if request.is_change => unknown_outcome(&error),
            Err(error) if destination == Destination::Keeper => {
                let detail =
                    format!("only the node that site {subject} uploads to can answer this, but {error}");
                ApiError::new(ErrorKind::NodeDown, detail).into_response()
            }
            Err(_) => request.answer_here().await,
        }
    }

    async fn until_unsound(&self, node: NodeId) {
        while self.hub.is_sound(node) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// The answer of each other node to a GET.
    async fn ask_all(&self, head: &RequestHead) -> Vec<(NodeId, String, Result<Response, RelayError>)> {
        let others = self.relay.members().into_iter().filter(|(node, _)| *node != self.relay.me());
        let ask = |(node, member): (NodeId, control_log::Member)| async move {
            (node, member.name, pass_on(&self.relay, node, head, &[]).await)
        };
        join_all(others.map(ask)).await
    }

    async fn all_exports(&self, request: Passable) -> Result<Json<ExportList>, ApiError> {
        let others = self.ask_all(&request.head).await;
        let here = read_exports(request.answer_here().await).await;
        let mut all = here.ok_or_else(|| ApiError::internal("this node's exports can't be listed"))?;
        for (_, name, answer) in others {
            let list = match answer {
                Ok(response) => read_exports(response).await,
                Err(_) => None,
            };
            match list {
                Some(list) => all.exports.extend(list.exports),
                None => all.nodes_down.push(name),
            }
        }
        // Each node lists the hub's cases.
        let mut seen = BTreeSet::new();
        all.exports.retain(|job| seen.insert(job.id.clone()));
        all.exports.sort_by_key(|job| std::cmp::Reverse(job.created_us));
        Ok(Json(all))
    }

    async fn at_holder(&self, request: Passable, case: &str) -> Response {
        for node in self.cases.servers(case).await {
            if let Ok(response) = pass_on(&self.relay, node, &request.head, &request.body).await
                && !response.status().is_server_error()
            {
                return response;
            }
        }
        request.answer_here().await
    }

    /// The owner is looked up first, so that only one node records the request.
    async fn at_export_owner(&self, request: Passable, id: &str) -> Response {
        if !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return request.answer_here().await;
        }
        let mut unasked = None;
        for (node, _, answer) in self.ask_all(&request.head.get(format!("/api/v1/exports/{id}"))).await {
            match answer.map(|response| response.status()) {
                Ok(StatusCode::OK) => {
                    return match pass_on(&self.relay, node, &request.head, &request.body).await {
                        Ok(response) => response,
                        Err(error @ RelayError::Lost { .. }) if request.is_change => unknown_outcome(&error),
                        Err(error) => ApiError::new(ErrorKind::NodeDown, error.to_string()).into_response(),
                    };
                }
                Ok(_) => {}
                Err(error) => unasked = Some(error),
            }
        }
        let response = request.answer_here().await;
        match unasked.filter(|_| response.status() == StatusCode::NOT_FOUND) {
            Some(error) => {
                let detail = format!("no node that answers has this export, and {error}");
                ApiError::new(ErrorKind::NodeDown, detail).into_response()
            }
            None => response,
        }
    }

    /// Only the owner knows the secret, so only it records the request. The first answer is taken, so that a node that hangs
    /// delays only the links that are its own or nobody's.
    async fn at_link_owner(&self, request: Passable, secret: &str) -> Response {
        let head = request.head.clone();
        let here = request.answer_here().await;
        if here.status() != StatusCode::NOT_FOUND || !serve::could_be_link(secret) {
            return here;
        }
        let _place = match self.link_lookups.take(&wire::shares::current_caller()) {
            Ok(place) => place,
            Err(refusal) => return ApiError::from(refusal).into_response(),
        };
        let others = self.relay.others().into_iter();
        let mut answers: FuturesUnordered<_> =
            others.map(|node| pass_on(&self.relay, node, &head, &[])).collect();
        let mut is_one_down = false;
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(response) if response.status() != StatusCode::NOT_FOUND => return response,
                Ok(_) => {}
                Err(_) => is_one_down = true,
            }
        }
        // Strangers aren't told the names of nodes.
        let detail = "this link isn't known, but a server that may have its case is down: try again later";
        if is_one_down { ApiError::new(ErrorKind::NodeDown, detail).into_response() } else { here }
    }
}

async fn read_exports(response: Response) -> Option<ExportList> {
    serde_json::from_slice(&to_bytes(response.into_body(), LIST_BYTES_MAX).await.ok()?).ok()
}

fn unknown_outcome(error: &RelayError) -> Response {
    let detail = format!("it is unknown whether this was carried out, because {error}");
    ApiError::new(ErrorKind::NotDecided, detail).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_without_its_log_speaks_of_itself_but_not_of_any_footage() {
        let api = crate::api::routes::openapi_document();
        for path in api["paths"].as_object().unwrap().keys() {
            let route = format!("/api/v1{path}");
            let is_passed_on = destination(&Method::GET, &route).is_some();
            assert!(!is_passed_on || is_about_footage(&route), "{path}");
        }
        assert!(
            !["status", "problems", "control", "nodes"]
                .iter()
                .any(|own| is_about_footage(&format!("/api/v1/{own}")))
        );
    }

    /// A new operation about one site must be given a node, or be listed here. Those of a support desk need only a connection to
    /// the site, which every node has.
    #[test]
    fn only_operations_of_the_control_log_are_answered_where_they_arrive() {
        let api = crate::api::routes::openapi_document();
        let mut here = Vec::new();
        for (path, operations) in api["paths"].as_object().unwrap() {
            let Some(name) = path.strip_prefix("/sites/{site}/") else { continue };
            for method in operations.as_object().unwrap().keys() {
                let method: Method = method.to_uppercase().parse().unwrap();
                if destination(&method, &format!("/api/v1{path}")).is_none() {
                    here.push(name);
                }
            }
        }
        here.sort_unstable();
        here.dedup();
        assert_eq!(
            here,
            [
                "access-code",
                "actions",
                "cameras/{camera}/restart",
                "holds",
                "holds/{hold}/release",
                "labels",
                "partner",
                "recorder-log",
                "restart",
                "settings",
                "support-report",
                "why"
            ]
        );
    }
}

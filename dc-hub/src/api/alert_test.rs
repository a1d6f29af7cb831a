//! Lets every node list and try its channels, since any of them may be the one that has to send.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Right;
use api::alerts::{AlertChannel, AlertChannelList, AlertTest, ChannelResult};
use axum::Json;
use axum::extract::{Query, State};
use cluster::config::RunningConfig;
use cluster::relay::{Call, Payload, Relay, call};
use decide::control::NodeRole;
use people::alerts::Alerts;
use serde::Deserialize;
use serve::{ApiError, ErrorKind, Reach, needs};
use tokio::sync::Semaphore;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

call!(TRY = "alert-test": () => Vec<ChannelResult>);
call!(TRY_ONE = "alert-test-one": String => Vec<ChannelResult>);
call!(LIST = "alert-channels": () => Vec<AlertChannel>, within Duration::from_secs(3));
/// Stands for the channels of a node that has tried none.
const ALL_CHANNELS: &str = "all channels";

#[derive(Clone)]
pub(super) struct AlertTester {
    config: RunningConfig,
    alerts: Alerts,
    relay: Relay,
    /// One test at a time.
    turn: Arc<Semaphore>,
}

impl AlertTester {
    pub(super) fn start(config: RunningConfig, alerts: &Alerts, relay: &Relay) -> Self {
        let tester =
            Self { config, alerts: alerts.clone(), relay: relay.clone(), turn: Arc::new(Semaphore::new(1)) };
        relay.answer(TRY, &tester, |tester, ()| tester.try_here(None));
        relay.answer(TRY_ONE, &tester, |tester, id| tester.try_here(Some(id)));
        relay.answer(LIST, &tester, |tester, ()| async move { Ok(tester.alerts.channels()) });
        tester
    }

    async fn try_here(self, only: Option<String>) -> Result<Vec<ChannelResult>, String> {
        let _turn = self.turn.try_acquire().map_err(|_| "another test is running; try again in 30 s")?;
        Ok(self.alerts.try_channels(only.as_deref()).await)
    }

    async fn ask_nodes<Q: Payload, A>(&self, call: Call<Q, Vec<A>>, question: &Q) -> Vec<NodeAnswer<A>>
    where
        Vec<A>: Payload,
    {
        let (relay, config) = (&self.relay, self.config.now());
        let mut nodes: BTreeMap<_, _> =
            relay.members().into_iter().map(|(id, member)| (id, (member.name, member.role))).collect();
        nodes.entry(relay.me()).or_insert_with(|| (config.hub.name.clone(), config.control.role));
        let answers = relay.ask_all(nodes.keys().copied().collect(), call, question).await;
        let answers = nodes.into_values().zip(answers.into_values()).map(|((node, role), channels)| {
            NodeAnswer { node, role, channels: channels.map_err(|error| error.to_string()) }
        });
        answers.collect()
    }
}

pub(super) fn routes() -> OpenApiRouter<AlertTester> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(list_alert_channels)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(test_alerts)))
}

/// The channels of alerts, the morning report and the ping, with their failures and without their secrets
#[utoipa::path(get, path = "/alerts/channels", tag = "alerts", responses((status = 200, body = AlertChannelList)))]
async fn list_alert_channels(State(tester): State<AlertTester>) -> Json<AlertChannelList> {
    Json(list(tester.ask_nodes(LIST, &()).await))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct TestQuery {
    /// The id of the one channel to try.
    channel: Option<String>,
}

/// Send a test message through every channel, from every node
#[utoipa::path(
    post,
    path = "/alerts/test",
    tag = "alerts",
    params(TestQuery),
    responses((status = 200, body = AlertTest)),
)]
async fn test_alerts(
    State(tester): State<AlertTester>,
    Query(query): Query<TestQuery>,
) -> Result<Json<AlertTest>, ApiError> {
    let Some(id) = query.channel else {
        return Ok(Json(merge(tester.ask_nodes(TRY, &()).await, ALL_CHANNELS)));
    };
    let known = list(tester.ask_nodes(LIST, &()).await).channels;
    let Some(chosen) = known.iter().find(|known| known.id == id) else {
        let detail = format!("no node that answers has the channel `{}`", wire::text::excerpt(&id));
        return Err(ApiError::new(ErrorKind::NotFound, detail));
    };
    Ok(Json(merge(tester.ask_nodes(TRY_ONE, &id).await, &chosen.channel)))
}

struct NodeAnswer<T> {
    node: String,
    role: NodeRole,
    channels: Result<Vec<T>, String>,
}

/// Each channel once, with every failure that some node knows.
fn list(answers: Vec<NodeAnswer<AlertChannel>>) -> AlertChannelList {
    let (mut list, mut full_nodes) = (AlertChannelList::default(), Vec::new());
    for NodeAnswer { node, role, channels } in answers {
        let channels = match channels {
            Ok(channels) => channels,
            Err(why) => {
                list.unanswered.insert(node, why);
                continue;
            }
        };
        if role != NodeRole::Witness {
            full_nodes.push((node, Vec::from_iter(channels.iter().map(|channel| channel.id.clone()))));
        }
        for mut channel in channels {
            match list.channels.iter_mut().find(|known| known.id == channel.id) {
                Some(known) => {
                    channel.failures.retain(|failure| !known.failures.contains(failure));
                    known.failures.append(&mut channel.failures);
                    known.waiting = known.waiting.max(channel.waiting);
                }
                None => list.channels.push(channel),
            }
        }
    }
    for channel in &mut list.channels {
        let lacking = full_nodes.iter().filter(|(_, ids)| !ids.contains(&channel.id));
        channel.missing_at = lacking.map(|(node, _)| node.clone()).collect();
    }
    list
}

/// A node that couldn't be asked fails the test, as does a full node without channels while others have some. `asked` names
/// the channels of such a node.
fn merge(answers: Vec<NodeAnswer<ChannelResult>>, asked: &str) -> AlertTest {
    let has_channels =
        answers.iter().any(|answer| answer.channels.as_ref().is_ok_and(|tried| !tried.is_empty()));
    let mut channels = Vec::new();
    for NodeAnswer { node, role, channels: tried } in answers {
        let error = match tried {
            Ok(tried) if tried.is_empty() && has_channels && role != NodeRole::Witness => {
                "it has none; give every node the same [[alert]] sections".to_owned()
            }
            Ok(tried) => {
                channels.extend(tried);
                continue;
            }
            Err(why) => why,
        };
        channels.push(ChannelResult { node, channel: asked.to_owned(), error: Some(error) });
    }
    AlertTest { ok: has_channels && channels.iter().all(|channel| channel.error.is_none()), channels }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_list_has_every_failure_once_and_names_the_nodes_that_lack_a_channel() {
        let channel = |id: &str, failures: &[&str]| -> AlertChannel {
            let failures = Vec::from_iter(failures.iter().map(|message| json!({ "message": message })));
            let channel = json!({
                "id": id, "channel": id, "purpose": "ping", "sites": [], "labels": {}, "cameras": [], "kinds": [],
                "waiting": 0, "failures": failures, "missing_at": [],
            });
            serde_json::from_value(channel).unwrap()
        };
        let answer = |node: &str, role, channels| NodeAnswer { node: node.into(), role, channels };
        let list = list(vec![
            answer("witness", NodeRole::Witness, Ok(Vec::new())),
            answer("a", NodeRole::Full, Ok(vec![channel("both", &["logged"])])),
            answer("b", NodeRole::Full, Ok(vec![channel("both", &["logged", "own"]), channel("one", &[])])),
            answer("c", NodeRole::Full, Err("c is down".into())),
        ]);
        let [both, one] = &list.channels[..] else { panic!("{list:?}") };
        assert!(both.failures.len() == 2 && both.missing_at.is_empty(), "{both:?}");
        assert_eq!(one.missing_at, ["a"]);
        assert_eq!(Vec::from_iter(list.unanswered.keys()), ["c"]);
    }

    #[test]
    fn a_test_succeeds_only_if_every_node_has_delivered() {
        let tried = |error: Option<&str>| {
            Ok(vec![ChannelResult {
                node: "hub".into(),
                channel: "mail".into(),
                error: error.map(str::to_owned),
            }])
        };
        let answer = |role, channels| NodeAnswer { node: "hub".into(), role, channels };
        let merge = |answers| merge(answers, ALL_CHANNELS);
        let of = |one, other| merge(vec![answer(NodeRole::Full, one), answer(NodeRole::Full, other)]);
        assert!(
            merge(vec![answer(NodeRole::Full, tried(None)), answer(NodeRole::Witness, Ok(Vec::new()))]).ok
        );
        assert!(of(tried(None), tried(None)).ok);
        for failed in [tried(Some("refused")), Ok(Vec::new()), Err("hub-2 is down".into())] {
            let test = of(tried(None), failed);
            assert!(!test.ok && test.channels[1].error.is_some(), "{test:?}");
        }
        let without = of(Ok(Vec::new()), Ok(Vec::new()));
        assert!(!without.ok && without.channels.is_empty(), "{without:?}");
    }
}

//! Lets every node try its channels, since any of them may be the one that has to send.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Right;
use api::alerts::{AlertTest, ChannelResult};
use axum::Json;
use axum::extract::State;
use decide::control::NodeRole;
use serve::{Reach, needs};
use tokio::sync::Semaphore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::alerts::Alerts;
use crate::cluster::relay::{Relay, call};
use crate::config::RunningConfig;

call!(TRY = "alert-test": () => Vec<ChannelResult>);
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
        relay.answer(TRY, &tester, Self::try_here);
        tester
    }

    async fn try_here(self, (): ()) -> Result<Vec<ChannelResult>, String> {
        let _turn = self.turn.try_acquire().map_err(|_| "another test is running; try again in 30 s")?;
        Ok(self.alerts.try_channels().await)
    }
}

pub(super) fn routes() -> OpenApiRouter<AlertTester> {
    OpenApiRouter::default().routes(needs(Right::Administer, Reach::AllSites, routes!(test_alerts)))
}

/// Send a test message through every channel, from every node
#[utoipa::path(post, path = "/alerts/test", tag = "alerts", responses((status = 200, body = AlertTest)))]
async fn test_alerts(State(tester): State<AlertTester>) -> Json<AlertTest> {
    let (relay, config) = (&tester.relay, tester.config.now());
    let mut nodes: BTreeMap<_, _> =
        relay.members().into_iter().map(|(id, member)| (id, (member.name, member.role))).collect();
    nodes.entry(relay.me()).or_insert_with(|| (config.hub.name.clone(), config.control.role));
    let tried = relay.ask_all(nodes.keys().copied().collect(), TRY, &()).await;
    let answers = nodes.into_values().zip(tried.into_values()).map(|((node, role), tried)| NodeAnswer {
        node,
        role,
        tried: tried.map_err(|error| error.to_string()),
    });
    Json(merge(answers.collect()))
}

struct NodeAnswer {
    node: String,
    role: NodeRole,
    tried: Result<Vec<ChannelResult>, String>,
}

/// A node that couldn't be asked fails the test, as does a full node without channels while others have some.
fn merge(answers: Vec<NodeAnswer>) -> AlertTest {
    let has_channels =
        answers.iter().any(|answer| answer.tried.as_ref().is_ok_and(|tried| !tried.is_empty()));
    let mut channels = Vec::new();
    for NodeAnswer { node, role, tried } in answers {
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
        channels.push(ChannelResult { node, channel: ALL_CHANNELS.to_owned(), error: Some(error) });
    }
    AlertTest { ok: has_channels && channels.iter().all(|channel| channel.error.is_none()), channels }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_succeeds_only_if_every_node_has_delivered() {
        let tried = |error: Option<&str>| {
            Ok(vec![ChannelResult {
                node: "hub".into(),
                channel: "mail".into(),
                error: error.map(str::to_owned),
            }])
        };
        let answer = |role, tried| NodeAnswer { node: "hub".into(), role, tried };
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

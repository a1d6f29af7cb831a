//! What guards and a support desk do in a history.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};

use super::model::{Rule, SECOND, Time};
use super::plan::Machine;
use super::play::{Player, now};
use super::stage::Lines;
use crate::ask::{self, list};

const ALARM_WITHIN: Duration = Duration::from_secs(6);
const RESTART_WITHIN: Duration = Duration::from_secs(30);
/// An alarm may be late for this long after a fault.
const CALM: Time = 15 * SECOND;
/// An event this shortly after an acknowledged one counts as the same.
const SAME_EVENT: Time = 3 * SECOND;

impl<N: Lines> Player<N> {
    /// An intrusion is posted at one node, and acknowledged at the next. Both must know that, unless they say that they can't.
    pub(super) fn raise_alarm(&mut self, via: usize, site: usize) -> anyhow::Result<()> {
        let nodes = self.stage.answering_nodes();
        let next = nodes.iter().copied().find(|node| *node > via).unwrap_or(nodes[0]);
        let (first, second) = (&self.stage.hubs[via], &self.stage.hubs[next]);
        let (name, began) = (&self.stage.sites[site].name, now());
        let earlier = alarm_of(first, name)?["last_us"].as_i64();
        ensure!(earlier.is_none_or(|last| last < began - SAME_EVENT), "it has just had an alarm");
        let event = json!({ "kind": "intrusion", "start": wire::time::rfc3339(wire::UnixMicros(began)) });
        first.post(&format!("{}/events", self.stage.camera_path(site)), &event)?;
        let followed = follow_alarm([first, second], name);
        let is_calm = self.stage.is_calm_since(began - CALM) && self.past.is_calm_since(began - CALM);
        match &followed {
            Ok(()) => self.count("alarms"),
            Err(error) if is_calm && !self.sites[site].is_gone => {
                self.violate(Rule::AlarmMissed, format!("{error:#}"));
            }
            Err(_) => {}
        }
        followed
    }

    /// The site may refuse. If it agrees, it has to come back.
    pub(super) fn restart_agent(&mut self, via: usize, site: usize) -> anyhow::Result<()> {
        let (machine, agent) = (Machine::Site(site), &self.stage.sites[site].agent);
        ensure!(!self.stage.is_broken(machine), "it is broken");
        let starts = || {
            std::fs::read(&agent.log)
                .map(|log| String::from_utf8_lossy(&log).matches("the agent has started").count())
        };
        let before = starts()?;
        let asked = self.stage.hubs[via].post(&format!("/sites/{}/restart", agent.name), &Value::Null);
        // An answer may be lost although the site has agreed.
        self.past.note_trouble(machine);
        asked?;
        let returned = eventually("the agent runs again", RESTART_WITHIN, || {
            ensure!(starts()? > before, "it has not restarted");
            agent.get("/status")
        });
        self.past.note_trouble(machine);
        if let Err(error) = returned {
            self.violate(Rule::NeverWell, format!("{error:#}"));
        }
        Ok(())
    }
}

/// Null if the site's camera has none.
fn alarm_of(node: &Daemon, site: &str) -> anyhow::Result<Value> {
    let answer = ask::json(node, &format!("/alarms?site={site}"))?;
    ensure!(answer["trouble"].is_null(), "{}", answer["trouble"]);
    Ok(list(&answer["alarms"]).first().cloned().unwrap_or_default())
}

fn follow_alarm([first, second]: [&Daemon; 2], site: &str) -> anyhow::Result<()> {
    let id = eventually(&format!("{} has an open alarm of {site}", second.name), ALARM_WITHIN, || {
        let alarm = alarm_of(second, site)?;
        alarm["id"]
            .as_u64()
            .filter(|_| alarm["acknowledged"].is_null())
            .with_context(|| format!("it has {alarm}"))
    })?;
    second.post(&format!("/alarms/{id}/acknowledgement"), &json!({}))?;
    eventually(&format!("{} knows that alarm {id} is acknowledged", first.name), ALARM_WITHIN, || {
        let alarm = alarm_of(first, site)?;
        ensure!(alarm["id"].as_u64() > Some(id) || alarm["acknowledged"].is_object(), "it has {alarm}");
        Ok(())
    })
}

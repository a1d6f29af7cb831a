//! Settings at every level, sites that join and new recorders, and whether what a command answered is what happens.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};

use super::answers::{Answer, SPREAD_WITHIN, period_of};
use super::levels::{Place, Stated, UNLIMITED};
use super::model::{DAY, Period, Rule, SECOND, SHORT_AT_HUB, Time};
use super::plan::{Age, Level, Machine, SITES};
use super::play::{Player, now};
use super::stage::{CAMERA, LONG_DAYS, Lines, empty};
use crate::ask::{self, list};

/// Every node knows of a change after this long, and of what a site has made of it.
const KNOWN_WITHIN: Time = 20 * SECOND;
/// Footage that is too old is gone after this long.
const DELETED_WITHIN: Duration = Duration::from_secs(90);
/// The problems that tell of a request to destroy footage.
const ALARMS: [&str; 2] = ["deletion_waits", "retention_shortens"];

impl Age {
    fn length(self) -> Time {
        match self {
            Self::Short => SHORT_AT_HUB,
            Self::Days(days) => Time::from(days) * DAY,
        }
    }
}

fn in_days(age: Time) -> f64 {
    age as f64 / DAY as f64
}

impl<N: Lines> Player<N> {
    /// Without an `age`, the level states none from now on.
    pub(super) fn set(&mut self, via: usize, level: Level, age: Option<Age>) -> anyhow::Result<()> {
        if let Some(site) = level.site() {
            ensure!(!self.sites[site].is_gone, "it isn't in service");
        }
        let command = self.command_for(level, age.map(|age| in_days(age.length())))?;
        let stated = age.map_or(Stated::Nothing, |age| Stated::Age(age.length()));
        let asked = now();
        let answer = self.stage.hubs[via].holdfast(&command);
        self.levels.has_asked_to_delete |= age == Some(Age::Short);
        let changes = answer.as_ref().map_or(&[][..], |plan| list(&plan["changes"]));
        let is_announced = |site: &usize| {
            let name = &self.stage.sites[*site].name;
            changes.iter().any(|change| change["site"] == *name && change["key"] == "hub_keep_days_max")
        };
        let announced = Vec::from_iter((0..SITES).filter(is_announced));
        self.levels.set(level, if answer.is_ok() { stated } else { Stated::Unknown }, &announced, now());
        self.follow_levels(asked);
        answer.map(drop)
    }

    /// Writes the fleet file that the command needs.
    fn command_for(&self, level: Level, days: Option<f64>) -> anyhow::Result<String> {
        let name = |site: usize| &self.stage.sites[site].name;
        let at_hub = |scope: &str| match days {
            Some(days) => format!("retention set {scope} --days {days} --yes"),
            None => format!("retention unset {scope} --yes"),
        };
        let apply = |head: &str| {
            let file = self.stage.dir().join("settings.toml");
            let days = days.context("a file can't take a key back")?;
            std::fs::write(&file, format!("{head}\nkeep_days_max = {days}\n"))?;
            Ok(format!("apply {} --yes", file.display()))
        };
        match level {
            Level::Default => Ok(at_hub("--default")),
            Level::Everywhere => Ok(at_hub("--default --everywhere")),
            Level::SiteAtHub(site) => Ok(at_hub(name(site))),
            Level::CameraAtHub(site) => Ok(at_hub(&format!("{}/{CAMERA}", name(site)))),
            Level::Profile => apply(&format!(
                "[[profile]]\nname = \"all\"\nhub_keep_days_max = {}",
                days.unwrap_or_default()
            )),
            Level::SiteItself(site) => apply(&format!("[[site]]\nid = \"{}\"", name(site))),
            Level::CameraAtSite(site) => {
                apply(&format!("[[site]]\nid = \"{}\"\n[[site.camera]]\nid = \"{CAMERA}\"", name(site)))
            }
        }
    }

    /// Tells the model of footage what the levels may delete since the request at `asked`.
    pub(super) fn follow_levels(&mut self, asked: Time) {
        for (site, model) in self.sites.iter_mut().enumerate() {
            if self.levels.allowed(site, Place::Hub).least < DAY {
                model.at_hub.shorten(asked + self.stage.wait());
            } else if model.at_hub.is_short() {
                model.at_hub.lengthen(now());
            }
        }
    }

    /// Saves a setting that has nothing to do with retention, as the site's page does.
    pub(super) fn save_other_setting(&self, via: usize, site: usize) -> anyhow::Result<()> {
        ensure!(!self.sites[site].is_gone, "it isn't in service");
        let node = &self.stage.hubs[via];
        let path = format!("/sites/{}/settings", self.stage.sites[site].name);
        let mut settings = node.get(&path)?["own"].take();
        settings["site"]["cameras"][CAMERA]["event_before_s"] = json!(now() % 20);
        let change = json!({ "settings": settings, "accept_deletion": true });
        node.ask(|client| client.put(&path, &change).map(drop))
    }

    /// Starts a site for the first time.
    pub(super) fn join(&mut self, via: usize, site: usize) -> anyhow::Result<()> {
        ensure!(self.sites[site].is_to_come, "it has joined");
        self.stage.retired.retain(|machine| *machine != Machine::Site(site));
        self.sites[site].is_to_come = false;
        self.sites[site].is_gone = false;
        self.start_new_machine(via, site)
    }

    /// The site's recorder is exchanged for one with empty disks.
    pub(super) fn replace_recorder(&mut self, via: usize, site: usize) -> anyhow::Result<()> {
        ensure!(!self.sites[site].is_gone, "it isn't in service");
        self.stage.sites[site].stop()?;
        empty(&self.stage.sites[site].store)?;
        self.sites[site].at_site.allow_deletion(now());
        self.start_new_machine(via, site)
    }

    fn start_new_machine(&mut self, via: usize, site: usize) -> anyhow::Result<()> {
        // A new machine knows one node, and the guide says to name one that is up.
        let address = |node: &Daemon| format!("address = \"{}:", node.address());
        let of_living = address(&self.stage.hubs[via]);
        let file = &self.stage.sites[site].config;
        let text = std::fs::read_to_string(file)?;
        let nodes = self.stage.hubs.iter();
        std::fs::write(file, nodes.fold(text, |text, node| text.replace(&address(node), &of_living)))?;
        let started = self.stage.start(Machine::Site(site));
        let name = &self.stage.sites[site].name;
        let connected = eventually(&format!("{name} is connected"), PATIENCE, || {
            let delivery = self.stage.hubs[via].get(&format!("/sites/{name}/settings"))?["delivery"].take();
            let is_connected = self.stage.sites[site].get("/status")?["uplink"]["connected"] == true;
            ensure!(is_connected && delivery["state"] == "applied", "{delivery}");
            Ok(())
        });
        self.levels.note_new_machine(site, now());
        self.follow_levels(now());
        started.and(connected)
    }

    /// How long it takes until a change is in force, and every node knows.
    pub(super) fn through_within(&self) -> Time {
        self.stage.wait() + KNOWN_WITHIN
    }

    /// Compares the retention that the node names with what was answered, for the copies that have had their time.
    pub(super) fn retention_in_force(&self, node: usize, site: usize) -> Answer {
        let due = |place, after: Time| now() - self.levels.changed(site, place) > after;
        // A node that has just come back answers from its own copy of the log.
        let has_caught_up = self.stage.mended_at < now() - SPREAD_WITHIN;
        let at_hub = (due(Place::Hub, 3 * SECOND) && has_caught_up).then_some(Place::Hub);
        let at_site =
            (due(Place::Site, self.through_within()) && !self.sites[site].is_gone).then_some(Place::Site);
        for place in at_hub.into_iter().chain(at_site) {
            let age = match self.age_named_by(node, site, place) {
                Ok(age) => age,
                Err(error) => return Answer::Unknown(format!("{error:#}")),
            };
            let allowed = self.levels.allowed(site, place);
            if age.saturating_add(SECOND) < allowed.least || age - SECOND > allowed.most {
                let [is, least, most] = [age, allowed.least, allowed.most].map(in_days);
                let what = format!(
                    "{} says that {} keeps {is} days at {place:?}, and not {least} to {most}",
                    self.stage.hubs[node].name, self.stage.sites[site].name
                );
                return Answer::Wrong(Rule::NotAsAnswered, what);
            }
        }
        Answer::Right
    }

    /// The hub's own rule, or the limit that the site has reported to apply.
    fn age_named_by(&self, node: usize, site: usize, place: Place) -> anyhow::Result<Time> {
        let node = &self.stage.hubs[node];
        let name = self.stage.sites[site].name.as_str();
        let most_specific = |rules: &Value| {
            let scopes =
                [(json!(name), json!(CAMERA)), (json!(name), Value::Null), (Value::Null, Value::Null)];
            let find = |(site, camera)| {
                list(rules).iter().find(|rule| rule["site"] == site && rule["camera"] == camera)
            };
            scopes.into_iter().find_map(find).cloned().context("it names no retention")
        };
        let seconds = match place {
            Place::Hub => {
                let rule = most_specific(&ask::json(node, "/retention")?["rules"])?;
                rule["applied"]["keep_days_max"].as_f64().map(|days| days * 86_400.0)
            }
            Place::Site => {
                let status = ask::json(node, "/status")?;
                let link = &status["sites"][name];
                let has_had_time = link["since_us"].as_i64() < Some(now() - self.through_within());
                ensure!(link["connected"] == true && has_had_time, "{name} hasn't been connected for long");
                most_specific(&link["outlook"]["retention"]["limits"])?["keep_s"].as_f64()
            }
        };
        Ok(seconds.map_or(UNLIMITED, |seconds| (seconds * SECOND as f64) as Time))
    }

    /// No alarm may speak of deletion as long as no request could delete anything.
    pub(super) fn alarms(&self, node: usize) -> Answer {
        if self.levels.has_asked_to_delete || self.sites.iter().any(|site| site.is_gone && !site.is_to_come) {
            return Answer::Right;
        }
        let problems = match ask::json(&self.stage.hubs[node], "/problems") {
            Ok(problems) => problems,
            Err(error) => return Answer::Unknown(format!("{error:#}")),
        };
        let is_alarm = |problem: &&Value| ALARMS.iter().any(|kind| problem["kind"] == *kind);
        match list(&problems["problems"])
            .iter()
            .find(is_alarm)
            .filter(|_| self.stage.is_calm_since(now() - KNOWN_WITHIN))
        {
            Some(alarm) => Answer::Wrong(
                Rule::FalseAlarm,
                format!("{} says: {}", self.stage.hubs[node].name, alarm["message"]),
            ),
            None => Answer::Right,
        }
    }

    /// Asks until every change has had its time, sees that short retentions delete, and then ends those.
    pub(super) fn end_settings(&mut self) -> anyhow::Result<()> {
        let changes = (0..SITES)
            .flat_map(|site| [Place::Hub, Place::Site].map(|place| self.levels.changed(site, place)));
        let through = changes.fold(self.stage.mended_at, Time::max) + self.through_within();
        while now() <= through {
            self.play_a_round()?;
        }
        let nodes = self.stage.answering_nodes();
        for site in 0..SITES {
            if self.sites[site].is_to_come {
                continue;
            }
            for node in &nodes {
                self.demand(|player| player.retention_in_force(*node, site));
            }
            if self.levels.allowed(site, Place::Hub).most < DAY
                && let Err(error) =
                    eventually("it is deleted", DELETED_WITHIN, || self.has_deleted(nodes[0], site))
            {
                self.violate(Rule::NotAsAnswered, format!("{error:#}"));
            }
            if self.sites[site].at_hub.is_short() {
                let name = &self.stage.sites[site].name;
                self.stage.hubs[nodes[0]]
                    .holdfast(&format!("retention set {name}/{CAMERA} --days {LONG_DAYS} --yes"))?;
                self.levels.set(
                    Level::CameraAtHub(site),
                    Stated::Age(Time::from(LONG_DAYS) * DAY),
                    &[],
                    now(),
                );
                self.follow_levels(now());
            }
        }
        Ok(())
    }

    /// Fails while the hub has footage from before the site's retention was last changed.
    fn has_deleted(&self, node: usize, site: usize) -> anyhow::Result<()> {
        let range = Period { from: self.began, to: self.levels.changed(site, Place::Hub) };
        let path = format!("{}/coverage?{}", self.stage.camera_path(site), range.query());
        let coverage = ask::json(&self.stage.hubs[node], &path)?;
        let kept = list(&coverage["spans"]).iter().find(|span| span["state"] == "recorded");
        ensure!(kept.is_none(), "{path} still has {:?}", kept.map(period_of));
        Ok(())
    }
}

//! Footage that a site has recorded after a boot with a wrong clock, before it had the time.

use media::proof::verify_export;
use serde_json::{Value, json};

use super::answers::{Answer, MARGIN, period_of, succeeded};
use super::model::{HOUR, Misdated, Period, Rule, SECOND, Time};
use super::plan::Machine;
use super::play::{Player, now};
use super::stage::Lines;
use crate::ask::{self, list};

/// How exactly the true time must be known.
const TOLERANCE: Time = 2 * SECOND;

impl<N: Lines> Player<N> {
    /// Before the site's clock is set right: notes the first and the last segment that it has finished by that clock.
    pub(super) fn note_misdated(&mut self, site: usize, hours: i32) {
        let (error, booted) = (Time::from(hours) * HOUR, self.stage.last_boot(Machine::Site(site)));
        let Some(began) = self.past.wrong_boots.remove(&site) else { return };
        let range = Period { from: began, to: now() }.moved_by(error);
        let path = format!("{}/coverage?{}", self.stage.camera_path(site), range.query());
        let coverage = self.stage.sites[site].get(&path).unwrap_or_default();
        let is_finished = |span: &&Value| span["state"] == "recorded" && !span["seq"].is_null();
        let mut segments = list(&coverage["spans"]).iter().filter(is_finished).map(period_of);
        let ends = [segments.next(), segments.next_back()].into_iter().flatten();
        for stored in ends.filter(|segment| segment.to - segment.from > 10 * MARGIN) {
            let is_of_this_boot = stored.from - error > booted;
            self.sites[site].misdated.push(Misdated {
                stored,
                error,
                boot: is_of_this_boot.then_some(booted),
            });
            self.count("misdated segments");
        }
    }

    /// After the last fault. The footage is there, both its times lead to it, and its export speaks of the clock.
    pub(super) fn misdated(&self, node: usize, site: usize, footage: Misdated) -> Result<(), Answer> {
        let get = |what: &str, period: Period| {
            let path = format!("{}/{what}?{}", self.stage.camera_path(site), period.query());
            succeeded(ask::get(&self.stage.hubs[node], &path), Rule::FootageLost)
        };
        let stored = Period { from: footage.stored.from + MARGIN, to: footage.stored.to - MARGIN };
        // Only the boot that made the footage can measure its error.
        let may_be_unknown = footage.boot != Some(self.stage.last_boot(Machine::Site(site)));
        for asked in [stored, stored.moved_by(-footage.error)] {
            let reply = get("coverage", asked)?;
            let coverage = reply.json().unwrap_or_default();
            let said = || format!("{} about {footage:?}: {coverage}", reply.request);
            let at_stored_time =
                |key: &str| list(&coverage[key]).iter().find(|one| period_of(one).contains(stored.middle()));
            let is_settled = list(&coverage["spans"])
                .iter()
                .all(|span| ["recorded", "gap"].iter().any(|state| span["state"] == *state));
            if !is_settled {
                return Err(Answer::Unknown(said()));
            }
            if asked == stored && at_stored_time("spans").is_none_or(|span| span["state"] != "recorded") {
                return Err(Answer::Wrong(Rule::FootageLost, said()));
            }
            let stretch = at_stored_time("clock").unwrap_or(&Value::Null);
            let is_exact =
                stretch["error_us"].as_i64().is_some_and(|us| (us - footage.error).abs() <= TOLERANCE);
            match stretch["state"].as_str() {
                Some("measured") if is_exact => {}
                Some("unknown") if may_be_unknown => {}
                Some("unchecked") => return Err(Answer::Unknown(said())),
                _ => return Err(Answer::Wrong(Rule::FalseTime, said())),
            }
        }
        let reply = get("export.mp4", stored)?;
        let report = json!(verify_export(&reply.body[..]));
        if report["ok"] != true {
            return Err(Answer::Wrong(Rule::FootageLost, format!("{}: {report}", reply.request)));
        }
        match list(&report["clock"]).is_empty() {
            true => Err(Answer::Wrong(Rule::FalseTime, format!("{} is silent on the clock", reply.request))),
            false => Ok(()),
        }
    }
}

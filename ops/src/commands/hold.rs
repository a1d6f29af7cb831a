//! `holdfast hold add`, `list` and `release`: footage that must not be deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use anyhow::ensure;
use api::fetches::Amount;
use api::holds::{Covered, HoldList, HoldState, HoldView, NewHold, PlacedHold, ReleaseHold, ReleasedHold};
use api::status::AgentHolds;
use input::time::Role;
use serde::Deserialize;
use wire::UnixMicros;

use super::common::CommonArgs;
use super::range::Range;
use super::requests::RequestArgs;
use super::table::{Table, Tone, cell, number};
use super::time::{Clock, FORMS, micros};
use super::{colours, human, print_answer};
use crate::client::{clean, clean_lines};

/// The subcommands of `holdfast hold`.
#[derive(clap::Subcommand, Clone, Debug)]
pub enum Action {
    /// Protect footage from deletion until a given time. The hold applies at the hub and at the site
    Add(HoldArgs),
    /// List holds, and whether their sites have confirmed them
    List(ListHoldsArgs),
    /// Release a hold, so that its footage can be deleted again
    Release(ReleaseArgs),
}

/// Runs a subcommand of `holdfast hold`.
pub fn run(action: &Action) -> anyhow::Result<bool> {
    match action {
        Action::Add(arguments) => arguments.run(),
        Action::List(arguments) => arguments.run(),
        Action::Release(arguments) => arguments.run(),
    }
}

/// Arguments of `holdfast hold add`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct HoldArgs {
    /// Site ID
    site: String,
    /// Camera; repeat for more [default: all cameras of the site]
    #[arg(long = "camera", value_name = "CAMERA")]
    cameras: Vec<String>,
    /// Start of the footage
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: String,
    /// End of the footage; may be in the future
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: String,
    /// When the hold expires: a time, or +90d from now; at most ten years after --to
    #[arg(long, value_name = "TIME")]
    until: String,
    /// Reason, for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    common: RequestArgs,
}

/// Arguments of `holdfast hold list`.
#[derive(clap::Args, Clone, Debug)]
pub struct ListHoldsArgs {
    /// Site ID [default: all sites]
    site: Option<String>,
    #[command(flatten)]
    common: CommonArgs,
}

/// Arguments of `holdfast hold release`.
#[derive(clap::Args, Clone, Debug)]
pub struct ReleaseArgs {
    /// Site ID
    site: String,
    /// Number of the hold, see `holdfast hold list`
    hold: u64,
    #[command(flatten)]
    common: RequestArgs,
}

/// Hubs and sites answer `GET /holds` differently.
#[derive(Deserialize)]
#[serde(untagged)]
enum Holds {
    Hub(HoldList),
    Site(AgentHolds),
}

impl HoldArgs {
    /// Places the hold, and shows the footage it covers.
    pub fn run(&self) -> anyhow::Result<bool> {
        let clock = Clock::system();
        let (from_us, to_us, until_us) = self.times(&clock)?;
        let (cameras, reason) = (self.cameras.iter().cloned().collect(), self.reason.clone());
        let (by, dry_run) = (self.common.user(), self.common.dry_run);
        let request = NewHold { cameras, from_us, to_us, until_us, reason, by, dry_run };
        let path = format!("/sites/{}/holds", self.site);
        let placed = self.common.post_to::<PlacedHold>(&path, &request)?;

        let (range, until) = (clock.show_range(from_us, to_us), clock.full(until_us));
        let (late, found) = (describe_late(&placed.certain_from_us, &clock), describe_found(&placed.found));
        let late: String = late.iter().map(|line| format!("{line}\n")).collect();
        let text = format!("{}\nfootage {range}, until {until}\n{late}\n{found}", placed.message);
        print_answer(self.common.json, true, &placed, &clean_lines(&text))
    }

    fn times(&self, clock: &Clock) -> anyhow::Result<(UnixMicros, UnixMicros, UnixMicros)> {
        let range = Range::past_or_future(&self.from, &self.to, clock)?;
        let until = micros(&clock.read("--until", &self.until, Role::Expiry)?);
        ensure!(until > clock.now, "--until is {}, which is in the past", clock.full(until));
        let (from, to) = range.at_site(&self.site, &self.common.target.open()?, clock)?;
        Ok((from, to, until))
    }
}

impl ListHoldsArgs {
    /// Lists holds. Returns whether all are confirmed.
    pub fn run(&self) -> anyhow::Result<bool> {
        let path = self.site.as_ref().map_or("/holds".to_owned(), |site| format!("/sites/{site}/holds"));
        let target = self.common.open()?;
        let mut holds = target.fetch::<Holds>(&path)?.value;
        if matches!(*holds, Holds::Hub(HoldList { next: Some(_), .. })) {
            holds = target.fetch_pages(&path)?;
        }
        let ok = match &*holds {
            Holds::Hub(list) => list.holds.iter().all(|hold| hold.state == HoldState::Confirmed),
            // Sites report no state: their holds are in force.
            Holds::Site(_) => true,
        };
        self.common.show(ok, &holds, &describe(&holds, &Clock::system(), colours()))
    }
}

impl ReleaseArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let path = format!("/sites/{}/holds/{}/release", self.site, self.hold);
        let request = ReleaseHold { by: self.common.user(), dry_run: self.common.dry_run };
        let done = self.common.post_to::<ReleasedHold>(&path, &request)?;
        self.common.report(&done, &done.message)
    }
}

fn describe_late(certain_from: &BTreeMap<String, UnixMicros>, clock: &Clock) -> Vec<String> {
    let line = |(camera, from): (&String, &UnixMicros)| {
        let camera = if camera == "*" { "other cameras".to_owned() } else { clean(camera) };
        format!("{camera}: certain only from {}; older footage was approved for deletion", clock.full(*from))
    };
    certain_from.iter().map(line).collect()
}

fn describe_found(found: &BTreeMap<String, Covered>) -> String {
    if found.is_empty() {
        return "the hub knows of no recordings of that time\n".to_owned();
    }
    let mut table = Table::with_heading(&["STREAM", ">AT HUB", ">AT SITE", ">LOST", "NOT RECORDED"]);
    let amount =
        |of: &Amount| number(format!("{}, {}", human::count(of.segments, "segment"), human::bytes(of.bytes)));
    for (stream, Covered { at_hub, at_site, gone, seconds }) in found {
        table.row([
            cell(stream),
            amount(at_hub),
            amount(at_site),
            amount(gone),
            cell(rest(seconds.as_ref())),
        ]);
    }
    table.render(colours())
}

/// The time without recordings, by cause.
fn rest(seconds: Option<&BTreeMap<String, f64>>) -> String {
    let Some(seconds) = seconds else { return "not checked: the range is longer than 31 days".to_owned() };
    let recorded = ["recorded", "tail", "arriving"];
    let others = seconds.iter().filter(|(what, _)| !recorded.contains(&what.as_str()));
    let parts = others.map(|(what, length)| {
        let what = match what.as_str() {
            "future" => "in the future".to_owned(),
            "pending" => "not known yet".to_owned(),
            cause => human::describe_cause(cause),
        };
        format!("{} {what}", super::seconds(*length))
    });
    parts.collect::<Vec<_>>().join(", ")
}

fn describe(holds: &Holds, clock: &Clock, colours: bool) -> String {
    let (at_hub, at_site) = match holds {
        Holds::Hub(list) => (&list.holds[..], &[][..]),
        Holds::Site(list) => (&[][..], &list.holds[..]),
    };
    if at_hub.is_empty() && at_site.is_empty() {
        return "no holds\n".to_owned();
    }
    let mut table =
        Table::with_heading(&["HOLD", "SITE", "CAMERAS", "FOOTAGE", "UNTIL", "STATE", "BY", "REASON"]);
    let cameras =
        |ids: &[String]| cell(if ids.is_empty() { "all".to_owned() } else { clean(&ids.join(", ")) });
    let mut notes = BTreeSet::new();
    for hold in at_hub {
        let (state, tone) = state(hold);
        if !hold.detail.is_empty() {
            notes.insert(format!("{state}: {}", hold.detail));
        }
        let late = describe_late(&hold.certain_from_us, clock);
        notes.extend(late.iter().map(|line| format!("hold {}, {line}", hold.hold)));
        table.row([
            cell(hold.hold.to_string()),
            cell(hold.site.as_str()),
            cameras(&hold.cameras),
            cell(clock.show_range(hold.from_us, hold.to_us)),
            cell(clock.full(hold.until_us)),
            cell(state).tone(tone),
            cell(clean(&hold.by)),
            cell(clean(&hold.reason)),
        ]);
    }
    for hold in at_site {
        table.row([
            cell(hold.id.to_string()),
            cell(""),
            cameras(&hold.cameras),
            cell(clock.show_range(hold.from_us, hold.to_us)),
            cell(clock.full(hold.until_us)),
            cell("active").tone(Tone::Good),
            cell(""),
            cell(clean(&hold.reason)),
        ]);
    }
    let mut shown = table.render(colours);
    for note in notes {
        let _ = writeln!(shown, "\n{note}");
    }
    shown
}

fn state(hold: &HoldView) -> (&'static str, Tone) {
    match hold.state {
        _ if hold.over => ("expired", Tone::Dim),
        HoldState::Confirmed => ("confirmed", Tone::Good),
        HoldState::Pending => ("PENDING", Tone::Bad),
        HoldState::Releasing => ("releasing", Tone::Dim),
        HoldState::Lost => ("LOST", Tone::Bad),
        HoldState::Unknown => ("?", Tone::Bad),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    fn shown(answer: Value) -> String {
        describe(&from_value(answer).unwrap(), &Clock::system(), false)
    }

    fn hold(id: u64, state: &str, detail: &str) -> Value {
        json!({
            "hold": id, "site": "shop-1", "cameras": ["till-1"], "from_us": 0, "to_us": 60_000_000,
            "until_us": 1_000_000_000_000_i64, "reason": "theft", "by": "ada", "state": state, "over": false,
            "detail": detail, "placed_us": 0,
        })
    }

    #[test]
    fn each_hold_has_one_row_and_a_pending_reason_is_shown_once() {
        let held = [hold(7, "confirmed", ""), hold(8, "pending", "not yet"), hold(9, "pending", "not yet")];
        let text = shown(json!({ "holds": held }));
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 6, "{text}");
        assert!(lines[1].starts_with("7     shop-1  till-1") && lines[1].contains("confirmed"), "{text}");
        assert_eq!((lines[5], text.matches("not yet").count()), ("PENDING: not yet", 1));
        assert_eq!(shown(json!({ "holds": [] })), "no holds\n");
    }

    #[test]
    fn a_hold_that_came_late_says_from_when_it_is_certain() {
        let mut late = hold(7, "confirmed", "");
        late["certain_from_us"] = json!({ "till-1": 30_000_000 });
        let text = shown(json!({ "holds": [late, hold(8, "confirmed", "")] }));
        assert!(text.contains("\nhold 7, till-1: certain only from ") && !text.contains("hold 8,"), "{text}");
    }

    #[test]
    fn the_holds_of_a_site_and_of_a_later_hub_are_listed() {
        let held =
            json!({ "id": 7, "cameras": [], "from_us": 0, "to_us": 1, "until_us": 2, "reason": "theft" });
        let text = shown(json!({
            "told": true, "revision": 1, "confirmed": true, "holds": [held], "left_of_other_histories": [],
        }));
        assert!(text.contains("\n7 ") && text.contains(" all ") && text.contains(" active "), "{text}");
        assert!(shown(json!({ "holds": [hold(8, "archived", "")] })).contains(" ? "));
    }

    #[test]
    fn footage_that_a_hold_cannot_keep_is_reported() {
        let seconds = json!({ "recorded": 50.0, "expired": 600.0, "camera_down": 5.0, "future": 7200.0 });
        assert_eq!(
            rest(Some(&from_value(seconds.clone()).unwrap())),
            "5.0 s camera down, 10 min expired, 2 h in the future"
        );
        let found = json!({ "till-1/main": {
            "at_hub": { "segments": 3, "bytes": 3_000_000 }, "at_site": { "segments": 1, "bytes": 1_000_000 },
            "gone": { "segments": 0, "bytes": 0 }, "seconds": seconds,
        }});
        let text = describe_found(&from_value(found).unwrap());
        assert!(text.contains("3 segments, 3.0 MB") && text.contains("1 segment, 1.0 MB"), "{text}");
        assert!(describe_found(&BTreeMap::new()).contains("no recordings"));
    }
}

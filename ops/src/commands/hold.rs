//! `holdfast hold`, `holds` and `release`: footage that must not be deleted.

use std::fmt::Write;

use anyhow::{Context, ensure};
use input::time::Role;
use serde_json::{Map, Value, json};
use wire::UnixMicros;

use super::range::Range;
use super::requests::RequestArgs;
use super::table::{Table, Tone, cell, number};
use super::target::TargetArgs;
use super::time::{Clock, FORMS, micros};
use super::{colours, finish, human, print, print_json};

/// Arguments of `holdfast hold`.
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

/// Arguments of `holdfast holds`.
#[derive(clap::Args, Clone, Debug)]
pub struct ListHoldsArgs {
    /// Site ID [default: all sites]
    site: Option<String>,
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// Arguments of `holdfast release`.
#[derive(clap::Args, Clone, Debug)]
pub struct ReleaseArgs {
    /// Site ID
    site: String,
    /// Number of the hold, see `holdfast holds`
    hold: u64,
    #[command(flatten)]
    common: RequestArgs,
}

impl HoldArgs {
    /// Places the hold, and shows the footage it covers.
    pub fn run(&self) -> anyhow::Result<bool> {
        finish(
            self.common.json,
            (|| {
                let clock = Clock::system();
                let (from, to, until) = self.times(&clock)?;
                let request = json!({
                    "cameras": self.cameras, "from_us": from, "to_us": to, "until_us": until, "reason": self.reason,
                    "by": self.common.user(), "dry_run": self.common.dry_run,
                });
                let mut answer =
                    self.common.target.open()?.post(&format!("/sites/{}/holds", self.site), &request)?;
                if self.common.json {
                    answer["ok"] = json!(true);
                    print_json(&answer)?;
                    return Ok(true);
                }
                let range = clock.show_range(from, to);
                let mut text = format!("{}\n", answer["message"].as_str().unwrap_or_default());
                let _ = writeln!(text, "footage {range}, until {}\n", clock.full(until));
                text += &describe_found(answer["found"].as_object());
                print(&crate::client::clean_lines(&text))?;
                Ok(true)
            })(),
        )
    }

    fn times(&self, clock: &Clock) -> anyhow::Result<(UnixMicros, UnixMicros, UnixMicros)> {
        let range = Range::past_or_future(&self.from, &self.to, clock)?;
        let until = micros(&clock.read("--until", &self.until, Role::Expiry)?);
        ensure!(until > clock.now, "--until is {}, which is in the past", clock.full(until));
        let (from, to) = range.at_site(&self.site, &self.common.target.open()?, clock);
        Ok((from, to, until))
    }
}

impl ListHoldsArgs {
    /// Lists holds. Returns whether all are confirmed.
    pub fn run(&self) -> anyhow::Result<bool> {
        finish(
            self.json,
            (|| {
                let path =
                    self.site.as_ref().map_or("/holds".to_owned(), |site| format!("/sites/{site}/holds"));
                let target = self.target.open()?;
                let mut answer = target.get(&path)?;
                if answer["next"].is_string() {
                    answer = json!({ "holds": target.list(&path, "holds")? });
                }
                let held = answer["holds"]
                    .as_array()
                    .cloned()
                    .with_context(|| target.unexpected("no list of holds"))?;
                // Sites report no state: their holds are in force.
                let ok = held.iter().all(|hold| hold["state"] == "confirmed" || hold["state"].is_null());
                if self.json {
                    answer["ok"] = json!(ok);
                    print_json(&answer)?;
                } else {
                    print(&describe(&held, &Clock::system(), colours()))?;
                }
                Ok(ok)
            })(),
        )
    }
}

impl ReleaseArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let request = json!({ "by": self.common.user(), "dry_run": self.common.dry_run });
        let path = format!("/sites/{}/holds/{}/release", self.site, self.hold);
        let answer = self.common.post_to::<Value>(&path, &request);
        self.common.report(answer, |done| done["message"].as_str().unwrap_or_default())
    }
}

fn describe_found(found: Option<&Map<String, Value>>) -> String {
    let Some(found) = found.filter(|found| !found.is_empty()) else {
        return "the hub knows of no recordings of that time\n".to_owned();
    };
    let mut table = Table::with_heading(&["STREAM", ">AT HUB", ">AT SITE", ">LOST", "NOT RECORDED"]);
    for (stream, coverage) in found {
        let amount = |of: &str| {
            let (segments, bytes) = (&coverage[of]["segments"], &coverage[of]["bytes"]);
            let count = human::count(segments.as_u64().unwrap_or(0), "segment");
            number(format!("{count}, {}", human::bytes(bytes.as_u64().unwrap_or(0))))
        };
        let rest = cell(rest(coverage["seconds"].as_object()));
        table.row([cell(stream), amount("at_hub"), amount("at_site"), amount("gone"), rest]);
    }
    table.render(colours())
}

/// The time without recordings, by cause.
fn rest(seconds: Option<&Map<String, Value>>) -> String {
    let Some(seconds) = seconds else { return "not checked: the range is longer than 31 days".to_owned() };
    let recorded = ["recorded", "tail", "arriving"];
    let others = seconds.iter().filter(|(what, _)| !recorded.contains(&what.as_str()));
    let parts = others.map(|(what, length)| {
        let length =
            std::time::Duration::try_from_secs_f64(length.as_f64().unwrap_or(0.0)).unwrap_or_default();
        let what = match what.as_str() {
            "future" => "in the future".to_owned(),
            "pending" => "not known yet".to_owned(),
            cause => human::describe_cause(cause),
        };
        format!("{} {what}", human::duration(length))
    });
    parts.collect::<Vec<_>>().join(", ")
}

fn describe(holds: &[Value], clock: &Clock, colours: bool) -> String {
    if holds.is_empty() {
        return "no holds\n".to_owned();
    }
    let mut table =
        Table::with_heading(&["HOLD", "SITE", "CAMERAS", "FOOTAGE", "UNTIL", "STATE", "BY", "REASON"]);
    let text = |value: &Value| crate::client::clean(value.as_str().unwrap_or_default());
    let at = |value: &Value| UnixMicros(value.as_i64().unwrap_or_default());
    let mut notes = std::collections::BTreeSet::new();
    for hold in holds {
        let cameras: Vec<_> = hold["cameras"].as_array().into_iter().flatten().map(text).collect();
        let (state, tone) = state(hold);
        if let Some(note) = hold["detail"].as_str().filter(|note| !note.is_empty()) {
            notes.insert(format!("{state}: {note}"));
        }
        table.row([
            cell(hold["hold"].as_u64().or(hold["id"].as_u64()).map_or_else(String::new, |id| id.to_string())),
            cell(text(&hold["site"])),
            cell(if cameras.is_empty() { "all".to_owned() } else { cameras.join(", ") }),
            cell(clock.show_range(at(&hold["from_us"]), at(&hold["to_us"]))),
            cell(clock.full(at(&hold["until_us"]))),
            cell(state).tone(tone),
            cell(text(&hold["by"])),
            cell(text(&hold["reason"])),
        ]);
    }
    let mut shown = table.render(colours);
    for note in notes {
        let _ = writeln!(shown, "\n{note}");
    }
    shown
}

fn state(hold: &Value) -> (&'static str, Tone) {
    match hold["state"].as_str() {
        _ if hold["over"] == true => ("expired", Tone::Dim),
        Some("confirmed") => ("confirmed", Tone::Good),
        Some("pending") => ("PENDING", Tone::Bad),
        Some("releasing") => ("releasing", Tone::Dim),
        None => ("active", Tone::Good),
        Some(_) => ("?", Tone::Bad),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hold(id: u64, state: &str, detail: &str) -> Value {
        json!({
            "hold": id, "site": "shop-1", "cameras": ["till-1"], "from_us": 0, "to_us": 60_000_000,
            "until_us": 1_000_000_000_000_i64, "reason": "theft", "by": "ada", "state": state, "over": false,
            "detail": detail,
        })
    }

    #[test]
    fn each_hold_has_one_row_and_a_pending_reason_is_shown_once() {
        let held = [hold(7, "confirmed", ""), hold(8, "pending", "not yet"), hold(9, "pending", "not yet")];
        let text = describe(&held, &Clock::system(), false);
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 6, "{text}");
        assert!(lines[1].starts_with("7     shop-1  till-1") && lines[1].contains("confirmed"), "{text}");
        assert_eq!((lines[5], text.matches("not yet").count()), ("PENDING: not yet", 1));
        assert_eq!(describe(&[], &Clock::system(), false), "no holds\n");
    }

    #[test]
    fn footage_that_a_hold_cannot_keep_is_reported() {
        let seconds = json!({ "recorded": 50.0, "expired": 600.0, "camera_down": 5.0, "future": 7200.0 });
        assert_eq!(rest(seconds.as_object()), "5.0 s camera down, 10 min expired, 2 h in the future");
        let found = json!({ "till-1/main": {
            "at_hub": { "segments": 3, "bytes": 3_000_000 }, "at_site": { "segments": 1, "bytes": 1_000_000 },
            "gone": { "segments": 0, "bytes": 0 }, "seconds": seconds,
        }});
        let text = describe_found(found.as_object());
        assert!(text.contains("3 segments, 3.0 MB") && text.contains("1 segment, 1.0 MB"), "{text}");
        assert!(describe_found(Some(&Map::new())).contains("no recordings"));
    }
}

//! Reads each camera's reported state as an operator would: from the command line and the metrics.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Context;
use serde_json::Value;
use testbed::rig::{Daemon, programs};

use super::files::ObservedSite;
use super::history::{Answer, Recorder, Source};

/// The window at the end of a timeline that shows whether a camera is being recorded.
const NEWEST_US: i64 = 5_000_000;

/// A hub node, and how to reach it.
#[derive(Clone, Debug)]
pub struct Hub {
    /// Its HTTP address.
    pub url: String,
    /// The file with its token.
    pub token: PathBuf,
    /// The network namespace from which it is reachable, if not the current one.
    pub namespace: Option<String>,
}

impl Hub {
    pub fn of(node: &Daemon) -> Self {
        Self { url: node.url(), token: node.token_file(), namespace: node.namespace.clone() }
    }

    /// Queries a source about all cameras. Omits those that it doesn't list, and returns none while the hub is unreachable.
    pub(super) fn ask(
        &self,
        source: Source,
        sites: &[ObservedSite],
    ) -> anyhow::Result<Vec<(String, Answer)>> {
        let cameras =
            || sites.iter().flat_map(|site| site.cameras.iter().map(move |camera| (&site.id, camera)));
        Ok(match source {
            Source::Status => read_status(&self.holdfast(&["status"])?),
            Source::Why => {
                let each = sites.iter().map(|site| Ok(read_cameras(&self.holdfast(&["why", &site.id])?)));
                each.collect::<anyhow::Result<Vec<_>>>()?.concat()
            }
            Source::Coverage => {
                let timeline = |(site, camera): (&String, &String)| {
                    let asked = ["coverage", &format!("{site}/{camera}"), "--from", "-15s"];
                    let answer = read_coverage(&self.holdfast(&asked)?);
                    Ok(answer.map(|answer| (camera.clone(), answer)))
                };
                cameras().filter_map(|camera| timeline(camera).transpose()).collect::<anyhow::Result<_>>()?
            }
            Source::Metrics => read_metrics(&self.metrics()?),
        })
    }

    /// Runs `holdfast --json` and returns the last line of output, or null if the query failed.
    /// The JSON that the command prints; null if there is none.
    pub fn holdfast(&self, arguments: &[&str]) -> anyhow::Result<Value> {
        let mut command = self.command(programs::sibling_binary("holdfast")?.as_os_str());
        command.args(arguments).args(["--json", "--at", &self.url]).arg("--token-file").arg(&self.token);
        let output = command.output().context("start holdfast")?;
        let printed = String::from_utf8_lossy(&output.stdout);
        Ok(printed.lines().last().and_then(|line| serde_json::from_str(line).ok()).unwrap_or_default())
    }

    fn metrics(&self) -> anyhow::Result<String> {
        let token = std::fs::read_to_string(&self.token).context("read the hub's token")?;
        let mut command = self.command("curl".as_ref());
        command.args([
            "--silent",
            "--max-time",
            "5",
            "--header",
            &format!("Authorization: Bearer {}", token.trim()),
        ]);
        let output = command.arg(format!("{}/metrics", self.url)).output().context("start curl")?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn command(&self, program: &std::ffi::OsStr) -> Command {
        let Some(namespace) = &self.namespace else { return Command::new(program) };
        let mut command = Command::new("ip");
        command.args(["netns", "exec", namespace]).arg(program);
        command
    }
}

fn read_status(response: &Value) -> Vec<(String, Answer)> {
    list(&response["sites"]).flat_map(read_cameras).collect()
}

fn read_cameras(response: &Value) -> Vec<(String, Answer)> {
    let cameras = list(&response["cameras"]);
    cameras.filter_map(|camera| Some((camera["id"].as_str()?.to_owned(), read_camera(camera)))).collect()
}

/// Parses `recorded_now` and `by` from `holdfast status --json`.
fn read_camera(camera: &Value) -> Answer {
    match (camera["recorded_now"].as_bool(), camera["by"].as_str()) {
        (Some(true), Some("site")) => Answer::By(Recorder::Site),
        (Some(true), Some("standby")) => Answer::By(Recorder::Standby),
        (Some(true), _) => Answer::Recorded,
        (Some(false), _) => Answer::No,
        (None, _) => Answer::Unknown,
    }
}

/// `holdfast_camera_recorded{site="shop-1",camera="till-1",by="site"} 1`
fn read_metrics(text: &str) -> Vec<(String, Answer)> {
    let camera = |line: &str| {
        let (labels, value) = line.strip_prefix("holdfast_camera_recorded{")?.split_once("} ")?;
        let label = |name: &str| {
            let found = labels.split(',').find_map(|label| label.strip_prefix(name)?.strip_prefix("=\""));
            found.map(|value| value.trim_end_matches('"').to_owned())
        };
        let answer = match (label("by")?.as_str(), value) {
            ("site", "1") => Answer::By(Recorder::Site),
            ("standby", "1") => Answer::By(Recorder::Standby),
            ("nobody", "0") => Answer::No,
            ("unknown", "0") => Answer::Unknown,
            _ => return None,
        };
        Some((label("camera")?, answer))
    };
    text.lines().filter_map(camera).collect()
}

/// Derives the answer from the last seconds of a timeline.
fn read_coverage(response: &Value) -> Option<Answer> {
    let spans: Vec<&Value> = list(&response["spans"]).filter(|span| span["state"] != "future").collect();
    let last = spans.last()?;
    let newest = last["to_us"].as_i64()? - NEWEST_US;
    let is_recorded = |span: &&&Value| {
        let state = span["state"].as_str().unwrap_or_default();
        let recorded = ["recorded", "tail", "arriving", "at_site"].contains(&state);
        recorded && span["to_us"].as_i64() > Some(newest)
    };
    Some(match (spans.iter().any(|span| is_recorded(&span)), last["state"].as_str()) {
        (true, _) => Answer::Recorded,
        (false, Some("gap")) => Answer::No,
        (false, _) => Answer::Unknown,
    })
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn metrics_are_read_as_prometheus_does() {
        let text = "# TYPE holdfast_camera_recorded gauge\n\
                    holdfast_camera_recorded{site=\"a\",camera=\"x\",by=\"standby\"} 1\n\
                    holdfast_camera_recorded{site=\"a\",camera=\"y\",by=\"nobody\"} 0\n\
                    holdfast_camera_held_bytes{site=\"a\",camera=\"x\"} 7\n";
        let expected = [("x".to_owned(), Answer::By(Recorder::Standby)), ("y".to_owned(), Answer::No)];
        assert_eq!(read_metrics(text), expected);
    }

    #[test]
    fn the_end_of_a_timeline_shows_whether_a_camera_is_recorded() {
        let timeline = |last: &str, recorded_until: i64| {
            let spans = json!([
                { "state": "recorded", "to_us": recorded_until },
                { "state": last, "to_us": 15_000_000 },
            ]);
            read_coverage(&json!({ "spans": spans }))
        };
        assert_eq!(timeline("pending", 13_000_000), Some(Answer::Recorded));
        assert_eq!(timeline("gap", 9_000_000), Some(Answer::No));
        assert_eq!(timeline("pending", 9_000_000), Some(Answer::Unknown));
        assert_eq!(read_coverage(&json!(null)), None);
    }
}

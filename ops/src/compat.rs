//! What the command line of release 2be55a4 offered, and how a daemon of that release is recognised.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::Context;
use api::footage::{Coverage, Gaps};
use api::status::{SiteLink, Status};
use serde::Deserialize;
use serde_json::{Value, json};
use service::compat::{RELEASE_HEADER, Release};
use service::config::check::EnumSetting;
use ureq::http::HeaderMap;

/// Arguments of `holdfast demo`.
#[derive(clap::Args, Clone, Debug)]
pub struct DemoArgs {
    /// How long to record, such as 60s or 5m [default: until Ctrl-C]
    #[arg(long = "for", value_name = "TIME")]
    length: Option<OsString>,
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    json: bool,
    /// Keep the recordings in this folder, which must not exist yet
    #[arg(long, value_name = "DIR")]
    keep: Option<OsString>,
}

impl DemoArgs {
    /// Becomes the demo; returns only if it can't.
    pub fn run(self) -> anyhow::Result<bool> {
        let own = std::env::current_exe().context("find this program")?;
        let scripts = own.ancestors().skip(1).take(3).map(|folder| folder.join("ops/demo.sh"));
        let demo =
            std::iter::once(own.with_file_name("holdfast-demo")).chain(scripts).find(|file| file.is_file());
        let demo =
            demo.context("the demo needs the test cameras in Holdfast's source code: run ops/demo.sh there")?;
        let mut command = Command::new(&demo);
        for (flag, value) in [("--for", self.length), ("--keep", self.keep)] {
            command.args(value.map(|value| [flag.into(), value]).into_iter().flatten());
        }
        Err(command.args(self.json.then_some("--json")).exec())
            .with_context(|| format!("start {}", demo.display()))
    }
}

/// The release that the daemon behaves like, from the headers of any answer.
pub(crate) fn release(headers: &HeaderMap) -> Release {
    Release::from_name(headers.get(RELEASE_HEADER).and_then(|name| name.to_str().ok()).unwrap_or_default())
}

/// `holdfast status --json`, with sites by name and problems as sentences.
pub(crate) fn status_json(status: &Status, at: &str) -> serde_json::Result<Value> {
    let problems: Vec<&str> = status.problems().iter().map(|problem| problem.message.as_str()).collect();
    let mut value = serde_json::to_value(status)?;
    (value["ok"], value["at"], value["problems"]) = (json!(problems.is_empty()), json!(at), json!(problems));
    Ok(value)
}

/// The sites in a hub's status. Those of release 2be55a4 have another form, and are left out.
pub(crate) fn site_links(status: &Value) -> BTreeMap<String, SiteLink> {
    Deserialize::deserialize(&status["sites"]).unwrap_or_default()
}

/// Release 2be55a4 has no pages.
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum List<P, T> {
    Plain(Vec<T>),
    Page(P),
}

/// All that release 2be55a4 lists of a site and that is still read.
#[derive(Deserialize)]
pub(crate) struct PlainSite {
    pub(crate) site: String,
}

/// Release 1928378e doesn't group gaps.
pub(crate) fn with_incidents(gaps: Gaps) -> Gaps {
    if gaps.incidents.is_empty() { gaps.grouped() } else { gaps }
}

pub(crate) fn coverage_of_error(body: &Value) -> Option<Coverage> {
    Coverage::deserialize(&body["coverage"]).ok()
}

/// The message for an error or an unreadable status, if it comes from a daemon that still runs release 2be55a4.
pub(crate) fn explain_old_answer(base: &str, body: &Value) -> Option<String> {
    let (error, is_status) = (body["error"].as_str(), body["role"].is_string() && body["problems"].is_null());
    match body["detail"].as_str().filter(|_| body["type"].is_null()) {
        Some(detail) if error.is_some_and(|error| error != "no such path") => Some(detail.to_owned()),
        detail if is_status || detail.and(error).is_some() => Some(format!(
            "{base} runs release 0.1.0, and this command is of a later release ({}): update that daemon, or use its own \
             `holdfast`",
            wire::version::VERSION
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_of_a_daemon_of_that_release_are_explained() {
        let explain = |body: Value| explain_old_answer("http://hub", &body);
        assert_eq!(
            explain(json!({ "error": "refused", "detail": "it is the last node" })).unwrap(),
            "it is the last node"
        );
        for body in
            [json!({ "error": "no such path", "detail": "/gaps" }), json!({ "role": "hub", "sites": {} })]
        {
            assert!(explain(body).unwrap().contains("runs release 0.1.0"));
        }
        for body in [
            json!({ "role": "hub", "problems": [] }),
            json!({ "detail": "Not Found" }),
            json!([]),
            Value::Null,
        ] {
            assert_eq!(explain(body), None);
        }
    }
}

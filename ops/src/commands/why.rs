//! `holdfast why`: who records a site's cameras, who has authority, and the evidence for it.

use std::fmt::Write;

use anyhow::Context;
use api::status::{CameraRecording, CurrentRecorder, GatewayStatus, SiteRecording, StandbyCamera};
use serde::Deserialize;
use serde_json::{Value, json};
use wire::UnixMicros;

use super::target::TargetArgs;
use super::time::Clock;
use super::{finish, human, print, print_json};
use super::{protection, recording};

/// Arguments of `holdfast why`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Site ID
    site: String,
    /// Print the result with all details as JSON, on the last line of output
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// `holdfast why`.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    finish(args.json, show(args))
}

fn show(args: &Args) -> anyhow::Result<bool> {
    let target = args.target.open()?;
    let response = target.ask(&format!("/sites/{}/why", args.site))?;
    let mut answer = response.value;
    let recording = SiteRecording::deserialize(&answer["recording"]);
    let recording = recording.with_context(|| target.unexpected("no recording state"))?;
    if args.json {
        answer["ok"] = json!(true);
        answer["cameras"] = json!(recording::for_scripts(recording));
        print_json(&answer)?;
    } else {
        let clock = Clock::system().at(response.now);
        print(&crate::client::clean_lines(&describe(&answer, &recording, &clock)))?;
    }
    Ok(true)
}

/// The text output: first who records, then why.
fn describe(answer: &Value, recording: &SiteRecording, clock: &Clock) -> String {
    let known = &answer["known"];
    let site = text(&answer["site"]);
    let ago = |at: &Value| human::duration(clock.now.since(UnixMicros(at.as_i64().unwrap_or_default())));
    if let Some(removed) = known["removed"].as_object() {
        let (at, by, reason) = (ago(&removed["at"]), text(&removed["by"]), text(&removed["reason"]));
        return format!(
            "{site}: removed {at} ago by {by} ({reason}); its footage is kept, and a new certificate puts it back into service\n"
        );
    }
    let mut out = headline(site, recording, clock);
    // Writing to a string can't fail.
    let _ = writeln!(out, "in charge: {}, epoch {}", authority(&known["life"]), epoch(&known["epoch"]));
    let _ = writeln!(out, "decided by: {}", text(&answer["quorum"]));
    // The site's last certificate was revoked, and it has not connected with a new one.
    if known["revoked_until"].as_i64().is_some_and(|until| known["certificate"].as_i64() <= Some(until)) {
        out += "the site's machine is revoked: the next one needs a new certificate, see `holdfast init`\n";
    }
    let _ = writeln!(out, "next standby: {}", next_standby(known));
    for host in known["neighbours"].as_array().into_iter().flatten().map(text) {
        let _ = writeln!(out, "colocated recorder {host}: {}", colocated_text(&answer["beside"][host], ago));
        let doubted = known["no_footage_from"].as_array().into_iter().flatten().any(|other| other == host);
        if doubted {
            out += "  no footage arrives from it, so its heartbeats are ignored: check that machine\n";
        }
    }
    for (camera, known) in answer["standby_cameras"].as_object().into_iter().flatten() {
        if let Ok(known) = StandbyCamera::deserialize(known) {
            let _ = writeln!(out, "  {camera}: {}", protection::describe(&known, clock));
        }
    }
    out += &gateways(answer, clock);
    let verdict = &answer["verdict"];
    if let Some(line) = verdict["telling"]["line"].as_str() {
        let holder = text(&verdict["telling"]["facts"]["holder"]);
        let _ = writeln!(out, "heartbeats: {} (for {})", heartbeats(line, holder), ago(&verdict["since_us"]));
    }
    for witness in answer["witnesses"].as_array().into_iter().flatten() {
        let _ = writeln!(out, "{}", testimony(witness));
    }
    if answer["frozen"] == true {
        out += "failover is frozen: too many sites became unreachable at once; check the network first\n";
    }
    if let Some(order) = known["drill"]["order"].as_object() {
        let shadow = if order["shadow"] == true { ", simulated only" } else { "" };
        let _ = writeln!(
            out,
            "drill running: {}{shadow}, requested by {}",
            text(&order["kind"]),
            text(&order["by"])
        );
    }
    let steps = answer["evidence"].as_array().into_iter().flatten();
    for (number, step) in steps.enumerate() {
        let at = UnixMicros(step["at_us"].as_i64().unwrap_or_default());
        let heading = if number == 0 { "what happened:\n" } else { "" };
        let _ = writeln!(out, "{heading}  {}  {}", clock.short(at), text(&step["text"]));
    }
    out
}

/// One sentence if the answer is the same for all cameras, otherwise a line for each.
fn headline(site: &str, recording: &SiteRecording, clock: &Clock) -> String {
    let cameras = &recording.cameras;
    let Some(first) = cameras.first() else {
        return format!("{site}: cameras not known yet\n");
    };
    let all = if cameras.len() == 1 { "its camera is" } else { "all its cameras are" };
    if cameras.iter().all(|camera| camera.recorder() == first.recorder() && camera.reason() == first.reason())
    {
        return format!(
            "{site}: {}\n",
            match first.recorder() {
                CurrentRecorder::Site => format!("{all} recorded by its own recorder"),
                CurrentRecorder::Standby(host) => {
                    format!("site recorder down; {host} is recording {}", recording::since(first, clock))
                }
                CurrentRecorder::Nobody =>
                    format!("NOT RECORDED {}: {}", recording::since(first, clock), first.reason()),
                CurrentRecorder::Unknown => {
                    format!(
                        "unknown whether it is recorded, {}: {}",
                        recording::since(first, clock),
                        first.reason()
                    )
                }
            }
        );
    }
    let is_recorded = |camera: &&CameraRecording| camera.recorded_now == Some(true);
    let recorded = cameras.iter().filter(is_recorded).count();
    let mut out = format!("{site}: {recorded} of {} are recorded\n", human::count(cameras.len(), "camera"));
    for camera in cameras {
        let _ = writeln!(out, "  {}: {}", camera.id, recording::sentence(camera, clock));
    }
    out
}

fn testimony(witness: &Value) -> String {
    let finding = match text(&witness["recorder"]) {
        "signs" => "the recorder is running (signed reply)",
        "machine_only" => "the recorder's machine answers, but the recorder doesn't",
        _ => "no answer from the recorder; if it is running, let the gateway reach its UDP port 7445",
    };
    format!("seen from gateway {} (uplink {}): {finding}", text(&witness["gateway"]), text(&witness["line"]))
}

/// The site's gateways and what they have refused, or how to install one if the standby needs it.
fn gateways(answer: &Value, clock: &Clock) -> String {
    let mut out = String::new();
    for gateway in Vec::<GatewayStatus>::deserialize(&answer["gateways"]).unwrap_or_default() {
        let _ = writeln!(out, "gateway {}: {}", gateway.name, protection::describe_gateway(&gateway, clock));
        for refusal in &gateway.refusals {
            let _ = writeln!(out, "  {}  {}", clock.short(refusal.at_us), refusal.description());
        }
    }
    if answer["needs_gateway"] == true {
        let _ = writeln!(out, "no gateway: {}", protection::gateway_advice(text(&answer["site"])));
    }
    out
}

fn next_standby(known: &Value) -> String {
    match known["placement"].as_str() {
        Some(host) => host.to_owned(),
        None if known["spec"]["tier"] == "None" => {
            "none: configured without a standby (standby.tier)".to_owned()
        }
        None if known["revision"] == 0 => "none: cameras not known yet".to_owned(),
        None => "none: no host has capacity".to_owned(),
    }
}

/// What a recorder at the same location does for the site.
fn colocated_text(report: &Value, ago: impl Fn(&Value) -> String) -> String {
    match (report["recording"].as_u64(), &report["cameras"]) {
        (None, _) => "no recent report".to_owned(),
        (Some(0), _) => "not recording".to_owned(),
        (Some(recording), cameras) => {
            format!(
                "recording {recording} of {cameras} cameras, stored up to {} ago",
                ago(&report["last_durable_us"])
            )
        }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or("?")
}

fn epoch(value: &Value) -> String {
    let (generation, n) = (&value["generation"]["count"], &value["n"]);
    format!("{}.{}", generation.as_u64().unwrap_or(0), n.as_u64().unwrap_or(0))
}

/// Who has authority over the site. This doesn't tell who records.
fn authority(life: &Value) -> String {
    let within = |name: &str| life.get(name);
    if let Some(standby) = within("Standby") {
        let host = text(&standby["host"]);
        return match text(&standby["mode"]) {
            "Armed" => format!("the site; {host} is ready to take over, but can't reach any camera"),
            _ => host.to_string(),
        };
    }
    if let Some(healing) = within("Healing") {
        return format!(
            "{}; the site's recorder is back, and takes over again once it has been stable for a while",
            text(&healing["host"])
        );
    }
    if let Some(failback) = within("Failback") {
        return format!("{}, failing back to the site", text(&failback["host"]));
    }
    match life.as_str() {
        Some("Suspect") => "the site; its recorder may be down, the hub nodes are voting on it".to_owned(),
        _ => "the site".to_owned(),
    }
}

/// The heartbeats of `holder`, the host with authority.
fn heartbeats(line: &str, holder: &str) -> String {
    match line {
        "Planned" => format!("none from {holder}: planned outage"),
        "Abstain" => {
            "unknown: this node was overloaded or suspended, or its control log's disk is slow".to_owned()
        }
        "Well" => format!("received from {holder}"),
        "Isolated" => {
            format!("none from {holder}, but it is reachable through its gateway: check its uplink")
        }
        "PathFault" => format!("from {holder} to some nodes only: a network path is down"),
        "Gray" => format!("received from {holder}, but it is not recording some reachable cameras"),
        "RecorderLost" => format!("none from {holder} at a majority of nodes; its cameras are reachable"),
        "Dark" => format!("none from {holder} at a majority of nodes; its cameras are unreachable too"),
        "Open" => format!("none from {holder} at this node; waiting for the other nodes"),
        other => other.to_owned(),
    }
}

#[cfg(test)]
mod tests;

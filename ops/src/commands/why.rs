//! `holdfast why`: who records a site's cameras, who has authority, and the evidence for it.

use std::fmt::Write;

use api::control::{
    AuthorityState, ColocatedRecording, GatewayTestimony, RecorderResponse, SiteExplanation, SiteVerdict,
    StandbyMode, Tier,
};
use api::names::SiteNames;
use api::status::{CameraRecording, CurrentRecorder, SiteRecording, SiteRemoval};
use serde::Serialize;
use wire::UnixMicros;

use super::target::TargetArgs;
use super::time::Clock;
use super::{human, print_answer};
use super::{protection, recording};
use crate::client::Verbatim;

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

#[derive(Serialize)]
struct ForScripts<'a> {
    #[serde(flatten)]
    answer: &'a Verbatim<SiteExplanation>,
    cameras: Vec<recording::ScriptCamera>,
}

/// `holdfast why`.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let response = args.target.open()?.fetch::<SiteExplanation>(&format!("/sites/{}/why", args.site))?;
    let answer = &response.value;
    let text = crate::client::clean_lines(&describe(answer, &Clock::system().at(response.now)));
    let cameras = recording::for_scripts(answer.recording.clone());
    print_answer(args.json, true, &ForScripts { answer, cameras }, &text)
}

/// The text output: first who records, then why.
fn describe(answer: &SiteExplanation, clock: &Clock) -> String {
    let SiteExplanation { known, names, .. } = answer;
    let site = names.with_id(&answer.site);
    let ago = |at: UnixMicros| human::duration(clock.now.since(at));
    if let Some(SiteRemoval { at, by, reason }) = &known.removed {
        let at = ago(*at);
        return format!(
            "{site}: removed {at} ago by {by} ({reason}); its footage at the hub is kept, and a new certificate puts it back into service\n"
        );
    }
    let mut out = headline(&site, &answer.recording, names, clock);
    // Writing to a string can't fail.
    let _ = writeln!(out, "in charge: {}", authority(&known.life));
    let _ = writeln!(out, "decided by: {}", answer.quorum);
    // The site's last certificate was revoked, and it has not connected with a new one.
    if known.revoked_until.is_some_and(|until| known.certificate <= until) {
        out += "the site's machine is revoked: the next one needs a new certificate, see `holdfast init`\n";
    }
    let _ = writeln!(out, "next standby: {}", next_standby(answer));
    for host in &known.neighbours {
        let report = answer.beside.get(host);
        let role =
            if report.is_some_and(|report| report.is_partner) { "partner" } else { "colocated recorder" };
        let _ = writeln!(out, "{role} {host}: {}", colocated_text(report, ago));
        if known.no_footage_from.contains(host) {
            out += "  no footage arrives from it, so its heartbeats are ignored: check that machine\n";
        }
    }
    for (camera, known) in &answer.standby_cameras {
        let camera = with_name(camera, names);
        let _ = writeln!(out, "  {camera}: {}", protection::describe(known, clock));
        for module in &known.modules {
            let _ = writeln!(out, "    module {}: {}", module.name, module.description());
        }
    }
    out += &gateways(answer, clock);
    if let Some(verdict) = &answer.verdict {
        let heard = heartbeats(&verdict.telling.line, &verdict.telling.facts.holder);
        let _ = writeln!(out, "heartbeats: {heard} (for {})", ago(verdict.since_us));
    }
    for witness in &answer.witnesses {
        let _ = writeln!(out, "{}", testimony(witness));
    }
    if answer.frozen {
        out += "failover is frozen: too many sites became unreachable at once; check the network first\n";
    }
    if let Some(order) = known.drill.as_ref().map(|drill| &drill.order) {
        let shadow = if order.shadow { ", simulated only" } else { "" };
        let _ = writeln!(out, "drill running: {}{shadow}, requested by {}", order.kind, order.by);
    }
    for (number, step) in answer.evidence.iter().enumerate() {
        let heading = if number == 0 { "what happened:\n" } else { "" };
        let _ = writeln!(out, "{heading}  {}  {}", clock.short(step.at_us), step.text);
    }
    out
}

/// One sentence if the answer is the same for all cameras, otherwise a line for each.
fn headline(site: &str, recording: &SiteRecording, names: &SiteNames, clock: &Clock) -> String {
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
                    let down = if recording.recorder_down { "the recorder is down; " } else { "" };
                    format!("{down}{all} recorded by standby {host} {}", recording::since(first, clock))
                }
                CurrentRecorder::NotScheduled => first.reason().to_owned(),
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
        let _ = writeln!(out, "  {}: {}", with_name(&camera.id, names), recording::sentence(camera, clock));
    }
    out
}

/// `camera` is `CAMERA` or `SITE/CAMERA`.
fn with_name(camera: &str, names: &SiteNames) -> String {
    let name = camera.rsplit('/').next().and_then(|id| names.cameras.get(id));
    name.map_or_else(|| camera.to_owned(), |name| format!("{name} ({camera})"))
}

fn testimony(witness: &GatewayTestimony) -> String {
    let finding = match witness.recorder {
        RecorderResponse::Signs => "the recorder is running (signed reply)",
        RecorderResponse::MachineOnly => "the recorder's machine answers, but the recorder doesn't",
        _ => "no answer from the recorder; if it is running, let the gateway reach its UDP port 7445",
    };
    format!("seen from gateway {} (uplink {}): {finding}", witness.gateway, witness.line)
}

/// The site's gateways and what they have refused, or how to install one if the standby needs it.
fn gateways(answer: &SiteExplanation, clock: &Clock) -> String {
    let mut out = String::new();
    for gateway in &answer.gateways {
        let _ = writeln!(out, "gateway {}: {}", gateway.name, protection::describe_gateway(gateway, clock));
        for refusal in &gateway.refusals {
            let _ = writeln!(out, "  {}  {}", clock.short(refusal.at_us), refusal.description());
        }
    }
    if answer.needs_gateway {
        let _ = writeln!(out, "no gateway: {}", protection::gateway_advice(&answer.site));
    }
    out
}

fn next_standby(SiteExplanation { known, no_standby, .. }: &SiteExplanation) -> String {
    match &known.placement {
        Some(host) => host.clone(),
        None if matches!(known.spec.tier, Tier::None) => {
            "none: configured without a standby (standby.tier)".to_owned()
        }
        None if known.revision == 0 => "none: cameras not known yet".to_owned(),
        None => no_standby
            .iter()
            .fold("none".to_owned(), |text, (host, why)| format!("{text}\n  not {host}: {why}")),
    }
}

/// What a recorder at the same location does for the site.
fn colocated_text(report: Option<&ColocatedRecording>, ago: impl Fn(UnixMicros) -> String) -> String {
    match report {
        None => "no recent report".to_owned(),
        Some(ColocatedRecording { recording: 0, .. }) => "not recording".to_owned(),
        Some(ColocatedRecording { recording, cameras, last_durable_us, .. }) => {
            format!("recording {recording} of {cameras} cameras, stored up to {} ago", ago(*last_durable_us))
        }
    }
}

/// Who has authority over the site. This doesn't tell who records.
fn authority(life: &AuthorityState) -> String {
    match life {
        AuthorityState::Standby { host, mode: StandbyMode::Armed, .. } => {
            format!("the site; {host} is ready to take over, but can't reach any camera")
        }
        AuthorityState::Standby { host, .. } => host.clone(),
        AuthorityState::Healing { host, .. } => format!(
            "{host}; the site's recorder is back, and takes over again once it has been stable for a while"
        ),
        AuthorityState::Failback { host, .. } => {
            format!("{host}, which is handing the recording back to the site")
        }
        AuthorityState::Suspect => {
            "the site; its recorder may be down, the hub nodes are voting on it".to_owned()
        }
        AuthorityState::Home | AuthorityState::Unknown(_) => "the site".to_owned(),
    }
}

/// The heartbeats of `holder`, the host with authority.
fn heartbeats(line: &SiteVerdict, holder: &str) -> String {
    match line {
        SiteVerdict::Planned => format!("none from {holder}: planned outage"),
        SiteVerdict::Abstain => {
            "unknown: this node was overloaded or suspended, or its control log's disk is slow".to_owned()
        }
        SiteVerdict::Well => format!("received from {holder}"),
        SiteVerdict::Isolated => {
            format!("none from {holder}, but it is reachable through its gateway: check its uplink")
        }
        SiteVerdict::PathFault => format!("from {holder} to some nodes only: a network path is down"),
        SiteVerdict::Gray => {
            format!("received from {holder}, but it is not recording some reachable cameras")
        }
        SiteVerdict::RecorderLost => {
            format!("none from {holder} at a majority of nodes; its cameras are reachable")
        }
        SiteVerdict::Dark => {
            format!("none from {holder} at a majority of nodes; no standby reaches its cameras")
        }
        SiteVerdict::Open => format!("none from {holder} at this node; waiting for the other nodes"),
        SiteVerdict::Unknown => "in a state that this program doesn't know: see --json".to_owned(),
    }
}

#[cfg(test)]
mod tests;

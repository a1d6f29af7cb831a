//! Derives problems from a status.

mod alerting;
mod approvals;
mod cases;
mod causes;
mod clocks;
mod daemon;
mod deletions;
mod detectors;
mod domains;
mod holds;
mod modules;
mod nodes;
mod pairs;
mod reported;
mod settings;
mod store;
#[cfg(test)]
mod tests;
mod unprotected;

use std::time::Duration;

use wire::UnixMicros;
use wire::time::ClockOffset;

use super::Status;
use super::agent::AgentStatus;
use super::card::CardState;
use super::hub::{HubStatus, Interruption, SiteLink};
use super::human;
use super::problem::{Problem, ProblemKind as Kind};
use super::recording::{CameraRecording, CurrentRecorder, SiteRecording, StandbyCamera};
use super::stream::{StreamFindings, StreamFlaws};
pub(crate) use causes::link_causes;
use daemon::{archive, certificate, worker};
pub(crate) use reported::add_reported;
pub use store::store_problems;

/// A connected site that is silent for longer than this has a problem. It is three times the longest heartbeat interval.
const HEARTBEAT_AGE_MAX: Duration = Duration::from_secs(30);

/// Returns the problems that follow from a hub's status. [`add_reported`] adds the problems that sites report themselves.
pub(crate) fn hub(hub: &HubStatus, now: UnixMicros) -> Vec<Problem> {
    let mut problems: Vec<_> =
        hub.recording.iter().flat_map(|(name, site)| recording_problems(name, site)).collect();
    problems.iter_mut().for_each(|problem| add_standbys_reason(problem, hub));
    pairs::reassess(&mut problems, &hub.pairs);
    problems.extend(hub.pairs.iter().flat_map(pairs::at_hub));
    problems.extend(nodes::all(hub, now));
    if let Some(why) = hub.holds.as_ref().and_then(|holds| holds.deletion_suspended.as_ref()) {
        problems.push(Problem::new(Kind::DeletionSuspended, "", "deletion is suspended", why));
    }
    if let Some(review) = &hub.review {
        let id = review.id.to_string();
        let what = "nobody has reviewed who has access";
        problems
            .push(Problem::new(Kind::RestoreNotReviewed, &id, what, &review.cause).since(review.since_us));
    }
    problems.extend(deletions::all(hub, now));
    problems.extend(approvals::all(hub));
    problems.extend(cases::all(&hub.nodes));
    problems.extend(domains::all(&hub.nodes));
    problems.extend(hub.holds.iter().flat_map(|holds| &holds.at_risk).flat_map(holds::of_finding));
    problems.extend(protection_problems(hub, now));
    problems.extend(hub.limits.iter().filter_map(super::LimitUse::problem));
    problems.extend(detectors::at_hub(hub));
    for (site, gateways) in &hub.gateways {
        problems.extend(gateways.iter().flat_map(|gateway| gateway.problems(site, now)));
    }
    problems.extend(hub.version_problems());
    problems.extend(hub.stopped_updates.iter().map(super::StoppedUpdate::problem));
    problems.extend(hub.issuers.problem());
    problems.extend(super::public_certificate::problems(&hub.nodes, now));
    problems.extend(alerting::all(hub));
    for (site, exceptions) in &hub.unapplied_settings {
        let spared = settings::SparedUntil::at_hub(hub.sites.get(site), now);
        let mut found = settings::problems(site, exceptions, spared, now);
        // Its own problem says that it gets no settings.
        if hub.sites.get(site).is_some_and(SiteLink::is_too_old) {
            found.retain(|problem| problem.kind != Kind::SettingsNotApplied);
        }
        problems.extend(found);
    }
    for (name, site) in &hub.sites {
        let is_listed = hub.recording.get(name).is_some_and(|site| !site.cameras.is_empty());
        if site.connected && !site.cameras.is_empty() && !is_listed {
            let what = format!("recording state of site {name} is not known yet");
            problems.push(Problem::about(Kind::Unknown, name, what, "it has just connected"));
        }
        problems.extend(machine_problems(name, site));
        let mut problems_of_link = link_problems(name, site, now);
        if let Some(line) = hub.lines.get(name) {
            line.diagnose(name, &mut problems_of_link);
        }
        problems.extend(problems_of_link);
    }
    clocks::name_only_node(hub, &mut problems);
    if hub.store.as_ref().is_some_and(|store| store.state.is_in_use()) {
        problems.iter_mut().for_each(store::reassess);
    }
    problems.extend(hub.store.iter().flat_map(|summary| store_problems(summary, &hub.nodes, now)));
    problems
}

/// Returns the problems that follow from a site agent's status.
pub(crate) fn agent(agent: &AgentStatus, now: UnixMicros) -> Vec<Problem> {
    let mut problems: Vec<_> =
        agent.recording.iter().flat_map(|(name, site)| recording_problems(name, site)).collect();
    let offset_s = agent.clock.as_ref().and_then(|clock| clock.offset_s);
    problems.extend(clock_problem(&agent.site, offset_s.map(|seconds| (seconds * 1e6) as i64)));
    problems.extend(archive("archive", &agent.archive, now));
    problems.extend(agent.certificates.iter().filter_map(certificate));
    if let Some(why) = &agent.holds.trouble {
        problems.push(Problem::new(Kind::HoldsNotSafe, "", format!("holds are not safe: {why}"), ""));
    }
    if let Some(hub) = &agent.hub
        && !agent.uplink.connected
    {
        let what = format!("the hub {hub} is not connected");
        problems
            .push(Problem::new(Kind::HubAway, "", what, &agent.uplink.detail).since(agent.uplink.since_us));
    }
    problems.extend(agent.uplink.lines.iter().flat_map(|line| line.problems(&agent.site)));
    problems.extend(store_overdue(agent, now));
    problems.extend(agent.encryption.iter().flat_map(super::SiteEncryption::problems));
    if let Some(report) = &agent.settings {
        let spared = settings::SparedUntil::at_site(agent, now);
        problems.extend(settings::problems(&agent.site, &report.exceptions, spared, now));
    }
    for (name, stream) in &agent.streams {
        problems.extend(stream_problems(&format!("{}/{name}", agent.site), &stream.findings));
        let mut cameras = agent.recording.values().flat_map(|site| &site.cameras);
        if !cameras.any(|camera| camera.stream.as_ref() == Some(name)) {
            let camera = name.split('/').next().map(str::to_owned);
            let problem = additional_stream(name, &stream.state, &stream.detail);
            problems.extend(problem.map(|problem| Problem { camera, ..problem }));
        }
    }
    problems.extend(agent.pairs.iter().flat_map(pairs::at_site));
    problems.extend(agent.hosted.iter().filter_map(pairs::trouble));
    problems.extend(detectors::at_site(agent));
    problems
        .extend(agent.uplink.sent_without_detector.iter().map(|name| without_detector(&agent.site, name)));
    for ledger in &agent.uplink.quarantined {
        let what = format!("recording {ledger} doesn't match the hub's copy");
        problems.push(Problem::new(Kind::Quarantined, ledger, what, ""));
    }
    problems.extend(expected_loss(agent, now));
    if let Some(line) = &agent.line {
        line.diagnose(&agent.site, &mut problems);
    }
    problems.extend(agent.workers.iter().filter_map(worker));
    problems.into_iter().map(|problem| problem.at_site(&agent.site)).collect()
}

impl Status {
    /// Adds the problem that parts of ffmpeg's sandbox are missing. Only the HTTP server knows that, since it runs ffmpeg.
    pub fn add_unconfined_ffmpeg(&mut self, why: &str) {
        let problem = daemon::unconfined_ffmpeg(why);
        match self {
            Self::Hub(hub) if hub.nodes.len() > 1 => {} // the problem is in the node's report
            Self::Hub(hub) => hub.problems.push(problem),
            Self::Site(site) => site.problems.push(problem.at_site(&site.site)),
        }
    }
}

/// Returns the problems of who records a site's cameras. A standby's authority is a problem of its own only if no camera's problem
/// already says that a standby records.
fn recording_problems(name: &str, site: &SiteRecording) -> Vec<Problem> {
    let mut problems: Vec<_> = site.cameras.iter().filter_map(|state| camera(name, state)).collect();
    let is_reported = problems.iter().any(|problem| problem.kind == Kind::StandbyRecords);
    if let Some(host) = site.authority_at_standby.as_ref().filter(|_| !is_reported) {
        let what = format!("standby {host} is still in charge of site {name}");
        let why = format!("see `holdfast why {name}`; `holdfast failback {name}` returns it");
        problems.push(Problem::about(Kind::StandbyHasAuthority, name, what, &why));
    }
    problems
}

/// Returns a problem if a standby records the camera, if nobody does, or if that is unknown.
fn camera(site: &str, camera: &CameraRecording) -> Option<Problem> {
    let (kind, what, why) = match camera.recorder() {
        CurrentRecorder::Site | CurrentRecorder::NotScheduled => return None,
        CurrentRecorder::Standby(host) => {
            (Kind::StandbyRecords, format!("is recorded by standby {host}"), "")
        }
        CurrentRecorder::Nobody => (Kind::NotRecorded, "is NOT RECORDED".to_owned(), camera.reason()),
        CurrentRecorder::Unknown => {
            (Kind::Unknown, "has an unknown recording state".to_owned(), camera.reason())
        }
    };
    let name = format!("{site}/{}", camera.id);
    let problem = Problem::about(kind, &name, format!("camera {name} {what}"), why);
    Some(if camera.is_unrecorded_for_longer() { problem } else { problem.since(camera.since_us) })
}

/// Appends the standby's own explanation to the problem that a camera is not recorded, if a standby has authority over the site.
fn add_standbys_reason(problem: &mut Problem, hub: &HubStatus) {
    if let Problem { kind: Kind::NotRecorded, site: Some(site), camera: Some(camera), .. } = &*problem
        && hub.recording.get(site).is_some_and(|site| site.authority_at_standby.is_some())
        && let Some(StandbyCamera { detail: Some(why), .. }) =
            hub.standby_cameras.get(&format!("{site}/{camera}"))
    {
        problem.message += &format!(" ({why})");
    }
}

/// Returns a problem if a stream other than a camera's main stream should be recorded and isn't. [`camera`] covers the main stream.
fn additional_stream(name: &str, state: &str, detail: &str) -> Option<Problem> {
    let what = || format!("stream {name} is not recorded, it is {}", state.replace('_', " "));
    (state != "recording" && state != super::NOT_SCHEDULED)
        .then(|| Problem::new(Kind::StreamNotRecorded, name, what(), detail))
}

/// Returns a problem for each of a recorder's findings about a stream. `stream` is `SITE/CAMERA/STREAM`.
fn stream_problems(stream: &str, found: &StreamFindings) -> impl Iterator<Item = Problem> {
    let loss = found.frame_loss.map(|loss| {
        let what = format!("stream {stream} loses {} of its frames", loss.percent());
        Problem::about(Kind::FramesLost, stream, what, loss.cause.description())
    });
    let camera = stream.rsplit_once('/').map_or(stream, |(camera, _)| camera);
    let card = found.card.as_ref().filter(|card| card.state == CardState::Failing).map(|card| {
        Problem::about(Kind::CardFailing, camera, format!("the card of camera {camera} fails"), &card.detail)
    });
    let certificate = found.unconfirmed_certificate.map(|shown| {
        let what = format!("stream {stream} comes with a new certificate");
        let how = format!(
            "if it is the camera's, run `holdfast camera trust {} {shown}`",
            camera.replace('/', " ")
        );
        Problem::about(Kind::CameraCertificateChanged, stream, what, &how)
    });
    let multicast =
        found.multicast.as_ref().and_then(|multicast| multicast.failure.as_ref()).map(|failure| {
            let what = format!("stream {stream} doesn't arrive by multicast");
            Problem::about(Kind::MulticastFails, stream, what, &format!("the camera {failure}"))
        });
    let flaws = flaw_problems(stream, &format!("stream {stream}"), &found.flaws);
    loss.into_iter().chain(certificate).chain(card).chain(multicast).chain(flaws)
}

/// Returns a problem for each flaw of a stream or camera. `subject` begins with `SITE/CAMERA`, and `name` is what messages call it.
fn flaw_problems(subject: &str, name: &str, flaws: &StreamFlaws) -> Vec<Problem> {
    let camera = Vec::from_iter(subject.split('/').take(2)).join(" ");
    let other_device = flaws.other_device.as_ref().map(|other| other.explain(&camera));
    let all = [
        (
            Kind::CameraDeviceChanged,
            format!("the pictures of {name} come from another device"),
            &other_device,
        ),
        (Kind::RecordingUnplayable, format!("the recording of {name} doesn't play"), &flaws.unplayable),
        (Kind::SoundNotRecorded, format!("the sound of {name} is not recorded"), &flaws.missing_sound),
    ];
    all.into_iter()
        .filter_map(|(kind, what, why)| Some(Problem::about(kind, subject, what, why.as_ref()?)))
        .collect()
}

/// Returns the problem that a stream is sent live instead of around events, because no detector works.
fn without_detector(site: &str, stream: &str) -> Problem {
    let name = format!("{site}/{stream}");
    let what = format!("stream {name} is sent live instead of around events");
    Problem::about(Kind::SentWithoutDetector, &name, what, "no detector of its camera works")
}

/// Returns the problems with standbys: cameras and modules that they don't protect, flaws in what they receive, and passwords that a
/// revoked node may know.
fn protection_problems(hub: &HubStatus, now: UnixMicros) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (name, exposed) in &hub.new_passwords {
        let what = format!("the cameras of site {name} need new passwords");
        let why = format!("{} is revoked and may know them", exposed.nodes.join(", "));
        problems.push(Problem::about(Kind::NewPasswords, name, what, &why));
    }
    problems.extend(unprotected::cameras(hub, now));
    for (name, camera) in &hub.standby_cameras {
        let Some(loss) = camera.frame_loss else { continue };
        let what = format!("camera {name} loses {} of its frames at its standby", loss.percent());
        let why = match loss.cause {
            super::LossCause::Network => "the site's line doesn't carry them all",
            super::LossCause::Interruptions => "its session keeps breaking off; check the site's line",
            cause => cause.description(),
        };
        problems.push(Problem::about(Kind::FramesLost, name, what, why));
    }
    for (name, found) in &hub.standby_flaws {
        problems.extend(flaw_problems(name, &format!("camera {name} at its standby"), found));
    }
    problems.extend(modules::unprotected(&hub.standby_cameras));
    problems
}

/// Returns the problems that the hub sees with a site's machine: two agents under one name, a restore that can't go on, a wrong clock.
fn machine_problems(name: &str, site: &SiteLink) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Some([first, second]) = site.twins.as_deref() {
        let why = format!("at {} and {}: stop one of them", first.address, second.address);
        problems.push(Problem::about(Kind::Twins, name, format!("two agents run as site {name}"), &why));
    }
    if site.needs_restore_approval {
        let what = format!("the new machine of site {name} wants to download the site's old footage");
        let why = format!("to allow it: `holdfast restore allow {name} --for 24h`");
        problems.push(Problem::about(Kind::RestoreApproval, name, what, &why));
    }
    problems.extend(clock_problem(name, site.clock_offset_us));
    problems
}

/// Returns the problems of a site's connection to the hub, and of the streams that the site reports over it. For a site that isn't
/// connected, that is the only problem returned.
fn link_problems(name: &str, site: &SiteLink, now: UnixMicros) -> Vec<Problem> {
    if !site.connected {
        let (kind, what) = match site.interruption {
            None => (Kind::SiteAway, format!("site {name} is disconnected")),
            Some(Interruption::Stranded) => {
                (Kind::SiteAway, format!("footage of site {name} reaches no node"))
            }
            Some(Interruption::NotKnown) => {
                (Kind::ArrivalNotKnown, format!("whether footage of site {name} arrives isn't known here"))
            }
        };
        return vec![Problem::about(kind, name, what, &site.detail).since(site.since_us)];
    }
    let mut problems = Vec::from_iter(site.backlog_grows_since_us.map(|since| {
        let what = format!("the backlog of site {name} only grows");
        let why = "it records more than arrives";
        Problem::about(Kind::BacklogGrows, name, what, why).since(since)
    }));
    let last_heard = site.last_beat_us.max(site.since_us);
    if now.since(last_heard) > HEARTBEAT_AGE_MAX {
        let silent = human::duration(now.since(last_heard));
        let what = format!("site {name} is connected, but has sent no heartbeat for {silent}");
        problems.push(Problem::about(Kind::NoHeartbeat, name, what, "").since(last_heard));
    }
    problems.extend(site.outlook.first_loss_us.map(|at| loss_problem(name, "footage", at, now)));
    for stream in &site.cameras {
        problems.extend(stream_problems(&format!("{name}/{}", stream.stream), &stream.findings));
    }
    let lacking_detector = site.cameras.iter().filter(|stream| stream.sent_without_detector);
    problems.extend(lacking_detector.map(|stream| without_detector(name, &stream.stream)));
    // A stream that follows another stream of the same camera is an additional one.
    for pair in site.cameras.windows(2).filter(|pair| pair[1].state != "recording") {
        let previous = &pair[0];
        let stream = &pair[1];
        if previous.stream.split('/').next() == stream.stream.split('/').next() {
            let problem =
                additional_stream(&format!("{name}/{}", stream.stream), &stream.state, &stream.detail);
            let camera = stream.stream.split('/').next().map(str::to_owned);
            problems.extend(problem.map(|problem| Problem { camera, ..problem.at_site(name) }));
        }
    }
    problems
}

/// Returns a problem if footage that the hub has received waits much longer than usual for the object store.
fn store_overdue(agent: &AgentStatus, now: UnixMicros) -> Option<Problem> {
    let since = agent.uplink.store_overdue_since_us?;
    let what = format!(
        "the hub has received {} that it hasn't put into its object store, some of it for {}",
        human::bytes(agent.uplink.unstored?.bytes),
        human::duration(now.since(since))
    );
    let days_left = agent.archive.storage.and_then(|storage| storage.days_left);
    let left =
        days_left.map(|days| format!("the site can keep its footage for another {:.1} hours", days * 24.0));
    Some(Problem::new(Kind::HubDoesNotStore, "", what, &left.unwrap_or_default()).since(since))
}

/// Sums up a site's forecast of lost footage in one problem. Returns `None` if no loss is predicted.
fn expected_loss(agent: &AgentStatus, now: UnixMicros) -> Option<Problem> {
    let losses = agent.forecast.as_deref()?;
    let first = losses.iter().map(|loss| loss.at).min()?;
    let bytes = losses.iter().map(|loss| loss.period.bytes).sum();
    Some(loss_problem(
        &agent.site,
        &human::bytes(bytes),
        agent.archive.retention.start_of_loss(first, now),
        now,
    ))
}

/// Returns the problem that a site deletes `amount` before sending it to the hub, from the time `start` on.
fn loss_problem(site: &str, amount: &str, start: UnixMicros, now: UnixMicros) -> Problem {
    let what = if start <= now {
        format!("footage of site {site} is being LOST: it is deleted before it is sent to the hub")
    } else {
        let after = human::duration(start.since(now));
        format!("{amount} of site {site} will be deleted before it is sent to the hub, beginning in {after}")
    };
    Problem::about(Kind::WillBeLost, site, what, "`holdfast reconcile --dry-run` at the site lists it")
}

/// Returns a problem if a site's clock is so far from the hub's that somebody should set it.
fn clock_problem(name: &str, offset_us: Option<i64>) -> Option<Problem> {
    let offset = offset_us.map(ClockOffset).filter(|offset| offset.is_notable(false))?;
    let why = "recordings get the hub's time; set the clock there, or have NTP do it";
    Some(Problem::about(Kind::ClockOff, name, format!("the clock of site {name} is {offset}"), why))
}

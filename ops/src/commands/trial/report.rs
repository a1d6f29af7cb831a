//! What has worked with each camera, in a form that can be published. Pure.
//!
//! Every text that a camera or a daemon has supplied passes through [`super::secrets`].

use std::time::Duration;

use api::cameras::CameraDiagnosis;
use api::status::{RecordedStream, StreamVideo, human};
use serde::Serialize;

use super::cameras::Camera;
use super::dialogue::Dialogue;
use super::footage::Sample;
use crate::commands::table::{Table, cell};

/// What was seen of a camera. Its texts may have addresses.
#[derive(Default)]
pub(super) struct Observations {
    /// Why it was given up.
    pub(super) failure: Option<String>,
    /// The last status from each run of the recorder.
    pub(super) runs: Vec<RecordedStream>,
    pub(super) diagnosis: Option<CameraDiagnosis>,
    /// The gap of each, or why the standby didn't record.
    pub(super) takeovers: Vec<Result<Duration, String>>,
    /// The recorder was started again, but didn't get its cameras back in time.
    pub(super) stayed_at_hub: bool,
    pub(super) frames_at_hub: u64,
    pub(super) sample: Sample,
}

#[derive(Serialize)]
pub(super) struct Report {
    /// With the commit.
    pub(super) version: String,
    /// The daemons that have another version.
    pub(super) other_software: Vec<String>,
    pub(super) architecture: &'static str,
    pub(super) seconds: f64,
    /// From the start until the hub had footage of all cameras that work.
    pub(super) picture_at_hub_s: Option<f64>,
    /// Why the trial broke off.
    pub(super) problem: Option<String>,
    pub(super) cameras: Vec<CameraReport>,
}

#[derive(Serialize)]
pub(super) struct CameraReport {
    id: String,
    ok: bool,
    problem: Option<String>,
    frames_at_hub: u64,
    /// Without the certificate, which would identify the device.
    video: Option<StreamVideo>,
    /// As in RFC 6381, so with profile and level.
    codecs: Option<String>,
    keyframe_interval_s: Option<f64>,
    sound: Option<String>,
    transport: Option<&'static str>,
    login: Option<&'static str>,
    model: Option<String>,
    server: Option<String>,
    /// The settings for its model, and what else the recorder had to put up with.
    quirks: Vec<String>,
    /// Null if that wasn't tried.
    plays: Option<bool>,
    takeovers: Vec<Takeover>,
}

#[derive(Serialize)]
struct Takeover {
    gap_ms: Option<u64>,
    problem: Option<String>,
}

impl CameraReport {
    pub(super) fn of(camera: &Camera, seen: &Observations) -> Self {
        let secrets = &camera.secrets;
        let streams = seen.diagnosis.iter().flat_map(|diagnosis| &diagnosis.streams);
        let lines = streams.clone().flat_map(|stream| &stream.sessions).flat_map(|session| &session.lines);
        let dialogue = Dialogue::read(lines.map(String::as_str), secrets);
        let findings = || seen.runs.iter().map(|run| &run.findings);
        let videos = findings().filter_map(|found| found.video.as_ref());
        let video = videos.max_by_key(|video| video.fps.is_some());
        let unplayable = findings().find_map(|found| found.flaws.unplayable.as_ref());
        let is_mute = !seen.sample.has_sound || findings().any(|found| found.flaws.missing_sound.is_some());
        let lacks_sound = camera.planned.audio && dialogue.sound.is_some() && is_mute;
        let problem = problem(camera, seen, &dialogue)
            .or(unplayable.map(|why| format!("its recording doesn't play: {why}")))
            .or(lacks_sound.then(|| "its sound isn't recorded".to_owned()))
            .or(seen.stayed_at_hub.then(|| "the hub didn't hand it back to the site".to_owned()))
            .map(|problem| secrets.hide_in_message(&problem));
        let takeover = |outcome: &Result<Duration, String>| Takeover {
            gap_ms: outcome.as_ref().ok().map(|gap| gap.as_millis() as u64),
            problem: outcome.as_ref().err().map(|why| secrets.hide_in_message(why)),
        };
        let model = seen.diagnosis.as_ref().and_then(|diagnosis| diagnosis.model.as_ref());
        Self {
            id: camera.id().to_owned(),
            ok: problem.is_none() && seen.takeovers.iter().all(Result::is_ok),
            problem,
            frames_at_hub: seen.frames_at_hub,
            video: video.map(|video| StreamVideo { certificate: None, ..video.clone() }),
            codecs: seen.runs.iter().map(|run| run.codecs.clone()).rfind(|codecs| !codecs.is_empty()),
            keyframe_interval_s: seen.sample.keyframe_interval_s,
            sound: video.map(|_| sound(camera, seen, dialogue.sound.as_deref())),
            transport: video.map(|video| match video.udp {
                true => "UDP, since it refuses TCP",
                false => video.certificate.map_or("TCP", |_| "TLS"),
            }),
            login: dialogue.login,
            model: model.map(|model| secrets.hide_in_model(model)),
            server: dialogue.server,
            quirks: streams.flat_map(|stream| stream.quirks.clone()).chain(faults(&seen.runs)).collect(),
            plays: findings().any(|found| found.decoded_us.is_some()).then_some(unplayable.is_none()),
            takeovers: seen.takeovers.iter().map(takeover).collect(),
        }
    }

    fn describe(&self) -> String {
        let mut table = Table::new("  ");
        let mut row = |name: &str, value: Option<String>| {
            value.into_iter().for_each(|value| table.row([cell(name), cell(value)]));
        };
        let if_recorded = |text: &str| self.video.as_ref().map(|_| text.to_owned());
        row("model", self.model.clone().or_else(|| if_recorded("not known (--onvif asks the camera)")));
        row("server", self.server.clone());
        row("login", self.login.map(str::to_owned));
        row("transport", self.transport.map(str::to_owned));
        row("picture", self.video.clone().map(|video| StreamVideo { udp: false, ..video }.to_string()));
        row("codecs", self.codecs.clone());
        let keyframes = self.keyframe_interval_s.map(|interval| format!("every {interval:.2} s"));
        row("keyframes", keyframes.or_else(|| if_recorded("not measured, since too few were recorded")));
        row("sound", self.sound.clone());
        row(
            "quirks",
            if self.quirks.is_empty() { if_recorded("none") } else { Some(self.quirks.join("; ")) },
        );
        let plays = self.plays.map(|plays| if plays { "yes" } else { "no" });
        row("plays", if_recorded(plays.unwrap_or("not tried, which takes ffmpeg and 20 s of the recorder")));
        row("at the hub", if_recorded(&human::count(self.frames_at_hub, "frame")));
        row("takeover", if_recorded("not tried").filter(|_| self.takeovers.is_empty()));
        for Takeover { gap_ms, problem } in &self.takeovers {
            let gap = gap_ms.map(|ms| format!("a gap of {}", human::duration(Duration::from_millis(ms))));
            row("takeover", gap.or_else(|| problem.as_ref().map(|why| format!("FAILED: {why}"))));
        }
        let verdict = match (&self.problem, self.ok) {
            (Some(problem), _) => format!("FAILED: {problem}"),
            (None, false) => "recorded, but its takeover FAILED".to_owned(),
            (None, true) => "works".to_owned(),
        };
        format!("\n{}: {verdict}\n{}", self.id, table.render(false))
    }
}

fn problem(camera: &Camera, seen: &Observations, dialogue: &Dialogue) -> Option<String> {
    let last_fault = seen.runs.last().filter(|run| !matches!(run.state.as_str(), "connecting" | "recording"));
    match seen.failure.as_ref().or(last_fault.map(|run| &run.detail)) {
        Some(_) if !camera.has_login() && dialogue.login.is_some_and(|login| login != "none") => {
            Some("the camera requires a login: add --user NAME".to_owned())
        }
        Some(why) => Some(why.clone()),
        None => {
            (seen.frames_at_hub == 0).then(|| "the trial ended before a picture reached the hub".to_owned())
        }
    }
}

fn sound(camera: &Camera, seen: &Observations, offered: Option<&str>) -> String {
    let Some(codec) = offered else { return "none is offered".to_owned() };
    match seen.runs.iter().find_map(|run| run.findings.flaws.missing_sound.as_ref()) {
        Some(why) => format!("{codec} is NOT recorded: {}", camera.secrets.hide_in_message(why)),
        None if seen.sample.has_sound => format!("{codec} is recorded"),
        None if camera.planned.audio => format!("{codec} is offered, but none has reached the hub"),
        None => format!("{codec} is offered (--audio records it)"),
    }
}

fn faults(runs: &[RecordedStream]) -> impl Iterator<Item = String> {
    let sum = |of: fn(&RecordedStream) -> u64| runs.iter().map(of).sum::<u64>();
    let counts = [
        (sum(|run| run.retimed_frames), "frame", "with a wrong timestamp"),
        (sum(|run| run.holes), "hole", "where frames were lost"),
        (sum(|run| run.connects.saturating_sub(1)), "session", "that broke off"),
    ];
    let counted = counts.into_iter().filter(|(count, ..)| *count > 0);
    counted.map(|(count, noun, rest)| format!("{} {rest}", human::count(count, noun)))
}

impl Report {
    pub(super) fn is_ok(&self) -> bool {
        self.problem.is_none() && self.cameras.iter().all(|camera| camera.ok)
    }

    pub(super) fn describe(&self) -> String {
        let mut text = format!(
            "Report of `holdfast try`, without addresses, passwords or pictures\nVersion {}{} on {}, for {}\n",
            self.version,
            self.other_software.iter().map(|software| format!(" with {software}")).collect::<String>(),
            self.architecture,
            crate::commands::seconds(self.seconds)
        );
        text.extend(self.problem.iter().map(|problem| format!("The trial broke off: {problem}\n")));
        text.extend(self.cameras.iter().map(CameraReport::describe));
        text
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_camera_works_only_if_all_that_was_tried_has_worked() {
        let mut camera = Camera::generated(([127, 0, 0, 1], 554).into()).unwrap();
        camera.planned.audio = true;
        let good = || {
            let session = json!({ "began_us": 0, "lines": ["0.1 < m=audio 0 RTP/AVP 8"] });
            let stream = json!({ "stream": "generated/main", "state": "recording", "sessions": [session] });
            Observations {
                diagnosis: Some(
                    serde_json::from_value(json!({ "software": "", "streams": [stream] })).unwrap(),
                ),
                frames_at_hub: 25,
                sample: Sample { keyframe_interval_s: None, has_sound: true },
                ..Observations::default()
            }
        };
        assert!(CameraReport::of(&camera, &good()).ok);
        for (seen, said) in [
            (Observations { frames_at_hub: 0, ..good() }, "before a picture reached the hub"),
            (Observations { sample: Sample::default(), ..good() }, "its sound isn't recorded"),
            (Observations { stayed_at_hub: true, ..good() }, "didn't hand it back"),
            (Observations { takeovers: vec![Err("not 127.0.0.1".to_owned())], ..good() }, "FAILED: not …"),
        ] {
            let report = CameraReport::of(&camera, &seen);
            assert!(!report.ok && report.describe().contains(said), "{}", report.describe());
        }
    }
}

//! The output of `holdfast camera` for people.

use api::cameras::{
    CameraAction, CameraDiagnosis, CameraRevision, CameraRevisionState, CameraRevisions, CameraSource,
    ConfiguredCameras, DeviceState, FoundDevice, FoundDevices, StreamDiagnosis, TestedStream,
};
use wire::UnixMicros;

use crate::client::clean;
use crate::commands::colours;
use crate::commands::table::{Table, Tone, cell};
use crate::commands::time::Clock;

pub(super) fn devices(found: &FoundDevices) -> String {
    if found.devices.is_empty() {
        return "No device answered. Enable ONVIF on the cameras, use --address for a camera in another \
                network, or add a camera by its RTSP URL with --url.\n"
            .to_owned();
    }
    let mut table = Table::with_heading(&["ADDRESS", "NAME", "MODEL", "STREAMS", "STATE"]);
    for device in &found.devices {
        let sizes: Vec<_> = device
            .streams
            .iter()
            .map(|stream| match stream.width {
                0 => "size unknown".to_owned(),
                width => format!("{width}x{}", stream.height),
            })
            .collect();
        let state = match (device.state, &device.camera) {
            (DeviceState::Ready, _) if !device.detail.is_empty() => {
                cell(format!("ready, but {}", device.detail))
            }
            (DeviceState::Ready, _) => cell("ready").tone(Tone::Good),
            (_, Some(camera)) if device.moved_to.is_some() => {
                let host = device.moved_to.as_deref().unwrap_or_default();
                cell(format!(
                    "{}: `holdfast camera set SITE {camera} --host {host} --user USER`",
                    device.detail
                ))
                .tone(Tone::Bad)
            }
            (_, Some(camera)) => cell(format!("already added as {camera}")).tone(Tone::Dim),
            _ => cell(&device.detail).tone(Tone::Bad),
        };
        table.row([
            cell(&device.address),
            cell(&device.name),
            cell(&device.model),
            cell(sizes.join(", ")),
            state,
        ]);
    }
    table.render(colours())
}

/// A line for each camera of a search that isn't recorded yet, and can't be added.
pub(super) fn left_out(devices: &[FoundDevice]) -> String {
    let left_out =
        devices.iter().filter(|device| device.state != DeviceState::Added && device.proposal.is_none());
    let line = |FoundDevice { name, address, detail, .. }: &FoundDevice| {
        clean(&format!("NOT added: {name} at {address}: {detail}")) + "\n"
    };
    left_out.map(line).collect()
}

pub(super) fn cameras(list: &ConfiguredCameras) -> String {
    if list.cameras.is_empty() {
        return "The site has no cameras. Add some with `holdfast camera add`.\n".to_owned();
    }
    let mut table = Table::with_heading(&["CAMERA", "NAME", "SOURCE", "NOTE"]);
    for camera in &list.cameras {
        let settings = camera.settings.as_ref().filter(|_| camera.source == CameraSource::Api);
        let notes = [
            (camera.overridden, "site.toml overrides the settings made with `holdfast camera`"),
            (camera.waiting, "a change has not reached the site yet"),
            (camera.needs_password, "enter its password again"),
        ];
        let notes: Vec<_> = notes.into_iter().filter_map(|(applies, note)| applies.then_some(note)).collect();
        let source = settings.map_or("site.toml", |settings| &settings.url);
        table.row([cell(&camera.id), cell(&camera.name), cell(source), cell(notes.join("; "))]);
    }
    let offline = if list.connected { "" } else { " The site is not connected." };
    format!("{}Revision {}.{offline}\n", table.render(colours()), list.revision)
}

pub(super) fn history(history: &CameraRevisions) -> String {
    if history.revisions.is_empty() {
        return "No camera was changed yet.\n".to_owned();
    }
    let (mut table, clock) = (Table::with_heading(&["TIME", "BY", "CHANGE"]), Clock::system());
    for revision in &history.revisions {
        let tone = if revision.state == CameraRevisionState::Rejected { Tone::Bad } else { Tone::Plain };
        table.row([
            cell(clock.full(UnixMicros(revision.at_us))),
            cell(&revision.by),
            cell(&revision.message).tone(tone),
        ]);
    }
    table.render(colours())
}

pub(super) fn revision(revision: &CameraRevision) -> String {
    let mut table = Table::new("  ");
    for change in revision.changes.iter().filter(|change| change.action == CameraAction::Change) {
        for setting in &change.fields {
            let [before, after] =
                [&setting.before, &setting.after].map(|value| value.as_deref().unwrap_or("none"));
            table.row([cell(&change.camera), cell(&setting.field), cell(format!("{before} → {after}"))]);
        }
    }
    let mut tested = Table::new("  ");
    for TestedStream { stream, video } in &revision.tested {
        let unplayed = || "logged in, but not played, since that could disturb its recording".to_owned();
        tested.row([cell(stream), cell(video.as_ref().map_or_else(unplayed, ToString::to_string))]);
        if let Some(pinned) = video.as_ref().and_then(|video| video.certificate) {
            tested.row([cell(""), cell(format!("certificate {pinned}"))]);
        }
    }
    format!("{}\n{}{}", clean(&revision.message), table.render(colours()), tested.render(colours()))
}

pub(super) fn diagnosis(diagnosis: &CameraDiagnosis) -> String {
    let (mut lines, clock) = (vec![diagnosis.software.clone()], Clock::system());
    lines.extend(diagnosis.model.iter().map(|model| format!("Model: {model}")));
    for StreamDiagnosis { stream, state, findings, quirks, sessions } in &diagnosis.streams {
        let video = findings.video.as_ref().map_or_else(|| "no picture yet".to_owned(), ToString::to_string);
        lines.extend([String::new(), format!("{stream}: {state}; {video}")]);
        lines.extend((!quirks.is_empty()).then(|| format!("Quirks: {}", quirks.join(", "))));
        lines.extend(
            findings.frame_loss.map(|loss| {
                format!("It loses {} of its frames: {}.", loss.percent(), loss.cause.description())
            }),
        );
        lines.extend(
            findings.flaws.missing_sound.iter().map(|why| format!("Its sound isn't recorded: {why}.")),
        );
        lines.push(match (findings.decoded_us.map(|at| clock.full(at)), &findings.flaws.unplayable) {
            (None, _) => "Its recording hasn't been decoded yet.".to_owned(),
            (Some(at), None) => format!("Its recording played at {at}."),
            (Some(at), Some(why)) => format!("Its recording didn't play at {at}: {why}."),
        });
        for session in sessions {
            lines.extend([String::new(), format!("Session of {}:", clock.full(session.began_us))]);
            lines.extend(session.lines.iter().cloned());
        }
    }
    if !diagnosis.unknown_topics.is_empty() {
        lines.extend([
            String::new(),
            "ONVIF topics that Holdfast doesn't know, so they became no events:".to_owned(),
        ]);
        lines.extend(diagnosis.unknown_topics.iter().map(|topic| format!("  {topic}")));
    }
    lines.iter().map(|line| clean(line) + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diagnosis_lists_unknown_topics_as_plain_text() {
        let text = |json: &str| diagnosis(&serde_json::from_str(json).unwrap());
        assert_eq!(text(r#"{"software": "older", "streams": []}"#), "older\n");
        let listed = text(r#"{"software": "", "streams": [], "unknown_topics": ["Smoke\u001b[2J (State)"]}"#);
        assert!(
            listed.contains("Smoke") && listed.contains("(State)") && !listed.contains('\x1b'),
            "{listed}"
        );
    }

    #[test]
    fn a_camera_that_refuses_the_login_is_left_out_and_one_that_is_recorded_is_not() {
        let device = |name: &str, state| FoundDevice {
            address: "10.0.0.5".to_owned(),
            service: String::new(),
            name: name.to_owned(),
            model: String::new(),
            state,
            detail: "it has refused the login".to_owned(),
            camera: None,
            moved_to: None,
            streams: Vec::new(),
            proposal: (state == DeviceState::Ready).then(Default::default),
        };
        let devices = [
            device("till", DeviceState::Ready),
            device("door", DeviceState::Added),
            device("safe", DeviceState::LoginRefused),
        ];
        assert_eq!(left_out(&devices[..2]), "");
        assert_eq!(left_out(&devices), "NOT added: safe at 10.0.0.5: it has refused the login\n");
    }
}

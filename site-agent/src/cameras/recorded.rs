//! Requests about a camera that is configured already, in the file or in the catalog.

use api::cameras::{CameraDiagnosis, CameraDialogue, StreamDiagnosis};
use catalog::Rejection;
use provision::messages::Response;
use provision::settings::invalid_settings;
use recorder::settings::quirks::Transport;
use recorder::settings::{AcceptError, ConfirmError, Stream, uses_tls};
use wire::camera_tls::Fingerprint;
use wire::text::excerpt;

use super::store::CameraStore;

pub(super) fn diagnose(store: &CameraStore, id: &str) -> Response {
    let config = store.config.now();
    let Some(camera) = config.cameras.iter().find(|camera| camera.id == id) else {
        return Response::Rejected(Rejection::UnknownCamera(excerpt(id)));
    };
    let model = camera.onvif.as_ref().and_then(|onvif| onvif.model()).unwrap_or_default();
    let diagnose = |stream: &Stream| {
        let status = store.status(&stream.id).unwrap_or_default();
        let dialogue = |(began_us, text): (_, String)| CameraDialogue {
            began_us,
            lines: text.lines().map(str::to_owned).collect(),
        };
        StreamDiagnosis {
            stream: stream.id.to_string(),
            state: status.state_name().to_owned(),
            findings: status.observer.findings(),
            quirks: stream.quirks.with_model_defaults(&model).workarounds(),
            sessions: status.observer.dialogues().into_iter().map(dialogue).collect(),
        }
    };
    // A camera's detections go with its first stream.
    let main = camera.streams.first().and_then(|stream| store.status(&stream.id)).unwrap_or_default();
    Response::Diagnosed(CameraDiagnosis {
        software: wire::version::SITE_SOFTWARE.to_owned(),
        model: (!model.is_empty()).then(|| excerpt(&model)),
        streams: camera.streams.iter().map(diagnose).collect(),
        unknown_topics: main.observer.detectors().unknown_topics(),
    })
}

pub(super) fn multicast(store: &CameraStore, id: &str, name: Option<&str>) -> Response {
    let config = store.config.now();
    let Some(camera) = config.cameras.iter().find(|camera| camera.id == id) else {
        return Response::Rejected(Rejection::UnknownCamera(excerpt(id)));
    };
    let wanted = name.unwrap_or("main");
    let named = camera.streams.iter().find(|stream| stream.id.stream() == wanted);
    let Some(Stream { id: stream, quirks, .. }) = named.or(camera.streams.first().filter(|_| name.is_none()))
    else {
        let names: Vec<_> = camera.streams.iter().map(|stream| stream.id.stream()).collect();
        let (wanted, names) = (excerpt(wanted), names.join("`, `"));
        return Response::NoMulticast(format!("camera `{id}` has no stream `{wanted}`, only `{names}`"));
    };
    if quirks.transport != Transport::Multicast {
        return Response::NoMulticast(format!(
            "{stream} isn't recorded by multicast: set its transport to `multicast`"
        ));
    }
    match store.status(stream).and_then(|status| status.observer.multicast()) {
        Some(Ok(session)) => Response::Multicast { stream: stream.clone(), session: Box::new(session) },
        Some(Err(why)) => Response::NoMulticast(format!("{stream} is recorded by unicast: the camera {why}")),
        None => Response::NoMulticast(format!(
            "no picture of {stream} has arrived from its multicast group: try again when the camera is recorded"
        )),
    }
}

/// Also for a camera that this machine records for another site. Blocks.
pub(super) fn trust(store: &CameraStore, id: &str, fingerprint: Fingerprint) -> Response {
    let config = store.config.now();
    let mut streams =
        config.all_cameras().filter(|camera| camera.id == id).flat_map(|camera| &camera.streams).peekable();
    if streams.peek().is_none() {
        return Response::Rejected(Rejection::UnknownCamera(excerpt(id)));
    }
    let (mut is_pinned, mut refusal) = (false, ConfirmError::NothingNew);
    for stream in streams.filter(|stream| uses_tls(&stream.url)) {
        match store.memory.confirm(&stream.id, &stream.url, fingerprint) {
            Ok(()) => is_pinned = true,
            Err(ConfirmError::NothingNew) => {}
            Err(error @ ConfirmError::Other(_)) => refusal = error,
            Err(error @ ConfirmError::Save(_)) => return Response::Failed(error.to_string()),
        }
    }
    if !is_pinned {
        return Response::Rejected(invalid_settings(id, refusal.to_string()));
    }
    tracing::info!(camera = id, %fingerprint, "the camera's new certificate was confirmed");
    Response::Ok
}

/// Also for a camera that this machine records for another site. Blocks.
pub(super) fn accept_device(store: &CameraStore, id: &str, serial: &str) -> Response {
    let config = store.config.now();
    // All streams of a camera with ONVIF have the same host.
    let Some(main) =
        config.all_cameras().find(|camera| camera.id == id).and_then(|camera| camera.streams.first())
    else {
        return Response::Rejected(Rejection::UnknownCamera(excerpt(id)));
    };
    match store.memory.accept_device(&main.id, &main.url, serial) {
        Ok(()) => {
            tracing::info!(camera = id, serial, "another device was accepted as the camera");
            Response::Ok
        }
        Err(error @ AcceptError::Save(_)) => Response::Failed(error.to_string()),
        Err(refusal) => Response::Rejected(invalid_settings(id, refusal.to_string())),
    }
}

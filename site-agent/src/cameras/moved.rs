//! Recognises a camera that has moved among the devices of a search.

use api::cameras::{DeviceState, FoundDevice};
use recorder::settings::{Camera, DeviceIdentity};
use url::Url;
use wire::proto::RecordingState;

use super::store::CameraStore;

/// An entry for each camera that is known as the device `identity`, and isn't recorded from it.
pub(super) fn offers(
    store: &CameraStore,
    device: &FoundDevice,
    service: &Url,
    identity: &DeviceIdentity,
) -> Vec<FoundDevice> {
    let host = service.host_str().unwrap_or_default();
    let offer = |camera: &Camera| {
        let main = camera.streams.first()?;
        let before = main.url.host_str()?;
        let is_it = main.facts().device.is_some_and(|known| !known.differs_from(identity));
        // Otherwise the device only has two names, or two addresses.
        let is_missed = store.memory.other_device(&main.id, &main.url).is_some()
            || store.status(&main.id).is_none_or(|status| status.state != RecordingState::Recording);
        (is_it && is_missed && before != host).then(|| FoundDevice {
            address: device.address.clone(),
            service: device.service.clone(),
            name: camera.name.clone(),
            model: device.model.clone(),
            state: DeviceState::Added,
            detail: format!("camera {} has moved here from {before}", camera.id),
            camera: Some(camera.id.clone()),
            moved_to: Some(host.to_owned()),
            streams: Vec::new(),
            proposal: None,
        })
    };
    store.config.now().cameras.iter().filter_map(offer).collect()
}

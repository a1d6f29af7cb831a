//! Another device at a camera's address.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::proto;
use wire::text::excerpt;

/// The pictures don't come from the device that is known as the camera.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
pub struct OtherDevice {
    /// Manufacturer and serial number of the camera.
    pub expected: String,
    /// Those of the device that answers; `none` if it names no serial number.
    pub found: String,
    /// The host at which the expected device has answered since, if the recorder has met it.
    pub moved_to: Option<String>,
}

impl OtherDevice {
    /// What is wrong, and what to do. `camera` is `SITE CAMERA`, as in a command.
    pub(super) fn explain(&self, camera: &str) -> String {
        let Self { expected, found, moved_to } = self;
        let site = camera.split(' ').next().unwrap_or_default();
        let follow = match moved_to {
            Some(host) => format!(
                "The camera is now at {host}: follow it with `holdfast camera set {camera} --host {} --user USER`",
                argument(host, "HOST")
            ),
            None => format!("If the camera has moved, `holdfast camera find {site} --user USER` finds it"),
        };
        let number = argument(found.rsplit(' ').next().unwrap_or_default(), "SERIAL");
        format!(
            "its serial number is {found} instead of {expected}. {follow}. If it was replaced, run `holdfast camera accept {camera} {number}`"
        )
    }
}

/// People paste these commands into a shell, and the text is a device's.
fn argument<'a>(text: &'a str, placeholder: &'a str) -> &'a str {
    let is_plain = text.starts_with(|sign: char| sign.is_ascii_alphanumeric())
        && text.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_.:".contains(sign));
    if is_plain { text } else { placeholder }
}

impl From<OtherDevice> for proto::OtherDevice {
    fn from(OtherDevice { expected, found, moved_to }: OtherDevice) -> Self {
        Self { expected, found, moved_to: moved_to.unwrap_or_default() }
    }
}

impl From<&proto::OtherDevice> for OtherDevice {
    fn from(sent: &proto::OtherDevice) -> Self {
        let moved_to = (!sent.moved_to.is_empty()).then(|| excerpt(&sent.moved_to));
        Self { expected: excerpt(&sent.expected), found: excerpt(&sent.found), moved_to }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advised_commands_contain_only_plain_words_of_a_device() {
        let explained = |found: &str, host: &str| {
            let other =
                OtherDevice { expected: "Acme A1".into(), found: found.into(), moved_to: Some(host.into()) };
            other.explain("shop-1 till")
        };
        let plain = explained("Acme B2", "10.0.0.6");
        assert!(
            plain.contains("set shop-1 till --host 10.0.0.6 ") && plain.ends_with("accept shop-1 till B2`"),
            "{plain}"
        );
        let odd = explained("Acme $(B2)", "a;b");
        assert!(odd.contains("--host HOST ") && odd.ends_with("accept shop-1 till SERIAL`"), "{odd}");
    }
}

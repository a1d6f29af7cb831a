//! Workarounds for cameras that violate the standards. [`MODELS`] lists what is known of each model; nothing else in this
//! crate depends on a camera's model.
//!
//! A camera's model is discovered over ONVIF, so these settings apply from its second session on. The configuration has
//! precedence. By default everything is tolerated, and what `rtsp` handles for all cameras needs no entry here.

use std::num::NonZeroU32;

use service::config::check::{EnumSetting, Validator};
use service::config::values::Text;
use service::setting_enum;

setting_enum! {
    /// `transport`: how RTP packets are received.
    Transport {
        /// Within the RTSP connection, or over UDP if the camera refuses that.
        #[default]
        "tcp" => Tcp,
        /// As UDP packets. Lost ones are not sent again.
        "udp" => Udp,
        /// From the camera's multicast group, or like `tcp` if that fails. Anybody in its network can watch without a login.
        "multicast" => Multicast,
    }
}

setting_enum! {
    /// `teardown`: whether sessions are closed explicitly.
    Teardown {
        /// Tries once; keeps trying if the camera is known to need it.
        #[default]
        "auto" => Auto,
        /// Keeps trying until the session expires: for cameras that run out of sessions.
        "always" => Always,
        /// Doesn't close sessions.
        "never" => Never,
    }
}

setting_enum! {
    /// `session_id`: what to do if a camera changes the id during a session.
    SessionId {
        /// Same as `use-first`.
        #[default]
        "default" => Default,
        /// Reject the session.
        "require-match" => RequireMatch,
        /// Keep using the first id.
        "use-first" => UseFirst,
    }
}

setting_enum! {
    /// `unassigned_channel_data`: what to do with data on a channel that wasn't set up.
    UnassignedChannelData {
        /// Same as `ignore`.
        #[default]
        "auto" => Auto,
        /// Same as `error`.
        "assume-stale-session" => AssumeStaleSession,
        /// Close the session.
        "error" => Error,
        /// Ignore it.
        "ignore" => Ignore,
    }
}

setting_enum! {
    /// `initial_timestamp`: whether a camera has to report one. Times always count from the first packet.
    InitialTimestamp {
        /// Same as `permissive`.
        #[default]
        "default" => Default,
        /// Reject a session without it.
        "require" => Require,
        "ignore" => Ignore,
        "permissive" => Permissive,
    }
}

setting_enum! {
    /// `initial_seq`: has no effect, since numbers always count from the first packet.
    InitialSeq {
        #[default]
        "default" => Default,
        "respect" => Respect,
        "ignore-suspicious-values" => IgnoreSuspiciousValues,
        "ignore" => Ignore,
    }
}

setting_enum! {
    /// `unknown_rtcp_ssrc`: what to do with RTCP reports from an unknown sender.
    UnknownRtcpSsrc {
        /// Same as `drop`.
        #[default]
        "default" => Default,
        /// Close the session.
        "abort" => Abort,
        /// Ignore the report.
        "drop" => Drop,
        /// Process it as if it came from the camera.
        "process" => Process,
    }
}

/// Settings by model. The first entry whose text is part of the name that the camera reports applies.
const MODELS: &[(&str, Quirks)] = &[
    // Reolink: data of a session that wasn't closed arrives in the next one.
    ("RLC-410", Quirks { teardown: Teardown::Always, ..Quirks::NONE }),
    ("RLC-420", Quirks { teardown: Teardown::Always, ..Quirks::NONE }),
];

const MAX_TIMESTAMP_JUMP_S: &str = "max_timestamp_jump_s";

/// `configured`, unless it is the default.
fn or<T: Default + PartialEq>(configured: T, known: T) -> T {
    if configured == T::default() { known } else { configured }
}

/// The defaults are for cameras that follow the standards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quirks {
    pub transport: Transport,
    pub teardown: Teardown,
    pub session_id: SessionId,
    pub unassigned_channel_data: UnassignedChannelData,
    pub initial_timestamp: InitialTimestamp,
    pub initial_seq: InitialSeq,
    pub unknown_rtcp_ssrc: UnknownRtcpSsrc,
    /// Ends the session when a timestamp goes back, or forward by more than this.
    pub max_timestamp_jump_s: Option<NonZeroU32>,
}

impl Quirks {
    const NONE: Self = Self {
        transport: Transport::Tcp,
        teardown: Teardown::Auto,
        session_id: SessionId::Default,
        unassigned_channel_data: UnassignedChannelData::Auto,
        initial_timestamp: InitialTimestamp::Default,
        initial_seq: InitialSeq::Default,
        unknown_rtcp_ssrc: UnknownRtcpSsrc::Default,
        max_timestamp_jump_s: None,
    };

    /// Adds the settings for a camera model. Configured settings have precedence.
    pub fn with_model_defaults(self, model: &str) -> Self {
        let model = model.to_lowercase();
        let known = MODELS.iter().find(|(name, _)| model.contains(&name.to_lowercase()));
        let known = known.map_or(Self::NONE, |(_, quirks)| *quirks);
        Self {
            transport: or(self.transport, known.transport),
            teardown: or(self.teardown, known.teardown),
            session_id: or(self.session_id, known.session_id),
            unassigned_channel_data: or(self.unassigned_channel_data, known.unassigned_channel_data),
            initial_timestamp: or(self.initial_timestamp, known.initial_timestamp),
            initial_seq: or(self.initial_seq, known.initial_seq),
            unknown_rtcp_ssrc: or(self.unknown_rtcp_ssrc, known.unknown_rtcp_ssrc),
            max_timestamp_jump_s: self.max_timestamp_jump_s.or(known.max_timestamp_jump_s),
        }
    }

    /// All settings as key and value, to be sent to the hub.
    pub fn key_values(&self) -> Vec<(&'static str, String)> {
        let words = [
            ("transport", self.transport.name()),
            ("teardown", self.teardown.name()),
            ("session_id", self.session_id.name()),
            ("unassigned_channel_data", self.unassigned_channel_data.name()),
            ("initial_timestamp", self.initial_timestamp.name()),
            ("initial_seq", self.initial_seq.name()),
            ("unknown_rtcp_ssrc", self.unknown_rtcp_ssrc.name()),
        ];
        let jump = self.max_timestamp_jump_s.map(|seconds| (MAX_TIMESTAMP_JUMP_S, seconds.to_string()));
        words.into_iter().map(|(name, word)| (name, word.to_owned())).chain(jump).collect()
    }

    /// What differs from the defaults, as `quirks` in a configuration lists it.
    pub fn workarounds(&self) -> Vec<String> {
        let usual = Self { transport: self.transport, ..Self::NONE }.key_values();
        let unusual = self.key_values().into_iter().filter(|setting| !usual.contains(setting));
        unusual.map(|(name, value)| format!("{name}={value}")).collect()
    }

    /// The reverse of [`Quirks::words`]. Unknown values, from later versions, become the default.
    pub fn from_names<'a>(words: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut quirks = Self::default();
        for (name, word) in words {
            match name {
                "transport" => quirks.transport = EnumSetting::from_name(word),
                "teardown" => quirks.teardown = EnumSetting::from_name(word),
                "session_id" => quirks.session_id = EnumSetting::from_name(word),
                "unassigned_channel_data" => quirks.unassigned_channel_data = EnumSetting::from_name(word),
                "initial_timestamp" => quirks.initial_timestamp = EnumSetting::from_name(word),
                "initial_seq" => quirks.initial_seq = EnumSetting::from_name(word),
                "unknown_rtcp_ssrc" => quirks.unknown_rtcp_ssrc = EnumSetting::from_name(word),
                MAX_TIMESTAMP_JUMP_S => quirks.max_timestamp_jump_s = word.parse().ok(),
                _ => {}
            }
        }
        quirks
    }

    /// Parses a list such as `["teardown=always"]`.
    pub fn configured(key: &str, list: &[Text], check: &mut Validator) -> Self {
        let mut quirks = Self::default();
        for (at, Text(text)) in list.iter().enumerate() {
            let key = format!("{key}[{at}]");
            let (name, word) = text.split_once('=').unwrap_or((text, ""));
            let word = Some(Text(word.to_owned()));
            match name {
                "teardown" => quirks.teardown = check.choice(&key, word),
                "session_id" => quirks.session_id = check.choice(&key, word),
                "unassigned_channel_data" => quirks.unassigned_channel_data = check.choice(&key, word),
                "initial_timestamp" => quirks.initial_timestamp = check.choice(&key, word),
                "initial_seq" => quirks.initial_seq = check.choice(&key, word),
                "unknown_rtcp_ssrc" => quirks.unknown_rtcp_ssrc = check.choice(&key, word),
                MAX_TIMESTAMP_JUMP_S => {
                    let wrong = "requires a number of seconds, for example \"max_timestamp_jump_s=10\"";
                    let seconds = word.map_or_else(String::new, |Text(word)| word);
                    quirks.max_timestamp_jump_s =
                        check.parsed(&key, &seconds, |text| text.parse().map_err(|_| wrong));
                }
                _ => {
                    let names = Self::NONE.key_values();
                    let names: Vec<_> =
                        names.iter().map(|(name, _)| *name).chain([MAX_TIMESTAMP_JUMP_S]).collect();
                    check.problem(
                        &key,
                        format!("`{name}` isn't a quirk; use one of `{}`", names[1..].join("`, `")),
                    );
                }
            }
        }
        quirks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_models_get_their_quirks_unless_overridden() {
        for (name, quirks) in MODELS {
            let reported = format!("ACME {}-5MP", name.to_lowercase());
            assert_eq!(Quirks::default().with_model_defaults(&reported), *quirks, "{reported}");
        }
        assert_eq!(Quirks::default().with_model_defaults("Acme Eye"), Quirks::NONE);
        assert_eq!(Quirks::default(), Quirks::NONE);
        let configured = Quirks { teardown: Teardown::Never, ..Quirks::NONE };
        assert_eq!(configured.with_model_defaults("Reolink RLC-410"), configured);
        assert_eq!(Quirks { transport: Transport::Udp, ..configured }.workarounds(), ["teardown=never"]);
    }

    #[test]
    fn quirks_round_trip_through_key_values() {
        let quirks =
            Quirks { teardown: Teardown::Always, max_timestamp_jump_s: NonZeroU32::new(9), ..Quirks::NONE };
        let words = quirks.key_values();
        assert_eq!(Quirks::from_names(words.iter().map(|(name, word)| (*name, word.as_str()))), quirks);
    }
}

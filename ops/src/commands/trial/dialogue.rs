//! What the recorder's dialogue with a camera shows. The dialogue itself is full of addresses. Pure.

use super::secrets::Secrets;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Dialogue {
    /// The header `Server`.
    pub(super) server: Option<String>,
    /// `Digest`, `Basic` or `none`. Unknown unless the camera has asked for a login or described its streams.
    pub(super) login: Option<&'static str>,
    /// The first audio track, as RTP names it.
    pub(super) sound: Option<String>,
}

impl Dialogue {
    /// The lines are those of [`api::cameras::CameraDialogue`].
    pub(super) fn read<'a>(lines: impl IntoIterator<Item = &'a str>, secrets: &Secrets) -> Self {
        let (mut found, mut is_in_sound) = (Self::default(), false);
        let received = |line: &'a str| line.trim_start().split_once(' ')?.1.strip_prefix("< ");
        for line in lines.into_iter().filter_map(received) {
            let Some((name, value)) = line.split_once([':', ' ']) else { continue };
            match name.to_ascii_lowercase().as_str() {
                "server" => found.server = Some(secrets.hide_in_name(value)),
                "www-authenticate" => {
                    // The recorder prefers Digest wherever it is offered.
                    let is_offered = |scheme: &&str| {
                        found.login == Some(*scheme)
                            || value.split([' ', ',']).any(|word| word.eq_ignore_ascii_case(scheme))
                    };
                    found.login =
                        ["Digest", "Basic"].into_iter().find(is_offered).or(Some("an unknown scheme"));
                }
                "m=audio" if found.sound.is_none() => {
                    is_in_sound = true;
                    let unnamed = match value.split(' ').nth(2) {
                        Some("0") => "PCMU/8000",
                        Some("8") => "PCMA/8000",
                        _ => "an unnamed codec",
                    };
                    found.sound = Some(unnamed.to_owned());
                }
                "a=rtpmap" if std::mem::take(&mut is_in_sound) => {
                    found.sound = value.split_once(' ').map(|(_, codec)| secrets.hide_in_name(codec));
                }
                media if media.starts_with("m=") => {
                    is_in_sound = false;
                    found.login.get_or_insert("none");
                }
                _ => {}
            }
        }
        found
    }
}

/// Panics if a camera that says this gets its password into the report. Returns whether anything was understood.
pub fn fuzz_dialogue(input: &[u8]) -> bool {
    const PASSWORD: &str = "s3cret";
    let Ok(url) = url::Url::parse("rtsp://10.0.0.5/live") else { return false };
    let (secrets, text) = (Secrets::of(&url, [PASSWORD]), String::from_utf8_lossy(input));
    let dialogue = Dialogue::read(text.lines(), &secrets);
    for shown in dialogue.server.iter().chain(&dialogue.sound).chain([&secrets.hide_in_message(&text)]) {
        assert!(!shown.contains(PASSWORD) && !shown.contains("10.0.0.5"), "{shown}");
    }
    dialogue != Dialogue::default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(received: &[&str]) -> Dialogue {
        let lines: Vec<_> = received.iter().map(|line| format!("  0.003 < {line}")).collect();
        let lines = lines.iter().map(String::as_str).chain(["  0.004 > Server: ours"]);
        Dialogue::read(lines, &Secrets::of(&"rtsp://10.0.0.5/".parse().unwrap(), []))
    }

    #[test]
    fn the_login_the_server_and_the_first_sound_are_found() {
        let found = read(&[
            "WWW-Authenticate: Digest realm=\"Login to 4J05A7BPAG\", nonce=\"1\"",
            "WWW-Authenticate: Basic realm=\"Login to 4J05A7BPAG\"",
            "server:Eye/3.0 at 10.0.0.5",
            "m=video 0 RTP/AVP 96",
            "a=rtpmap:96 H264/90000",
            "m=audio 0 RTP/AVP 97",
            "a=rtpmap:97 MPEG4-GENERIC/16000/1",
            "m=audio 0 RTP/AVP 0",
            "a=rtpmap:0 PCMU/8000",
        ]);
        let (server, sound) = (Some("Eye/3.0 at …".to_owned()), Some("MPEG4-GENERIC/16000/1".to_owned()));
        assert_eq!(found, Dialogue { server, login: Some("Digest"), sound });
    }

    #[test]
    fn what_was_not_said_is_not_known() {
        assert_eq!(read(&["RTSP/1.0 404 Not Found"]), Dialogue::default());
        let open = read(&["m=audio 0 RTP/AVP 8", "m=video 0 RTP/AVP 96", "a=rtpmap:96 H264/90000"]);
        assert_eq!((open.login, open.sound.as_deref()), (Some("none"), Some("PCMA/8000")));
    }
}

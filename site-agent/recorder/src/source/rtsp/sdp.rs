//! What recording needs of a stream description. Lines that can't be read are skipped. Pure.

use std::net::IpAddr;
use std::num::NonZeroU16;

use super::message::leading_number;

const TRACKS_MAX: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Description {
    pub(super) control: Option<String>,
    /// The camera's software.
    pub(super) tool: String,
    pub(super) tracks: Vec<Media>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Media {
    /// `video`, `audio` or `application`.
    pub(super) kind: String,
    pub(super) payload_type: Option<u8>,
    /// In lower case.
    pub(super) encoding: String,
    /// 0 if it isn't known.
    pub(super) clock_rate: u32,
    pub(super) channels: Option<NonZeroU16>,
    pub(super) format_parameters: Option<String>,
    pub(super) control: Option<String>,
    /// With SRTP, if the description is right.
    pub(super) is_encrypted: bool,
    /// Where it is sent to. Both mean something only with multicast.
    pub(super) address: Option<IpAddr>,
    pub(super) port: Option<u16>,
}

impl Description {
    pub(super) fn parse(text: &str) -> Self {
        let mut sections: Vec<Vec<&str>> = vec![Vec::new()];
        for line in text.split(['\r', '\n', '\0']).map(str::trim) {
            if line.starts_with("m=") {
                sections.push(Vec::new());
            }
            sections.last_mut().into_iter().for_each(|section| section.push(line));
        }
        Self {
            control: attributes(&sections[0], "control").last().map(str::to_owned),
            tool: attributes(&sections[0], "tool").last().unwrap_or_default().to_owned(),
            tracks: sections[1..]
                .iter()
                .take(TRACKS_MAX)
                .map(|lines| Media::parse(lines, &sections[0]))
                .collect(),
        }
    }
}

fn attributes<'a>(lines: &[&'a str], name: &str) -> impl Iterator<Item = &'a str> {
    let all = lines.iter().filter_map(|line| line.strip_prefix("a=")?.split_once(':'));
    all.filter(move |(found, _)| found.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

/// From a line such as `c=IN IP4 239.1.1.1/16`.
fn connection(lines: &[&str]) -> Option<IpAddr> {
    let address = lines.iter().find_map(|line| line.strip_prefix("c="))?.split_whitespace().nth(2)?;
    address.split('/').next()?.parse().ok()
}

impl Media {
    /// One of the format's parameters. Their names have no case.
    pub(super) fn parameter(&self, name: &str) -> Option<&str> {
        let mut all = self.format_parameters.as_deref()?.split(';').filter_map(|pair| pair.split_once('='));
        all.find(|(found, _)| found.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    pub(super) fn number<T: std::str::FromStr>(&self, name: &str) -> Option<T> {
        self.parameter(name)?.parse().ok()
    }

    /// `None` if it is missing, empty or no hexadecimal text.
    pub(super) fn config(&self) -> Option<Vec<u8>> {
        let text = self.parameter("config")?.trim_matches('"');
        hex::decode(text).ok().filter(|bytes| !bytes.is_empty())
    }

    fn parse(lines: &[&str], session: &[&str]) -> Self {
        let mut words = lines[0].trim_start_matches("m=").split_whitespace();
        let kind = words.next().unwrap_or_default().to_ascii_lowercase();
        let port = words.next().and_then(leading_number);
        let is_encrypted = words.next().is_some_and(|profile| profile.contains("SAVP"))
            || attributes(lines, "crypto").next().is_some();
        let payload_type: Option<u8> = words.next().and_then(leading_number);
        // The line for the track's payload type. Some cameras write another number than in `m=`.
        let line_of = |name: &str, takes_any: bool| {
            let all: Vec<_> =
                attributes(lines, name).filter_map(|line| line.split_once([' ', '\t'])).collect();
            let own = all.iter().find(|(number, _)| leading_number(number) == payload_type);
            own.or(all.first().filter(|_| takes_any)).map(|(_, rest)| rest.trim())
        };
        let fixed = match payload_type {
            Some(0) => Some("pcmu/8000"),
            Some(2) => Some("g726-32/8000"),
            Some(3) => Some("gsm/8000"),
            Some(4) => Some("g723/8000"),
            Some(8) => Some("pcma/8000"),
            Some(9) => Some("g722/8000"),
            Some(10 | 11) => Some("l16/44100"),
            Some(14) => Some("mpa/90000"),
            Some(18) => Some("g729/8000"),
            Some(26) => Some("jpeg/90000"),
            Some(31) => Some("h261/90000"),
            Some(32) => Some("mpv/90000"),
            Some(33) => Some("mp2t/90000"),
            Some(34) => Some("h263/90000"),
            _ => None,
        };
        let is_dynamic = payload_type.is_none_or(|number| number >= 35);
        // The packets tell if the guess is wrong.
        let guess = if kind == "video" && is_dynamic { "h264/90000" } else { "unknown" };
        let mut map = line_of("rtpmap", is_dynamic).or(fixed).unwrap_or(guess).split('/');
        let encoding = match map.next().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
            "hevc" | "h.265" => "h265".to_owned(),
            "h.264" => "h264".to_owned(),
            "mjpeg" => "jpeg".to_owned(),
            other => other.to_owned(),
        };
        Self {
            kind,
            payload_type,
            encoding,
            clock_rate: map.next().and_then(leading_number).unwrap_or(0),
            channels: map.next().and_then(leading_number),
            format_parameters: line_of("fmtp", true).map(str::to_owned),
            control: attributes(lines, "control").last().map(str::to_owned),
            is_encrypted,
            address: connection(lines).or_else(|| connection(session)),
            port,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_that_bends_the_grammar_is_read() {
        let text = "s=cam\nnot a line\n a=control:* \rm=video 0 RTP/AVP 35\r\na=rtpmap:102 H265/90000\n\
                    a=rtpmap:35 H.264/90000 \na=fmtp:96 a=1; b=2\na=Control: one\n\
                    m=audio 0 RTP/AVP 8\na=rtpmap:97 L16/16000/2\nm=video\nm=video 0 RTP/AVP 33\0";
        let Description { control, tracks, .. } = Description::parse(text);
        let found: Vec<_> = tracks.iter().map(|track| (track.encoding.as_str(), track.clock_rate)).collect();
        assert_eq!(found, [("h264", 90_000), ("pcma", 8000), ("h264", 90_000), ("mp2t", 90_000)]);
        assert_eq!((control.as_deref(), tracks[0].control.as_deref()), (Some("*"), Some("one")));
        assert_eq!(tracks[0].format_parameters.as_deref(), Some("a=1; b=2"));
    }
}

//! Chooses the main and the sub stream of each of a device's cameras. Pure.

use std::cmp::Reverse;

use wire::text::excerpt;

use super::xml::Element;

/// What the device doesn't report is empty or 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VideoFormat {
    pub codec: String,
    pub width: u32,
    pub height: u32,
    pub rate_bps: Option<u64>,
}

impl VideoFormat {
    fn of(encoder: &Element) -> Self {
        let codec =
            excerpt(encoder.text("Encoding").unwrap_or_default()).to_ascii_uppercase().replace('.', "");
        let number = |name: &str| encoder.text(name)?.parse::<u32>().ok();
        // Devices without a limit report 0 or the largest integer.
        let rate_kbit = number("BitrateLimit").filter(|kbit| (10..=100_000).contains(kbit));
        Self {
            codec: codec.replace("HEVC", "H265"),
            width: number("Width").unwrap_or(0),
            height: number("Height").unwrap_or(0),
            rate_bps: rate_kbit.map(|kbit| u64::from(kbit) * 1000),
        }
    }

    fn is_one_of(&self, codecs: [&str; 2]) -> bool {
        codecs.iter().any(|codec| self.codec.starts_with(codec))
    }

    fn pixels(&self) -> u64 {
        u64::from(self.width) * u64::from(self.height)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Profile {
    pub(super) token: String,
    pub(super) is_of_media2: bool,
    /// `None` if no encoder is described. The older Media service has no word for H.265.
    pub(super) format: Option<VideoFormat>,
    source: Option<String>,
    source_pixels: u64,
}

/// One camera's.
pub(super) struct Choice {
    /// The main stream, then the smallest. Empty if none can be recorded.
    pub(super) streams: Vec<Profile>,
    /// A stream that is larger than these, but has a worse codec.
    pub(super) larger: Option<VideoFormat>,
    /// It may be the main stream, if the device has a URL for it.
    pub(super) undescribed: Option<Profile>,
}

/// The profiles with video in an answer of either Media service.
pub(super) fn read(answer: &Element) -> Vec<Profile> {
    let read = |profile: &Element| {
        let source = profile.first("VideoSourceConfiguration").or(profile.first("VideoSource"));
        let encoder = profile.first("VideoEncoderConfiguration").or(profile.first("VideoEncoder"));
        let bound = |side: &str| source?.first("Bounds")?.attribute(side)?.parse::<u32>().ok().map(u64::from);
        source.or(encoder)?;
        Some(Profile {
            token: profile.attribute("token")?,
            is_of_media2: profile.first("Configurations").is_some(),
            format: encoder.map(VideoFormat::of).filter(|format| !format.codec.is_empty()),
            source: source.and_then(|source| source.text("SourceToken")).map(str::to_owned),
            source_pixels: bound("width").unwrap_or(0) * bound("height").unwrap_or(0),
        })
    };
    answer.all("Profiles").into_iter().filter_map(read).collect()
}

/// One for each video source, in the device's order. Of two descriptions of a profile, the later counts.
pub(super) fn choose(profiles: Vec<Profile>) -> Vec<Choice> {
    let mut sources: Vec<Vec<Profile>> = Vec::new();
    for profile in profiles {
        if let Some(known) = sources.iter_mut().flatten().find(|known| known.token == profile.token) {
            if profile.format.is_some() {
                (known.format, known.is_of_media2) = (profile.format, profile.is_of_media2);
            }
        } else if let Some(source) = sources.iter_mut().find(|source| source[0].source == profile.source) {
            source.push(profile);
        } else {
            sources.push(vec![profile]);
        }
    }
    sources.into_iter().map(choose_of_source).collect()
}

fn choose_of_source(profiles: Vec<Profile>) -> Choice {
    let pixels = |profile: &Profile| profile.format.as_ref().map_or(0, VideoFormat::pixels);
    let first = profiles.first().cloned();
    let has =
        |profile: &Profile, codecs| profile.format.as_ref().is_some_and(|format| format.is_one_of(codecs));
    // MJPEG takes ten times the space, so it is the last resort.
    let has_better = profiles.iter().any(|profile| has(profile, ["H264", "H265"]));
    let wanted = if has_better { ["H264", "H265"] } else { ["JPEG", "MJPEG"] };
    let (mut usable, others): (Vec<_>, Vec<_>) =
        profiles.into_iter().partition(|profile| has(profile, wanted));
    usable.sort_by_key(|profile| Reverse(pixels(profile)));
    usable.dedup_by_key(|profile| pixels(profile));
    let is_larger = |pixels_of_other: u64| usable.first().is_none_or(|main| pixels(main) < pixels_of_other);
    let larger = others.into_iter().filter_map(|other| other.format).max_by_key(VideoFormat::pixels);
    let larger = larger.filter(|format| is_larger(format.pixels()));
    let undescribed = first.filter(|first| first.format.is_none() && is_larger(first.source_pixels));
    let mut usable = usable.into_iter();
    Choice {
        streams: [usable.next(), usable.next_back()].into_iter().flatten().collect(),
        larger,
        undescribed,
    }
}

#[cfg(test)]
mod tests {
    use super::super::xml::tests::xml;
    use super::*;

    #[test]
    fn each_sensor_gets_its_largest_and_its_smallest_stream() {
        let profiles = [
            (1, "JPEG", 4000),
            (1, "H264", 640),
            (2, "h.264", 320),
            (1, "H265", 2688),
            (1, "H264", 1280),
            (3, "MPEG4", 99),
            (4, "JPEG", 98),
        ];
        let answer = profiles.map(|(source, codec, width)| {
            format!(
                "<Profiles token='p{width}'><VideoSourceConfiguration><SourceToken>{source}</SourceToken></VideoSourceConfiguration>\
                 <VideoEncoderConfiguration><Encoding>{codec}</Encoding><Width>{width}</Width><Height>9</Height>\
                 </VideoEncoderConfiguration></Profiles>"
            )
        });
        let chosen = choose(read(&xml(&answer.concat().repeat(2))));
        let tokens = |choice: &Choice| {
            choice.streams.iter().map(|stream| &*stream.token).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(chosen.iter().map(tokens).collect::<Vec<_>>(), ["p2688 p640", "p320", "", "p98"]);
        let left_out: Vec<_> =
            chosen.iter().map(|choice| choice.larger.as_ref().map(|format| format.width)).collect();
        assert_eq!(left_out, [Some(4000), None, Some(99), None]);
    }
}

//! Reads the answers of the search, recording and replay services. Pure.

use url::Url;
use wire::{TimeRange, UnixMicros};

use super::super::address;
use super::super::streams::stream_url;
use super::super::xml::Element;

const TOKEN_BYTES_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Recording {
    pub(super) token: String,
    /// What the camera calls the place that it shows.
    source: String,
    /// By the camera's clock. It may have pauses. `None` if there are no pictures yet.
    pub(crate) held: Option<TimeRange>,
    pub(crate) is_recording: bool,
}

/// Those that have a video track, or don't list their tracks.
pub(super) fn recordings(answer: &Element) -> impl Iterator<Item = Recording> {
    answer.all("RecordingInformation").into_iter().filter_map(|recording| {
        let tracks = recording.all("Track");
        let video = tracks.iter().find(|track| track.text("TrackType") == Some("Video"));
        if video.is_none() && !tracks.is_empty() {
            return None;
        }
        let of_track = video.and_then(|video| period(video, "DataFrom", "DataTo"));
        Some(Recording {
            token: token(recording, "RecordingToken")?,
            source: token(recording, "SourceId").unwrap_or_default(),
            held: of_track.or_else(|| period(recording, "EarliestRecording", "LatestRecording")),
            is_recording: recording.text("RecordingStatus") == Some("Recording"),
        })
    })
}

fn token(within: &Element, name: &str) -> Option<String> {
    within.text(name).filter(|token| (1..=TOKEN_BYTES_MAX).contains(&token.len())).map(str::to_owned)
}

fn period(within: &Element, start: &str, end: &str) -> Option<TimeRange> {
    let time =
        |name: &str| Some(UnixMicros(within.time(name)?.as_microsecond())).filter(|time| time.is_plausible());
    Some(TimeRange::new(time(start)?, time(end)?)).filter(|period| !period.is_empty())
}

/// On a device with several channels. `tokens` are those of one channel's source and profiles. Nothing is guessed from
/// names or numbers, since another camera's pictures would be worse than none.
pub(super) fn of_channel(
    mut recordings: Vec<Recording>,
    jobs: &Element,
    tokens: &[String],
) -> Vec<Recording> {
    let is_own = |token: &str| tokens.iter().any(|own| own == token);
    let jobs = jobs.all("JobConfiguration");
    recordings.retain(|recording| {
        let own_jobs = jobs.iter().filter(|job| job.text("RecordingToken") == Some(&recording.token));
        let sources: Vec<_> = own_jobs
            .flat_map(|job| job.all("SourceToken"))
            .filter_map(|source| source.text("Token"))
            .collect();
        if sources.is_empty() { is_own(&recording.source) } else { sources.into_iter().all(is_own) }
    });
    recordings
}

/// With the host and scheme of the `live` stream: the login must not go elsewhere, nor leave TLS. The camera's port counts
/// only if it names that host itself. Behind an address translation, the same port there may be another camera's.
pub(super) fn replay_url(answer: &Element, live: &Url) -> Option<Url> {
    let named = address::parse(answer.text("Uri")?)?;
    let mut url = stream_url(answer, live)?;
    if (named.scheme(), named.host_str()) != (live.scheme(), live.host_str()) {
        url.set_scheme(live.scheme()).and(url.set_port(live.port())).ok()?;
    }
    Some(url)
}

pub(in crate::onvif) fn fuzz_response_parsers(answer: &Element) -> bool {
    let Ok(live) = Url::parse("rtsps://192.0.2.1/live") else { return false };
    let url = replay_url(answer, &live);
    assert!(
        url.iter().all(|url| (url.scheme(), url.host_str()) == (live.scheme(), live.host_str())),
        "{url:?}"
    );
    url.is_some() | !of_channel(recordings(answer).collect(), answer, &["source".to_owned()]).is_empty()
}

#[cfg(test)]
mod tests {
    use super::super::super::xml::tests::xml;
    use super::*;

    fn recording(token: &str, source: &str, rest: &str) -> String {
        format!(
            "<RecordingInformation><RecordingToken>{token}</RecordingToken><Source><SourceId>{source}</SourceId></Source>\
             {rest}</RecordingInformation>"
        )
    }

    #[test]
    fn the_video_track_says_how_far_back_a_recording_goes() {
        let whole = "<EarliestRecording>1970-01-01T00:00:01</EarliestRecording>\
                     <LatestRecording>1970-01-01T01:00:09+01:00</LatestRecording>";
        let video = "<Track><TrackType>Video</TrackType><DataFrom>1970-01-01T00:00:02.5Z</DataFrom>\
                     <DataTo>1970-01-01T00:00:08Z</DataTo></Track><RecordingStatus>Recording</RecordingStatus>";
        let answer = [
            recording("a", "", whole),
            recording("b", "", &format!("{whole}{video}")),
            recording("sound", "", &video.replace("Video", "Audio")),
            recording("backwards", "", &video.replace(":08Z", ":01Z")),
            recording("absurd", "", &whole.replace("1970-01-01T01", "9000-01-01T01")),
            recording("", "", whole),
        ];
        let found: Vec<_> = recordings(&xml(&answer.concat()))
            .map(|one| (one.held.map(|held| held.start.0..held.end.0), one.is_recording))
            .collect();
        assert_eq!(
            found,
            [
                (Some(1_000_000..9_000_000), false),
                (Some(2_500_000..8_000_000), true),
                (None, true),
                (None, false)
            ]
        );
    }

    #[test]
    fn a_channel_gets_only_its_own_recordings() {
        let all = [("a", "source2"), ("b", "x"), ("c", "source2"), ("d", "source1")];
        let all = all.map(|(token, source)| recording(token, source, "")).concat();
        let jobs = [("b", "profile2"), ("c", "profile1")].map(|(recording, profile)| {
            format!(
                "<JobConfiguration><RecordingToken>{recording}</RecordingToken><Source><SourceToken><Token>{profile}\
                 </Token></SourceToken></Source></JobConfiguration>"
            )
        });
        let tokens = ["source2", "profile2"].map(str::to_owned);
        let own = of_channel(recordings(&xml(&all)).collect(), &xml(&jobs.concat()), &tokens);
        assert_eq!(own.iter().map(|one| one.token.as_str()).collect::<Vec<_>>(), ["a", "b"]);
    }

    #[test]
    fn a_replay_stays_at_the_configured_host_and_within_tls() {
        for (live, named, expected) in [
            ("rtsp://10.0.0.5/a", "rtsp://u:p@10.0.0.5:8554/r?x=1", Some("rtsp://10.0.0.5:8554/r?x=1")),
            ("rtsp://10.0.0.5:10554/a", "rtsp://192.0.2.7:554/r", Some("rtsp://10.0.0.5:10554/r")),
            ("rtsps://10.0.0.5/a", "rtsp://10.0.0.5:554/r", Some("rtsps://10.0.0.5/r")),
            ("rtsp://10.0.0.5/a", "http://10.0.0.5/r", None),
        ] {
            let url = replay_url(&xml(&format!("<Uri>{named}</Uri>")), &live.parse().unwrap());
            assert_eq!(url.as_ref().map(Url::as_str), expected);
        }
    }
}

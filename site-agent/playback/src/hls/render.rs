//! The text of a playlist.

use wire::time::rfc3339;
use wire::{OriginKind, TimeRange};

use crate::playlist::{Playlist, SECOND_90K};

/// Sound may begin before the picture, and times in MP4 can't be negative.
const FIRST_POSITION_90K: i64 = 10 * SECOND_90K;

pub struct Player {
    /// The account or token against whose limit a growing playlist counts.
    pub caller: String,
    /// Added to every address.
    pub query: String,
    /// VLC 3 forgets the initialization section at a discontinuity and stops, unless the next segment repeats it.
    pub is_vlc: bool,
}

pub(super) fn render(playlist: &Playlist, player: &Player) -> String {
    let (target, kind) = (playlist.target_s, if playlist.is_event { "EVENT" } else { "VOD" });
    let mut text = format!(
        "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:{target}\n#EXT-X-PLAYLIST-TYPE:{kind}\n\
         #EXT-X-MEDIA-SEQUENCE:0\n"
    );
    let (mut header, mut position) = (None, FIRST_POSITION_90K);
    for (index, segment) in playlist.segments.iter().enumerate() {
        let file = format!("segments/{}/{}", segment.file.origin, segment.file.number);
        let mut query = format!("{}&start_us={}", player.query, segment.alias.unwrap_or(segment.start).0);
        if segment.is_discontinuous {
            text += "#EXT-X-DISCONTINUITY\n";
        }
        if header.replace(segment.file.header_hash) != Some(segment.file.header_hash) {
            text += &format!("#EXT-X-MAP:URI=\"{file}/header.mp4?{query}\"\n");
        }
        text += &format!("#EXT-X-PROGRAM-DATE-TIME:{}\n", rfc3339(segment.start));
        for TimeRange { start, end } in &segment.frames_lost {
            let (at, seconds) = (rfc3339(*start), end.since(*start).as_secs_f64());
            text += &format!(
                "#EXT-X-DATERANGE:ID=\"frames-lost-{index}-{}\",CLASS=\"holdfast.frames-lost\",START-DATE=\"{at}\",\
                 DURATION={seconds:.6}\n",
                start.0
            );
        }
        if let Some(error) = segment.file.time_error_us {
            let (at, seconds) = (rfc3339(segment.start), segment.end().since(segment.start).as_secs_f64());
            text += &format!(
                "#EXT-X-DATERANGE:ID=\"card-{index}\",CLASS=\"holdfast.card\",START-DATE=\"{at}\",\
                 DURATION={seconds:.6},X-TIME-ERROR-US={error}\n"
            );
        }
        let seconds = segment.duration_90k as f64 / SECOND_90K as f64;
        // The timeline page reads the title. Frames don't arrive evenly, so the end doesn't follow from the duration.
        let recorder = match segment.file.origin.kind() {
            OriginKind::Card => "card",
            OriginKind::Partner => "partner",
            OriginKind::Recorder if segment.file.by_standby => "standby",
            OriginKind::Recorder => "site",
        };
        text += &format!("#EXTINF:{seconds:.6},{recorder} until {}\n", rfc3339(segment.end()));
        if segment.cut_at.is_some() {
            query += &format!("&duration_90k={}", segment.duration_90k);
        }
        if segment.is_discontinuous && player.is_vlc {
            query += "&with_header=true";
        }
        text += &format!("{file}.m4s?{query}&fragments={}&position_90k={position}\n", segment.fragments);
        position += segment.duration_90k;
    }
    if playlist.has_ended {
        text += "#EXT-X-ENDLIST\n";
    }
    text
}

//! Chooses which recorder and stream of a camera a viewer sees. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use api::live::{LiveFallback, LiveSource, Preferences, Recorder};
use media::{VideoCodec, VideoTrack};
use wire::{LedgerId, StreamId};

/// A source whose next fragment is this late gives way to another one.
const LATE: Duration = Duration::from_millis(1500);
/// Without another one, the viewer is told after this time that there is no picture.
const LOST: Duration = Duration::from_secs(4);
/// Limits what a site can claim about the length of its fragments.
const FRAGMENT_MAX: Duration = Duration::from_secs(10);
/// A fragment that comes this much after the last preview shows that previews have stopped.
const PREVIEWS_STOPPED: Duration = Duration::from_millis(500);
const SOURCES_MAX: usize = 32;

/// One stream of the camera, from one recorder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) ledger: LedgerId,
    pub(crate) recorder: Recorder,
    pub(crate) track: VideoTrack,
}

struct Candidate {
    source: Source,
    heard: Instant,
    /// About the longest of the recent fragments.
    interval: Duration,
    previewed: Option<Instant>,
}

impl Candidate {
    fn delay(&self, now: Instant) -> Duration {
        let has_previews = self.previewed.is_some_and(|previewed| self.heard < previewed + PREVIEWS_STOPPED);
        now.saturating_duration_since(if has_previews { self.heard } else { self.heard + self.interval })
    }
}

pub(crate) struct Sources {
    preferences: Preferences,
    /// Set for a viewer who has asked for one stream, and takes any codec.
    stream: Option<StreamId>,
    candidates: BTreeMap<LedgerId, Candidate>,
}

impl Sources {
    pub(crate) fn new(preferences: Preferences) -> Self {
        Self { preferences, stream: None, candidates: BTreeMap::new() }
    }

    /// Prefers this stream among those of one recorder.
    pub(crate) fn of_stream(stream: StreamId) -> Self {
        Self { stream: Some(stream), ..Self::new(Preferences::default()) }
    }

    pub(crate) fn contains(&self, ledger: &LedgerId) -> bool {
        self.candidates.contains_key(ledger)
    }

    pub(crate) fn handle_header(&mut self, source: Source, heard: Instant) {
        let known = self.candidates.remove(&source.ledger);
        if self.candidates.len() >= SOURCES_MAX {
            let oldest = self.candidates.values().map(|candidate| candidate.heard).min();
            self.candidates.retain(|_, candidate| Some(candidate.heard) != oldest);
        }
        let (interval, previewed) =
            known.map_or((Duration::from_secs(1), None), |known| (known.interval, known.previewed));
        self.candidates.insert(source.ledger.clone(), Candidate { source, heard, interval, previewed });
    }

    pub(crate) fn handle_fragment(&mut self, ledger: &LedgerId, length: Duration, heard: Instant) {
        if let Some(candidate) = self.candidates.get_mut(ledger) {
            candidate.heard = heard;
            // It shrinks, or one stall of the camera would slow down every later takeover.
            candidate.interval = (candidate.interval * 19 / 20).max(length.min(FRAGMENT_MAX));
        }
    }

    /// While previews come, a source is late without waiting for the end of its fragment.
    pub(crate) fn handle_preview(&mut self, ledger: &LedgerId, heard: Instant) {
        if let Some(candidate) = self.candidates.get_mut(ledger) {
            (candidate.heard, candidate.previewed) = (heard, Some(heard));
        }
    }

    /// The source to show. While all are late, it remains the one that is `shown`.
    pub(crate) fn best(&self, shown: Option<&LedgerId>, now: Instant) -> Option<&Source> {
        let wanted = self.preferences.recorder.unwrap_or(Recorder::Site);
        let best = self.eligible(now).min_by_key(|source| {
            let is_other = Some(&source.ledger) != shown;
            let recorder = (source.recorder != wanted, source.recorder);
            let stands_in = self.stream.as_ref().is_some_and(|stream| *stream != source.ledger.stream);
            // Streams of one size may still differ in their rate.
            let name_rank = (source.ledger.stream.stream() == "main") == self.preferences.small;
            (recorder, stands_in, self.needs_transcoder(source), self.size_rank(source), name_rank, is_other)
        });
        best.or_else(|| Some(&self.candidates.get(shown?).filter(|shown| shown.delay(now) < LOST)?.source))
    }

    pub(crate) fn fallback(&self, shown: &Source, now: Instant) -> Option<LiveFallback> {
        if self.needs_transcoder(shown) {
            return Some(LiveFallback::Transcoded);
        }
        let was_avoided =
            |other| self.needs_transcoder(other) && self.size_rank(other) < self.size_rank(shown);
        self.eligible(now).any(was_avoided).then_some(LiveFallback::SubStream)
    }

    pub(crate) fn recorders(&self, now: Instant) -> Vec<Recorder> {
        let records = |recorder: &Recorder| self.punctual(now).any(|source| source.recorder == *recorder);
        [Recorder::Site, Recorder::Standby, Recorder::Partner].into_iter().filter(records).collect()
    }

    /// Whether a partner's picture would be shown if it arrived.
    pub(crate) fn wants_partner(&self, now: Instant) -> bool {
        match self.preferences.source {
            Some(source) => source == LiveSource::Partner,
            None if self.preferences.recorder == Some(Recorder::Partner) => true,
            None => self.punctual(now).all(|source| source.recorder == Recorder::Partner),
        }
    }

    fn eligible(&self, now: Instant) -> impl Iterator<Item = &Source> {
        self.punctual(now).filter(|source| match self.preferences.source {
            Some(LiveSource::Site) => source.recorder == Recorder::Site,
            Some(LiveSource::Partner) => source.recorder == Recorder::Partner,
            None => true,
        })
    }

    fn punctual(&self, now: Instant) -> impl Iterator<Item = &Source> {
        self.candidates.values().filter(move |one| one.delay(now) < LATE).map(|one| &one.source)
    }

    fn needs_transcoder(&self, source: &Source) -> bool {
        match source.track.codec {
            _ if self.stream.is_some() => false,
            VideoCodec::H264 => false,
            VideoCodec::H265 => !self.preferences.h265,
            VideoCodec::Mjpeg => true,
        }
    }

    /// The preferred size has the lowest rank.
    fn size_rank(&self, source: &Source) -> i32 {
        let width = i32::from(source.track.width);
        if self.preferences.small { width } else { -width }
    }
}

#[cfg(test)]
mod tests {
    use wire::OriginId;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn source(origin: u8, recorder: Recorder, codec: VideoCodec, width: u16) -> Source {
        let ledger = LedgerId { origin: OriginId([origin; 16]), stream: "door/main".parse().unwrap() };
        let sample_entry = bytes::Bytes::new();
        Source {
            ledger,
            recorder,
            track: VideoTrack { codec, sample_entry, rfc6381: String::new(), width, height: 9 },
        }
    }

    fn sources(preferences: Preferences, all: &[&Source], now: Instant) -> Sources {
        let mut sources = Sources::new(preferences);
        all.iter().for_each(|source| sources.handle_header((*source).clone(), now));
        sources
    }

    #[test]
    fn the_standby_is_shown_while_the_site_is_silent() {
        let site = source(1, Recorder::Site, VideoCodec::H264, 1920);
        let standby = source(2, Recorder::Standby, VideoCodec::H264, 640);
        let start = wire::clock::now();
        let mut sources = sources(Preferences::default(), &[&site], start);
        let now = start + 3 * SECOND;
        assert_eq!(sources.best(Some(&site.ledger), now), Some(&site), "a hiccup is no outage");
        assert_eq!(sources.best(Some(&site.ledger), start + 6 * SECOND), None);
        sources.handle_header(standby.clone(), now);
        assert_eq!(sources.best(Some(&site.ledger), now), Some(&standby));
        sources.handle_fragment(&site.ledger, SECOND, now);
        assert_eq!(sources.best(Some(&standby.ledger), now), Some(&site));
        assert_eq!(sources.recorders(now), [Recorder::Site, Recorder::Standby]);
        sources.preferences.recorder = Some(Recorder::Standby);
        assert_eq!(sources.best(Some(&site.ledger), now), Some(&standby));
    }

    #[test]
    fn the_partner_is_shown_while_the_site_is_silent_unless_the_viewer_has_chosen() {
        let site = source(1, Recorder::Site, VideoCodec::H264, 640);
        let partner = source(2, Recorder::Partner, VideoCodec::H264, 1920);
        let start = wire::clock::now();
        for (choice, expected) in [
            (None, [Some(&site), Some(&partner), Some(&site)]),
            (Some(LiveSource::Site), [Some(&site), None, Some(&site)]),
            (Some(LiveSource::Partner), [Some(&partner), Some(&partner), None]),
        ] {
            let preferences = Preferences { source: choice, ..Preferences::default() };
            let mut sources = sources(preferences, &[&site, &partner], start);
            let mut shown = None;
            // Both send, then only the partner, then only the site.
            for (step, (sender, expected)) in (0..).zip([&site, &partner, &site].into_iter().zip(expected)) {
                let now = start + step * 6 * SECOND;
                sources.handle_fragment(&sender.ledger, SECOND, now);
                assert_eq!(sources.best(shown, now), expected, "{choice:?}, step {step}");
                let needs_partner = choice == Some(LiveSource::Partner) || expected == Some(&partner);
                assert_eq!(sources.wants_partner(now), needs_partner, "{choice:?}, step {step}");
                shown = expected.map(|source| &source.ledger);
            }
        }
    }

    #[test]
    fn transcoding_is_the_last_resort() {
        let main = source(1, Recorder::Site, VideoCodec::H265, 1920);
        let sub = source(2, Recorder::Site, VideoCodec::H264, 640);
        let now = wire::clock::now();
        let choice = |h265, small, all: &[&Source]| {
            let sources = sources(Preferences { h265, small, ..Preferences::default() }, all, now);
            let best = sources.best(None, now).unwrap();
            (best.track.width, sources.fallback(best, now))
        };
        assert_eq!(choice(true, false, &[&main, &sub]), (1920, None));
        assert_eq!(choice(true, true, &[&main, &sub]), (640, None));
        assert_eq!(choice(false, false, &[&main, &sub]), (640, Some(LiveFallback::SubStream)));
        assert_eq!(choice(false, false, &[&main]), (1920, Some(LiveFallback::Transcoded)));
    }

    #[test]
    fn the_main_stream_is_shown_whenever_it_arrives() {
        for width in [640, 1920] {
            let main = source(1, Recorder::Site, VideoCodec::H264, 1920);
            let mut sub = source(1, Recorder::Site, VideoCodec::H264, width);
            sub.ledger.stream = "door/sub".parse().unwrap();
            let start = wire::clock::now();
            let mut sources = sources(Preferences::default(), &[&main, &sub], start);
            let now = start + 3 * SECOND;
            sources.handle_fragment(&sub.ledger, SECOND, now);
            assert_eq!(sources.best(Some(&main.ledger), now), Some(&sub));
            sources.handle_header(main.clone(), now);
            assert_eq!(sources.best(Some(&sub.ledger), now), Some(&main));
        }
    }

    #[test]
    fn one_long_fragment_is_forgotten() {
        let (site, now) = (source(1, Recorder::Site, VideoCodec::H264, 640), wire::clock::now());
        let mut sources = sources(Preferences::default(), &[&site], now);
        sources.handle_fragment(&site.ledger, 9 * SECOND, now);
        assert_eq!(sources.recorders(now + 3 * SECOND), [Recorder::Site]);
        (0..60).for_each(|_| sources.handle_fragment(&site.ledger, SECOND, now));
        assert_eq!(sources.recorders(now + 3 * SECOND), []);
    }

    #[test]
    fn a_flood_of_ledgers_is_bounded() {
        let (mut sources, now) = (Sources::new(Preferences::default()), wire::clock::now());
        for origin in 0..200 {
            let heard = now + SECOND * origin.into();
            sources.handle_header(source(origin, Recorder::Site, VideoCodec::H264, 640), heard);
        }
        assert_eq!(sources.candidates.len(), SOURCES_MAX);
    }
}

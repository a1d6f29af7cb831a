//! One viewer of one stream, from `DESCRIBE` to `TEARDOWN`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rtsp_types::{StatusCode, headers};
use serve::{Viewer, Viewing, Watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use wire::shares::{Places, SharedLimit};
use wire::{SiteId, StreamId};

use crate::delivery::Delivery;
use crate::link::Link;
use crate::metrics::{Metrics, Seat};
use crate::request::{Period, Range, Target, Transport, clock_time};
use crate::response::{Answer, Refusal};
use crate::rtp::{Burst, Description, Packetizer, Packets, Track};
use crate::source::{Beginning, Broadcasts, Footage, OPENING_MAX, Replay, Source, TOO_SLOW};

/// If a camera isn't live, it is described by what it has recorded in the first of these spans that has footage.
const LOOK_BACK: [Duration; 3] =
    [Duration::from_secs(300), Duration::from_secs(86_400), Duration::from_secs(30 * 86_400)];
const LOOK_BACK_TIME_MAX: Duration = Duration::from_secs(3);

/// What all sessions share.
pub(crate) struct Context {
    pub(crate) viewing: Viewing,
    pub(crate) broadcasts: Broadcasts,
    pub(crate) metrics: Metrics,
    pub(crate) sessions: Places,
}

/// One token may have all of `rtsp.sessions_max`, since that is often the number of cameras that one system records. The room
/// for other tokens is added to it.
pub(crate) fn session_places(sessions_max: usize) -> Places {
    let max = sessions_max as u64;
    Places::new(SharedLimit::new("sessions", max + max / 9).for_one_caller(max))
}

/// What a URL was found to mean.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Subject {
    pub(crate) site: SiteId,
    pub(crate) stream: StreamId,
    pub(crate) period: Option<Period>,
}

/// Who may see what. Footage is opened only through it.
pub(crate) struct View {
    pub(crate) context: Arc<Context>,
    pub(crate) viewer: Viewer,
    pub(crate) subject: Subject,
    /// Cancelled when the viewer loses the right.
    pub(crate) stop: CancellationToken,
}

pub(crate) struct Session {
    pub(crate) id: String,
    view: View,
    /// What the client was told.
    description: Description,
    source: Source,
    pub(crate) delivery: Delivery,
    is_playing: bool,
    /// The client has had no sender report since `PLAY`.
    needs_reports: bool,
    admitted: Admitted,
    _seat: Seat,
}

struct Admitted {
    watch: Watch,
    _checks: AbortOnDropHandle<()>,
}

impl View {
    /// `None`: live. The right is checked again and again for as long as the result is kept.
    async fn admit(&self, period: Option<Period>) -> Result<Admitted, Refusal> {
        let (viewer, Subject { site, stream, .. }) = (self.viewer.clone(), self.subject.clone());
        let replay = period.map(|Period { from, to }| serve::Replay { from, to });
        let watch = viewer.admit(&site, &stream, replay).await?;
        let stop = self.stop.clone();
        let checks = tokio::spawn(async move {
            let reason = viewer.until_revoked(&site, &stream, replay).await;
            tracing::info!(who = viewer.name(), %site, %stream, %reason, "ending an RTSP session");
            stop.cancel();
        });
        Ok(Admitted { watch, _checks: AbortOnDropHandle::new(checks) })
    }

    fn live(&self) -> Source {
        let Context { viewing, broadcasts, metrics, .. } = &*self.context;
        Source::Live(broadcasts.join(viewing, &self.subject.site, &self.subject.stream, metrics))
    }

    async fn footage(&self, period: Period) -> Result<Footage, Refusal> {
        let Subject { site, stream, .. } = self.subject.clone();
        let open = async {
            let feed = self.viewer.recorded(site, stream, period.from, period.to).await?;
            Footage::open(period, feed).await.map_err(Refusal::unavailable)
        };
        tokio::time::timeout(OPENING_MAX, open).await.map_err(|_| Refusal::unavailable(TOO_SLOW))?
    }

    fn replay(&self, footage: Footage) -> Result<Source, Refusal> {
        let replay = Replay::new(footage, &self.context.metrics).map_err(Refusal::unavailable)?;
        Ok(Source::Replay(Box::new(replay)))
    }

    /// `DESCRIBE` doesn't tell whether `PLAY` will ask for the past, which must work while the camera is down.
    async fn describe_by_recording(&self) -> Option<Description> {
        let now = wire::clock::wall();
        let search = async {
            for span in LOOK_BACK {
                if let Ok(footage) = self.footage(Period { from: now - span, to: Some(now) }).await {
                    return Description::of(&footage.tracks).ok();
                }
            }
            None
        };
        tokio::time::timeout(LOOK_BACK_TIME_MAX, search).await.ok()?
    }
}

impl Session {
    pub(crate) async fn open(view: View, delivery: Delivery) -> Result<Self, Refusal> {
        let Context { metrics, sessions, .. } = &*view.context;
        let place = sessions.take(view.viewer.name()).map_err(|refusal| {
            metrics.count_refusal();
            Refusal::new(StatusCode::NotEnoughBandwidth, format!("{refusal}; see rtsp.sessions_max"))
        })?;
        let seat = metrics.seat(place);
        let admitted = view.admit(view.subject.period).await?;
        let mut source = match view.subject.period {
            Some(period) => view.replay(view.footage(period).await?)?,
            None => view.live(),
        };
        let description = match source.describe().await {
            Ok(description) => description,
            Err(reason) => view.describe_by_recording().await.ok_or_else(|| Refusal::unavailable(reason))?,
        };
        Ok(Self {
            id: format!("{:016X}", wire::clock::seed()),
            view,
            description,
            source,
            delivery,
            is_playing: false,
            needs_reports: false,
            admitted,
            _seat: seat,
        })
    }

    pub(crate) fn subject(&self) -> &Subject {
        &self.view.subject
    }

    pub(crate) fn is_set_up(&self) -> bool {
        self.delivery.tracks().next().is_some()
    }

    pub(crate) fn is_playing(&self) -> bool {
        self.is_playing
    }

    pub(crate) fn describe(&self, target: &Target) -> Answer {
        let Subject { site, stream, .. } = self.subject();
        let sdp = self.description.sdp(&format!("{site}/{stream}"));
        Answer::ok().with(headers::CONTENT_BASE, target.base(stream)).with_body("application/sdp", sdp)
    }

    pub(crate) fn set_up(&mut self, target: &Target, offers: &[Transport]) -> Result<Answer, Refusal> {
        if self.is_playing {
            return Err(Refusal::new(
                StatusCode::MethodNotValidInThisState,
                "send PAUSE before another SETUP",
            ));
        }
        let track = Track::ALL.get(target.track.unwrap_or(0)).filter(|track| self.description.has(**track));
        let track = track.ok_or_else(|| Refusal::new(StatusCode::NotFound, "there is no such track"))?;
        Ok(Answer::ok().with(headers::TRANSPORT, self.delivery.set_up(*track, &target.url, offers)?))
    }

    pub(crate) async fn play(&mut self, range: Option<Range>) -> Result<Answer, Refusal> {
        let was_at_start = self.subject().period.is_some_and(|period| self.source.is_at_start_of(period));
        let is_live = matches!(self.source, Source::Live(_));
        // The camera may be back since `DESCRIBE`.
        let is_over = !self.is_playing && matches!(&self.source, Source::Live(live) if live.has_ended());
        let has_moved = match wish(self.subject().period, range)? {
            Wish::Period(period) if !self.source.is_at_start_of(period) => {
                self.seek(period).await.map(|()| true)?
            }
            Wish::Live if !is_live => {
                self.admitted = self.view.admit(None).await?;
                self.source = self.view.live();
                true
            }
            Wish::Live | Wish::GoOn if is_over => {
                self.source = self.view.live();
                true
            }
            _ => false,
        };
        // Some clients repeat `PLAY` to keep the session alive.
        if self.is_playing && !has_moved {
            return Ok(Answer::ok());
        }
        self.is_playing = false;
        let codec = self.source.describe().await.map_err(Refusal::unavailable)?.codec();
        self.check_codec(codec)?;
        let beginning = self.source.begin().await.map_err(Refusal::unavailable)?;
        (self.is_playing, self.needs_reports) = (true, true);
        let Some(beginning) = beginning else { return Ok(Answer::ok().with(headers::RANGE, "npt=now-")) };
        let range = match (&self.source, self.subject().period) {
            (Source::Live(_), _) => "npt=now-".to_owned(),
            _ if was_at_start && !has_moved => "npt=0.000-".to_owned(),
            (_, Some(period)) if !matches!(range, Some(Range::Clock(_))) => {
                format!("npt={:.3}-", beginning.recorded.since(period.from).as_secs_f64())
            }
            _ => format!("clock={}-", clock_time(beginning.recorded)),
        };
        let answer = Answer::ok().with(headers::RANGE, range);
        Ok(match self.rtp_info(&beginning) {
            Some(tracks) => answer.with(headers::RTP_INFO, tracks),
            None => answer,
        })
    }

    /// After an error, what was playing goes on.
    async fn seek(&mut self, period: Period) -> Result<(), Refusal> {
        let admitted = self.view.admit(Some(period)).await?;
        let footage = self.view.footage(period).await?;
        self.check_codec(footage.tracks.video.codec)?;
        match &mut self.source {
            Source::Replay(replay) => replay.seek(footage).map_err(Refusal::unavailable)?,
            Source::Live(_) => self.source = self.view.replay(footage)?,
        }
        self.admitted = admitted;
        Ok(())
    }

    fn check_codec(&self, codec: media::VideoCodec) -> Result<(), Refusal> {
        let described = self.description.codec();
        if codec == described {
            return Ok(());
        }
        let (codec, described) = (codec.name(), described.name());
        let reason =
            format!("this video is {codec} and not {described}: connect again, for the past with ?from=TIME");
        Err(Refusal::new(StatusCode::UnsupportedMediaType, reason))
    }

    fn rtp_info(&self, beginning: &Beginning) -> Option<String> {
        let entry = |(track, url): (Track, &str)| {
            let first = beginning.tracks[track.index()]?;
            Some(format!("url={url};seq={};rtptime={}", first.sequence, first.timestamp))
        };
        let entries: Vec<_> = self.delivery.tracks().filter_map(entry).collect();
        (!entries.is_empty()).then(|| entries.join(","))
    }

    pub(crate) fn pause(&mut self) {
        self.is_playing = false;
    }

    /// Never returns during a pause. The error says why the session is over.
    pub(crate) async fn due_frames(&mut self) -> Result<Vec<Packets>, String> {
        match self.is_playing {
            true => self.source.next().await,
            false => std::future::pending().await,
        }
    }

    pub(crate) async fn send(&mut self, link: &mut Link, mut frames: Vec<Packets>) -> io::Result<()> {
        frames.retain(|frame| frame.fit(&self.description));
        for picture in frames.iter().filter(|frame| frame.track == Track::Video) {
            self.admitted
                .watch
                .deliver(picture.recorded, picture.recorded)
                .await
                .map_err(|refusal| io::Error::other(refusal.to_string()))?;
        }
        for run in frames.chunk_by(|_, next| !next.is_jump) {
            if std::mem::take(&mut self.needs_reports) || run[0].is_jump {
                self.report(link, Packetizer::report).await?;
            }
            let bytes = self.delivery.send_frames(link, run).await?;
            self.view.context.metrics.count_sent(bytes);
        }
        Ok(())
    }

    /// Sends one RTCP packet for each track.
    pub(crate) async fn report(
        &self,
        link: &mut Link,
        make: fn(&Packetizer, Track) -> Burst,
    ) -> io::Result<()> {
        match self.source.with_packetizer(|packetizer| Track::ALL.map(|track| make(packetizer, track))) {
            Some(reports) => self.delivery.send_reports(link, &reports).await,
            None => Ok(()),
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Wish {
    GoOn,
    Live,
    Period(Period),
}

/// What `PLAY` asks for. `named` is the period in the URL. Most players say `npt=0-` whatever they play.
fn wish(named: Option<Period>, range: Option<Range>) -> Result<Wish, Refusal> {
    Ok(match (range, named) {
        (Some(Range::Clock(period)), _) => Wish::Period(period),
        (Some(Range::Offset { from, to }), Some(named)) => {
            let end = to.map(|to| named.from + to).into_iter().chain(named.to).min();
            Wish::Period(Period::new(named.from + from, end)?)
        }
        (Some(Range::Now | Range::Offset { from: Duration::ZERO, .. }), None) => Wish::Live,
        _ => Wish::GoOn,
    })
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::*;

    #[test]
    fn an_offset_counts_from_the_time_in_the_url_and_stays_within_it() {
        let period = |from: i64, to: i64| Period {
            from: UnixMicros(from * 1_000_000),
            to: Some(UnixMicros(to * 1_000_000)),
        };
        let offset = |from, to: Option<u64>| {
            Some(Range::Offset { from: Duration::from_secs(from), to: to.map(Duration::from_secs) })
        };
        let named = Some(period(100, 200));
        assert_eq!(wish(named, offset(0, None)), Ok(Wish::Period(period(100, 200))));
        assert_eq!(wish(named, offset(30, Some(40))), Ok(Wish::Period(period(130, 140))));
        assert_eq!(wish(named, offset(30, Some(400))), Ok(Wish::Period(period(130, 200))));
        assert_eq!(wish(named, offset(100, None)).unwrap_err().status, StatusCode::InvalidRange);
        assert_eq!(wish(named, Some(Range::Now)), Ok(Wish::GoOn));
        assert_eq!(wish(None, offset(0, None)), Ok(Wish::Live));
        assert_eq!(wish(None, None), Ok(Wish::GoOn));
        assert_eq!(wish(None, Some(Range::Clock(period(1, 2)))), Ok(Wish::Period(period(1, 2))));
    }

    #[test]
    fn one_token_has_all_of_sessions_max_and_another_still_gets_in() {
        for (sessions_max, for_another) in [(9, 1), (40, 4), (256, 26)] {
            let places = session_places(sessions_max);
            let fill = |token| Vec::from_iter(std::iter::from_fn(|| places.take(token).ok()));
            assert_eq!(["recorder", "guard"].map(fill).each_ref().map(Vec::len), [sessions_max, for_another]);
        }
    }
}

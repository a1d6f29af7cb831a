//! The task for one camera: looks at its card now and then, and fills the oldest gap first.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::{CardState, CardStatus};
use archive::ArchiveError;
use futures::future::OptionFuture;
use tokio::sync::{Mutex, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use wire::backoff::Backoff;
use wire::{StreamId, TimeRange, UnixMicros, clock};

use super::client::{CardClient, CardError, CardErrorKind};
use super::context::CardContext;
use super::fetch::{Request, fetch};
use super::inspection::{Habit, Inspection};
use super::ledger::CardLedger;
use super::live_watch::{Devices, LiveWatch};
use super::place::{Piece, Replayed, place};
use super::plan::{self, Scope};
use super::retries::{EmptyCard, Next, Retries, Setback};
use crate::recording::camera::LineState;
use crate::settings::Camera;

/// So many cards are replayed at once by this process.
static SESSIONS: Semaphore = Semaphore::const_new(2);

/// How fast a card is read, in multiples of real time. A standby shares the site's line with its live recordings.
const SPEED_AT_SITE: f64 = 8.0;
const SPEED_AT_STANDBY: f64 = 1.0;
/// A card waits while the site's line has no room for this speed.
const SPEED_MIN: f64 = 0.1;
const IDLE: Duration = Duration::from_secs(2);
const INSPECT_EVERY: Duration = Duration::from_secs(600);
/// A question that fails is repeated after this time, then twice as late, and so on.
const INSPECT_AGAIN: Backoff = Backoff::new(Duration::from_secs(30), Duration::from_secs(3_600));
const ARCHIVE_ERROR_PAUSE: Duration = Duration::from_secs(60);
/// A card that has failed to fill a gap counts as failing for so long, unless it fills another.
const FAULT_SHOWN: Duration = Duration::from_secs(24 * 3_600);
/// How exactly a camera is believed to know where its card begins.
const OLDEST_ERROR: Duration = Duration::from_secs(5);
const NOTHING: &str = "the camera's card has no recording of this time";
const BARRED: &str = "its replays keep disturbing the live recording, so gaps aren't filled until the camera's settings change or the recorder restarts";

pub(super) async fn run(
    context: Arc<CardContext>,
    devices: Arc<Devices>,
    stream: StreamId,
    settings: watch::Receiver<Camera>,
    stop: CancellationToken,
) {
    let ledger = Arc::new(Mutex::new(CardLedger::new(context.clone(), stream.clone())));
    let mut task = Task { context, devices, stream, ledger, state: State::default() };
    stop.run_until_cancelled(task.work(settings)).await;
    task.show(None);
    // The lock makes this wait for a write that is under way.
    if let Err(error) = task.with_ledger(CardLedger::end).await {
        tracing::warn!(stream = %task.stream, %error, "can't mark the footage from a card as finished in the index");
    }
}

struct Task {
    context: Arc<CardContext>,
    devices: Arc<Devices>,
    stream: StreamId,
    ledger: Arc<Mutex<CardLedger>>,
    state: State,
}

#[derive(Default)]
struct State {
    /// The last one that has found a card, unless the camera has said since that it has none.
    inspection: Option<Arc<Inspection>>,
    /// `None`: at once.
    inspect_at: Option<Instant>,
    failed_inspections: u32,
    /// Why the last inspection has failed.
    inspection_error: Option<CardError>,
    /// What was wrong with the card's replay, and when.
    fault: Option<(String, Instant)>,
    habit: Habit,
    /// Since when inspections have found the card empty.
    empty_since: Option<Instant>,
    retries: Retries,
    /// The settings with which replays have disturbed the live recording too often.
    barred: Option<Camera>,
    /// The gap for which the last attempt has stored footage.
    filled: Option<TimeRange>,
    /// No card is replayed before this.
    paused_until: Option<Instant>,
    /// There is no open gap before this.
    done_until: Option<UnixMicros>,
    /// The recording's count of interruptions, and when it was first seen.
    interruptions: Option<(u64, UnixMicros)>,
}

/// An attempt that hasn't filled its piece.
struct Failure {
    setback: Setback,
    /// What is given up if there is no further attempt.
    period: TimeRange,
    /// For the timeline.
    detail: String,
}

enum Outcome {
    Filled,
    /// Footage was stored before the connection failed.
    Interrupted(Failure),
    Failed(Failure),
    Disturbed,
    /// The card wasn't asked.
    Postponed,
}

impl Task {
    async fn work(&mut self, mut settings: watch::Receiver<Camera>) {
        loop {
            let camera = settings.borrow_and_update().clone();
            let pause = self.step(&camera).await.unwrap_or_else(|error| {
                tracing::warn!(stream = %self.stream, %error, "can't fill gaps from the camera's card");
                ARCHIVE_ERROR_PAUSE
            });
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                Ok(()) = settings.changed() => self.state.inspect_at = None,
            }
        }
    }

    /// Returns the pause until the next step.
    async fn step(&mut self, camera: &Camera) -> Result<Duration, ArchiveError> {
        let interruptions =
            LiveWatch::of_camera(&self.context, &self.stream).map(|live| live.interruptions());
        let (Some(interruptions), Some(client)) = (interruptions, CardClient::of(camera)) else {
            return Ok(IDLE);
        };
        if self.state.barred.take_if(|barred| *barred != *camera).is_some() {
            self.state.retries.start_afresh();
        }
        // A standby only asks if it has a gap.
        let is_routine = self.is_inspection_due() && !self.context.is_standby();
        if is_routine {
            self.inspect(&client).await;
        }
        let has_no_card = self.state.inspection.is_none() && !self.is_inspection_due();
        let is_paused = self.state.paused_until.is_some_and(|until| clock::now() < until);
        if has_no_card || is_paused || self.state.barred.is_some() {
            return Ok(IDLE);
        }
        let Some(gap) = self.next_gap(camera, interruptions).await? else { return Ok(IDLE) };
        // The camera may have restarted during the gap, with another time.
        let is_older = self.state.inspection.as_ref().is_none_or(|inspection| inspection.at < gap.end);
        if !is_routine && (is_older || self.is_inspection_due() || self.state.inspection_error.is_some()) {
            self.inspect(&client).await;
        }
        let outcome = match (self.state.inspection.clone(), &self.state.inspection_error) {
            (None, _) => Outcome::Postponed,
            (Some(_), Some(error)) => Outcome::Failed(Failure::of_inspection(error, gap)),
            // Otherwise it would be stored again and again.
            _ if self.state.filled.as_ref() == Some(&gap) => {
                let detail = "footage from the camera's card doesn't close this gap".to_owned();
                Outcome::Failed(Failure { setback: Setback::Final, period: gap, detail })
            }
            (Some(inspection), None) => self.attempt(camera, &client, &inspection, gap).await,
        };
        self.state.filled = matches!(outcome, Outcome::Filled | Outcome::Interrupted(_)).then_some(gap);
        self.conclude(outcome, camera, gap).await
    }

    fn is_inspection_due(&self) -> bool {
        self.state.inspect_at.is_none_or(|at| at <= clock::now())
    }

    async fn inspect(&mut self, client: &CardClient) {
        let state = &mut self.state;
        let mut pause = INSPECT_EVERY;
        match Inspection::of(client).await {
            Ok(found) => {
                match found.as_ref().filter(|found| found.oldest().is_some()) {
                    Some(found) => {
                        (state.habit, state.empty_since) =
                            (state.habit.after(found.card.is_recording()), None);
                    }
                    None => state.empty_since = state.empty_since.or(Some(clock::now())),
                }
                (state.inspection, state.inspection_error) = (found.map(Arc::new), None);
                state.failed_inspections = 0;
            }
            Err(error) => {
                pause = match error.kind {
                    CardErrorKind::LoginRefused => INSPECT_AGAIN.longest(),
                    _ => INSPECT_AGAIN.after(state.failed_inspections),
                };
                state.failed_inspections = state.failed_inspections.saturating_add(1);
                state.inspection_error = Some(error);
            }
        }
        state.inspect_at = Some(clock::now() + pause);
        self.show(Some(self.state.status()));
    }

    fn show(&self, card: Option<CardStatus>) {
        if let Some(status) = self.context.statuses.get(&self.stream) {
            status.observer.set_card(card);
        }
    }

    /// The archive is only read until it has footage from after the last interruption, and no gap before that.
    async fn next_gap(
        &mut self,
        camera: &Camera,
        interruptions: u64,
    ) -> Result<Option<TimeRange>, ArchiveError> {
        let (mut scope, now) = ((self.context.scope)(camera), clock::wall());
        let known = self.state.interruptions.filter(|(count, at)| *count == interruptions && *at <= now);
        let (_, interrupted) = *self.state.interruptions.insert(known.unwrap_or((interruptions, now)));
        if let Some(done_until) = self.state.done_until.filter(|until| *until <= now) {
            if done_until > interrupted {
                return Ok(None);
            }
            scope.within.start = scope.within.start.max(done_until);
        }
        let (Scope { within, ended_by }, schedule) = (scope, camera.schedule.clone());
        let survey = self.with_ledger(move |ledger| ledger.survey(within, schedule.as_ref())).await?;
        self.state.done_until = Some(survey.done_until);
        if survey.open.is_none() && self.context.is_standby() {
            self.with_ledger(CardLedger::end).await?;
        }
        Ok(survey.open.filter(|(_, gap_end)| *gap_end <= ended_by).map(|(open, _)| open))
    }

    async fn attempt(
        &self,
        camera: &Camera,
        client: &CardClient,
        inspection: &Inspection,
        gap: TimeRange,
    ) -> Outcome {
        let age = |period: TimeRange| inspection.at.since(period.end);
        let nothing =
            |setback, period| Outcome::Failed(Failure { setback, period, detail: NOTHING.to_owned() });
        let measured = Duration::from_micros(inspection.clock.error_us);
        let clock_error = Piece::clock_error(measured, inspection.at, gap.start);
        match inspection.oldest().map(|oldest| oldest - clock_error - OLDEST_ERROR) {
            None => {
                let now = clock::now();
                let empty = EmptyCard {
                    empty_for: now.saturating_duration_since(self.state.empty_since.unwrap_or(now)),
                    had_footage: self.state.habit != Habit::Unknown,
                    gap_age: age(gap),
                };
                let (setback, detail) = (empty.setback(), "the camera's card is empty".to_owned());
                return Outcome::Failed(Failure { setback, period: gap, detail });
            }
            Some(oldest) if oldest.since(gap.start) > OLDEST_ERROR => {
                return nothing(Setback::Final, TimeRange::new(gap.start, oldest.min(gap.end)));
            }
            Some(_) => {}
        }
        let line = LiveWatch::of_camera(&self.context, &self.stream).and_then(|live| live.line());
        let _line_turn = OptionFuture::from(line.as_ref().map(|line| line.replay_turn.lock())).await;
        let _turn = SESSIONS.acquire().await;
        let line = line.as_ref().map(|line| line.state());
        let speed_max = self.speed(camera, line);
        if speed_max < SPEED_MIN {
            return Outcome::Postponed;
        }
        let Some(live) = LiveWatch::of_camera(&self.context, &self.stream) else { return Outcome::Postponed };
        let neighbours = self.devices.neighbours(&self.stream);
        let live = live.with_neighbours(&neighbours);
        let period = plan::piece(gap, self.state.retries.empty_pieces());
        let mut piece = Piece {
            is_continued: period.end < gap.end,
            period,
            clock_error,
            continues: false,
            deleted_until: None,
        };
        let request = Request {
            client,
            card: &inspection.card,
            clock: inspection.clock,
            period: piece.with_margins(),
            needed: piece.inner(),
            speed_max,
            window_bytes: line.map(|line| line.bytes_under_way(line.spare_bps())),
        };
        let mut replayed = Replayed::default();
        let fetched = tokio::select! {
            fetched = fetch(&request, &mut replayed) => fetched,
            () = live.disturbed() => return Outcome::Disturbed,
        };
        if fetched.as_ref().is_err_and(|error| error.kind == CardErrorKind::Faulty) {
            replayed = Replayed::default();
        }
        camera.schedule.iter().for_each(|schedule| replayed.keep_to(schedule, clock_error));
        let (period, is_cut_short) = (piece.period, replayed.is_cut_short);
        piece.is_continued |= is_cut_short || fetched.is_err();
        let stored = self.with_ledger(move |ledger| store(ledger, piece, &replayed)).await;
        if !live.goes_on().await {
            return Outcome::Disturbed;
        }
        let failed = |setback, detail| Outcome::Failed(Failure { setback, period, detail });
        match (stored, fetched) {
            (Err(error), _) => failed(
                Setback::Unavailable,
                format!("footage from the camera's card can't be stored: {error}"),
            ),
            (Ok(Stored::Refused(why)), _) => {
                failed(Setback::BadCard, format!("the camera's card has wrong times: {why}"))
            }
            // A slow card delivers a little at each attempt, and must still be given up.
            (Ok(Stored::Footage), Err(error)) if error.kind != CardErrorKind::Slow => {
                Outcome::Interrupted(Failure::of(&error, period))
            }
            (Ok(_), Err(error)) => Outcome::Failed(Failure::of(&error, period)),
            (Ok(Stored::Footage), Ok(())) => Outcome::Filled,
            (Ok(Stored::Nothing), Ok(())) if is_cut_short => {
                failed(Setback::BadCard, "the camera's card sends too much before this time".to_owned())
            }
            (Ok(Stored::Nothing), Ok(())) => nothing(Setback::Nothing(age(period)), period),
        }
    }

    /// How fast the card may be read, in multiples of real time. It is taken to hold the main stream.
    fn speed(&self, camera: &Camera, line: Option<LineState>) -> f64 {
        let most = if self.context.is_standby() { SPEED_AT_STANDBY } else { SPEED_AT_SITE };
        let rate_bps = camera.streams.first().map_or(0, |main| main.rate_bps).max(1);
        line.map_or(most, |line| most.min(line.spare_bps() / rate_bps as f64))
    }

    async fn conclude(
        &mut self,
        outcome: Outcome,
        camera: &Camera,
        gap: TimeRange,
    ) -> Result<Duration, ArchiveError> {
        if matches!(outcome, Outcome::Filled | Outcome::Interrupted(_)) {
            self.state.retries.start_afresh();
        }
        let (site, stream, now) = (&self.context.site, &self.stream, clock::now());
        match outcome {
            Outcome::Postponed => return Ok(IDLE),
            Outcome::Filled => self.state.fault = None,
            Outcome::Disturbed => {
                let pause = self.state.retries.disturb();
                tracing::warn!(%site, %stream, ?pause, "a recording faltered while the camera's card was replayed: no replay for now");
                self.state.paused_until = pause.map(|pause| now + pause);
                self.state.barred = pause.is_none().then(|| camera.clone());
                self.state.fault = Some(("the live recording faltered during its replay".to_owned(), now));
            }
            Outcome::Failed(failure) | Outcome::Interrupted(failure) => {
                let Failure { setback, period, detail } = failure;
                if setback == Setback::BadCard {
                    self.state.fault = Some((detail.clone(), now));
                }
                let next = self.state.retries.fail(setback);
                if let Next::TryAfter(pause) = next {
                    (self.state.paused_until, self.state.inspect_at) = (Some(now + pause), Some(now + pause));
                } else {
                    let period = if next == Next::GiveUpGap { gap } else { period };
                    tracing::warn!(%site, %stream, from = %period.start, to = %period.end, reason = detail, "a gap stays");
                    if setback == Setback::Unavailable {
                        self.state.fault = Some((detail.clone(), now));
                    }
                    self.with_ledger(move |ledger| ledger.give_up(period, detail)).await?;
                }
            }
        }
        self.show(Some(self.state.status()));
        Ok(Duration::ZERO)
    }

    async fn with_ledger<T: Send + 'static>(
        &self,
        act: impl FnOnce(&mut CardLedger) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, ArchiveError> {
        let mut ledger = self.ledger.clone().lock_owned().await;
        tokio::task::spawn_blocking(move || act(&mut ledger)).await.map_err(|_| ArchiveError::Closed)?
    }
}

impl State {
    /// A camera that has never shown a card isn't blamed for one.
    fn status(&self) -> CardStatus {
        let is_recent = |at: Instant| clock::now().saturating_duration_since(at) < FAULT_SHOWN;
        let fault = self.fault.as_ref().filter(|(_, at)| is_recent(*at)).map(|(fault, _)| fault.as_str());
        let fault = self.barred.as_ref().map(|_| BARRED).or(fault);
        let without_card = |state, detail| CardStatus { state, detail, ..CardStatus::default() };
        match (&self.inspection, self.inspection_error.as_ref().map(CardError::to_string)) {
            (Some(inspection), None) => inspection.status(fault, self.habit),
            (Some(inspection), Some(detail)) => {
                CardStatus { state: CardState::Failing, detail, ..inspection.status(None, self.habit) }
            }
            (None, Some(detail)) => without_card(CardState::Unknown, detail),
            (None, None) => without_card(CardState::None, String::new()),
        }
    }
}

impl Failure {
    /// A camera that has just started may answer late or wrongly until its card is mounted.
    fn of_inspection(error: &CardError, gap: TimeRange) -> Self {
        let failure = Self::of(error, gap);
        if failure.setback == Setback::BadCard {
            Self { setback: Setback::Unavailable, ..failure }
        } else {
            failure
        }
    }

    fn of(error: &CardError, period: TimeRange) -> Self {
        let unreachable = || format!("the camera's card can't be reached: {error}");
        let (setback, detail) = match error.kind {
            CardErrorKind::Slow | CardErrorKind::NoPicture | CardErrorKind::Faulty => {
                (Setback::BadCard, error.to_string())
            }
            CardErrorKind::NotPassed => (Setback::Final, unreachable()),
            CardErrorKind::Unreachable | CardErrorKind::Busy | CardErrorKind::LoginRefused => {
                (Setback::Unavailable, unreachable())
            }
        };
        Self { setback, period, detail }
    }
}

enum Stored {
    Footage,
    Nothing,
    /// Why its times can't be right.
    Refused(String),
}

fn store(ledger: &mut CardLedger, mut piece: Piece, replayed: &Replayed) -> Result<Stored, ArchiveError> {
    if replayed.pictures.is_empty() {
        return Ok(Stored::Nothing);
    }
    piece.continues = ledger.has_footage_until(piece.period.start)?;
    piece.deleted_until = ledger.deleted_until(piece.period.start)?;
    match place(&piece, &replayed.pictures, &ledger.landmarks(piece.period)?) {
        Err(why) => Ok(Stored::Refused(why)),
        Ok(placement) if placement.runs.is_empty() => Ok(Stored::Nothing),
        Ok(placement) => {
            ledger.write(replayed, &placement)?;
            let (from, to, time_error) = (piece.period.start, piece.period.end, placement.time_error);
            tracing::info!(stream = %ledger.stream(), %from, %to, ?time_error, "filled a gap from the camera's card");
            Ok(Stored::Footage)
        }
    }
}

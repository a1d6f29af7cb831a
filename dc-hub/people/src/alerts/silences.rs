//! HTTP API for silences and acknowledgements.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right};
use alert::{KnownTrouble, StoredSilence, Subject};
use api::Outcome;
use api::alerts::{NewSilence, Silence, SilenceList};
use api::status::{ProblemKind, human};
use axum::extract::{Path, State};
use axum::{Extension, Json};
use cluster::sharing;
use decide::control::ControlCommand;
use decide::control::alerts::{AlertCommand, SILENCES_MAX};
use serve::{ApiError, AuditDetails, ErrorKind, Reach, needs};
use tokio::sync::Semaphore;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::shares::{Queue, SharedLimit};
use wire::{SiteId, UnixMicros};

use super::handle::{Alerts, StatusSource, diagnosed, fold};

const LENGTH_MAX: Duration = Duration::from_secs(90 * 24 * 3600);
/// The clocks of client and hub differ a little.
const CLOCK_SLACK: Duration = Duration::from_secs(300);
const NOTE_CHARS_MAX: usize = 500;
const NAME_CHARS_MAX: usize = 100;
const SILENCES: SharedLimit = SharedLimit::new("silences", SILENCES_MAX as u64);
const ADDING_MAX: usize = 8;
const WAITING_MAX: usize = 1000;
const UNSILENCEABLE: &str =
    "a coming deletion can't be silenced, and neither can an open review: each ends with its cause";

pub struct SilenceApi {
    alerts: Alerts,
    status: StatusSource,
    looks: Semaphore,
    /// A caller adds one at a time, so he can't exceed his share with many requests at once.
    additions: Queue,
}

type App = State<Arc<SilenceApi>>;
type Answer = Result<(Extension<AuditDetails>, Json<Outcome<Silence>>), ApiError>;

pub fn routes() -> OpenApiRouter<Arc<SilenceApi>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(list_silences)))
        .routes(needs(Right::Operate, Reach::AnySite, routes!(add_silence)))
        .routes(needs(Right::Operate, Reach::AnySite, routes!(end_silence)))
}

/// The silences and acknowledgements in force at the sites that you may see
#[utoipa::path(get, path = "/silences", tag = "alerts", responses((status = 200, body = SilenceList)))]
async fn list_silences(State(api): App, Extension(caller): Extension<Caller>) -> Json<SilenceList> {
    Json(SilenceList { silences: api.visible(&caller).collect() })
}

/// Acknowledge a problem, or keep alerts from beginning until a time
#[utoipa::path(
    post,
    path = "/silences",
    tag = "alerts",
    request_body = NewSilence,
    responses((status = 200, body = Outcome<Silence>)),
)]
async fn add_silence(
    State(api): App,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<NewSilence>,
) -> Answer {
    let now = wire::clock::wall();
    check(&asked, now)?;
    let NewSilence { problem, site, camera, kind, until_us, note, by, dry_run } = asked;
    let silence =
        Silence { id: 0, problem, site, camera, kind, until_us, note, by: caller.acting_as(&by), at_us: now };
    let mut stored = StoredSilence { silence, trouble: None };
    let what = match stored.silence.problem.clone() {
        Some(id) => api.attach(&mut stored, &id, &caller).await?,
        None => scope(&stored.silence),
    };
    require(&caller, &stored.silence)?;
    if stored.trouble.is_none() {
        api.check_known(&stored.silence).await?;
    }
    let (by, _turn) = (&stored.silence.by, api.additions.turn(caller.name()).await?);
    let used = StoredSilence::all(api.alerts.log.state().alerts()).into_iter().map(|one| (one.silence.by, 1));
    SILENCES.admit(by, 1, used).map_err(|refusal| {
        ApiError::new(ErrorKind::Refused, format!("{refusal}: end some, or silence whole sites"))
    })?;
    let mut message = match until_us {
        Some(until) => format!("silenced by {by} for {}: {what}", human::duration(until.since(now))),
        None => format!("acknowledged by {by} until it is over: {what}"),
    };
    if !stored.silence.note.is_empty() {
        message += &format!(" ({})", stored.silence.note);
    }
    if dry_run {
        return answer(stored.silence, format!("would: {message}"));
    }
    let text = serde_json::to_string(&stored).map_err(ApiError::internal)?;
    let command = ControlCommand::Alerts(Box::new(AlertCommand::Silence(text.clone())));
    let state = sharing::commit(&api.alerts.log, command).await?;
    let entered = state.alerts().silences.iter().rfind(|(_, entered)| **entered == text);
    answer(Silence { id: entered.map_or(0, |(id, _)| *id), ..stored.silence }, message)
}

/// End a silence or an acknowledgement
#[utoipa::path(
    delete,
    path = "/silences/{silence}",
    tag = "alerts",
    responses((status = 200, body = Outcome<Silence>)),
)]
async fn end_silence(
    State(api): App,
    Extension(caller): Extension<Caller>,
    Path(silence): Path<u64>,
) -> Answer {
    let Some(found) = api.visible(&caller).find(|known| known.id == silence) else {
        let detail = format!("there is no silence {silence}: see `holdfast alert silences`");
        return Err(ApiError::new(ErrorKind::NotFound, detail));
    };
    require(&caller, &found)?;
    api.alerts.tell(AlertCommand::Unsilence([silence].into())).await?;
    let message = format!("ended silence {silence} of {}", scope(&found));
    answer(found, message)
}

/// Whether it shows that somebody has asked to see recordings.
fn tells_of_request(silence: &Silence) -> bool {
    silence.problem.is_some()
        && silence.site.is_some()
        && silence.kind.is_some_and(|kind| kind.is_of_approvals())
}

fn oversees(caller: &Caller, silence: &Silence) -> bool {
    let site = silence.site.as_ref().and_then(|site| wire::SiteId::new(site).ok());
    site.is_some_and(|site| caller.oversees_requests(&site))
}

impl SilenceApi {
    pub fn new(alerts: &Alerts, status: StatusSource) -> Arc<Self> {
        let additions = Queue::new("requests for silences", ADDING_MAX, WAITING_MAX).for_one_caller(1);
        Arc::new(Self { alerts: alerts.clone(), status, looks: Semaphore::new(1), additions })
    }

    fn visible(&self, caller: &Caller) -> impl Iterator<Item = Silence> {
        let (all, now) = (StoredSilence::all(self.alerts.log.state().alerts()), wire::clock::wall());
        let in_force = all.into_iter().filter(move |stored| !stored.has_expired(now));
        in_force
            .map(|stored| stored.silence)
            .filter(|silence| may(caller, Right::View, silence.site.as_deref()))
            .filter(|silence| {
                !tells_of_request(silence) || silence.by == caller.name() || oversees(caller, silence)
            })
    }

    async fn look(&self) -> Result<api::status::HubStatus, ApiError> {
        let (_turn, source) = (self.looks.acquire().await.map_err(ApiError::internal)?, self.status.clone());
        let look = move || diagnosed(source(), wire::clock::wall());
        tokio::task::spawn_blocking(look).await.map_err(ApiError::internal)
    }

    /// Ties a silence to a present problem, and returns that problem's summary.
    async fn attach(
        &self,
        stored: &mut StoredSilence,
        id: &str,
        caller: &Caller,
    ) -> Result<String, ApiError> {
        let troubles = fold(&self.look().await?, &self.alerts.log.state(), wire::clock::wall());
        let mut visible =
            troubles.problems().filter(|(_, one)| may(caller, Right::View, one.site.as_deref()));
        let Some((trouble, problem)) = visible.find(|(_, problem)| problem.id == id) else {
            let detail =
                "there is no such problem now: it may be over. `holdfast alert acknowledge` lists them";
            return Err(ApiError::new(ErrorKind::NotFound, detail));
        };
        if problem.kind.is_unsilenceable() {
            return Err(ApiError::new(ErrorKind::Refused, UNSILENCEABLE));
        }
        // Whoever operates one site can't silence the node that keeps it.
        let is_allowed = may(caller, Right::Operate, trouble.subject.site());
        let subject = if is_allowed { trouble.subject.clone() } else { Subject::single(problem) };
        let silence = &mut stored.silence;
        (silence.site, silence.camera) =
            (subject.site().map(str::to_owned), subject.camera().map(str::to_owned));
        silence.kind = Some(problem.kind);
        stored.trouble = Some(KnownTrouble { subject, severity: trouble.severity() });
        Ok(problem.summary.clone())
    }

    /// A mistyped name would silence nothing.
    async fn check_known(&self, silence: &Silence) -> Result<(), ApiError> {
        let Some(site) = &silence.site else { return Ok(()) };
        let status = self.look().await?;
        let Some(recording) = status.recording.get(site) else {
            return Err(ApiError::new(
                ErrorKind::UnknownSite,
                format!("the hub has no site `{site}` in service"),
            ));
        };
        let known = Vec::from_iter(recording.cameras.iter().map(|camera| camera.id.as_str()));
        match &silence.camera {
            Some(camera) if !known.contains(&camera.as_str()) => {
                let detail = format!("site {site} has no such camera; known: {}", known.join(", "));
                Err(ApiError::new(ErrorKind::UnknownCamera, detail))
            }
            _ => Ok(()),
        }
    }
}

fn check(asked: &NewSilence, now: UnixMicros) -> Result<(), ApiError> {
    let has_scope = asked.site.is_some() || asked.camera.is_some() || asked.kind.is_some();
    if let Some(site) = &asked.site {
        SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
    }
    let (member, why) = match asked.until_us {
        _ if asked.problem.is_some() == has_scope => {
            ("problem", "name either a problem, or a site or a kind")
        }
        _ if asked.camera.is_some() && asked.site.is_none() => ("camera", "it needs a site"),
        _ if asked.kind == Some(ProblemKind::Other) => ("kind", "there is no such kind of problem"),
        _ if asked.kind.is_some_and(ProblemKind::is_unsilenceable) => ("kind", UNSILENCEABLE),
        _ if asked.note.chars().count() > NOTE_CHARS_MAX => ("note", "it has more than 500 characters"),
        _ if asked.by.chars().count() > NAME_CHARS_MAX => ("by", "it has more than 100 characters"),
        _ if asked.note.chars().any(char::is_control) => ("note", "it must be one line of text"),
        None if has_scope => ("until_us", "only a single problem can be silenced until it is over"),
        Some(until) if until <= now => ("until_us", "it is in the past"),
        Some(until) if until > now + LENGTH_MAX + CLOCK_SLACK => {
            ("until_us", "it is more than 90 days ahead")
        }
        _ => return Ok(()),
    };
    Err(ApiError::invalid(member, why))
}

/// Without a site, it takes the right at the whole hub.
fn may(caller: &Caller, right: Right, site: Option<&str>) -> bool {
    caller.has_right_globally(right)
        || site.and_then(|site| SiteId::new(site).ok()).is_some_and(|site| caller.may(right, &site))
}

fn require(caller: &Caller, silence: &Silence) -> Result<(), ApiError> {
    if may(caller, Right::Operate, silence.site.as_deref()) {
        return Ok(());
    }
    let place = silence.site.as_ref().map_or("all sites".to_owned(), |site| format!("site {site}"));
    Err(ApiError::new(ErrorKind::Forbidden, format!("this needs the role of an operator at {place}")))
}

fn scope(silence: &Silence) -> String {
    let kind = silence.kind.and_then(|kind| Some(serde_json::to_value(kind).ok()?.as_str()?.to_owned()));
    let place = match (&silence.site, &silence.camera) {
        (Some(site), Some(camera)) => format!("camera {site}/{camera}"),
        (Some(site), None) => format!("site {site}"),
        (None, _) => "the whole hub".to_owned(),
    };
    format!("{} at {place}", kind.as_deref().unwrap_or("all problems"))
}

fn answer(silence: Silence, message: String) -> Answer {
    let site = silence.site.as_deref().and_then(|site| SiteId::new(site).ok());
    let details = AuditDetails { site, camera: silence.camera.clone(), ..AuditDetails::new(&message) };
    Ok((Extension(details), Json(Outcome { result: silence, message })))
}

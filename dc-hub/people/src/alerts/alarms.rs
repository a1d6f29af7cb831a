//! HTTP API for alarms. Whoever may watch a camera live sees its alarms, and may acknowledge them.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use access::{Caller, Right};
use api::Outcome;
use api::alarms::{Alarm, AlarmAcknowledgement, AlarmList, AlarmNote, LISTED_MAX};
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use decide::control::ControlState;
use decide::control::alarms::{self as logged, AlarmCommand, EVENT_AGE_MAX};
use decide::control::alerts::AlertCommand;
use serde::Deserialize;
use serve::{ApiError, AuditDetails, Audited, ErrorKind, Reach, needs};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::SiteId;

use super::handle::Alerts;

const NOTE_CHARS_MAX: usize = 200;

pub fn routes() -> OpenApiRouter<Alerts> {
    OpenApiRouter::default().routes(needs(Right::View, Reach::AnySite, routes!(list_alarms))).routes(needs(
        Right::View,
        Reach::AnySite,
        routes!(acknowledge_alarm),
    ))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct AlarmQuery {
    /// Only this site's.
    #[param(value_type = Option<String>)]
    site: Option<SiteId>,
}

/// The alarms of the cameras that you may watch
#[utoipa::path(get, path = "/alarms", tag = "alerts", params(AlarmQuery), responses((status = 200, body = AlarmList)))]
async fn list_alarms(
    State(alerts): State<Alerts>,
    Extension(caller): Extension<Caller>,
    Query(AlarmQuery { site }): Query<AlarmQuery>,
) -> Json<AlarmList> {
    let state = alerts.log.state();
    let now = wire::clock::wall();
    let wanted = visible(&state, &caller).filter(|(of, ..)| site.as_ref().is_none_or(|site| site == *of));
    let (mut open, mut acknowledged): (Vec<_>, Vec<_>) = wanted.partition(|(.., alarm)| alarm.is_open());
    let acknowledged_at = |alarm: &logged::Alarm| alarm.acknowledgement.as_ref().map(|one| one.at);
    open.sort_by_key(|(.., alarm)| Reverse(alarm.id));
    acknowledged
        .retain(|(.., alarm)| acknowledged_at(alarm).is_some_and(|at| now.since(at) <= EVENT_AGE_MAX));
    acknowledged.sort_by_key(|(.., alarm)| Reverse(acknowledged_at(alarm)));
    let listed = open.iter().take(LISTED_MAX).chain(acknowledged.iter().take(LISTED_MAX));
    let kinds = BTreeSet::from_iter(alerts.alarm_rules().into_iter().flat_map(|rule| rule.events.kinds));
    Json(AlarmList {
        alarms: listed.copied().map(view).collect(),
        open: open.len(),
        kinds: kinds.into_iter().collect(),
        trouble: trouble(&alerts),
    })
}

/// Acknowledge an alarm for all guards
///
/// The first acknowledgement counts, and a later one is answered with that. The camera's next event of such a kind is a new alarm.
#[utoipa::path(post, path = "/alarms/{alarm}/acknowledgement", tag = "alerts", request_body = AlarmNote,
    responses((status = 200, body = Outcome<Alarm>)))]
async fn acknowledge_alarm(
    State(alerts): State<Alerts>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<u64>,
    Json(AlarmNote { note }): Json<AlarmNote>,
) -> Result<Audited<Alarm>, ApiError> {
    let note = note.trim().to_owned();
    if note.chars().count() > NOTE_CHARS_MAX || note.chars().any(char::is_control) {
        return Err(ApiError::invalid(
            "note",
            format!("it must be one line of at most {NOTE_CHARS_MAX} characters"),
        ));
    }
    let find = |state: &ControlState| visible(state, &caller).find(|(.., alarm)| alarm.id == id).map(view);
    let gone = || {
        ApiError::new(ErrorKind::NotFound, format!("there is no alarm {id}: its camera may have a later one"))
    };
    // The guard may have seen it at a node that is ahead of this one.
    let known = match find(&alerts.log.state()) {
        None => find(&*cluster::sharing::current(&alerts.log).await?).ok_or_else(gone)?,
        Some(known) => known,
    };
    if known.acknowledged.is_none() {
        let command = AlarmCommand::Acknowledge { id, by: caller.name().to_owned(), note };
        alerts.tell(AlertCommand::Alarms(command)).await?;
    }
    // The camera's next alarm may have replaced it already.
    let alarm = find(&alerts.log.state()).unwrap_or(known);
    let (by, note) =
        alarm.acknowledged.as_ref().map_or((caller.name(), ""), |one| (one.by.as_str(), one.note.as_str()));
    let note = if note.is_empty() { String::new() } else { format!(" ({note})") };
    let began = wire::time::rfc3339(alarm.start_us);
    let message =
        format!("acknowledged by {by}{note}: {} at {}/{}, {began}", alarm.kind, alarm.site, alarm.camera);
    let details = AuditDetails {
        site: SiteId::new(&alarm.site).ok(),
        camera: Some(alarm.camera.clone()),
        ..AuditDetails::new(&message)
    };
    Ok((Extension(details), Json(Outcome { result: alarm, message })))
}

type Logged<'a> = (&'a SiteId, &'a String, &'a logged::Alarm);

fn visible<'a>(state: &'a ControlState, caller: &Caller) -> impl Iterator<Item = Logged<'a>> {
    let now = wire::clock::wall();
    state
        .alerts()
        .alarms
        .all()
        .filter(move |(site, camera, _)| caller.sight(Right::View, site, camera, now).is_some())
}

fn view((site, camera, alarm): Logged<'_>) -> Alarm {
    let logged::AlarmEvents { start, kind, label, text, last, count, kinds, .. } = alarm.events.clone();
    let acknowledged = alarm.acknowledgement.clone().map(|one| AlarmAcknowledgement {
        by: one.by,
        at_us: one.at,
        note: one.note,
    });
    Alarm {
        id: alarm.id,
        site: site.to_string(),
        camera: camera.clone(),
        kind,
        label,
        text,
        start_us: start,
        last_us: last,
        count,
        kinds: kinds.into_iter().collect(),
        acknowledged,
    }
}

fn trouble(alerts: &Alerts) -> Option<String> {
    (!alerts.hub.has_majority())
        .then(|| "this hub node has no majority, so alarms can't be raised or acknowledged".to_owned())
}

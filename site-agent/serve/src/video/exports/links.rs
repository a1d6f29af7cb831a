//! Links that give one case to somebody without an account.
//!
//! The secret is in the link, and only its hash is stored, with the job. So a link ends with its case at the latest.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Secret, SecretHash};
use api::Outcome;
use api::footage::{Case, CaseLink, CreatedCaseLink, Job, JobState, LinkPassword, NewCaseLink};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use wire::UnixMicros;
use wire::clock::TrustedTime;
use wire::time::rfc3339;

use super::http::{find, no_such_export};
use super::link_password::{self, LockedSecret, SECRET_KIND};
use super::names::with_names;
use super::{files, link_page, typed};
use crate::context::app::{ApiState, App, blocking};
use crate::context::dry_run::DryRun;
use crate::context::export_jobs::{Jobs, LinkSecret};
use crate::context::link_address::LinkAddress;
use crate::guard::{revocation, sight};
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};

/// With its kind.
const SECRET_CHARACTERS: usize = SECRET_KIND.len() + 44;
const LIFETIME_MAX: Duration = Duration::from_secs(90 * 24 * 3600);
/// A client's clock may be ahead when it asks for the longest time, and 90 days by the calendar can be an hour longer.
const LIFETIME_SLACK: Duration = Duration::from_secs(2 * 3600);
/// Of one case, also those that have ended.
const LINKS_MAX: usize = 20;
/// Each use has a record in the audit log, which a link must not fill.
const USES_MAX: u32 = 1000;
/// A video begins at the keyframe before its range.
const KEYFRAME_INTERVAL_MAX: Duration = Duration::from_secs(60);
const RECIPIENT_CHARACTERS_MAX: usize = 100;

/// Whether it is worth asking other nodes about it.
pub fn could_be_link(secret: &str) -> bool {
    secret.starts_with(SECRET_KIND) && secret.len() == SECRET_CHARACTERS
}

/// Make a link that gives a case to somebody without an account
///
/// The files are kept until the link ends. Each use is in the audit log.
#[utoipa::path(
    post,
    path = "/exports/{id}/links",
    tag = "footage",
    request_body = NewCaseLink,
    responses((status = 200, body = CreatedCaseLink)),
)]
pub(crate) async fn create_case_link(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
    Json(new): Json<NewCaseLink>,
) -> Result<(Extension<AuditDetails>, Json<CreatedCaseLink>), ApiError> {
    let _alone = shared.exports.pause_changes().await;
    let (job, now) = (find(&shared, &caller, &id)?, wire::clock::wall());
    sight::of_export(&caller, &job)?;
    let draft =
        CaseLink { by_created_us: caller.principal().created, ..draft(&job, &new, caller.name(), now)? };
    let protected = if new.with_password { ", with a password" } else { "" };
    let incomplete = if job.is_incomplete() { "; the case is incomplete" } else { "" };
    let what = format!(
        "gives {} to {} until {}{protected}{incomplete}",
        subject(&job),
        draft.recipient,
        rfc3339(draft.until_us)
    );
    let LinkAddress { origin, warning } = blocking(&shared, |shared| Ok((shared.link_address)())).await?;
    let created = match new.dry_run {
        true => {
            let message = format!("would: make a link that {what}");
            CreatedCaseLink { link: None, path: None, url: None, password: None, message, warning }
        }
        false => {
            let secret = Secret::new(SECRET_KIND);
            let locked = new.with_password.then(|| LockedSecret::instead_of(secret.reveal()));
            let hash =
                locked.as_ref().map_or_else(|| secret.hash(), |locked| SecretHash::of(&locked.secret()));
            let link = match shared.hub_of(&job) {
                Some(hub) => hub.add_link(id, draft, hash).await?,
                None => blocking(&shared, move |shared| add_own_link(shared, id, draft, hash)).await?,
            };
            let message = format!("link {} {what}", link.number);
            let path = path_of(locked.as_ref().map_or(secret.reveal(), |locked| &locked.locked));
            let url = origin.map(|origin| format!("{origin}{path}"));
            CreatedCaseLink {
                link: Some(link),
                path: Some(path),
                url,
                password: locked.map(|locked| locked.password),
                message,
                warning,
            }
        }
    };
    let note = AuditDetails { site: Some(job.site), ..AuditDetails::new(&created.message) };
    Ok((Extension(note), Json(created)))
}

fn add_own_link(
    shared: &ApiState,
    id: String,
    link: CaseLink,
    hash: SecretHash,
) -> Result<CaseLink, ApiError> {
    let added = shared.exports.change_with_secrets(|jobs| {
        jobs.jobs.get_mut(&id).ok_or_else(no_such_export)?.links.push(link.clone());
        jobs.secrets.push(LinkSecret { hash, job: id, link: link.number, has_ended: false });
        Ok(link)
    });
    if added.is_err() {
        forget(&mut shared.exports.jobs.lock(), hash);
    }
    added.map_err(ApiError::internal)?
}

/// Removes a link that couldn't be stored: nobody gets its secret.
fn forget(jobs: &mut Jobs, hash: SecretHash) {
    for secret in jobs.secrets.extract_if(.., |secret| secret.hash == hash) {
        if let Some(job) = jobs.jobs.get_mut(&secret.job) {
            job.links.retain(|link| link.number != secret.link);
        }
    }
}

fn path_of(secret: &str) -> String {
    format!("/api/v1/links/{secret}")
}

fn subject(job: &Job) -> String {
    match &job.case {
        Some(Case { number, .. }) => format!("case {number} (export {})", job.id),
        None => format!("export {}", job.id),
    }
}

/// The job's next link.
fn draft(job: &Job, new: &NewCaseLink, by: &str, now: UnixMicros) -> Result<CaseLink, ApiError> {
    let refused = |detail: &str| Err(ApiError::new(ErrorKind::Refused, detail));
    if job.case.is_none() {
        return refused("only a case has links: export again with a case number and a reason");
    }
    if job.state != JobState::Done {
        return refused("this export isn't done, so it can't be shared");
    }
    if job.deletion_waits {
        return refused("this case is deleted: `holdfast deletions cancel` brings it back");
    }
    if job.links.len() >= LINKS_MAX {
        return refused(&format!("a case has at most {LINKS_MAX} links"));
    }
    if new.until_us <= now || new.until_us.since(now) > LIFETIME_MAX + LIFETIME_SLACK {
        return Err(ApiError::invalid("until_us", "a link must end within the next 90 days"));
    }
    Ok(CaseLink {
        number: job.links.last().map_or(1, |last| last.number + 1),
        recipient: typed::line("recipient", &new.recipient, RECIPIENT_CHARACTERS_MAX)?,
        by: by.to_owned(),
        by_created_us: None,
        created_us: now,
        until_us: new.until_us,
        withdrawn_us: None,
        uses: 0,
        last_used_us: None,
    })
}

/// Withdraw a link of a case
///
/// A download that has begun breaks off.
#[utoipa::path(
    delete,
    path = "/exports/{id}/links/{link}",
    tag = "footage",
    params(DryRun),
    responses((status = 200, body = Outcome<CaseLink>)),
)]
pub(crate) async fn withdraw_case_link(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path((id, number)): Path<(String, u32)>,
    Query(dry_run): Query<DryRun>,
) -> Result<Response, ApiError> {
    let _alone = shared.exports.pause_changes().await;
    let job = find(&shared, &caller, &id)?;
    let link = job.links.iter().find(|link| link.number == number).cloned();
    let mut link = link.ok_or_else(|| ApiError::not_found("this case has no such link"))?;
    if let Some(hub) = shared.hub_of(&job).filter(|_| !dry_run.is_set()) {
        if link.withdrawn_us.is_none() {
            hub.withdraw(id.clone(), number, caller.name().to_owned()).await?;
        }
        link = hub
            .get(&id)
            .and_then(|job| job.links.into_iter().find(|link| link.number == number))
            .unwrap_or(link);
    } else if !dry_run.is_set() {
        let at = *link.withdrawn_us.get_or_insert(wire::clock::wall());
        let unstored = |error| {
            ApiError::internal(format!(
                "the link is refused now, but would work again after a restart, since this can't be stored: {error}"
            ))
        };
        blocking(&shared, move |shared| shared.exports.withdraw_link(&id, number, at).map_err(unstored))
            .await?;
    }
    let message = format!("link {number} of {}, for {}, is withdrawn", subject(&job), link.recipient);
    let mut response = dry_run.outcome(link, message).into_response();
    response.extensions_mut().get_or_insert_default::<AuditDetails>().site = Some(job.site);
    Ok(response)
}

/// The page of a case, for whoever has its link
#[utoipa::path(
    get,
    path = "/links/{secret}",
    tag = "footage",
    responses((status = 200, body = String, content_type = "text/html")),
)]
pub(crate) async fn open_case_link(
    State(shared): App,
    Path(secret): Path<String>,
) -> Result<Response, ApiError> {
    if link_password::is_locked(&secret) {
        return Ok(link_password::form(false));
    }
    Ok(Visit::begin(&shared, &secret)?.page(&shared, &secret).await)
}

/// The page of a case, for whoever has its link and the link's password
///
/// After a wrong password, the page asks for it again.
#[utoipa::path(
    post,
    path = "/links/{secret}",
    tag = "footage",
    request_body(content = LinkPassword, content_type = "application/x-www-form-urlencoded"),
    responses((status = 200, body = String, content_type = "text/html")),
)]
pub(crate) async fn unlock_case_link(
    State(shared): App,
    Path(locked): Path<String>,
    form: bytes::Bytes,
) -> Result<Response, ApiError> {
    if !link_password::is_locked(&locked) {
        return Err(ApiError::not_found("this is no link with a password"));
    }
    let typed = url::form_urlencoded::parse(&form).find(|(name, _)| name == "password");
    let secret = LockedSecret { locked, password: typed.unwrap_or_default().1.into_owned() }.secret();
    match Visit::begin(&shared, &secret) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(link_password::form(true)),
        visit => Ok(visit?.page(&shared, &secret).await),
    }
}

/// Enter in the audit log that a frame of a video is saved, for whoever has the link of its case
#[utoipa::path(post, path = "/links/{secret}/stills/{name}/{at_us}", tag = "footage", responses((status = 204)))]
pub(crate) async fn save_still_from_case_link(
    State(shared): App,
    Path((secret, name, at_us)): Path<(String, String, i64)>,
) -> Result<Response, ApiError> {
    let visit = Visit::begin(&shared, &secret)?;
    let note = visit.admitted().and_then(|()| {
        let video = files::find_video(&visit.job, &name)?;
        let at = UnixMicros(at_us).max(video.range.start - KEYFRAME_INTERVAL_MAX).min(video.range.end);
        Ok(AuditDetails {
            camera: Some(video.camera.to_owned()),
            detail: format!("a still of {name}"),
            ..AuditDetails::of_footage(at, at)
        })
    });
    Ok(visit.used(&shared, note.map(|note| (StatusCode::NO_CONTENT, Extension(note)).into_response())).await)
}

/// Download a file of a case, for whoever has its link
#[utoipa::path(
    get,
    path = "/links/{secret}/files/{name}",
    tag = "footage",
    responses((status = 200, content((String = "video/mp4"), (String = "image/jpeg"), (String = "text/html"), (String = "application/zip")))),
)]
pub(crate) async fn download_from_case_link(
    State(shared): App,
    Path((secret, name)): Path<(String, String)>,
) -> Result<Response, ApiError> {
    let visit = Visit::begin(&shared, &secret)?;
    let holder = holder_of(&visit.link);
    let response = match visit.admitted() {
        Ok(()) => files::download(&shared, &holder, &visit.job, &name).await,
        Err(refusal) => Err(refusal),
    };
    let response = visit.used(&shared, response).await;
    Ok(revocation::only_while(response, move || Visit::may_go_on(&shared, &secret)))
}

/// Play a video of a case or show one of its stills, for whoever has its link
///
/// It answers `Range` requests, those with an open end with at most 2 MiB. They don't count as uses of the link. The audit log has
/// one record for each video and address in ten minutes.
#[utoipa::path(
    get,
    path = "/links/{secret}/videos/{name}",
    tag = "footage",
    responses(
        (status = 200, content((String = "video/mp4"), (String = "image/jpeg"))),
        (status = 206, body = String, content_type = "video/mp4"),
    ),
)]
pub(crate) async fn play_from_case_link(
    State(shared): App,
    Path((secret, name)): Path<(String, String)>,
    request: HeaderMap,
) -> Result<Response, ApiError> {
    let visit = Visit::begin(&shared, &secret)?;
    let holder = holder_of(&visit.link);
    let response = visit.recorded(match visit.admitted() {
        Ok(()) => files::play(&shared, &holder, &visit.job, &name, &request).await,
        Err(refusal) => Err(refusal),
    });
    Ok(revocation::only_while(response, move || Visit::may_go_on(&shared, &secret)))
}

/// All links of one maker have one share of the downloads, or he could take them all through his links. Refusals show the name
/// to strangers, so it isn't his.
fn holder_of(link: &CaseLink) -> Caller {
    let maker = blake3::hash(link.by.as_bytes()).to_hex();
    Caller::new(&format!("the sender of this link ({})", &maker[..8]), &[], Arc::default())
}

/// A request with the secret of a link.
struct Visit {
    job: Job,
    link: CaseLink,
    refusal: Option<Refusal>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Refusal {
    Withdrawn,
    Ended,
    UsedUp,
    /// The clock says that it has ended, but no trusted time does.
    InDoubt,
}

impl Visit {
    fn begin(shared: &ApiState, secret: &str) -> Result<Self, ApiError> {
        let (hash, wall) = (SecretHash::of(secret), wire::clock::wall());
        let own = shared.exports.jobs.lock().secrets.iter().find(|secret| secret.hash == hash).cloned();
        let of_hub = shared.cases.as_ref().map(|hub| hub.link(hash)).transpose()?.flatten();
        let visit = of_hub.or(own).and_then(|secret| {
            let job = shared.export(&secret.job)?;
            let link = job.links.iter().find(|link| link.number == secret.link)?.clone();
            let refusal = refusal(&link, secret.has_ended, wire::clock::trusted(), wall);
            Some(Self { job, link, refusal })
        });
        visit.ok_or_else(|| {
            ApiError::not_found("there is no such link: it is incomplete, or its case was deleted")
        })
    }

    async fn page(&self, shared: &ApiState, secret: &str) -> Response {
        let page =
            || link_page::response(&with_names(shared, self.job.clone()), &self.link, &path_of(secret));
        self.used(shared, self.admitted().map(|()| page())).await
    }

    /// A running download doesn't break off for a doubt, or because it was the last use.
    fn may_go_on(shared: &ApiState, secret: &str) -> bool {
        match Self::begin(shared, secret) {
            Ok(visit) => !matches!(visit.refusal, Some(Refusal::Withdrawn | Refusal::Ended)),
            Err(error) => error.kind() != ErrorKind::NotFound,
        }
    }

    async fn count(&self, shared: &ApiState) {
        if let Some(hub) = shared.hub_of(&self.job) {
            return hub.count_use(&self.job.id, self.link.number);
        }
        let (exports, id, number) = (shared.exports.clone(), self.job.id.clone(), self.link.number);
        let count = move |job: &mut Job| {
            for link in job.links.iter_mut().filter(|link| link.number == number) {
                (link.uses, link.last_used_us) = (link.uses + 1, Some(wire::clock::wall()));
            }
        };
        // The audit log is the record of uses, so a full disk needn't keep a case from its recipient.
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || exports.change_job(&id, count)).await {
            tracing::warn!(%error, "can't store the list of exports");
        }
    }

    fn who(&self) -> String {
        format!("link {} of export {}", self.link.number, self.job.id)
    }

    fn admitted(&self) -> Result<(), ApiError> {
        let why = match self.refusal {
            None => return Ok(()),
            Some(Refusal::Withdrawn) => "this link was withdrawn",
            Some(Refusal::Ended) => "this link has ended",
            Some(Refusal::UsedUp) => "this link was used too often",
            Some(Refusal::InDoubt) => {
                let detail =
                    "this link seems to have ended, but the server isn't sure of its clock: try again later";
                return Err(ApiError::new(ErrorKind::NotDecided, detail));
            }
        };
        Err(ApiError::new(ErrorKind::Forbidden, format!("{why}: ask its sender for a new one")))
    }

    /// A use is a request that succeeds. The audit log records each, and refusals once in ten minutes.
    async fn used(&self, shared: &ApiState, response: Result<Response, ApiError>) -> Response {
        if response.is_ok() {
            self.count(shared).await;
        }
        self.recorded(response)
    }

    fn recorded(&self, response: Result<Response, ApiError>) -> Response {
        let mut response = response.into_response();
        let note = response.extensions_mut().get_or_insert_default::<AuditDetails>();
        let number = self.job.case.as_ref().map_or("", |case| case.number.as_str());
        let what = if note.detail.is_empty() { String::new() } else { format!("; {}", note.detail) };
        note.detail = format!("case {number}, link for {}{what}", self.link.recipient);
        (note.who, note.site) = (Some(self.who()), Some(self.job.site.clone()));
        response
    }
}

/// A clock in doubt ends no link, and doesn't give footage to whoever may have had his time either.
fn refusal(
    link: &CaseLink,
    has_ended: bool,
    trusted: Option<TrustedTime>,
    wall: UnixMicros,
) -> Option<Refusal> {
    match () {
        () if link.withdrawn_us.is_some() => Some(Refusal::Withdrawn),
        () if has_ended || trusted.is_some_and(|now| now.has_reached(link.until_us)) => Some(Refusal::Ended),
        () if link.uses >= USES_MAX => Some(Refusal::UsedUp),
        () if wall >= link.until_us => Some(Refusal::InDoubt),
        () => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::context::export_jobs::Exports;

    const DAY: Duration = Duration::from_secs(24 * 3600);
    const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);

    /// As an earlier release has stored it, plus a case.
    fn job(id: &str) -> serde_json::Result<Job> {
        serde_json::from_value(json!({
            "id": id, "site": "shop-1", "streams": ["till-1/main"], "from_us": 0, "to_us": 1, "by": "vera",
            "created_us": NOW, "state": "done", "detail": "", "progress": 1.0, "files": [],
            "case": { "number": "7", "reason": "theft" },
        }))
    }

    fn until(until_us: UnixMicros) -> NewCaseLink {
        NewCaseLink { recipient: "police".to_owned(), until_us, with_password: false, dry_run: false }
    }

    #[test]
    fn only_a_finished_case_gets_links_and_they_end_within_90_days() {
        let mut case = job("a").unwrap();
        let makes = |job: &Job, end| draft(job, &until(end), "vera", NOW).is_ok();
        assert!(makes(&case, NOW + DAY * 90));
        for end in [NOW, NOW + DAY * 91, UnixMicros::MAX, UnixMicros(i64::MIN)] {
            assert!(!makes(&case, end), "{end:?}");
        }
        assert!(!makes(&Job { case: None, ..case.clone() }, NOW + DAY));
        assert!(!makes(&Job { state: JobState::Failed, ..case.clone() }, NOW + DAY));
        while let Ok(link) = draft(&case, &until(NOW + DAY), "vera", NOW) {
            case.links.push(link);
        }
        assert_eq!(case.links.last().unwrap().number, 20);
    }

    #[test]
    fn the_links_of_one_maker_have_one_share() {
        let link = draft(&job("a").unwrap(), &until(NOW + DAY), "vera", NOW).unwrap();
        let name = |link: CaseLink| holder_of(&link).name().to_owned();
        assert_eq!(name(link.clone()), name(CaseLink { number: 2, ..link.clone() }));
        assert_ne!(name(link.clone()), name(CaseLink { by: "otto".to_owned(), ..link.clone() }));
        assert!(!name(link).contains("vera"));
    }

    #[test]
    fn only_a_trusted_time_ends_a_link_and_no_clock_opens_it_again() {
        let end = NOW + DAY * 30;
        let link = draft(&job("a").unwrap(), &until(end), "vera", NOW).unwrap();
        let (trusted, year_ahead) = (|at| Some(TrustedTime::assumed(at)), NOW + DAY * 365);
        assert_eq!(refusal(&link, false, trusted(NOW), year_ahead), Some(Refusal::InDoubt));
        assert_eq!(refusal(&link, false, trusted(end), NOW), Some(Refusal::Ended));
        assert_eq!(refusal(&link, false, None, NOW), None);
        assert_eq!(refusal(&link, false, None, year_ahead), Some(Refusal::InDoubt));
        assert_eq!(refusal(&link, true, None, NOW), Some(Refusal::Ended));
        let refused = |link| refusal(&link, false, trusted(NOW), NOW);
        assert_eq!(refused(CaseLink { uses: USES_MAX, ..link.clone() }), Some(Refusal::UsedUp));
        assert_eq!(refused(CaseLink { withdrawn_us: Some(NOW), ..link }), Some(Refusal::Withdrawn));
    }

    #[test]
    fn a_link_keeps_its_case_until_it_ends() {
        let (dir, secret) = (tempfile::tempdir().unwrap(), Secret::new(SECRET_KIND));
        assert!(could_be_link(secret.reveal()) && !could_be_link(&secret.reveal()[..40]));
        let add = |jobs: &mut Jobs| {
            let mut shared = job("b").unwrap();
            for (days, hash) in [(30, secret.hash()), (1, SecretHash::of("short"))] {
                let link = draft(&shared, &until(NOW + DAY * days), "vera", NOW).unwrap();
                jobs.secrets.push(LinkSecret {
                    hash,
                    job: "b".to_owned(),
                    link: link.number,
                    has_ended: false,
                });
                shared.links.push(link);
            }
            jobs.jobs.extend([("a".to_owned(), job("a").unwrap()), ("b".to_owned(), shared)]);
        };
        Exports::load(dir.path()).change_with_secrets(add).unwrap();
        Exports::load(dir.path())
            .delete_old(TrustedTime::assumed(NOW + DAY * 8), Some(wire::permit::DeletionPermit::unguarded()));

        let exports = Exports::load(dir.path());
        assert!(!std::fs::read_to_string(exports.file.path()).unwrap().contains(secret.reveal()));
        assert_eq!(Vec::from_iter(exports.jobs.lock().jobs.keys().cloned()), ["b"]);
        assert_eq!(
            Vec::from_iter(exports.jobs.lock().secrets.iter().map(|one| one.has_ended)),
            [false, true]
        );

        exports.change_job("b", |job| job.links[0].withdrawn_us = Some(NOW + DAY)).unwrap();
        exports
            .delete_old(TrustedTime::assumed(NOW + DAY * 8), Some(wire::permit::DeletionPermit::unguarded()));
        assert!(exports.jobs.lock().jobs.is_empty() && exports.jobs.lock().secrets.is_empty());
    }

    #[test]
    fn an_export_that_was_made_by_a_slow_clock_gets_its_week() {
        let (dir, corrected) = (tempfile::tempdir().unwrap(), NOW + DAY * 365);
        let add = |jobs: &mut Jobs| {
            jobs.jobs.insert("a".to_owned(), job("a").unwrap());
            jobs.dated_late.insert("a".to_owned(), None);
        };
        Exports::load(dir.path()).change_with_secrets(add).unwrap();
        for (days, left) in [(0, 1), (6, 1), (8, 0)] {
            let exports = Exports::load(dir.path());
            exports.delete_old(
                TrustedTime::assumed(corrected + DAY * days),
                Some(wire::permit::DeletionPermit::unguarded()),
            );
            assert_eq!(exports.jobs.lock().jobs.len(), left, "after {days} days");
        }
    }
}

//! Begins an export.

use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Sight};
use api::footage::{
    Case, CaseStill, Clip, CreatedExport, ExportRecorder, Job, JobPart, JobState, Masking, NewExport,
    NewMaskedCopy,
};
use audit::Record;
use axum::extract::{Path, State};
use axum::{Extension, Json};
use media::proof::{DeclaredRecorder, RecorderKind};
use playback::StreamFootage;
use playback::export::{ExportError, RecorderChoice, Selection};
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::names::with_names;
use super::preview::{Amounts, describe_stand_ins};
use super::{hold, masked_copy, typed};
use crate::context::app::{ApiState, App, blocking};
use crate::context::params::{StreamQuery, resolve_stream};
use crate::guard::sight;
use crate::http::audit_details::AuditDetails;
use crate::http::client::RemoteClient;
use crate::http::error::ApiError;
use crate::video::export::check_complete;

const RANGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// A client that means "now" may be ahead by this much.
const CLOCK_SLACK: Duration = Duration::from_secs(5);
/// A case waits for a period that ends within this time.
const AHEAD_MAX: Duration = Duration::from_secs(3600);
const CAMERAS_MAX: usize = 32;
/// With a viewing copy for each and all stills, a case has as many files as the control log takes.
const CLIPS_MAX: usize = 24;
const STILLS_MAX: usize = 16;
/// From the start of a case's first clip to the end of its last.
const STORY_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
const NOTE_CHARACTERS_MAX: usize = 200;
const NUMBER_CHARACTERS_MAX: usize = 64;
const REASON_CHARACTERS_MAX: usize = 500;
const NAME_CHARACTERS_MAX: usize = 64;

/// Export cameras or clips in the background, one file each
///
/// It waits until its last seconds are recorded. With `case`, it fetches what is still at the site, holds its footage, and can be
/// shared through links. When it is `done`, `complete` says whether it has all that was recorded.
#[utoipa::path(
    post,
    path = "/sites/{site}/exports",
    tag = "footage",
    request_body = NewExport,
    responses((status = 200, body = CreatedExport)),
)]
pub(crate) async fn create_export(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Extension(client): Extension<RemoteClient>,
    Path(site): Path<String>,
    Json(new): Json<NewExport>,
) -> Result<(Extension<AuditDetails>, Json<CreatedExport>), ApiError> {
    create(shared, (caller, client), site, new, None).await
}

/// Make a copy of one camera in which people are masked
///
/// It is an export without sound, whose only video is that copy, with a signed statement of its original, its masks and its maker.
// A route of its own, since an earlier node would pass over a new field and export without masks.
#[utoipa::path(
    post,
    path = "/sites/{site}/masked-copies",
    tag = "footage",
    request_body = NewMaskedCopy,
    responses((status = 200, body = CreatedExport)),
)]
pub(crate) async fn create_masked_copy(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Extension(client): Extension<RemoteClient>,
    Path(site): Path<String>,
    Json(new): Json<NewMaskedCopy>,
) -> Result<(Extension<AuditDetails>, Json<CreatedExport>), ApiError> {
    create(shared, (caller, client), site, new.export, Some(new.masking)).await
}

async fn create(
    shared: Arc<ApiState>,
    (caller, client): (Caller, RemoteClient),
    site: String,
    new: NewExport,
    masking: Option<Masking>,
) -> Result<(Extension<AuditDetails>, Json<CreatedExport>), ApiError> {
    let (asked, owner) = (new.clone(), caller.clone());
    let (mut job, preview) = blocking(&shared, move |shared| {
        let mut job = with_names(shared, draft(shared, &owner, &site, &asked)?);
        let is_best_wanted = job.case.is_some() && asked.stream.is_none() && masking.is_none();
        job.other_streams = asked.other_streams.unwrap_or(is_best_wanted);
        masking.iter().try_for_each(|masking| masked_copy::check(&job, masking))?;
        job.masking = masking;
        job.sights =
            sight::of_export(&owner, &job)?.into_iter().filter(|(_, sight)| !sight.is_unlimited()).collect();
        let preview = preview(shared, &job)?;
        Ok((job, preview))
    })
    .await?;
    let Preview { mut message, recorders } = preview;
    if new.clips.iter().map(|clip| clip.to_us).fold(new.to_us, Ord::max) > job.to_us + CLOCK_SLACK {
        message += "; the range ends now, since its end is in the future";
    }
    let _turn = shared.exports.admissions.turn(caller.name()).await?;
    if !new.dry_run {
        shared.exports.check_room(caller.name()).map_err(|refusal| ApiError::no_room(&refusal))?;
    }
    if let Some(hub) = shared.cases.as_ref().filter(|_| job.case.is_some()) {
        hub.check_room(caller.name())?;
    }
    let holds = hold::place(&shared, &caller, &job, &new).await?;
    message += &holds.describe();
    job.hold = holds.hold;
    if let Some(log) = shared.audit.as_ref().filter(|_| !new.dry_run) {
        for detail in holds.placed {
            log.append(Record {
                who: job.by.clone(),
                from: client.address,
                action: "placeHold".to_owned(),
                site: Some(job.site.to_string()),
                detail,
                ..Record::default()
            })
            .await;
        }
    }
    let mut note = AuditDetails {
        detail: message.clone(),
        parts: job.footage(),
        ..AuditDetails::of_footage(job.from_us, job.to_us)
    };
    if new.dry_run {
        let message = format!("would: {message}");
        return Ok((Extension(note), Json(CreatedExport { export: None, message, recorders })));
    }
    if let Some(Case { number, reason }) = &job.case {
        note.detail = format!("{message}; export {}, case {number}: {reason}", job.id);
    }
    let export = store(&shared, job).await?;
    Ok((Extension(note), Json(CreatedExport { export, message, recorders })))
}

/// The job that a request asks for.
fn draft(shared: &ApiState, caller: &Caller, site: &str, new: &NewExport) -> Result<Job, ApiError> {
    let now = wire::clock::wall();
    let clips = clips(new, now)?;
    let TimeRange { start: from_us, end: to_us } = range(new, &clips, now)?;
    let (query, mut streams) = (StreamQuery { stream: new.stream.clone() }, Vec::<StreamId>::new());
    for still in &new.stills {
        resolve_stream(shared, site, &still.camera, &query)?;
    }
    for camera in new.cameras.iter().chain(clips.iter().map(|clip| &clip.camera)) {
        let (_, stream) = resolve_stream(shared, site, camera, &query)?;
        // Two files would have one name.
        if !streams.contains(&stream) {
            streams.push(stream);
        }
    }
    let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
    let claimed = match new.by.trim() {
        "" => String::new(),
        name => typed::line("by", name, NAME_CHARACTERS_MAX)?,
    };
    let time_zone = time_zone(shared, &site, new.time_zone.as_deref());
    Ok(Job {
        id: hex::encode(&wire::clock::random_id()[..8]),
        site,
        streams,
        other_streams: false,
        from_us,
        to_us,
        by: caller.name().to_owned(),
        by_created_us: caller.principal().created,
        created_us: now,
        state: JobState::Waiting,
        detail: String::new(),
        progress: 0.0,
        files: Vec::new(),
        complete: None,
        left_out: Vec::new(),
        incomplete: new.incomplete,
        recorder: new.recorder.clone(),
        case: new.case.as_ref().map(case).transpose()?,
        hold: None,
        links: Vec::new(),
        kept_until_us: now,
        time_zone: Some(time_zone),
        exported_by: Some(caller.acting_as(&claimed)),
        authorities: Vec::new(),
        report: None,
        copies: None,
        deletion_waits: false,
        shared: false,
        names: Default::default(),
        sights: Default::default(),
        cut_copies: Vec::new(),
        masking: None,
        clips,
        stills: new
            .stills
            .iter()
            .map(|moment| CaseStill { moment: moment.clone(), file: None, no_file: None })
            .collect(),
    })
}

/// A case waits for an end in the future. Any other export ends now.
fn end(new: &NewExport, asked: UnixMicros, now: UnixMicros) -> Result<UnixMicros, ApiError> {
    match new.case {
        None => Ok(asked.min(now)),
        Some(_) if asked <= now + AHEAD_MAX => Ok(asked),
        Some(_) => {
            Err(ApiError::invalid("to_us", "a case waits for its end, which can be at most an hour ahead"))
        }
    }
}

/// In order of time.
fn clips(new: &NewExport, now: UnixMicros) -> Result<Vec<Clip>, ApiError> {
    if new.clips.len() > CLIPS_MAX {
        return Err(ApiError::invalid("clips", format!("an export has at most {CLIPS_MAX} clips")));
    }
    if new.stills.len() > STILLS_MAX
        || new.stills.iter().any(|still| !(UnixMicros(0)..now + CLOCK_SLACK).contains(&still.at_us))
    {
        return Err(ApiError::invalid(
            "stills",
            format!("an export has at most {STILLS_MAX} stills, all of the past"),
        ));
    }
    if new.clips.is_empty() && !new.stills.is_empty() {
        return Err(ApiError::invalid("stills", "only an export of clips has them"));
    }
    let read = |(index, clip): (usize, &Clip)| {
        let to_us = end(new, clip.to_us, now)?;
        if !(UnixMicros(0)..to_us.min(now)).contains(&clip.from_us) || to_us.since(clip.from_us) > RANGE_MAX {
            return Err(ApiError::invalid(
                &format!("clips[{index}]"),
                "it must begin in the past, and end within 24 hours after that",
            ));
        }
        let note = match clip.note.trim() {
            "" => String::new(),
            note => typed::line(&format!("clips[{index}].note"), note, NOTE_CHARACTERS_MAX)?,
        };
        Ok(Clip { to_us, note, ..clip.clone() })
    };
    let mut clips = new.clips.iter().enumerate().map(read).collect::<Result<Vec<_>, ApiError>>()?;
    clips.sort_by_key(|clip| clip.from_us);
    clips.dedup();
    Ok(clips)
}

/// That of the cameras, or the one around all clips.
fn range(new: &NewExport, clips: &[Clip], now: UnixMicros) -> Result<TimeRange, ApiError> {
    if let Some((first, to_us)) = clips.first().zip(clips.iter().map(|clip| clip.to_us).max()) {
        return match () {
            () if !new.cameras.is_empty() => {
                Err(ApiError::invalid("clips", "give either clips, or cameras with a range"))
            }
            () if to_us.since(first.from_us) > STORY_MAX => {
                Err(ApiError::invalid("clips", "they must lie within 31 days"))
            }
            () => Ok(TimeRange::new(first.from_us, to_us)),
        };
    }
    let from_us = new.from_us;
    let to_us = end(new, new.to_us, now)?;
    if from_us >= to_us.min(now) || to_us.since(from_us) > RANGE_MAX {
        return Err(ApiError::invalid("to_us", "must be after from_us, and at most 24 hours later"));
    }
    if new.cameras.is_empty() || new.cameras.len() > CAMERAS_MAX {
        return Err(ApiError::invalid("cameras", format!("specify 1 to {CAMERAS_MAX} cameras")));
    }
    Ok(TimeRange::new(from_us, to_us))
}

fn case(typed: &Case) -> Result<Case, ApiError> {
    Ok(Case {
        number: typed::line("case.number", &typed.number, NUMBER_CHARACTERS_MAX)?,
        reason: typed::line("case.reason", &typed.reason, REASON_CHARACTERS_MAX)?,
    })
}

/// A browser may know zones that this machine doesn't. That is no reason to refuse: the report names its zone.
fn time_zone(shared: &ApiState, site: &SiteId, of_client: Option<&str>) -> String {
    let of_site = shared.served.cameras.figures(site).outlook.time_zone;
    let known = |name: &str| Some(input::zone::named(name)?.iana_name()?.to_owned());
    of_site.as_deref().into_iter().chain(of_client).find_map(known).unwrap_or_else(|| "UTC".to_owned())
}

impl ApiState {
    /// What a job's originals are made of. That of a masked copy is only decoded, and the copy is black outside the job's range.
    pub(super) fn footage_of_job<'a>(&'a self, job: &'a Job, stream: &'a StreamId) -> StreamFootage<'a> {
        let sight = if job.masking.is_some() { Sight::unlimited() } else { job.sight(stream.camera()) };
        self.footage(&job.site, stream, sight)
    }
}

pub(super) fn recorder_choice(job: &Job) -> Result<Option<RecorderChoice>, ApiError> {
    job.recorder.as_deref().map(str::parse).transpose().map_err(|error| ApiError::invalid("recorder", error))
}

struct Preview {
    message: String,
    recorders: Vec<ExportRecorder>,
}

fn preview(shared: &ApiState, job: &Job) -> Result<Preview, ApiError> {
    let (choice, fetches) = (recorder_choice(job)?, job.case.is_some() && shared.fetcher.is_some());
    let (mut amounts, mut elsewhere) = (Amounts::default(), None);
    let (mut recorders, mut unmatched) = (Vec::new(), Vec::new());
    let mut stand_ins = Vec::new();
    for JobPart { stream, range, .. } in job.parts() {
        let footage = shared.footage_of_job(job, stream);
        let stand_in = shared.stand_in_for_export(&footage, range, choice.as_ref())?;
        let has_stand_in = job.other_streams && stand_in.is_some();
        stand_ins.extend(stand_in.filter(|_| job.masking.is_none()));
        let selection = match Selection::make(&footage, range, choice.as_ref()) {
            Err(error @ ExportError::NoSuchRecorder(_)) => {
                unmatched.extend((!has_stand_in).then_some(error));
                continue;
            }
            selection => selection?,
        };
        if !job.incomplete {
            check_complete(&selection, range)?;
        }
        amounts.add_selection(&selection);
        if fetches {
            amounts.add_fetched(&selection.timeline.spans);
        }
        elsewhere = elsewhere.or(selection.elsewhere().map(str::to_owned));
        selection.recorders.iter().for_each(|recorder| add_recorder(&mut recorders, recorder));
    }
    if unmatched.len() == job.parts().count()
        && let Some(error) = unmatched.pop()
    {
        return Err(error.into());
    }
    recorders.sort_by_key(|recorder| recorder.from_us);
    let wanted = job.parts().map(|part| part.range.end.since(part.range.start)).sum();
    let cameras = match job.streams.as_slice() {
        [one] => format!("camera {}/{}", job.site, one.camera()),
        many => format!("{} cameras of {}", many.len(), job.site),
    };
    let others = describe_stand_ins(&stand_ins, job.other_streams);
    let has_footage = amounts.has_footage() || (job.other_streams && !stand_ins.is_empty());
    if job.case.is_some() && !has_footage {
        // Before its hold is placed, of which a site has few.
        return Err(ApiError::not_found(format!("there is no footage of {cameras} in this range{others}")));
    }
    Ok(Preview { message: amounts.describe(&cameras, wanted, elsewhere.as_deref()) + &others, recorders })
}

/// One run of a recorder has several cameras.
fn add_recorder(all: &mut Vec<ExportRecorder>, recorder: &DeclaredRecorder) {
    let (id, from_us, to_us) =
        (recorder.origin.to_string(), UnixMicros(recorder.from_us), UnixMicros(recorder.to_us));
    match all.iter_mut().find(|known| known.id == id) {
        Some(known) => (known.from_us, known.to_us) = (known.from_us.min(from_us), known.to_us.max(to_us)),
        None => all.push(ExportRecorder { id, description: describe_recorder(recorder), from_us, to_us }),
    }
}

fn describe_recorder(recorder: &DeclaredRecorder) -> String {
    let kind = match recorder.kind {
        RecorderKind::Site => "the site's recorder",
        RecorderKind::Standby => "the standby",
        RecorderKind::Partner => "the partner",
        RecorderKind::Card => "the camera's card",
    };
    recorder.machine.as_ref().map_or_else(|| kind.to_owned(), |machine| format!("{kind} ({machine})"))
}

/// Returns the job as it is stored.
async fn store(shared: &Arc<ApiState>, job: Job) -> Result<Option<Job>, ApiError> {
    let (id, hold, exports) = (job.id.clone(), job.hold.clone(), shared.exports.clone());
    let add = move || {
        let added = exports.change_with_secrets(|jobs| {
            jobs.dated_late.extend(wire::clock::trusted().is_none().then(|| (id.clone(), None)));
            jobs.jobs.insert(id.clone(), job);
        });
        if let Err(error) = added {
            exports.jobs.lock().jobs.remove(&id);
            return Err(error);
        }
        exports.new.notify_one();
        Ok(exports.jobs.lock().jobs.get(&id).cloned())
    };
    // Not in the queue of queries, which may refuse: the hold is placed already.
    tokio::task::spawn_blocking(add).await.map_err(ApiError::internal)?.map_err(|error| match hold {
        Some(hold) => ApiError::internal(format!(
            "the export can't be stored, but its hold {} stays: {error}",
            hold.numbers()
        )),
        None => ApiError::internal(error),
    })
}

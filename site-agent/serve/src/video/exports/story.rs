//! What a case of clips has besides its videos: their events, and its stills.

use std::io::Write;

use api::events::{TypedEvent, kinds};
use api::footage::{CaseStill, ClipEvent, ClipEvents, Job, JobPart, StillFile, StillMoment};
use archive::{EventOrder, EventSearch};
use playback::still::{FULL_WIDTH, LENGTH, decode, read};
use timeline::others::search_events;
use wire::{StreamId, TimeRange};

use archive::footage_files::ExportFile;
use wire::text::is_shown;

use super::check;
use crate::context::app::ApiState;
use crate::context::params::{StreamQuery, resolve_stream};
use crate::http::error::ApiError;

/// A search that fails costs no footage: the list is then marked as incomplete.
pub(super) fn events_of(shared: &ApiState, job: &Job, part: &JobPart<'_>) -> ClipEvents {
    let search = EventSearch {
        cameras: vec![part.stream.camera().to_owned()],
        not_kinds: vec![kinds::MOTION.to_owned()],
        order: EventOrder::Oldest,
        limit: check::LISTED_MAX,
        ..EventSearch::within(part.range)
    };
    let archives = [(job.site.clone(), shared.event_archives(&job.site))].into();
    let Ok(found) = search_events(&shared.served.archive, &archives, &search) else {
        return ClipEvents::default();
    };
    let describe = |TypedEvent { match_us, details, .. }: TypedEvent| {
        let parts = [Some(details.kind.clone()), details.label.clone(), Some(details.words())];
        let parts: Vec<_> = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect();
        ClipEvent { at_us: match_us, text: parts.join(": ").replace(|letter| !is_shown(letter), " ") }
    };
    ClipEvents {
        complete: found.next.is_none() && found.elsewhere.is_empty(),
        listed: found
            .events
            .into_iter()
            .filter(|event| job.sight(&event.camera).covers(TimeRange::new(event.start_us, event.start_us)))
            .map(describe)
            .collect(),
    }
}

/// Blocks. A case is evidence also without a still that can't be made.
pub(super) fn make_stills(shared: &ApiState, job: &Job) -> Vec<CaseStill> {
    let make = |(number, CaseStill { moment, .. }): (usize, &CaseStill)| {
        let made = make_still(shared, job, number, moment);
        CaseStill {
            moment: moment.clone(),
            no_file: made.as_ref().err().map(ToString::to_string),
            file: made.ok(),
        }
    };
    (1..).zip(&job.stills).map(make).collect()
}

/// The stream and the time of which a still is made.
pub(super) fn footage_of_still(
    shared: &ApiState,
    job: &Job,
    moment: &StillMoment,
) -> Result<(StreamId, TimeRange), ApiError> {
    let query = StreamQuery { stream: job.streams.first().map(|stream| stream.stream().to_owned()) };
    let (_, stream) = resolve_stream(shared, job.site.as_str(), &moment.camera, &query)?;
    Ok((stream, TimeRange::new(moment.at_us, moment.at_us + LENGTH)))
}

fn make_still(
    shared: &ApiState,
    job: &Job,
    number: usize,
    moment: &StillMoment,
) -> Result<StillFile, ApiError> {
    let (stream, _) = footage_of_still(shared, job, moment)?;
    let site = &job.site;
    let sight = job.sight(&moment.camera);
    let wanted = job.other_streams.then(|| shared.footage(site, &stream, sight.clone()));
    let stand_in = wanted.and_then(|wanted| shared.stand_in_for_still(&wanted, moment.at_us));
    let (footage, skip) =
        read(&shared.footage(site, stand_in.as_ref().unwrap_or(&stream), sight), moment.at_us)?;
    // The daemon's runtime may end while this thread still works.
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(ApiError::internal)?;
    let picture = runtime.block_on(decode(footage, skip, FULL_WIDTH))?;
    let suffix = stand_in.map(|other| format!("_{}", other.stream())).unwrap_or_default();
    let name = format!("still-{number:02}_{site}_{}{suffix}.jpg", stream.camera());
    let mut file =
        ExportFile::create(shared.served.archive.footage_keys(), &shared.exports.folder(&job.id).join(&name))
            .map_err(ApiError::internal)?;
    file.write_all(&picture).and_then(|()| file.finish()).map_err(ApiError::internal)?;
    Ok(StillFile { name, bytes: picture.len() as u64, sha256: check::sha256(&picture) })
}

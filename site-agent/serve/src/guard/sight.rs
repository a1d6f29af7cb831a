//! Asks what a caller may see of a camera, and puts a refusal into words.

use access::{Caller, Right, Sight};
use api::error::OutOfSight;
use api::footage::Job;
use wire::text::excerpt;
use wire::time::rfc3339;
use wire::{SiteId, TimeRange, UnixMicros};

use crate::guard::auth::forbidden;
use crate::http::error::{ApiError, ErrorKind};

/// A site and its camera, as a request names them.
type Named<'a> = (&'a str, &'a str);

/// Whoever has one may watch the camera live.
pub fn sight(caller: &Caller, right: Right, camera: Named<'_>) -> Result<Sight, ApiError> {
    sight_at(caller, right, camera, wire::clock::wall())
}

pub(crate) fn sight_at(
    caller: &Caller,
    right: Right,
    (site, camera): Named<'_>,
    now: UnixMicros,
) -> Result<Sight, ApiError> {
    let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
    caller.sight(right, &site, camera, now).ok_or_else(|| match caller.may(right, &site) {
        true => forbidden(caller, &format!("{} camera {site}/{}", right.verb(), excerpt(camera))),
        false => forbidden(caller, &format!("{} site {site}", right.verb())),
    })
}

/// Fails unless all of the range is in sight that has passed.
pub(crate) fn of_whole(
    caller: &Caller,
    right: Right,
    camera: Named<'_>,
    range: TimeRange,
) -> Result<Sight, ApiError> {
    let sight = sight(caller, right, camera)?;
    match sight.covers(TimeRange::new(range.start, range.end.min(wire::clock::wall()).max(range.start))) {
        true => Ok(sight),
        false => Err(out_of_sight(caller, right, camera, range, &sight)),
    }
}

/// Fails if nothing of the range may be viewed.
pub(crate) fn of_part(caller: &Caller, camera: Named<'_>, range: TimeRange) -> Result<Sight, ApiError> {
    let sight = sight(caller, Right::View, camera)?;
    let has_part = sight.is_unlimited() || sight.parts_of(range).next().is_some();
    if has_part { Ok(sight) } else { Err(out_of_sight(caller, Right::View, camera, range, &sight)) }
}

/// Fails unless the caller could make this export now. Returns the sight of each of its cameras.
pub(crate) fn of_export(caller: &Caller, job: &Job) -> Result<Vec<(String, Sight)>, ApiError> {
    let of = |(camera, range): (String, TimeRange)| {
        of_whole(caller, Right::Export, (job.site.as_str(), &camera), range).map(|sight| (camera, sight))
    };
    let sights: Result<_, ApiError> = job.footage().into_iter().map(of).collect();
    // Without clips, all cameras have the same range.
    sights.map_err(|refusal| match job.clips.is_empty() {
        true => refusal.of_cameras(job.streams.iter().map(|stream| stream.camera().to_owned()).collect()),
        false => refusal,
    })
}

fn out_of_sight(
    caller: &Caller,
    right: Right,
    (site, camera): Named<'_>,
    range: TimeRange,
    sight: &Sight,
) -> ApiError {
    let footage = OutOfSight {
        site: site.to_owned(),
        cameras: vec![excerpt(camera)],
        from_us: range.start,
        to_us: range.end.min(wire::clock::wall()).max(range.start),
        export: right == Right::Export,
    };
    let period = |period: &TimeRange| match period.end > wire::clock::wall() {
        true => format!("since {}", rfc3339(period.start)),
        false => format!("from {} to {}", rfc3339(period.start), rfc3339(period.end)),
    };
    let (who, camera, verb) = (caller.name(), excerpt(camera), right.name());
    let limit = match sight.periods() {
        [] => format!("{who} may not {verb} recordings of {site}/{camera}"),
        all => format!(
            "{who} may {verb} {site}/{camera} only {}",
            Vec::from_iter(all.iter().map(period)).join(" and ")
        ),
    };
    let advice = match caller.has_approvers() {
        false => "",
        true => "; ask for more under Approvals, or with `holdfast approval ask`",
    };
    ApiError::new(ErrorKind::Forbidden, limit + advice).with_out_of_sight(footage)
}

//! Parameters of requests.

use std::time::Duration;

use serde::Deserialize;
use utoipa::IntoParams;
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use crate::context::app::ApiState;
use crate::http::error::{ApiError, ErrorKind};

const HOUR: Duration = Duration::from_secs(3600);

/// A time in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct TimeParam(pub UnixMicros);

/// A switch in a request: `1`, `true`, `yes`, `0`, `false` or `no`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Flag(pub bool);

/// The requested range of time.
#[derive(Clone, Copy, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Range {
    /// RFC 3339, or Unix time in seconds, milliseconds or microseconds. By default an hour before `to`.
    #[param(value_type = Option<String>, example = "2026-11-22T08:30:00Z")]
    pub from: Option<TimeParam>,
    /// By default now.
    #[param(value_type = Option<String>, example = "2026-11-22T09:30:00+01:00")]
    pub to: Option<TimeParam>,
}

/// The requested stream of a camera.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct StreamQuery {
    /// By default `main`.
    pub(crate) stream: Option<String>,
}

impl TryFrom<String> for Flag {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match text.as_str() {
            "" | "0" | "false" | "no" => Ok(Self(false)),
            "1" | "true" | "yes" => Ok(Self(true)),
            other => Err(format!("`{other}` is neither true nor false")),
        }
    }
}

impl TryFrom<String> for TimeParam {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let at = input::time::read_absolute(&text).map_err(|error| error.to_string())?;
        Ok(Self(UnixMicros(at.as_microsecond())))
    }
}

impl Range {
    pub fn check(&self, now: UnixMicros, max: Duration) -> Result<TimeRange, ApiError> {
        let to = self.to.map_or(now, |to| to.0);
        let from = self.from.map_or(to - HOUR, |from| from.0);
        if from >= to {
            return Err(ApiError::invalid("from", "it must be earlier than `to`"));
        }
        if to.since(from) > max {
            let hours = max.as_secs() / 3600;
            return Err(ApiError::invalid("to", format!("it must be at most {hours} hours after `from`")));
        }
        Ok(TimeRange::new(from, to))
    }
}

impl StreamQuery {
    pub(crate) fn name(&self) -> &str {
        self.stream.as_deref().filter(|name| !name.is_empty()).unwrap_or("main")
    }
}

/// The camera stream of a request. Fails if it is unknown.
pub(crate) fn resolve_stream(
    shared: &ApiState,
    site: &str,
    camera: &str,
    query: &StreamQuery,
) -> Result<(SiteId, StreamId), ApiError> {
    let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
    wire::id::check_slug(camera).map_err(|error| ApiError::invalid("camera", error))?;
    let stream = StreamId::new(camera, query.name()).map_err(|error| ApiError::invalid("stream", error))?;
    if shared.is_configured(&site, &stream) {
        return Ok((site, stream));
    }
    let known = shared.known();
    if known.contains(&(site.clone(), stream.clone())) {
        return Ok((site, stream));
    }
    // A partner may record only the smallest stream.
    if query.stream.is_none()
        && shared.is_partner_of(&site)
        && let Some(only) = known.iter().find(|(of, other)| *of == site && other.camera() == camera)
    {
        return Ok(only.clone());
    }
    ensure_store_is_read(shared, &site, &stream)?;
    let is_listed = shared.other_nodes.as_ref().is_some_and(|nodes| nodes.lists(&site, Some(camera)));
    if is_listed && !known.iter().any(|(of, other)| *of == site && other.camera() == camera) {
        let why = format!("no node that this one has heard from knows the streams of {site}/{camera} yet");
        return Err(ApiError::new(ErrorKind::NodeDown, why));
    }
    // Other sites may be none of the caller's business.
    let of_site = known.iter().filter(|(other, _)| *other == site);
    let names: Vec<_> = of_site.map(|(site, stream)| format!("{site}/{stream}")).collect();
    let detail = match names.is_empty() {
        true => format!("no camera of site {site} is known"),
        false => format!("{site}/{stream} is unknown; known: {}", names.join(", ")),
    };
    Err(ApiError::new(ErrorKind::UnknownCamera, detail).with_known(names))
}

/// Fails while a stream that this node doesn't know may be in the object store, since it must not be called unknown then.
pub(crate) fn ensure_store_is_read(
    shared: &ApiState,
    site: &SiteId,
    stream: &StreamId,
) -> Result<(), ApiError> {
    let Some(place) = shared.unread_store(site) else { return Ok(()) };
    Err(ApiError::new(ErrorKind::NodeDown, format!("{site}/{stream} isn't known yet: it may be {place}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_supported_time_formats_are_parsed() {
        let parse = |text: &str| TimeParam::try_from(text.to_owned());
        for text in [
            "1700000000",
            "1700000000.0",
            "1700000000000",
            "1700000000000000",
            "2023-11-14T22:13:20Z",
            "2023-11-14T23:13:20 01:00",
        ] {
            assert_eq!(parse(text), Ok(TimeParam(UnixMicros(1_700_000_000_000_000))), "{text}");
        }
        for text in ["", "yesterday", "NaN", "1e300", "2023-11-14"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn ranges_are_checked() {
        let now = UnixMicros(1_700_000_000_000_000);
        let range = |from: Option<i64>| {
            let from = from.map(|seconds| TimeParam(UnixMicros(seconds * 1_000_000)));
            Range { from, to: None }.check(now, HOUR * 24)
        };
        assert_eq!(range(None).unwrap(), TimeRange::new(now - HOUR, now));
        assert_eq!(range(Some(1_699_999_990)).unwrap().end, now);
        assert!(range(Some(1_700_000_001)).is_err());
        assert!(range(Some(1)).is_err());
    }
}

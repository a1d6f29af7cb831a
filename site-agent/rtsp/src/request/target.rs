//! What a URL names: `/SITE/CAMERA[/STREAM][?from=TIME[&to=TIME]]`.
//!
//! Clients make a track's URL by appending its control, some to the path and some to the query, and some drop the
//! query. So the base URL that they are given has the times in its path, and every one of these forms is read.

use jiff::Timestamp;
use rtsp_types::StatusCode;
use url::{Position, Url, form_urlencoded};
use wire::text::excerpt;
use wire::{SiteId, StreamId, UnixMicros};

use super::range::Period;
use crate::response::Refusal;

const TRACK_KEY: &str = "trackID";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Scheme, host and port as the client wrote them, without a login.
    pub origin: String,
    pub site: SiteId,
    pub camera: String,
    pub stream: Option<String>,
    /// `None`: live.
    pub period: Option<Period>,
    pub track: Option<usize>,
    /// The whole URL without a login. Clients look for it in `RTP-Info`.
    pub url: String,
}

impl Target {
    pub(super) fn read(url: &Url) -> Result<Self, Refusal> {
        let segments = url.path().split('/').filter(|segment| !segment.is_empty());
        let (mut parameters, names): (Vec<_>, Vec<_>) = segments.partition(|segment| segment.contains('='));
        // The name of a time zone has a slash too.
        let query = url.query().unwrap_or_default().trim_end_matches('/');
        match query.rsplit_once('/').filter(|(_, last)| last.starts_with(TRACK_KEY)) {
            Some((query, track)) => parameters.extend([query.trim_end_matches('/'), track]),
            None => parameters.push(query),
        }
        let (mut from, mut to, mut track) = (None, None, None);
        for (key, value) in parameters.into_iter().flat_map(|text| form_urlencoded::parse(text.as_bytes())) {
            match &*key {
                "from" => from = Some(time(&key, &value)?),
                "to" => to = Some(time(&key, &value)?),
                TRACK_KEY => track = Some(value.parse().map_err(|_| not_found("there is no such track"))?),
                // Ignoring a misspelt `from` would show the present as if it were the past.
                _ => {
                    let reason = format!("`{}` is unknown; a URL can have `from` and `to`", excerpt(&key));
                    return Err(Refusal::bad_request(reason));
                }
            }
        }
        if from.is_none() && to.is_some() {
            return Err(Refusal::bad_request("`to` needs `from`"));
        }
        let (site, camera, stream) = match names[..] {
            [site, camera] => (site, camera, None),
            [site, camera, stream] => (site, camera, Some(stream)),
            _ => return Err(not_found("the path must be /SITE/CAMERA/STREAM or /SITE/CAMERA")),
        };
        for (what, name) in [("camera", camera), ("stream", stream.unwrap_or("main"))] {
            wire::id::check_slug(name).map_err(|error| not_found(format!("{what}: {error}")))?;
        }
        let origin = format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterPort]);
        Ok(Self {
            site: SiteId::new(site).map_err(|error| not_found(format!("site: {error}")))?,
            camera: camera.to_owned(),
            stream: stream.map(str::to_owned),
            period: from.map(|from| Period::new(from, to)).transpose()?,
            track,
            url: format!("{origin}{}", &url[Position::BeforePath..Position::AfterQuery]),
            origin,
        })
    }

    /// For `Content-Base`. `stream` is what this target was found to mean.
    pub(crate) fn base(&self, stream: &StreamId) -> String {
        let written = |time: UnixMicros| Timestamp::from_microsecond(time.0).unwrap_or_default();
        let times = match self.period {
            None => String::new(),
            Some(Period { from, to: None }) => format!("from={}/", written(from)),
            Some(Period { from, to: Some(to) }) => format!("from={}/to={}/", written(from), written(to)),
        };
        format!("{}/{}/{}/{}/{times}", self.origin, self.site, stream.camera(), stream.stream())
    }
}

fn time(key: &str, text: &str) -> Result<UnixMicros, Refusal> {
    let time =
        input::time::read_absolute(text).map_err(|error| Refusal::bad_request(format!("{key}: {error}")))?;
    Ok(UnixMicros(time.as_microsecond()))
}

fn not_found(reason: impl Into<String>) -> Refusal {
    Refusal::new(StatusCode::NotFound, reason)
}

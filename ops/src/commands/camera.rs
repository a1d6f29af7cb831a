//! Selects the camera of a command; its id is enough if only one site has it.

use anyhow::bail;
use api::footage::{Camera, CameraList};
use serde::Serialize;

use crate::client::Client;

const LISTED_MAX: usize = 20;

#[derive(clap::Args, Clone, Debug)]
pub(super) struct CameraArgs {
    /// Camera id, or SITE/ID if several sites have one with this id
    camera: String,
    /// Site of the camera
    #[arg(long)]
    site: Option<String>,
    /// Name of the camera's stream [default: main, or its first]
    #[arg(long)]
    stream: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct SelectedStream {
    pub(super) site: String,
    pub(super) camera: String,
    pub(super) stream: String,
}

impl SelectedStream {
    /// The last line of `--json`: an answer about this stream, with its names.
    pub(super) fn print_result(&self, ok: bool, answer: &impl Serialize) -> anyhow::Result<()> {
        #[derive(Serialize)]
        struct Named<'a, T> {
            #[serde(flatten)]
            answer: &'a T,
            #[serde(flatten)]
            stream: &'a SelectedStream,
        }
        super::print_result(ok, &Named { answer, stream: self })
    }

    /// The API path of `what` for this stream.
    pub(super) fn path(&self, what: &str) -> String {
        format!("/sites/{}/cameras/{}/{what}&stream={}", self.site, self.camera, self.stream)
    }
}

impl std::fmt::Display for SelectedStream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}/{}", self.site, self.camera, self.stream)
    }
}

impl CameraArgs {
    pub(super) fn new(camera: &str, site: Option<String>, stream: Option<String>) -> Self {
        Self { camera: camera.to_owned(), site, stream }
    }

    /// Looks up the camera in the daemon's list.
    pub(super) fn choose(&self, target: &Client) -> anyhow::Result<SelectedStream> {
        self.pick(&target.fetch_pages::<CameraList>("/cameras")?.cameras)
    }

    fn pick(&self, listed: &[Camera]) -> anyhow::Result<SelectedStream> {
        if listed.is_empty() {
            bail!("no cameras known yet");
        }
        let mut found = listed.iter().filter_map(|listed| Some((listed, self.stream_of(listed)?)));
        let (first, more) = (found.next(), found.next());
        let Some((camera, stream)) = first else {
            let names = names(listed.iter().map(|listed| (listed, None)));
            bail!("no camera `{}`{}; known cameras: {names}", self.camera, self.at_site())
        };
        if more.is_some() {
            let names =
                names(listed.iter().filter_map(|listed| Some((listed, Some(self.stream_of(listed)?)))));
            bail!("several sites have a camera `{}`: use one of {names}", self.camera);
        }
        let has = |stream: &str| camera.streams.iter().any(|known| known.stream == stream);
        let first = camera.streams.first().filter(|_| !has("main"));
        let stream = self.stream.as_deref().or(stream).unwrap_or(first.map_or("main", |first| &first.stream));
        if !has(stream) {
            let known: Vec<_> = camera.streams.iter().map(|known| known.stream.as_str()).collect();
            let known = known.join(", ");
            bail!("camera {}/{} has no stream `{stream}`; it has: {known}", camera.site, camera.camera);
        }
        Ok(SelectedStream {
            site: camera.site.to_string(),
            camera: camera.camera.clone(),
            stream: stream.to_owned(),
        })
    }

    /// Whether the argument matches this camera. The inner value is the stream, if the argument names one.
    fn stream_of<'a>(&'a self, listed: &Camera) -> Option<Option<&'a str>> {
        if self.site.as_ref().is_some_and(|site| site != listed.site.as_str()) {
            return None;
        }
        let parts: Vec<&str> = self.camera.split('/').collect();
        let has = |stream: &str| listed.streams.iter().any(|known| known.stream == stream);
        match parts[..] {
            [camera] if camera == listed.camera => Some(None),
            [site, camera] if site == listed.site.as_str() && camera == listed.camera => Some(None),
            [camera, stream] if camera == listed.camera && has(stream) => Some(Some(stream)),
            [site, camera, stream] if site == listed.site.as_str() && camera == listed.camera => {
                Some(Some(stream))
            }
            _ => None,
        }
    }

    fn at_site(&self) -> String {
        self.site.as_ref().map_or_else(String::new, |site| format!(" of site `{site}`"))
    }
}

fn names<'a>(cameras: impl Iterator<Item = (&'a Camera, Option<Option<&'a str>>)>) -> String {
    let name = |(camera, stream): (&Camera, Option<Option<&str>>)| {
        let stream = stream.flatten().map_or_else(String::new, |stream| format!("/{stream}"));
        format!("{}/{}{stream}", camera.site, camera.camera)
    };
    let mut names: Vec<_> = cameras.map(name).collect();
    let more = names.len().saturating_sub(LISTED_MAX);
    names.truncate(LISTED_MAX);
    if more > 0 {
        names.push(format!("and {more} more"));
    }
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pick(camera: &str, site: Option<&str>, stream: Option<&str>) -> Result<String, String> {
        let listed =
            [("shop-1", "till-1"), ("shop-1", "door"), ("shop-2", "door")].map(|(site, camera)| Camera {
                site: wire::SiteId::new(site).unwrap(),
                camera: camera.into(),
                name: String::new(),
                state: String::new(),
                footage: Default::default(),
                streams: ["main", "sub"]
                    .map(|stream| api::footage::Stream { stream: stream.into(), ..Default::default() })
                    .into(),
            });
        let args = CameraArgs {
            camera: camera.into(),
            site: site.map(str::to_owned),
            stream: stream.map(str::to_owned),
        };
        args.pick(&listed).map(|chosen| chosen.to_string()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_camera_is_found_by_an_unambiguous_partial_name() {
        for (expected, camera, site, stream) in [
            ("shop-1/till-1/main", "till-1", None, None),
            ("shop-1/till-1/sub", "till-1", None, Some("sub")),
            ("shop-1/till-1/sub", "till-1/sub", None, None),
            ("shop-2/door/main", "door", Some("shop-2"), None),
            ("shop-2/door/main", "shop-2/door", None, None),
            ("shop-2/door/sub", "shop-2/door/sub", None, None),
        ] {
            assert_eq!(pick(camera, site, stream).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn an_ambiguous_or_unknown_camera_error_lists_the_candidates() {
        let error = pick("door", None, None).unwrap_err();
        assert!(error.ends_with("use one of shop-1/door, shop-2/door"), "{error}");
        let error = pick("door/sub", None, None).unwrap_err();
        assert!(error.ends_with("use one of shop-1/door/sub, shop-2/door/sub"), "{error}");
        let error = pick("tlil-1", None, None).unwrap_err();
        assert!(error.ends_with("known cameras: shop-1/till-1, shop-1/door, shop-2/door"), "{error}");
        let error = pick("till-1", Some("shop-2"), None).unwrap_err();
        assert!(error.starts_with("no camera `till-1` of site `shop-2`;"), "{error}");
        let error = pick("till-1", None, Some("third")).unwrap_err();
        assert!(error.ends_with("no stream `third`; it has: main, sub"), "{error}");
        assert!(pick("../till-1", None, None).is_err());
    }
}

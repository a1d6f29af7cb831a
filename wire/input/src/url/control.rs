//! The URLs of an RTSP stream's tracks, from the names in its description.
//!
//! ffmpeg, live555 and gortsplib put them together in different ways, and many cameras understand only one. A recorder
//! tries them in order, and a gateway lets exactly these through. None drops a part of the stream's path or query, since
//! the rest could name another channel of the device.

use url::Url;

/// Of one track, or of the session.
pub const SPELLINGS_MAX: usize = 8;

pub struct ControlUrls {
    described: Url,
    base: Url,
    session_control: Option<String>,
}

impl ControlUrls {
    /// Some cameras leave the scheme out of `content_base`, or the host too.
    pub fn new(described: &Url, content_base: Option<&str>, session_control: Option<&str>) -> Self {
        let base = content_base.filter(|base| !base.is_empty()).and_then(|base| match base {
            _ if base.contains("://") => Url::parse(base).ok(),
            _ if base.starts_with('/') => described.join(base).ok(),
            _ => Url::parse(&format!("{}://{base}", described.scheme())).ok(),
        });
        Self {
            base: base.unwrap_or_else(|| described.clone()),
            described: described.clone(),
            session_control: session_control.map(str::to_owned),
        }
    }

    /// For requests about the whole session. Never empty; the usual spelling comes first.
    pub fn of_session(&self) -> Vec<Url> {
        let mut urls = self.of_track(self.session_control.as_deref());
        urls.truncate(SPELLINGS_MAX / 2);
        self.distinct(urls.into_iter().chain(self.of_track(None)))
    }

    /// Never empty; the usual spelling comes first.
    pub fn of_track(&self, control: Option<&str>) -> Vec<Url> {
        let session = self.session_control.as_deref().and_then(absolute);
        let bases = [Some(&self.base), session.as_ref(), Some(&self.described)].into_iter().flatten();
        let texts: Vec<String> = match control.filter(|control| !["", "*"].contains(control)) {
            None => bases
                .flat_map(|base| [base.as_str(), base.as_str().trim_end_matches('/')])
                .map(str::to_owned)
                .collect(),
            Some(control) => match absolute(control) {
                // A camera behind a router names an address of its own.
                Some(url) => vec![url.to_string(), format!("{}{}", origin(&self.described), target(&url))],
                None => {
                    bases.flat_map(|base| appended(base, control)).chain(self.inserted(control)).collect()
                }
            },
        };
        self.distinct(texts.iter().filter_map(|text| Url::parse(text).ok()))
    }

    /// As the stream's own path and more, or else between its path and its query.
    fn inserted(&self, control: &str) -> Option<String> {
        let (origin, path) = (origin(&self.described), self.described.path().trim_end_matches('/'));
        let rest = control.strip_prefix(target(&self.described).trim_end_matches('/'));
        if control.starts_with('/')
            && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?', '&']))
        {
            return Some(format!("{origin}{control}"));
        }
        let query = self.described.query().filter(|_| !control.contains('?'))?;
        Some(format!("{origin}{path}/{}?{query}", control.trim_start_matches('/')))
    }

    fn distinct(&self, all: impl Iterator<Item = Url>) -> Vec<Url> {
        let mut urls = Vec::new();
        for url in all {
            if urls.len() < SPELLINGS_MAX && !urls.contains(&url) {
                urls.push(url);
            }
        }
        if urls.is_empty() { vec![self.base.clone()] } else { urls }
    }
}

fn absolute(control: &str) -> Option<Url> {
    Url::parse(control).ok().filter(Url::has_host)
}

fn origin(url: &Url) -> &str {
    &url[..url::Position::BeforePath]
}

/// Path and query.
fn target(url: &Url) -> &str {
    &url[url::Position::BeforePath..]
}

/// As ffmpeg does it, even after a query. live555 and gortsplib add no second slash, and gortsplib none before a query.
fn appended(base: &Url, control: &str) -> [String; 2] {
    let separator = if base.as_str().ends_with('/') { "" } else { "/" };
    let bare = base.as_str().trim_end_matches('/');
    let between = if control.starts_with(['/', '?']) { "" } else { "/" };
    [format!("{base}{separator}{control}"), format!("{bare}{between}{control}")]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn urls(described: &str, base: Option<&str>, session: Option<&str>) -> ControlUrls {
        ControlUrls::new(&Url::parse(described).unwrap(), base, session)
    }

    fn texts(urls: Vec<Url>) -> Vec<String> {
        urls.into_iter().map(String::from).collect()
    }

    #[test]
    fn the_first_spelling_is_what_most_cameras_expect() {
        for (base, control, expected) in [
            (None, None, "rtsp://cam/live?channel=1"),
            (None, Some("track:1"), "rtsp://cam/live?channel=1/track:1"),
            (Some("cam:554/a/"), Some("b"), "rtsp://cam:554/a/b"),
            (Some("/a"), Some("*"), "rtsp://cam/a"),
            (Some("rtsp://[broken"), Some("rtsp://other/b"), "rtsp://other/b"),
        ] {
            assert_eq!(urls("rtsp://cam/live?channel=1", base, None).of_track(control)[0].as_str(), expected);
        }
    }

    #[test]
    fn the_spellings_of_other_clients_follow() {
        for (base, session, control, expected) in [
            (Some("rtsp://cam"), None, "/live/video", "rtsp://cam/live/video"),
            (Some("rtsp://cam/live/"), None, "/video", "rtsp://cam/live/video"),
            (None, None, "/live/video", "rtsp://cam/live/video"),
            (None, None, "?track=1", "rtsp://cam/live?track=1"),
            (None, Some("rtsp://cam/session"), "video", "rtsp://cam/session/video"),
            (Some("rtsp://10.0.0.1/live/"), None, "video", "rtsp://cam/live/video"),
            (None, None, "rtsp://10.0.0.1:554/live/video", "rtsp://cam/live/video"),
        ] {
            let found = texts(urls("rtsp://cam/live", base, session).of_track(Some(control)));
            assert!(found[1..].iter().any(|url| url == expected), "{expected}: {found:?}");
        }
        let session = urls("rtsp://cam/live", Some("rtsp://cam/live/"), Some("*")).of_session();
        assert_eq!(texts(session), ["rtsp://cam/live/", "rtsp://cam/live"]);
    }

    #[test]
    fn no_spelling_drops_the_channel() {
        for (described, channel) in
            [("rtsp://cam/live?channel=2", "channel=2"), ("rtsp://cam/ch/2", "/ch/2/")]
        {
            for control in ["video", "/video", "/live/video", "/ch/21"] {
                let found = texts(urls(described, None, None).of_track(Some(control)));
                assert!(found.iter().all(|url| url.contains(channel)), "{found:?}");
            }
        }
    }
}

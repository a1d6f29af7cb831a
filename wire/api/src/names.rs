//! What people call a site and its cameras.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::text::is_shown;

/// Two names leave room for the rest of a mail's subject.
const NAME_CHARS_MAX: usize = 60;

/// Each name is one line of at most 60 characters. What has no name other than its id is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteNames {
    pub site: Option<String>,
    /// By id.
    pub cameras: BTreeMap<String, String>,
}

impl SiteNames {
    /// `cameras` has the names by id.
    pub fn new(id: &str, name: Option<&str>, cameras: &BTreeMap<String, String>) -> Self {
        let cameras = cameras.iter().filter_map(|(id, name)| Some((id.clone(), shown(id, name)?)));
        Self { site: name.and_then(|name| shown(id, name)), cameras: cameras.collect() }
    }

    pub fn is_empty(&self) -> bool {
        self.site.is_none() && self.cameras.is_empty()
    }

    /// Its name, or else its id.
    pub fn of_site<'a>(&'a self, id: &'a str) -> &'a str {
        self.site.as_deref().unwrap_or(id)
    }

    /// Its name, or else its id.
    pub fn of_camera<'a>(&'a self, id: &'a str) -> &'a str {
        self.cameras.get(id).map_or(id, String::as_str)
    }

    /// `Harbour Road (shop-1)`, for people who may have to type the id next.
    pub fn with_id(&self, id: &str) -> String {
        self.site.as_ref().map_or_else(|| id.to_owned(), |name| format!("{name} ({id})"))
    }

    /// Replaces `site SITE`, `SITE/CAMERA` and `SITE/CAMERA/STREAM` in a sentence. Commands between backticks keep their ids.
    pub fn put_into(&self, site: &str, sentence: &str) -> String {
        let (mut words, mut previous, mut is_in_command) = (Vec::new(), "", false);
        for word in sentence.split(' ') {
            let ids = word.trim_end_matches([':', ',', ';', '.']);
            let named = match Vec::from_iter(ids.split('/'))[..] {
                _ if is_in_command || self.is_empty() => None,
                [id] if id == site && previous == "site" => self.site.clone(),
                [id, camera] if id == site => Some(self.place(site, camera)),
                [id, camera, stream] if id == site => {
                    Some(format!("{stream} of {}", self.place(site, camera)))
                }
                _ => None,
            };
            words.push(named.map_or_else(|| word.to_owned(), |named| named + &word[ids.len()..]));
            (previous, is_in_command) = (word, is_in_command != (word.matches('`').count() % 2 == 1));
        }
        words.join(" ")
    }

    fn place(&self, site: &str, camera: &str) -> String {
        format!("{} at {}", self.of_camera(camera), self.of_site(site))
    }
}

fn shown(id: &str, name: &str) -> Option<String> {
    let line = name.replace(|one| !is_shown(one), " ");
    let mut characters = line.trim().chars();
    let mut name: String = characters.by_ref().take(NAME_CHARS_MAX).collect();
    if characters.next().is_some() {
        name.pop();
        name.push('…');
    }
    (!name.is_empty() && name != id).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(site: &str, camera: &str) -> SiteNames {
        SiteNames::new("koeln", Some(site), &[("tuer".to_owned(), camera.to_owned())].into())
    }

    #[test]
    fn names_replace_ids_but_not_in_commands_or_in_other_ids() {
        for (sentence, expected) in [
            ("camera koeln/tuer: it fails", "camera Tür at Köln Süd: it fails"),
            ("stream koeln/hof/sub stops", "stream sub of hof at Köln Süd stops"),
            (
                "run `holdfast site koeln koeln/tuer` at site koeln",
                "run `holdfast site koeln koeln/tuer` at site Köln Süd",
            ),
            ("site koeln-2 and node koeln see koeln-2/tuer", "site koeln-2 and node koeln see koeln-2/tuer"),
        ] {
            assert_eq!(names("Köln Süd", "Tür").put_into("koeln", sentence), expected);
        }
    }

    #[test]
    fn a_name_is_one_short_line_and_an_id_is_none() {
        let hostile = names("A\r\nBcc: \u{202e}b\u{9b}", &"ü".repeat(1000));
        assert_eq!(hostile.of_site("koeln"), "A  Bcc:  b");
        assert_eq!(hostile.of_camera("tuer"), "ü".repeat(59) + "…");
        assert!(names(" ", "tuer").is_empty());
    }
}

//! Reads a device's XML, also if it is ill-formed or not in the encoding that it declares. Pure.
//!
//! Elements are found by local name, since devices differ most in their namespaces.

use jiff::Timestamp;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Error, Reader};

/// The profiles of a recorder with 64 channels have about 20,000.
const ELEMENTS_MAX: usize = 50_000;
/// Answers are about 12 deep.
const DEPTH_MAX: usize = 64;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("its ONVIF answer has more than {ELEMENTS_MAX} elements or {DEPTH_MAX} levels")]
pub(super) struct TooLarge;

#[derive(Debug, Default)]
pub(super) struct Element {
    name: String,
    /// Of its namespace.
    prefix: String,
    attributes: String,
    text: String,
    children: Vec<Element>,
}

impl Element {
    /// The result has no name, and contains the document.
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, TooLarge> {
        let text = String::from_utf8_lossy(bytes);
        let mut reader = Reader::from_str(&text);
        let config = reader.config_mut();
        (config.allow_dangling_amp, config.allow_unmatched_ends) = (true, true);
        (config.check_end_names, config.expand_empty_elements) = (false, true);
        let (mut current, mut parents, mut count) = (Self::default(), Vec::new(), 0);
        loop {
            match reader.read_event() {
                Ok(Event::Start(_)) if count == ELEMENTS_MAX || parents.len() == DEPTH_MAX => {
                    return Err(TooLarge);
                }
                Ok(Event::Start(start)) => {
                    count += 1;
                    parents.push(std::mem::replace(&mut current, Self::empty(&start)));
                }
                Ok(Event::End(end)) => {
                    let name = end.local_name().into_inner();
                    let depth =
                        parents.iter().chain([&current]).map(|open| open.name == name).collect::<Vec<_>>();
                    if let Some(depth) = depth.iter().rposition(|matches| *matches).filter(|depth| *depth > 0)
                    {
                        current = current.close(parents.split_off(depth - 1));
                    }
                }
                Ok(Event::Text(text)) => current.text += &text,
                Ok(Event::CData(text)) => current.text += &text,
                Ok(Event::GeneralRef(name)) => current.text += &unescaped(&format!("&{};", &*name)),
                Ok(Event::Eof) => break,
                Ok(_) | Err(Error::IllFormed(_)) => {}
                Err(_) => break,
            }
        }
        Ok(current.close(parents))
    }

    fn empty(start: &BytesStart<'_>) -> Self {
        let (name, attributes) =
            (start.local_name().into_inner().to_owned(), start.attributes_raw().to_owned());
        let prefix = start.name().0.split_once(':').map(|(prefix, _)| prefix.to_owned()).unwrap_or_default();
        Self { name, prefix, attributes, ..Self::default() }
    }

    /// Returns the outermost of its `parents`.
    fn close(self, parents: Vec<Self>) -> Self {
        parents.into_iter().rfold(self, |child, mut parent| {
            parent.children.push(child);
            parent
        })
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn own_text(&self) -> &str {
        self.text.trim()
    }

    pub(super) fn children(&self) -> &[Self] {
        &self.children
    }

    pub(super) fn child(&self, name: &str) -> Option<&Self> {
        self.children.iter().find(|child| child.name == name)
    }

    pub(super) fn prefix(&self) -> &str {
        &self.prefix
    }

    /// From this element down to the first with this name. Empty if there is none.
    pub(super) fn path_to(&self, name: &str) -> Vec<&Self> {
        if self.name == name {
            return vec![self];
        }
        let below = self.children.iter().map(|child| child.path_to(name)).find(|path| !path.is_empty());
        below.map(|below| [vec![self], below].concat()).unwrap_or_default()
    }

    /// Their names, with prefixes, and their values.
    pub(super) fn attributes(&self) -> Vec<(String, String)> {
        let tag = BytesStart::from_content(&self.attributes, 0);
        let mut attributes = tag.html_attributes();
        attributes
            .with_checks(false)
            .flatten()
            .map(|one| (one.key.0.to_owned(), unescaped(&one.value)))
            .collect()
    }

    pub(super) fn attribute(&self, name: &str) -> Option<String> {
        let tag = BytesStart::from_content(&self.attributes, 0);
        let mut attributes = tag.html_attributes();
        let found = attributes.with_checks(false).flatten().find(|attribute| attribute.key.0 == name)?;
        Some(unescaped(&found.value))
    }

    /// Those with this name at any depth, in order, but not within each other.
    pub(super) fn all(&self, name: &str) -> Vec<&Self> {
        self.children
            .iter()
            .flat_map(|child| if child.name == name { vec![child] } else { child.all(name) })
            .collect()
    }

    pub(super) fn first(&self, name: &str) -> Option<&Self> {
        self.children
            .iter()
            .find_map(|child| if child.name == name { Some(child) } else { child.first(name) })
    }

    /// The text of the first element with this name.
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        Some(self.first(name)?.text.trim())
    }

    /// ONVIF's times are in UTC, also if they don't say so.
    pub(super) fn time(&self, name: &str) -> Option<Timestamp> {
        let text = self.text(name)?;
        text.parse().or_else(|_| format!("{text}Z").parse()).ok()
    }

    /// Its text and that of everything in it.
    pub(super) fn whole_text(&self) -> String {
        self.children.iter().fold(self.text.clone(), |text, child| text + " " + &child.whole_text())
    }
}

/// What isn't a valid reference stays as it is: devices forget to escape `&` in URLs.
fn unescaped(text: &str) -> String {
    unescape(text).map_or_else(|_| text.to_owned(), Into::into)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in super::super) fn xml(text: &str) -> Element {
        Element::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn every_way_to_write_a_text_is_read() {
        for written in [
            "a&amp;b=1;c&amp;d",
            "a&b=1;c&d",
            "<![CDATA[a&b=1;c&d]]>",
            " a&#38;b=1;<!-- <x:Uri> -->c&#x26;d\n",
        ] {
            let document = xml(&format!("<!-- <Uri>old</Uri> --><a b='>'><x:Uri>{written}</y:Uri></a>"));
            assert_eq!(document.text("Uri"), Some("a&b=1;c&d"), "{written}");
        }
    }

    #[test]
    fn wrong_encodings_and_tags_that_do_not_match_lose_nothing_else() {
        let document = b"\xef\xbb\xbf<?xml version='1.0' encoding='UTF-16'?></x></><P token=1><N>\xc9\xe3<br></P><P token=\"a&amp;b\"><M>m";
        let document = Element::parse(document).unwrap();
        let tokens: Vec<_> =
            document.all("P").iter().filter_map(|profile| profile.attribute("token")).collect();
        assert_eq!((tokens, document.text("M")), (vec!["1".to_owned(), "a&b".to_owned()], Some("m")));
    }

    #[test]
    fn size_and_depth_are_limited() {
        for (tag, most) in [("<a>", DEPTH_MAX), ("<a/>", ELEMENTS_MAX)] {
            assert!(Element::parse(tag.repeat(most).as_bytes()).is_ok());
            assert_eq!(Element::parse(tag.repeat(most + 1).as_bytes()).err(), Some(TooLarge));
        }
    }
}

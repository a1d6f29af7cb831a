//! Paths of configuration keys, the known keys of a section, and suggestions for misspelt keys.

use std::cell::Cell;
use std::fmt::Write;

use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{Deserialize, Deserializer, Error as _, IntoDeserializer, Visitor};

/// A part of a key's path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyComponent {
    /// A key in a section.
    Key(String),
    /// An element of a list.
    Index(usize),
}

/// Parses `camera[0].stream[1].url`. The dots after `]` are optional, as the `config` crate omits them.
pub fn parse(path: &str) -> Vec<KeyComponent> {
    let mut steps = Vec::new();
    for part in path.split(['.', ']']) {
        let (key, index) = part.split_once('[').unwrap_or((part, ""));
        if !key.is_empty() {
            steps.push(KeyComponent::Key(key.to_owned()));
        }
        steps.extend(index.parse().map(KeyComponent::Index));
    }
    steps
}

/// Formats a path as `camera[0].stream[1].url`.
pub fn format(steps: &[KeyComponent]) -> String {
    let mut path = String::new();
    for step in steps {
        let dot = if path.is_empty() { "" } else { "." };
        // Writing to a string can't fail.
        let _ = match step {
            KeyComponent::Key(key) => write!(path, "{dot}{key}"),
            KeyComponent::Index(index) => write!(path, "[{index}]"),
        };
    }
    path
}

/// The path of a key that no field has read.
pub(super) fn from_ignored(path: &serde_ignored::Path<'_>) -> Vec<KeyComponent> {
    use serde_ignored::Path;
    let (parent, step) = match path {
        Path::Root => return Vec::new(),
        Path::Seq { parent, index } => (parent, Some(KeyComponent::Index(*index))),
        Path::Map { parent, key } => (parent, Some(KeyComponent::Key(key.clone()))),
        Path::Some { parent } | Path::NewtypeStruct { parent } | Path::NewtypeVariant { parent } => {
            (parent, None)
        }
    };
    let mut steps = from_ignored(parent);
    steps.extend(step);
    steps
}

/// The keys of `T` in the section at `path`. Empty if there is no such section.
///
/// serde only passes the names of fields to a deserializer, so this implements one that follows the path.
pub fn known<'de, T: Deserialize<'de>>(path: &[KeyComponent]) -> &'static [&'static str] {
    let found = Cell::new(&[][..]);
    // This always returns an error, since it stops when the keys are known.
    let _ = T::deserialize(KeyFinder { path, found: &found });
    found.get()
}

#[derive(Clone, Copy)]
struct KeyFinder<'a> {
    path: &'a [KeyComponent],
    found: &'a Cell<&'static [&'static str]>,
}

impl KeyFinder<'_> {
    fn end<T>() -> Result<T, Error> {
        Err(Error::custom("the walk ends here"))
    }
}

impl<'de> Deserializer<'de> for KeyFinder<'_> {
    type Error = Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.path {
            [] => {
                self.found.set(fields);
                Self::end()
            }
            [KeyComponent::Key(key), path @ ..] => visitor
                .visit_map(MapDeserializer::new(std::iter::once((key.as_str(), KeyFinder { path, ..self })))),
            [KeyComponent::Index(_), ..] => Self::end(),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.path {
            [KeyComponent::Index(_), path @ ..] => {
                visitor.visit_seq(SeqDeserializer::new(std::iter::once(KeyFinder { path, ..self })))
            }
            _ => Self::end(),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Error> {
        Self::end()
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct tuple tuple_struct map enum identifier ignored_any
    }
}

impl<'de> IntoDeserializer<'de, Error> for KeyFinder<'_> {
    type Deserializer = Self;
    fn into_deserializer(self) -> Self {
        self
    }
}

/// The known name that is most similar to `word`, if it is similar enough.
pub fn closest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // Up to a third of the letters may be wrong.
    let limit = (word.chars().count() / 3).max(1);
    let near = known.into_iter().map(|known| (strsim::osa_distance(word, known), known));
    near.filter(|(distance, _)| *distance <= limit)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, known)| known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_read_back_as_written() {
        for path in ["site", "camera[0].stream[12].url", "a.b.c"] {
            assert_eq!(format(&parse(path)), path);
        }
        assert_eq!(format(&parse("camera[0]stream[1]url")), "camera[0].stream[1].url");
    }

    #[test]
    fn only_similar_keys_are_suggested() {
        let known = ["segment_s", "fragment_ms", "dir"];
        assert_eq!(closest("segmnt_s", known), Some("segment_s"));
        assert_eq!(closest("dirr", known), Some("dir"));
        assert_eq!(closest("retention", known), None);
        assert_eq!(closest("nmae", ["id", "name"]), Some("name"));
    }
}

//! Lists every variant and field that a type deserializes, by making up values of it.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::value::Error;
use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, IntoDeserializer, Visitor};

/// Each type that checks its text accepts one of these.
const TEXTS: [&str; 2] = ["aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "a/b"];

/// A value with all optional fields set, and the paths of its parts, such as `SetVault.node u64`.
pub(super) struct Sample<T> {
    pub(super) value: T,
    pub(super) paths: BTreeSet<String>,
}

/// Values that together have every variant of every enum in `T`.
pub(super) fn samples<T: DeserializeOwned>(root: &str) -> Vec<Sample<T>> {
    let (mut walk, mut samples) = (Walk { waiting: vec![String::new()], ..Walk::default() }, Vec::new());
    while let Some(variant) = walk.waiting.pop() {
        walk.wanted = variant;
        let value = loop {
            walk.paths.clear();
            match T::deserialize(At { walk: &mut walk, path: root.to_owned() }) {
                Ok(value) => break value,
                Err(error) => {
                    let text = walk.texts.entry(walk.last_text.clone()).or_default();
                    *text += 1;
                    assert!(*text < TEXTS.len(), "can't make up a value after {}: {error}", walk.last_text);
                }
            }
        };
        samples.push(Sample { value, paths: walk.paths.clone() });
    }
    samples
}

#[derive(Default)]
struct Walk {
    /// The path of the variant that this value must have, with a dot at its end.
    wanted: String,
    waiting: Vec<String>,
    variants: BTreeSet<String>,
    paths: BTreeSet<String>,
    /// Which of [`TEXTS`] each path takes.
    texts: BTreeMap<String, usize>,
    last_text: String,
}

struct At<'a> {
    walk: &'a mut Walk,
    path: String,
}

/// The parts of a struct, list or map.
struct Parts<'a> {
    walk: &'a mut Walk,
    paths: std::vec::IntoIter<String>,
}

impl<'a> At<'a> {
    fn note(&mut self, kind: &str) {
        self.walk.paths.insert(format!("{} {kind}", self.path));
    }

    fn parts(self, names: &[&str]) -> Parts<'a> {
        let paths: Vec<_> = names.iter().map(|name| format!("{}.{name}", self.path)).collect();
        Parts { walk: self.walk, paths: paths.into_iter() }
    }
}

macro_rules! plain {
    ($($method:ident $visit:ident $kind:literal $value:literal,)*) => {$(
        fn $method<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Error> {
            self.note($kind);
            visitor.$visit($value)
        }
    )*};
}

impl<'de> Deserializer<'de> for At<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        panic!("{} has a kind of type that this test doesn't know yet", self.path)
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 i128 u128 f32 char bytes byte_buf unit unit_struct tuple_struct identifier ignored_any
    }

    plain! {
        deserialize_bool visit_bool "bool" true,
        deserialize_u8 visit_u8 "u8" 1,
        deserialize_u16 visit_u16 "u16" 1,
        deserialize_u32 visit_u32 "u32" 1,
        deserialize_u64 visit_u64 "u64" 1,
        deserialize_i64 visit_i64 "i64" 1,
        deserialize_f64 visit_f64 "f64" 1.0,
    }

    fn deserialize_str<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Error> {
        self.note("text");
        let text = TEXTS[self.walk.texts.get(&self.path).copied().unwrap_or(0)];
        self.walk.last_text = self.path;
        visitor.visit_borrowed_str(text)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(At { walk: self.walk, path: self.path + "?" })
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.parts(&["[]"]))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.parts(&vec![format!("[{length}]").as_str(); length]))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(self.parts(&["{key}", "{}"]))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(self.parts(fields))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut chosen = variants[0];
        for variant in variants {
            let path = format!("{}.{variant}", self.path);
            if self.walk.wanted.strip_prefix(&path).is_some_and(|rest| rest.starts_with(['.', '?'])) {
                chosen = variant;
            }
            if self.walk.variants.insert(path.clone()) {
                self.walk.waiting.push(path + ".");
            }
        }
        visitor.visit_enum(At { walk: self.walk, path: format!("{}.{chosen}", self.path) })
    }
}

impl<'de> de::SeqAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        self.paths.next().map(|path| seed.deserialize(At { walk: self.walk, path })).transpose()
    }
}

impl<'de> de::MapAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        de::SeqAccess::next_element_seed(self, seed).map(Option::unwrap)
    }
}

impl<'de> de::EnumAccess<'de> for At<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        let name: de::value::StrDeserializer<Error> =
            self.path.rsplit('.').next().unwrap().into_deserializer();
        Ok((seed.deserialize(name)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for At<'_> {
    type Error = Error;

    fn unit_variant(mut self) -> Result<(), Error> {
        self.note("unit");
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.parts(fields))
    }
}

//! Holds every call against the examples in `dc-hub/golden/calls`, whose README says how they are written.

use std::collections::BTreeSet;
use std::path::Path;

use bytes::Bytes;
use serde_json::Value;

use super::{Call, Payload, Streamed};

pub(crate) struct Example {
    place: String,
    topic: String,
    pub(crate) is_question: bool,
    pub(crate) bytes: Bytes,
}

fn texts(dir: &Path, extension: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(texts(&path, extension));
        } else if path.extension().is_some_and(|own| own == extension) {
            found.push((path.display().to_string(), std::fs::read_to_string(&path).unwrap()));
        }
    }
    found
}

fn all() -> Vec<Example> {
    let mut examples = Vec::new();
    for (file, text) in texts(&Path::new(env!("CARGO_MANIFEST_DIR")).join("golden/calls"), "txt") {
        let mut topic = "";
        for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.is_empty()) {
            let (place, (mark, rest)) = (format!("{file}:{}", index + 1), line.split_once(' ').unwrap());
            if mark == ">" {
                topic = rest;
                continue;
            }
            assert!(["?", "!"].contains(&mark), "{place}");
            let byte = |hex: &str, at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            let bytes = match rest.strip_prefix("0x") {
                Some(hex) => (0..hex.len()).step_by(2).map(|at| byte(hex, at)).collect(),
                None => Bytes::from(rest.to_owned()),
            };
            examples.push(Example { place, topic: topic.to_owned(), is_question: mark == "?", bytes });
        }
    }
    examples
}

/// Whether `now` has all that `then` has. Objects may have gained members.
fn covers(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            then.iter().all(|(key, then)| now.get(key).is_some_and(|now| covers(now, then)))
        }
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| covers(now, then))
        }
        _ => now == then,
    }
}

/// As in the files.
pub(crate) fn spell(bytes: &[u8]) -> String {
    match serde_json::from_slice::<Value>(bytes) {
        Ok(_) => String::from_utf8_lossy(bytes).into_owned(),
        Err(_) => bytes.iter().fold("0x".to_owned(), |text, byte| format!("{text}{byte:02x}")),
    }
}

impl Example {
    /// Panics unless `written` says all that this example says.
    pub(crate) fn check(&self, written: &[u8]) {
        let is_same = match (serde_json::from_slice(written), serde_json::from_slice(&self.bytes)) {
            (Ok(now), Ok(then)) => covers(&now, &then),
            _ => written == self.bytes,
        };
        assert!(is_same, "{} is now written as {}", self.place, spell(written));
    }
}

pub(crate) trait Recorded {
    fn check(topic: &str, examples: &[Example]);
}

impl<T: Payload> Recorded for T {
    fn check(topic: &str, examples: &[Example]) {
        assert!(
            !examples.is_empty(),
            "`{topic}` needs a question and an answer in golden/calls/unreleased.txt"
        );
        for example in examples {
            let read = T::decode(example.bytes.clone());
            let read = read.unwrap_or_else(|error| panic!("{} can't be read: {error}", example.place));
            example.check(&read.encode().unwrap());
        }
    }
}

impl Recorded for Streamed {
    fn check(_: &str, _: &[Example]) {}
}

impl<Q, A> Call<Q, A> {
    pub(crate) fn examples(self) -> Vec<Example> {
        all().into_iter().filter(|example| example.topic == self.topic).collect()
    }

    /// For the messages on a stream.
    pub(crate) fn check_messages<M>(self, decode: fn(Bytes) -> Option<M>, encode: fn(&M) -> Vec<u8>) {
        let messages = Vec::from_iter(self.examples().into_iter().filter(|example| !example.is_question));
        assert!(!messages.is_empty(), "`{}` has no recorded messages", self.topic);
        for message in messages {
            let read = decode(message.bytes.clone());
            message.check(&encode(&read.unwrap_or_else(|| panic!("{} can't be read", message.place))));
        }
    }

    pub(crate) fn check_examples(self)
    where
        Q: Recorded,
        A: Recorded,
    {
        let (questions, answers): (Vec<_>, Vec<_>) =
            self.examples().into_iter().partition(|example| example.is_question);
        Q::check(self.topic, &questions);
        A::check(self.topic, &answers);
    }
}

#[test]
fn each_recorded_topic_is_declared_once() {
    let mut declared = Vec::new();
    for (file, text) in texts(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), "rs") {
        assert!(file.contains("cluster/relay") || !text.contains("::declared("), "{file} must use `call!`");
        let lines = text.lines().filter(|line| line.starts_with("call!("));
        declared.extend(lines.map(|line| line.split('"').nth(1).unwrap().to_owned()));
    }
    declared.sort();
    let recorded: BTreeSet<_> = all().into_iter().map(|example| example.topic).collect();
    assert_eq!(declared, Vec::from_iter(recorded));
}

#[test]
fn only_an_added_member_is_no_change() {
    let then = serde_json::json!({ "sites": [{ "bytes": 1 }] });
    let is_covered = |now: &str| covers(&serde_json::from_str(now).unwrap(), &then);
    assert!(is_covered(r#"{ "sites": [{ "bytes": 1, "more": 2 }] }"#));
    for changed in
        [r#"{ "sites": [{ "size": 1 }] }"#, r#"{ "sites": [{ "bytes": "1" }] }"#, r#"{ "sites": [] }"#]
    {
        assert!(!is_covered(changed), "{changed}");
    }
}

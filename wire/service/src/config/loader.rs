//! Reads a TOML file and environment variables into a schema, and collects all problems.
//!
//! Unknown keys are problems, because a misspelt setting would have no effect. An unknown section that sets nothing is none,
//! unless its name looks misspelt. If a value has the wrong type, it is removed and loading continues, so that all problems
//! are found in one run. Therefore all keys of a schema should be optional.
//!
//! Environment variables override the file: `HOLDFAST__ARCHIVE__SEGMENT_S=5` sets `archive.segment_s`, and
//! `HOLDFAST__CAMERA__0__NAME` the first camera's name. They can change elements of lists in the file, but
//! not add any.

use std::collections::HashMap;
use std::path::Path;

use config::{Config, ConfigError, Environment, File, FileFormat, Value, ValueKind};
use input::file;
use serde::de::DeserializeOwned;

use super::check::{PROBLEMS_MAX, Validator};
use super::keys::{self, KeyComponent};
use super::report::{ConfigProblem, PREFIX};
use super::source::ValueOrigins;

/// A configuration read from a file and the environment.
pub struct LoadedConfig<T> {
    /// The values, without the invalid ones. `None` if the file can't be read at all.
    pub value: Option<T>,
    pub problems: Vec<ConfigProblem>,
    /// Where the values came from.
    pub source: ValueOrigins,
}

impl<T> LoadedConfig<T> {
    /// Continues with the checks, which add to the problems found here.
    pub fn into_validator(self) -> (Validator, Option<T>) {
        (Validator::new(self.source, self.problems), self.value)
    }
}

/// The environment variables of this process that are valid text.
pub fn environment() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// Reads `file`, then `env`.
pub fn load<T: DeserializeOwned>(
    file: &Path,
    env: impl Iterator<Item = (String, String)>,
) -> LoadedConfig<T> {
    let mut source = ValueOrigins { file: file.to_owned(), variables: Vec::new() };
    let tree = match read(file) {
        Ok(tree) => tree,
        Err(message) => {
            let problems = vec![source.problem("", message)];
            return LoadedConfig { value: None, problems, source };
        }
    };
    let mut problems = Vec::new();
    let mut values = HashMap::new();
    for (name, value) in env.filter(|(name, _)| name.starts_with(PREFIX)) {
        match path_of::<T>(&name, &tree.cache) {
            Ok(path) => {
                values.insert(path.clone(), value);
                source.variables.push((path, name));
            }
            Err(message) => problems.push(ConfigProblem {
                file: "environment".into(),
                key: name,
                message,
                is_doubt: false,
            }),
        }
    }
    let overlaid = Config::builder()
        .add_source(tree)
        // Values stay text until the schema determines their type. Otherwise the password "007" would
        // become 7.
        .add_source(Environment::default().source(Some(values)))
        .build();
    let value = match overlaid {
        Ok(overlaid) => settle(overlaid.cache, &source, &mut problems),
        Err(error) => {
            problems.push(source.problem("", error.to_string()));
            None
        }
    };
    problems.sort_by(|a, b| (&a.file, &a.key).cmp(&(&b.file, &b.key)));
    LoadedConfig { value, problems, source }
}

/// Returns the file's content without any check, and without what the environment overrides.
pub fn read_as_json(file: &Path) -> Result<serde_json::Value, String> {
    read(file)?.try_deserialize().map_err(|error| error.to_string())
}

fn read(file: &Path) -> Result<Config, String> {
    let text = file::read_text(file, file::CONFIGURATION).map_err(|error| match error.is_missing() {
        true => "there is no such file; create one with `holdfast init`, or choose another with --config"
            .to_owned(),
        false => error.to_string(),
    })?;
    let text = if text.contains('\n') { text } else { text.replace('\r', "\n") };
    Config::builder()
        .add_source(File::from_str(&text, FileFormat::Toml))
        .build()
        .map_err(|error| syntax(&error.to_string()))
}

/// What word processors and web pages put into a line, and what looks right on the screen.
fn lookalike(line: &str) -> Option<&'static str> {
    let before_value = line.split(['"', '\'']).next().unwrap_or_default();
    if before_value.contains(['“', '”', '„', '‘', '’']) {
        Some("replace the curly quotes in this line with straight ones")
    } else if before_value.contains(['\u{a0}', '\u{202f}', '\u{200b}', '\u{3000}', '\u{feff}']) {
        Some("this line has a no-break space or an invisible character: type it again")
    } else if before_value.contains("```") {
        Some("remove the ``` lines, which were copied with the example")
    } else if line.contains('\\') {
        Some("write a value that has a backslash in single quotes")
    } else {
        None
    }
}

/// The position and reason of a TOML error. The text of the line is omitted, since it may contain a
/// password.
pub fn syntax(error: &str) -> String {
    let mut lines = error.lines();
    let place = lines.next().unwrap_or_default();
    let place = place.strip_prefix("TOML parse error at ").unwrap_or(place);
    let quoted = |line: &&str| {
        line.trim_start().trim_start_matches(|c: char| c.is_ascii_digit()).trim_start().starts_with('|')
    };
    let hint = lines.clone().take_while(quoted).find_map(lookalike);
    let reason: Vec<&str> =
        lines.skip_while(quoted).map(str::trim).filter(|line| !line.is_empty()).chain(hint).collect();
    if reason.is_empty() {
        format!("is not TOML: {place}")
    } else {
        format!("{place}: {}", reason.join("; "))
    }
}

/// The key that an environment variable sets.
fn path_of<T: DeserializeOwned>(name: &str, tree: &Value) -> Result<String, String> {
    let mut steps = Vec::new();
    for part in name[PREFIX.len()..].to_lowercase().split("__") {
        let known = part.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-');
        if part.is_empty() || !known {
            return Err(
                "is not a setting; use HOLDFAST__SECTION__KEY, for example HOLDFAST__ARCHIVE__DIR".into()
            );
        }
        let Ok(index) = part.parse() else {
            steps.push(KeyComponent::Key(part.to_owned()));
            continue;
        };
        steps.push(KeyComponent::Index(index));
        if find(tree, &steps).is_none() {
            let path = keys::format(&steps);
            return Err(format!(
                "the file has no {path}; add it there, since environment variables can't add elements to lists"
            ));
        }
    }
    // Rejected here, because an unknown key would replace values from the file.
    if matches!(steps.last(), Some(KeyComponent::Key(_))) && !is_key::<T>(&steps) {
        return Err(unknown::<T>(&steps));
    }
    Ok(keys::format(&steps))
}

fn is_key<T: DeserializeOwned>(path: &[KeyComponent]) -> bool {
    matches!(path, [parent @ .., KeyComponent::Key(key)] if keys::known::<T>(parent).contains(&key.as_str()))
}

fn find<'a>(tree: &'a Value, steps: &[KeyComponent]) -> Option<&'a Value> {
    steps.iter().try_fold(tree, |at, step| match (&at.kind, step) {
        (ValueKind::Table(table), KeyComponent::Key(key)) => table.get(key),
        (ValueKind::Array(array), KeyComponent::Index(index)) => array.get(*index),
        _ => None,
    })
}

/// Removes the value at `steps`. If it is part of a list, the whole list is removed, so that the positions
/// of other elements don't change.
fn take_out(tree: &mut Value, steps: &[KeyComponent]) -> bool {
    let Some(last) = steps.iter().rposition(|step| matches!(step, KeyComponent::Key(_))) else {
        return false;
    };
    let (parents, KeyComponent::Key(key)) = (&steps[..last], &steps[last]) else { return false };
    let parent = parents.iter().try_fold(tree, |at, step| match (&mut at.kind, step) {
        (ValueKind::Table(table), KeyComponent::Key(key)) => table.get_mut(key),
        (ValueKind::Array(array), KeyComponent::Index(index)) => array.get_mut(*index),
        _ => None,
    });
    match parent.map(|parent| &mut parent.kind) {
        Some(ValueKind::Table(table)) => table.remove(key).is_some(),
        _ => false,
    }
}

/// Deserializes `tree`, and records the keys that no field has read as problems. Invalid values are recorded too and removed,
/// then it starts again.
fn settle<T: DeserializeOwned>(
    mut tree: Value,
    source: &ValueOrigins,
    problems: &mut Vec<ConfigProblem>,
) -> Option<T> {
    loop {
        let mut unread = Vec::new();
        let read = serde_ignored::deserialize(tree.clone(), |path| unread.push(keys::from_ignored(&path)));
        if let Err(error) = &read {
            let (path, message) = explain(error, &tree);
            problems.push(source.problem(&path, message));
            // Each attempt copies the whole tree.
            if problems.len() < PROBLEMS_MAX && take_out(&mut tree, &keys::parse(&path)) {
                continue;
            }
        }
        let mistakes = unread.iter().filter(|path| !sets_nothing::<T>(&tree, path)).take(PROBLEMS_MAX);
        problems.extend(mistakes.map(|path| source.problem(&keys::format(path), unknown::<T>(path))));
        return read.ok();
    }
}

/// Whether the unknown key at `path` is an empty section that is like no known one. The likeness matters because some sections,
/// such as `[rtsp]`, switch something on by their header alone.
fn sets_nothing<T: DeserializeOwned>(tree: &Value, path: &[KeyComponent]) -> bool {
    let [parent @ .., KeyComponent::Key(key)] = path else { return false };
    let value = find(tree, path).map(|value| &value.kind);
    matches!(value, Some(ValueKind::Table(table)) if table.is_empty())
        && keys::closest(key, keys::known::<T>(parent).iter().copied()).is_none()
}

fn unknown<T: DeserializeOwned>(path: &[KeyComponent]) -> String {
    let (parent, key) = match path {
        [parent @ .., KeyComponent::Key(key)] => (parent, key.as_str()),
        _ => (path, ""),
    };
    let known = keys::known::<T>(parent);
    match keys::closest(key, known.iter().copied()) {
        Some(meant) => format!("unknown key; did you mean `{meant}`?"),
        None if known.is_empty() => "unknown key; remove it".to_owned(),
        None => format!("unknown key; remove it, or use one of `{}`", known.join("`, `")),
    }
}

/// The key of an invalid value, and the reason. The value itself is omitted, since it may be a password.
fn explain(error: &ConfigError, tree: &Value) -> (String, String) {
    let (path, reason) = match error {
        ConfigError::Type { key, expected, .. } => (key.clone(), format!(", expected {expected}")),
        ConfigError::At { error, key, .. } => (key.clone(), error.to_string()),
        ConfigError::NotFound(key) => {
            return (keys::format(&keys::parse(key)), "is missing; add it".to_owned());
        }
        other => (None, other.to_string()),
    };
    let path = keys::format(&keys::parse(&path.unwrap_or_default()));
    let found = find(tree, &keys::parse(&path)).map_or("something else", |value| match value.kind {
        ValueKind::Nil => "nothing",
        ValueKind::Boolean(_) => "true or false",
        ValueKind::Float(_) => "a number with a fraction",
        ValueKind::I64(number) if number < 0 => "a negative number",
        ValueKind::String(_) => "text",
        ValueKind::Table(_) => "a section",
        ValueKind::Array(_) => "a list",
        _ => "a number",
    });
    let message = match reason.rsplit_once(", expected ") {
        Some((_, expected)) => format!("is {found}, but must be {expected}"),
        None => reason,
    };
    (path, message)
}

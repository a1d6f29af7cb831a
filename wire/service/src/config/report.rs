//! Problems of a configuration, and how they are printed.

use std::fmt;
use std::path::{Path, PathBuf};

use serde::Serialize;

/// The prefix of environment variables that are settings.
pub const PREFIX: &str = "HOLDFAST__";

/// A problem or warning.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigProblem {
    /// The file, or `environment` if the value came from there.
    pub file: PathBuf,
    /// For example `camera[0].stream[1].url`, or the name of an environment variable. Empty if the whole
    /// file is affected.
    pub key: String,
    /// What is wrong, and what to do.
    pub message: String,
    /// Whether this is a warning of a value with two meanings. `check` refuses that, but a daemon still starts.
    #[serde(skip)]
    pub is_doubt: bool,
}

impl ConfigProblem {
    /// For problems found after the file was read. The key may have been set by an environment variable.
    pub fn with_key(file: &Path, key: &str, message: String) -> Self {
        let variable = PREFIX.to_owned() + &key.replace('.', "__").to_uppercase();
        match std::env::var_os(&variable) {
            Some(_) => Self { file: "environment".into(), key: variable, message, is_doubt: false },
            None => Self { file: file.to_owned(), key: key.to_owned(), message, is_doubt: false },
        }
    }

    /// Whether it is about a key of this section, in the file or in the environment.
    pub fn is_in(&self, section: &str) -> bool {
        let key = self.key.trim_start_matches(PREFIX).replace("__", ".").to_lowercase();
        key.split('.').next() == Some(section)
    }
}

impl fmt::Display for ConfigProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, key, message, .. } = self;
        if key.is_empty() {
            write!(f, "{}: {message}", file.display())
        } else {
            write!(f, "{}: {key}: {message}", file.display())
        }
    }
}

/// A configuration with its warnings, or all problems.
pub type ValidationResult<T> = Result<(T, Vec<ConfigProblem>), Vec<ConfigProblem>>;

/// Prints the result: with `json`, one line `{"ok","problems","warnings"}`, otherwise one line per problem,
/// `FILE: key: message`. Returns whether the configuration is valid.
pub fn report<T>(outcome: &ValidationResult<T>, json: bool) -> bool {
    println!("{}", render(outcome, json));
    outcome.is_ok()
}

/// The text that [`report`] prints.
pub fn render<T>(outcome: &ValidationResult<T>, json: bool) -> String {
    let none = Vec::new();
    let (problems, warnings) = match outcome {
        Ok((_, warnings)) => (&none, warnings),
        Err(problems) => (problems, &none),
    };
    if json {
        let ok = outcome.is_ok();
        return serde_json::json!({ "ok": ok, "problems": problems, "warnings": warnings }).to_string();
    }
    let mut lines: Vec<String> = problems.iter().map(ConfigProblem::to_string).collect();
    lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
    if outcome.is_ok() {
        lines.push("the configuration is valid".to_owned());
    }
    lines.join("\n")
}

//! Remembers which file or environment variable has set a key.

use std::path::{Path, PathBuf};

use super::report::ConfigProblem;

/// Where the values of a configuration came from.
#[derive(Clone, Debug)]
pub struct ValueOrigins {
    pub(super) file: PathBuf,
    /// (key, environment variable)
    pub(super) variables: Vec<(String, String)>,
}

impl ValueOrigins {
    /// A problem with `key`, attributed to the file or to the environment variable that set it.
    pub fn problem(&self, key: &str, message: impl Into<String>) -> ConfigProblem {
        let message = message.into();
        let under = |whole: &str| {
            let rest = key.strip_prefix(whole);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        };
        match self.variables.iter().find(|(path, _)| under(path)) {
            Some((_, variable)) => {
                ConfigProblem { file: "environment".into(), key: variable.clone(), message, is_doubt: false }
            }
            None => ConfigProblem { file: self.file.clone(), key: key.to_owned(), message, is_doubt: false },
        }
    }

    pub fn file(&self) -> &Path {
        &self.file
    }

    /// The folder from which relative paths in the file are resolved.
    pub fn folder(&self) -> PathBuf {
        let file = std::path::absolute(&self.file).unwrap_or_else(|_| self.file.clone());
        file.parent().map(Path::to_owned).unwrap_or_default()
    }
}

//! Converts a configuration file's values to those that the program uses, and collects all problems.
//!
//! If a value is invalid, the methods record a problem and continue with the default, so that all problems
//! are found in one run. [`Validator::finish`] returns the result.

use std::fs::File;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::keys::closest;
use super::report::{ConfigProblem, ValidationResult};
use super::source::ValueOrigins;
use super::values::{Flag, Integer, Number, Text};

/// Problems beyond this many are found after those were corrected. The same holds for warnings.
pub(super) const PROBLEMS_MAX: usize = 100;

/// A setting with a fixed set of values.
pub trait EnumSetting: Copy + Default + PartialEq + 'static {
    /// The names of all values.
    const NAMES: &'static [(&'static str, Self)];

    fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(_, value)| *value == self).map_or("", |(word, _)| word)
    }

    /// The value with this name, or the default if there is none.
    fn from_name(word: &str) -> Self {
        Self::NAMES.iter().find(|(known, _)| *known == word).map_or(Self::default(), |(_, value)| *value)
    }
}

/// Declares an enum for a setting with a fixed set of values.
#[macro_export]
macro_rules! setting_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$word_doc:meta])* $word:literal => $variant:ident),+ $(,)? }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub enum $name {
            $($(#[$word_doc])* $variant),+
        }

        impl $crate::config::check::EnumSetting for $name {
            const NAMES: &'static [(&'static str, Self)] = &[$(($word, Self::$variant)),+];
        }
    };
}

/// Collects problems and warnings.
pub struct Validator {
    source: ValueOrigins,
    folder: PathBuf,
    problems: Vec<ConfigProblem>,
    warnings: Vec<ConfigProblem>,
    secret_files: Vec<PathBuf>,
    /// `None` if such files are problems like any other.
    unusable_files: Option<Vec<ConfigProblem>>,
}

impl Validator {
    /// Begins with the problems that the loader found.
    pub fn new(source: ValueOrigins, problems: Vec<ConfigProblem>) -> Self {
        let folder = source.folder();
        Self {
            source,
            folder,
            problems,
            warnings: Vec::new(),
            secret_files: Vec::new(),
            unusable_files: None,
        }
    }

    /// Records a problem: the configuration can't be used.
    pub fn problem(&mut self, key: &str, message: impl Into<String>) {
        if self.problems.len() < PROBLEMS_MAX {
            self.problems.push(self.source.problem(key, message));
        }
    }

    /// Records a warning: the configuration can be used, but somebody should look at it.
    pub fn warn(&mut self, key: &str, message: impl Into<String>) {
        if self.warnings.len() < PROBLEMS_MAX {
            self.warnings.push(self.source.problem(key, message));
        }
    }

    /// Records that a value has two meanings. It keeps the one that it has had, so that the daemon starts, and `check` fails.
    pub fn doubt(&mut self, key: &str, message: impl Into<String>) {
        if self.warnings.len() < PROBLEMS_MAX {
            self.warnings.push(ConfigProblem { is_doubt: true, ..self.source.problem(key, message) });
        }
    }

    /// Records that a file with a certificate or a secret can't be used, which can happen to a valid configuration.
    pub fn unusable_file(&mut self, key: &str, message: impl Into<String>) {
        match &mut self.unusable_files {
            Some(tolerated) => tolerated.push(self.source.problem(key, message)),
            None => self.problem(key, message),
        }
    }

    /// From now on, an [unusable file](Self::unusable_file) leaves the configuration valid.
    pub fn tolerate_unusable_files(&mut self) {
        self.unusable_files.get_or_insert_default();
    }

    /// Returns the unusable files that were tolerated.
    pub fn unusable_files(&self) -> &[ConfigProblem] {
        self.unusable_files.as_deref().unwrap_or_default()
    }

    pub fn file(&self) -> &Path {
        self.source.file()
    }

    /// A setting that has no default.
    pub fn required(&mut self, key: &str, text: Option<Text>, example: &str) -> Option<String> {
        if text.is_none() {
            self.missing(key, format!("is missing; add it, for example {example}"));
        }
        text.map(|text| text.0)
    }

    /// Records that `key` is missing, unless it was only removed because its value was invalid.
    pub fn missing(&mut self, key: &str, message: impl Into<String>) {
        let problem = self.source.problem(key, message);
        if !self.problems.iter().any(|known| (&known.file, &known.key) == (&problem.file, &problem.key)) {
            self.problem(key, problem.message);
        }
    }

    pub fn parsed<T, E: std::fmt::Display>(
        &mut self,
        key: &str,
        text: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        parse(text).map_err(|error| self.problem(key, error.to_string())).ok()
    }

    /// Like [`Self::parsed`], with the reader's notes as warnings.
    pub fn noted<T, E: std::fmt::Display>(
        &mut self,
        key: &str,
        text: &str,
        read: impl FnOnce(&str) -> Result<input::Noted<T>, E>,
    ) -> Option<T> {
        Some(self.parsed(key, text, read)?.tell(|note| self.warn(key, note)))
    }

    pub fn integer(
        &mut self,
        key: &str,
        number: Option<Integer>,
        default: u64,
        range: RangeInclusive<u64>,
    ) -> u64 {
        let number = number.map_or(default, |number| number.0);
        if !range.contains(&number) {
            let (least, most) = (range.start(), range.end());
            self.problem(key, format!("is {number}, but must be from {least} to {most}"));
        }
        number
    }

    pub fn number(&mut self, key: &str, number: Option<Number>, range: RangeInclusive<f64>) -> Option<f64> {
        let Number(number) = number?;
        if !range.contains(&number) {
            let (least, most) = (range.start(), range.end());
            self.problem(key, format!("is {number}, but must be from {least} to {most}"));
        }
        Some(number)
    }

    pub fn flag(&mut self, flag: Option<Flag>, default: bool) -> bool {
        flag.map_or(default, |flag| flag.0)
    }

    /// One of the names of a [`EnumSetting`].
    pub fn choice<T: EnumSetting>(&mut self, key: &str, text: Option<Text>) -> T {
        let Some(Text(text)) = text else { return T::default() };
        let text = input::pasted::plain(&text).to_ascii_lowercase();
        if let Some((_, value)) = T::NAMES.iter().find(|(word, _)| *word == text) {
            return *value;
        }
        let words = T::NAMES.iter().map(|(word, _)| *word);
        let hint = closest(&text, words.clone()).map(|meant| format!("; did you mean `{meant}`?"));
        let words = words.collect::<Vec<_>>().join("`, `");
        self.problem(key, format!("must be one of `{words}`{}", hint.unwrap_or_default()));
        T::default()
    }

    /// A path. Relative paths are resolved from the configuration file's folder.
    pub fn path(&mut self, key: &str, text: Option<Text>, default: &str) -> PathBuf {
        let text = text.map_or_else(|| default.to_owned(), |text| text.0);
        if text.is_empty() {
            self.problem(key, format!("is empty; it must be a path, for example \"{default}\""));
        }
        self.folder.join(text)
    }

    /// A folder. It doesn't have to exist, since the program creates it.
    pub fn folder(&mut self, key: &str, text: Option<Text>, default: &str) -> PathBuf {
        let folder = self.path(key, text, default);
        if folder.exists() && !folder.is_dir() {
            self.problem(key, format!("{} is not a folder; choose another path", folder.display()));
        }
        folder
    }

    /// A file that must exist and be readable.
    pub fn require_readable(&mut self, key: &str, file: &Path, how_to_get_it: &str) {
        let trouble = match File::open(file).and_then(|file| file.metadata()) {
            Ok(found) if found.is_file() => return,
            Ok(_) => "is not a file".to_owned(),
            Err(error) => format!("can't be read: {error}"),
        };
        self.unusable_file(key, format!("{} {trouble}; {how_to_get_it}", file.display()));
    }

    /// All that were given to [`Self::warn_unless_private`] so far.
    pub fn secret_files(&self) -> &[PathBuf] {
        &self.secret_files
    }

    /// Warns if other users can read a file that contains a secret.
    pub fn warn_unless_private(&mut self, key: &str, file: &Path) {
        self.secret_files.push(file.to_owned());
        let Ok(found) = file.metadata() else { return };
        let file = file.display();
        let message = format!(
            "other users can read {file}, which holds a secret; run `chmod 600 {file}`, and make the daemon's user \
             its owner (`holdfast` with the packages)"
        );
        // Once per file, even if it contains several passwords.
        let known = self.warnings.iter().any(|warning| warning.message == message);
        if found.permissions().mode() & 0o044 != 0 && !known {
            self.warn(key, message);
        }
    }

    /// A local address to listen on.
    pub fn listen(&mut self, key: &str, text: Option<Text>, default: &str) -> Option<SocketAddr> {
        let text = text.map_or_else(|| default.to_owned(), |text| text.0);
        let listen = input::address::socket(&text);
        if listen.is_none() {
            self.problem(key, format!("is not an address; use IP:PORT, for example \"{default}\""));
        }
        listen
    }

    /// Returns the configuration and its warnings, or all problems.
    pub fn finish<T>(mut self, config: Option<T>) -> ValidationResult<T> {
        if config.is_none() && self.problems.is_empty() {
            // A value was rejected without a problem being recorded. This is a bug in the checks and must
            // not be hidden.
            self.problem("", "is invalid, but no reason was recorded; please report this as a bug");
        }
        match config {
            Some(config) if self.problems.is_empty() => Ok((config, self.warnings)),
            _ => Err(self.problems),
        }
    }
}

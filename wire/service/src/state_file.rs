//! Small state files: JSON that outlives power cuts, damage and later versions of the program.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use wire::durable;

use crate::{disk_calls, trial};

/// The content of a state file: a JSON object, to which the file adds the version of its `format`.
pub trait VersionedState: Serialize + DeserializeOwned {
    /// Increase it when files of before can't be read as this type any more, and convert them in
    /// [`upgrade`](Self::upgrade). During a [trial](crate::trial), a file of a raised format is only kept in memory.
    const FORMAT: u32 = 1;

    /// Reads a file with an earlier format, or without one. To upgrade step by step, [`parse`] it as the type
    /// of the format before.
    fn upgrade(text: &[u8]) -> io::Result<Self> {
        Ok(serde_json::from_slice(text)?)
    }
}

#[derive(Serialize)]
struct Versioned<'a, T> {
    format: u32,
    #[serde(flatten)]
    content: &'a T,
}

fn format_of(text: &[u8]) -> u32 {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Header {
        format: u32,
    }
    // Text without a format may not even be JSON.
    serde_json::from_slice::<Header>(text).unwrap_or_default().format
}

/// Reads a file's text.
pub fn parse<T: VersionedState>(text: &[u8]) -> io::Result<T> {
    match format_of(text) {
        format if format < T::FORMAT => T::upgrade(text),
        format if format == T::FORMAT => Ok(serde_json::from_slice(text)?),
        format => Err(io::Error::other(format!("it was written by a newer version (format {format})"))),
    }
}

/// A file with a `T`, which only this user may read.
#[derive(Debug)]
pub struct StateFile<T> {
    path: PathBuf,
    content: PhantomData<fn() -> T>,
}

impl<T: VersionedState> StateFile<T> {
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into(), content: PhantomData }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// `None` if there is no file.
    pub fn load(&self) -> io::Result<Option<T>> {
        match trial::held_back(&self.path).map_or_else(|| fs::read(&self.path), Ok) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            text => parse(&text?).map(Some),
        }
    }

    /// Like [`load`](Self::load), but a file that can't be read is renamed to `NAME.damaged`, and the log says
    /// what this means: `lost`.
    pub fn load_or_set_aside(&self, lost: &str) -> Option<T> {
        self.load().unwrap_or_else(|error| {
            let aside = self.path.with_added_extension("damaged");
            let renamed = fs::rename(&self.path, &aside);
            let (file, aside) = (self.path.display(), aside.display());
            tracing::error!(
                %file, %error, %aside, ?renamed,
                "can't read a state file; renaming it to *.damaged and continuing without it: {lost}"
            );
            None
        })
    }

    /// Replaces the file atomically. It is on disk when this returns, unless a trial holds its new format back.
    pub fn save(&self, content: &T) -> io::Result<()> {
        self.write(content, durable::replace_private)
    }

    /// Like [`save`](Self::save), for callers that can't wait for the disk: if it hangs, the file is written later. A power
    /// cut may damage the file.
    pub fn save_unsynced(&self, content: &T) -> io::Result<()> {
        self.write(content, |file, text| {
            disk_calls::replace_eventually(file, text, |file, text| {
                durable::Replacement::private(file, text)?.rename()
            })
        })
    }

    /// Like [`save`](Self::save), but it waits for a second at most. If the disk takes longer, the file is written later.
    pub fn save_in_background(&self, content: &T) -> io::Result<()> {
        self.write(content, |file, text| disk_calls::replace_eventually(file, text, durable::replace_private))
    }

    fn write(&self, content: &T, replace: fn(&Path, &[u8]) -> io::Result<()>) -> io::Result<()> {
        let text = to_text(content)?;
        // Only a file that has this format already shows that the version before reads it.
        let raises_format =
            || T::FORMAT > 1 && !fs::read(&self.path).is_ok_and(|stored| format_of(&stored) == T::FORMAT);
        if trial::is_running() && raises_format() && trial::hold_back(&self.path, &text) {
            return Ok(());
        }
        replace(&self.path, &text)
    }
}

fn to_text<T: VersionedState>(content: &T) -> io::Result<Vec<u8>> {
    Ok(serde_json::to_vec_pretty(&Versioned { format: T::FORMAT, content })?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct First {
        name: String,
    }

    impl VersionedState for First {}

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Second {
        names: Vec<String>,
    }

    impl VersionedState for Second {
        const FORMAT: u32 = 2;

        fn upgrade(text: &[u8]) -> io::Result<Self> {
            parse(text).map(|First { name }| Self { names: vec![name] })
        }
    }

    #[test]
    fn earlier_formats_are_read_and_what_cannot_be_read_is_set_aside() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("names");
        let (first, second) = (StateFile::<First>::new(&path), StateFile::<Second>::new(&path));
        assert_eq!(second.load().unwrap(), None);
        let ada = || Some(Second { names: vec!["ada".to_owned()] });
        fs::write(&path, r#"{"name":"ada"}"#).unwrap();
        assert_eq!(second.load().unwrap(), ada(), "without a format");
        first.save(&First { name: "ada".to_owned() }).unwrap();
        assert_eq!(second.load().unwrap(), ada());
        second.save_unsynced(&ada().unwrap()).unwrap();
        assert_eq!(second.load().unwrap(), ada());
        assert!(first.load().unwrap_err().to_string().contains("format 2"));
        assert_eq!(first.load_or_set_aside("nobody is known"), None);
        assert_eq!(first.load().unwrap(), None);
        assert_eq!(StateFile::new(dir.path().join("names.damaged")).load().unwrap(), ada());
    }

    #[test]
    fn no_format_is_raised_on_disk_during_a_trial() {
        let dir = tempfile::tempdir().unwrap();
        let [old, absent, raised] = ["old", "absent", "raised"].map(|name| dir.path().join(name));
        let ada = First { name: "ada".to_owned() };
        let both = Second { names: vec!["ada".to_owned(), "bob".to_owned()] };
        StateFile::new(&raised).save(&Second { names: Vec::new() }).unwrap();
        trial::begin();
        StateFile::new(&old).save(&ada).unwrap();
        for path in [&old, &absent, &raised] {
            StateFile::new(path).save(&both).unwrap();
            assert_eq!(StateFile::<Second>::new(path).load().unwrap().as_ref(), Some(&both));
        }
        assert_eq!(parse::<First>(&fs::read(&old).unwrap()).unwrap(), ada);
        assert!(!absent.exists());
        assert_eq!(parse::<Second>(&fs::read(&raised).unwrap()).unwrap(), both);
        trial::end();
        for path in [&old, &absent] {
            assert_eq!(parse::<Second>(&fs::read(path).unwrap()).unwrap(), both);
        }
    }
}

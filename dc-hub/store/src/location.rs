//! Reads `store.url`.

use std::fmt;
use std::path::PathBuf;

use url::Url;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// An absolute path.
    Directory(PathBuf),
    /// `prefix` has no slash at either end, and may be empty.
    S3 { bucket: String, prefix: String },
}

/// Reads as the end of a sentence that begins with the key's name. It never repeats the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LocationError {
    #[error("must be \"s3://BUCKET/PREFIX\" or \"file:///FOLDER\"")]
    Scheme,
    #[error("must be \"s3://BUCKET/PREFIX\"; the service's own address goes into store.endpoint")]
    Endpoint,
    #[error(
        "must name a folder of this machine by its whole path, with three slashes: \"file:///mnt/footage\". Mount a share first"
    )]
    NotAbsolute,
    #[error("contains credentials; move them to store.access_key_id and store.secret_access_key_file")]
    Login,
    #[error(
        "has no valid name of a bucket: 3 to 255 letters, digits, dots, dashes and underscores. A host and port go into store.endpoint"
    )]
    Bucket,
    #[error("has a prefix with `.` or `..` as a folder, or with one of ? # % * \\ or a control character")]
    Prefix,
}

impl Location {
    /// A path without `file://` is a folder too.
    pub fn read(typed: &str) -> Result<Self, LocationError> {
        let text = input::pasted::trim(typed);
        if text.starts_with("//") {
            return Err(LocationError::NotAbsolute);
        }
        if text.starts_with('/') {
            return Self::directory(PathBuf::from(text));
        }
        let (scheme, rest) = text.split_once(':').ok_or(LocationError::Scheme)?;
        match scheme.to_ascii_lowercase().as_str() {
            "file" if rest.starts_with('/') => {
                // Nobody means a query or a fragment here.
                let url = Url::parse(&format!("file:{}", rest.replace('#', "%23").replace('?', "%3F")));
                let path = url.ok().and_then(|url| url.to_file_path().ok());
                Self::directory(path.ok_or(LocationError::NotAbsolute)?)
            }
            "file" | "nfs" | "smb" => Err(LocationError::NotAbsolute),
            "s3" | "s3a" => Self::s3(rest.strip_prefix("//").ok_or(LocationError::Scheme)?),
            "http" | "https" => Err(LocationError::Endpoint),
            _ => Err(LocationError::Scheme),
        }
    }

    fn directory(path: PathBuf) -> Result<Self, LocationError> {
        let is_text = path.to_str().is_some_and(|text| !text.contains(char::is_control));
        if !is_text || path.parent().is_none() {
            return Err(LocationError::NotAbsolute);
        }
        Ok(Self::Directory(path.components().collect()))
    }

    fn s3(text: &str) -> Result<Self, LocationError> {
        let (bucket, prefix) = text.split_once('/').unwrap_or((text, ""));
        // A secret key may contain a slash.
        if bucket.contains('@') || (bucket.contains(':') && prefix.contains('@')) {
            return Err(LocationError::Login);
        }
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
        if !(3..=255).contains(&bucket.len()) || !bucket.bytes().all(is_allowed) {
            return Err(LocationError::Bucket);
        }
        let folders: Vec<&str> = prefix.split('/').filter(|folder| !folder.is_empty()).collect();
        let is_special = |character: char| character.is_control() || "?#%*\\".contains(character);
        if folders.iter().any(|folder| [".", ".."].contains(folder) || folder.contains(is_special)) {
            return Err(LocationError::Prefix);
        }
        Ok(Self::S3 { bucket: bucket.to_owned(), prefix: folders.join("/") })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => write!(f, "file://{}", path.display()),
            Self::S3 { bucket, prefix } if prefix.is_empty() => write!(f, "s3://{bucket}"),
            Self::S3 { bucket, prefix } => write!(f, "s3://{bucket}/{prefix}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_place_are_that_place() {
        for (typed, meant) in [
            ("file:///mnt/footage/", "file:///mnt/footage"),
            (" “FILE://localhost/mnt//footage” ", "file:///mnt/footage"),
            ("file:/mnt/my%20store", "file:///mnt/my store"),
            ("file:///mnt/Süd #2", "file:///mnt/Süd #2"),
            ("/mnt/100%20", "file:///mnt/100%20"),
            ("S3://footage/", "s3://footage"),
            ("s3://footage//Hub 1/a/", "s3://footage/Hub 1/a"),
        ] {
            assert_eq!(Location::read(typed).unwrap().to_string(), meant, "{typed}");
        }
    }

    #[test]
    fn what_has_no_certain_meaning_is_refused() {
        for (typed, error) in [
            ("footage", LocationError::Scheme),
            ("gs://footage", LocationError::Scheme),
            ("file://mnt/footage", LocationError::NotAbsolute),
            ("file:footage", LocationError::NotAbsolute),
            ("file:///", LocationError::NotAbsolute),
            ("//nas/footage", LocationError::NotAbsolute),
            ("https://s3.example.com/footage", LocationError::Endpoint),
            ("s3://key:se/cret@footage", LocationError::Login),
            ("s3://nas:9000/footage", LocationError::Bucket),
            ("s3:///footage", LocationError::Bucket),
            ("s3://footage/a/../b", LocationError::Prefix),
            ("s3://footage/a?region=eu", LocationError::Prefix),
        ] {
            assert_eq!(Location::read(typed), Err(error), "{typed}");
        }
    }
}

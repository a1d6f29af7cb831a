//! Writes small files for callers that a disk which hangs must not stop, such as heartbeats.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;

use super::{DiskCalls, Wait, is_timeout};

/// The threads that write these files, on whichever disk they are. No caller of theirs suspends a disk.
static CALLS: LazyLock<Arc<DiskCalls>> = LazyLock::new(|| DiskCalls::new(Path::new("/")));

/// The files that are being written, each with the text that has to follow.
static WRITING: Mutex<BTreeMap<PathBuf, Option<Vec<u8>>>> = Mutex::new(BTreeMap::new());

/// Replaces a file by `write`, and waits for a second at most. While the disk hangs, later calls return at once, and
/// only the latest text is written afterwards. The error of a write that wasn't waited for is lost.
pub(crate) fn replace_eventually(
    file: &Path,
    text: &[u8],
    write: impl Fn(&Path, &[u8]) -> io::Result<()> + Send + 'static,
) -> io::Result<()> {
    let mut writing = WRITING.lock();
    if let Some(next) = writing.get_mut(file) {
        *next = Some(text.to_vec());
        return Ok(());
    }
    writing.insert(file.to_owned(), None);
    drop(writing);
    let path = file.to_owned();
    let first = text.to_vec();
    let write_all = move || {
        let mut done = write(&path, &first);
        while let Some(next) = take_next(&path) {
            done = write(&path, &next);
        }
        // The inner result is the file's, whose error may be a timeout too.
        Ok(done)
    };
    CALLS
        .run(Wait::Detached, write_all)
        .or_else(|error| if is_timeout(&error) { Ok(Ok(())) } else { Err(error) })?
}

/// Returns the text that has to follow. Without one, the file no longer counts as being written.
fn take_next(file: &Path) -> Option<Vec<u8>> {
    let mut writing = WRITING.lock();
    let next = writing.get_mut(file).and_then(Option::take);
    if next.is_none() {
        writing.remove(file);
    }
    next
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_write_that_hangs_stops_no_caller_and_the_latest_text_follows_it() {
        let file = Path::new("a file that hangs");
        // Each write hangs until the test takes its text.
        let (disk, written) = mpsc::sync_channel::<Vec<u8>>(0);
        for text in ["first", "second", "third"] {
            let disk = disk.clone();
            let write = move |_: &Path, text: &[u8]| disk.send(text.to_vec()).map_err(io::Error::other);
            replace_eventually(file, text.as_bytes(), write).unwrap();
        }
        drop(disk);
        assert_eq!(written.iter().collect::<Vec<_>>(), [b"first".to_vec(), b"third".to_vec()]);
    }
}

//! An open file on a disk that may hang.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use rustix::buffer::spare_capacity;
use rustix::io::{pread, retry_on_intr};

use super::threads::{DiskCalls, Wait};
use super::{guard_of, timeout_error};

/// A file whose calls run on its disk's threads. Dropping it never waits for an additional disk, although closing a file on a
/// share does.
#[derive(Debug)]
pub struct DiskFile {
    /// The open file, which is `None` only while this value is dropped.
    file: Option<Arc<File>>,
    calls: Option<Arc<DiskCalls>>,
    wait: Wait,
}

impl DiskFile {
    pub fn open(path: &Path) -> io::Result<Self> {
        Self::open_with(path, File::options().read(true), Wait::Limited)
    }

    pub fn create(path: &Path) -> io::Result<Self> {
        Self::open_with(path, File::options().write(true).create(true).truncate(true), Wait::Limited)
    }

    /// Opens a file for which `wait` applies to all calls.
    pub fn open_with(path: &Path, options: &OpenOptions, wait: Wait) -> io::Result<Self> {
        let calls = guard_of(path);
        let file = match &calls {
            None => options.open(path)?,
            Some(calls) => {
                let options = options.clone();
                let path = path.to_owned();
                calls.run(wait, move || options.open(path))?
            }
        };
        Ok(Self { file: Some(Arc::new(file)), calls, wait })
    }

    /// Moves the file's calls to these threads, so that they can time out although the file is on the first disk.
    pub fn guarded_by(mut self, calls: &Arc<DiskCalls>) -> Self {
        self.calls = Some(calls.clone());
        self
    }

    pub fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&File) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.call_with(self.wait, call)
    }

    pub fn call_with<T: Send + 'static>(
        &self,
        wait: Wait,
        call: impl FnOnce(&File) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let file = self.file.clone().ok_or_else(timeout_error)?;
        match &self.calls {
            None => call(&file),
            Some(calls) => calls.run(wait, move || call(&file)),
        }
    }

    pub fn write_all(&self, data: &bytes::Bytes) -> io::Result<()> {
        let data = data.clone();
        self.call(move |mut file| file.write_all(&data))
    }

    pub fn read_at(&self, offset: u64, length: u64) -> io::Result<Vec<u8>> {
        self.call(move |file| {
            // Without zeroing the buffer first, which would cost as much as the reading.
            let length = usize::try_from(length).unwrap_or(usize::MAX);
            let mut bytes = Vec::with_capacity(length);
            while bytes.len() < length {
                let at = offset + bytes.len() as u64;
                if retry_on_intr(|| pread(file, spare_capacity(&mut bytes), at))? == 0 {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
            }
            bytes.truncate(length);
            Ok(bytes)
        })
    }

    pub fn length(&self) -> io::Result<u64> {
        self.call(|file| Ok(file.metadata()?.len()))
    }
}

impl Drop for DiskFile {
    fn drop(&mut self) {
        if let (Some(file), Some(calls)) = (self.file.take(), &self.calls) {
            calls.run_later(move || drop(file));
        }
    }
}

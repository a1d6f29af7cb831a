//! The private folder of a trial. It holds footage and passwords, so it goes away however the trial ends.

use std::fs::{self, DirBuilder, Permissions};
use std::io::{self, PipeWriter};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, ensure};
use api::status::human;
use tempfile::TempDir;

const BYTES_MAX: u64 = 2_000_000_000;
const FREE_BYTES_MIN: u64 = 1_000_000_000;

pub(super) struct Folder {
    path: PathBuf,
    /// At most half of what was free.
    pub(super) bytes_max: u64,
    /// `None` if the folder is kept.
    remover: Option<Remover>,
}

/// Removes the folder when it is dropped. In case this process is killed, a shell waits to do so until a pipe is closed, which
/// this process and the daemons hold open.
struct Remover {
    shell: Child,
    pipe: PipeWriter,
    _folder: TempDir,
}

impl Folder {
    pub(super) fn create(keep: Option<&Path>) -> anyhow::Result<Self> {
        let path = keep.map_or_else(std::env::temp_dir, Path::to_owned);
        let path = std::path::absolute(&path).with_context(|| format!("find {}", path.display()))?;
        let place = if keep.is_some() { path.parent().unwrap_or(&path) } else { &path };
        let advice = if keep.is_some() { "choose another folder" } else { "name another folder in TMPDIR" };
        let unusable = |place: &Path| format!("can't use {} ({advice})", place.display());
        let disk = nix::sys::statvfs::statvfs(place).with_context(|| unusable(place))?;
        let free = (disk.blocks_available() as f64 * disk.fragment_size() as f64) as u64;
        let [has, needs] = [free, FREE_BYTES_MIN].map(human::bytes);
        ensure!(
            free >= FREE_BYTES_MIN,
            "{} has {has} free, and {needs} are needed: {advice}",
            place.display()
        );
        let bytes_max = BYTES_MAX.min(free / 2);
        if keep.is_some() {
            DirBuilder::new().mode(0o700).create(&path).with_context(|| unusable(&path))?;
            return Ok(Self { path, bytes_max, remover: None });
        }
        let mut builder = tempfile::Builder::new();
        let folder =
            builder.prefix("holdfast-try-").permissions(Permissions::from_mode(0o700)).tempdir_in(place);
        let folder = folder.with_context(|| unusable(place))?;
        let path = folder.path().to_owned();
        Ok(Self { path, bytes_max, remover: Some(Remover::start(folder).context("start /bin/sh")?) })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The standard input for a process that writes here. The folder isn't removed under it.
    pub(super) fn lease(&self) -> io::Result<Stdio> {
        self.remover.as_ref().map_or(Ok(Stdio::null()), |remover| remover.pipe.try_clone().map(Stdio::from))
    }

    pub(super) fn is_full(&self) -> bool {
        used_bytes(&self.path) >= self.bytes_max
    }
}

/// Files may come and go meanwhile.
fn used_bytes(folder: &Path) -> u64 {
    let bytes = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => used_bytes(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        Err(_) => 0,
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(bytes).sum()
}

impl Remover {
    fn start(folder: TempDir) -> io::Result<Self> {
        let (waits, pipe) = io::pipe()?;
        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-c", r#"trap "" HUP INT TERM; read -r _; command -p rm -rf -- "$0""#])
            .arg(folder.path());
        let shell =
            shell.process_group(0).stdin(waits).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        Ok(Self { shell, pipe, _folder: folder })
    }
}

impl Drop for Remover {
    fn drop(&mut self) {
        let _ = self.shell.kill().and_then(|()| self.shell.wait()); // it fails only if it has ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_folder_is_private_is_never_an_existing_one_and_fills_up() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("kept");
        let folder = Folder { bytes_max: 100_000, ..Folder::create(Some(&path)).unwrap() };
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o700);
        assert!(Folder::create(Some(&path)).is_err() && !folder.is_full());
        fs::create_dir(path.join("site")).unwrap();
        fs::write(path.join("site/footage"), vec![1; 200_000]).unwrap();
        fs::File::open(path.join("site/footage")).unwrap().sync_all().unwrap();
        assert!(folder.is_full());
        drop(folder);
        assert!(path.exists());
    }
}

//! Runs `ffmpeg` where it can do no harm: what it decodes comes from cameras, which may be in wrong hands.
//!
//! It has no network, can read nothing but programs and libraries, can write nothing, and has limits on time and memory.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::process::Stdio;
use std::time::Duration;

use bytes::Bytes;
use landlock::{ABI, Access, AccessFs, PathBeneath, PathFd, Ruleset, RulesetAttr, RulesetCreatedAttr};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

use crate::error::{ApiError, ErrorKind};

const PATIENCE: Duration = Duration::from_secs(10);
const CPU_SECONDS_MAX: u64 = 10;
const MEMORY_BYTES_MAX: u64 = 2 << 30;
const PICTURE_BYTES_MAX: u64 = 8 << 20;
/// What a program needs to start.
const READABLE: [&str; 5] = ["/usr", "/lib", "/lib64", "/bin", "/etc/ld.so.cache"];

/// The picture after `skip` in an MP4, as JPEG.
pub async fn decode(footage: Vec<u8>, skip: Duration, width: u32) -> Result<Bytes, ApiError> {
    let seek = format!("{:.3}", skip.as_secs_f64());
    let mut command = Command::new("ffmpeg");
    command
        .args([
            "-v",
            "error",
            "-nostdin",
            "-protocol_whitelist",
            "pipe",
            "-threads",
            "1",
            "-f",
            "mov",
            "-i",
            "pipe:0",
        ])
        .args(["-ss", &seek, "-frames:v", "1", "-vf", &format!("scale={width}:-2"), "-q:v", "4"])
        .args(["-f", "mjpeg", "pipe:1"])
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    confine(&mut command).map_err(ApiError::internal)?;
    let mut child = command.spawn().map_err(|error| {
        ApiError::new(
            ErrorKind::Busy,
            format!("can't run ffmpeg, which makes pictures: {error}; is it installed?"),
        )
    })?;
    let (mut input, output) = (child.stdin.take(), child.stdout.take());
    let write = async {
        if let Some(mut input) = input.take() {
            let _ = input.write_all(&footage).await; // it may have seen enough
        }
    };
    let read = async {
        let mut picture = Vec::new();
        if let Some(output) = output {
            output.take(PICTURE_BYTES_MAX).read_to_end(&mut picture).await?;
        }
        io::Result::Ok(picture)
    };
    let (_, picture) = tokio::time::timeout(PATIENCE, async { tokio::join!(write, read) })
        .await
        .map_err(|_| ApiError::new(ErrorKind::Busy, "making the picture took too long"))?;
    let picture = picture.map_err(ApiError::internal)?;
    if picture.is_empty() {
        let mut why = String::new();
        if let Some(errors) = child.stderr.take() {
            let _ = tokio::time::timeout(PATIENCE, errors.take(500).read_to_string(&mut why)).await;
        }
        tracing::warn!(why = why.trim(), "Can't make a still picture");
        return Err(ApiError::new(ErrorKind::NothingRecorded, "there is no picture at this time"));
    }
    Ok(picture.into())
}

#[allow(unsafe_code)]
fn confine(command: &mut Command) -> io::Result<()> {
    let rules = rules().map_err(io::Error::other)?;
    let restrict = move || {
        // SAFETY: all of these are system calls on numbers of this process; `rules` stays open, since the closure owns it.
        unsafe { restrict(rules.as_ref().map(AsRawFd::as_raw_fd)) }
    };
    // SAFETY: between fork and exec only system calls are made, and no memory is allocated.
    unsafe { command.pre_exec(restrict) };
    Ok(())
}

/// What the process may read. `None` if this kernel has no Landlock.
fn rules() -> Result<Option<OwnedFd>, landlock::RulesetError> {
    let access = AccessFs::from_all(ABI::V3);
    let read = AccessFs::from_read(ABI::V3);
    let paths = READABLE.iter().filter_map(|path| PathFd::new(path).ok());
    let mut rules = Ruleset::default().handle_access(access)?.create()?;
    for path in paths {
        rules = rules.add_rule(PathBeneath::new(path, read))?;
    }
    Ok(rules.into())
}

#[allow(unsafe_code)]
unsafe fn restrict(rules: Option<RawFd>) -> io::Result<()> {
    let check = |result: libc::c_long| if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) };
    let limit = |resource, most: u64| {
        let limit = libc::rlimit { rlim_cur: most, rlim_max: most };
        // SAFETY: the pointer is valid during the call.
        check(unsafe { libc::setrlimit(resource, &raw const limit) }.into())
    };
    limit(libc::RLIMIT_CPU, CPU_SECONDS_MAX)?;
    limit(libc::RLIMIT_AS, MEMORY_BYTES_MAX)?;
    limit(libc::RLIMIT_FSIZE, 0)?;
    limit(libc::RLIMIT_CORE, 0)?;
    // SAFETY: no memory is passed. Without the right to do this, the network stays: then Landlock and the whitelist of
    // protocols have to do.
    let _ = unsafe { libc::unshare(libc::CLONE_NEWUSER | libc::CLONE_NEWNET | libc::CLONE_NEWIPC) };
    // SAFETY: no memory is passed.
    unsafe {
        check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0).into())?;
        match rules {
            Some(rules) => check(libc::syscall(libc::SYS_landlock_restrict_self, rules, 0)),
            None => Ok(()),
        }
    }
}

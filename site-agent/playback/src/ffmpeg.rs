//! Runs `ffmpeg` where it can do no harm: what it decodes comes from cameras, which may be in wrong hands.

use std::io;
use std::process::Stdio;
use std::sync::LazyLock;

use tokio::process::Command;

/// A command that reads MP4 from its standard input. The caller adds the options of the output.
pub(crate) fn sandboxed_command(input_options: &[&str], cpu_seconds_max: u64) -> io::Result<Command> {
    let mut command = Command::new("ffmpeg");
    command
        .args(["-v", "error", "-nostdin", "-protocol_whitelist", "pipe", "-threads", "1"])
        .args(input_options)
        .args(["-f", "mov", "-i", "pipe:0"])
        .env_clear()
        .env("PATH", sandbox::PATH)
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    sandbox::confine_decoder(&mut command, cpu_seconds_max)?;
    Ok(command)
}

/// What an installed `ffmpeg` can do here although it shouldn't, and why. The first call finds out, and logs it.
pub fn sandbox_gaps() -> Option<&'static str> {
    static GAPS: LazyLock<Option<String>> = LazyLock::new(|| {
        sandbox::decoder_gaps()
            .inspect(|why| tracing::warn!(why, "ffmpeg, which decodes what cameras send, is not confined"))
    });
    sandbox::find_program("ffmpeg").and_then(|_| GAPS.as_deref())
}

//! Streams of real encoders, served by MediaMTX: what can be played is recorded so that it plays, and the rest is a problem.

mod flaws;
mod sweep;

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};

const FPS: usize = 10;
/// No two of its pictures are alike.
const SCENE: &str = "-f lavfi -i testsrc2=size=192x128:rate=10";

/// Returns what it prints as its result, and its errors.
fn ffmpeg(arguments: &str) -> anyhow::Result<(String, String)> {
    let mut command = Command::new("timeout");
    command.args(["120", "ffmpeg", "-nostdin", "-y", "-v", "error"]).args(arguments.split_whitespace());
    let output = command.output().context("start ffmpeg")?;
    let [printed, errors] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    ensure!(output.status.success(), "ffmpeg {arguments}: {errors}");
    Ok((printed, errors))
}

/// `options` are those of `x264` or `x265`. There is a keyframe each second.
fn encode(encoder: &str, options: &str, more: &str, seconds: usize, file: &Path) -> anyhow::Result<()> {
    let quiet = match encoder {
        // Its slices are invalid without a pool of threads, whose priority is so low that other tests starve it.
        "x265" if options.contains("slices=2") => "log-level=none:pools=2:",
        "x265" => "log-level=none:pools=none:frame-threads=1:",
        _ => "",
    };
    let options = format!("{quiet}keyint={FPS}:min-keyint={FPS}:scenecut=0:{options}");
    let codec = format!("-c:v lib{encoder} -preset superfast -{encoder}-params {options}");
    ffmpeg(&format!("{SCENE} {more} -t {seconds} {codec} {}", file.display())).map(drop)
}

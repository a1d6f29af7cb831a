//! Which picture a player shows after seeking. Pictures are told apart by the time that a camera with `clock=1` paints into them.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};

use super::{Browser, EXACT_TIMES, PATIENCE, VlcFolder, finish, quiet, vlc};

const CLOCK_BITS: usize = 20;

#[derive(Clone, Copy, Debug)]
pub enum Player {
    Ffmpeg,
    Vlc,
    Browser(Browser),
}

/// The clock in every picture of a file.
pub fn clocks(file: &Path) -> anyhow::Result<Vec<u32>> {
    clocks_from(file, None)
}

fn clocks_from(file: &Path, start_s: Option<f64>) -> anyhow::Result<Vec<u32>> {
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-nostdin", "-v", "error"]);
    ffmpeg.args(start_s.into_iter().flat_map(|start| ["-ss".to_owned(), start.to_string()]));
    ffmpeg.arg("-i").arg(file).args(["-fps_mode", "passthrough", "-vf"]);
    ffmpeg.arg(format!("format=gray,crop=iw:1:0:2,scale={CLOCK_BITS}:1:flags=neighbor"));
    ffmpeg.args(EXACT_TIMES).args(["-f", "rawvideo", "-"]);
    let clock = |row: &[u8]| row.iter().fold(0, |bits, grey| bits * 2 + u32::from(*grey > 127));
    Ok(quiet(ffmpeg, "ffmpeg")?.stdout.chunks(CLOCK_BITS).map(clock).collect())
}

impl Player {
    /// The clock in the first picture after each seek.
    pub fn clocks_at(self, file: &Path, times_s: &[f64]) -> anyhow::Result<Vec<u32>> {
        let first = |clocks: Vec<u32>| clocks.first().copied().context("no picture was shown");
        match self {
            Self::Ffmpeg => times_s.iter().map(|time| first(clocks_from(file, Some(*time))?)).collect(),
            Self::Vlc => times_s.iter().map(|time| first(vlc_clocks_from(file, *time)?)).collect(),
            Self::Browser(browser) => {
                let times = Vec::from_iter(times_s.iter().map(f64::to_string)).join(",");
                let said = browser.report(PAGE, &times, file)?;
                let clocks = said.split('&').map(|pair| pair.strip_prefix("clock=")?.parse().ok());
                clocks.collect::<Option<_>>().with_context(|| format!("{browser:?} said {said}"))
            }
        }
    }
}

fn vlc_clocks_from(file: &Path, start_s: f64) -> anyhow::Result<Vec<u32>> {
    let folder = VlcFolder::with(file)?;
    let shown = folder.path().join("shown.y4m");
    let mut vlc = vlc(folder.path());
    vlc.args(["--vout", "yuv", "--yuv-yuv4mpeg2", "--yuv-file"]).arg(&shown);
    vlc.args(["--no-drop-late-frames", "--no-skip-frames", "--no-video-title-show"]);
    vlc.arg(format!("--start-time={start_s}")).arg(folder.video()).arg("vlc://quit");
    let output = finish(vlc, "VLC", PATIENCE)?;
    ensure!(
        output.status.success(),
        "VLC ended with {}: {}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    clocks(&shown)
}

/// Seeks to the times in its address, and reports the clocks.
const PAGE: &str = r#"<!doctype html><meta charset="utf-8"><video id="v" muted preload="auto" src="video.mp4"></video><script>
const v = document.getElementById("v");
const say = (what) => fetch("/said?" + new URLSearchParams(what));
const canvas = new OffscreenCanvas(20, 1).getContext("2d");
canvas.imageSmoothingEnabled = false;
const read = () => {
  canvas.drawImage(v, 0, 2, v.videoWidth, 1, 0, 0, 20, 1);
  const greens = canvas.getImageData(0, 0, 20, 1).data.filter((_, index) => index % 4 == 1);
  return greens.reduce((bits, green) => bits * 2 + Number(green > 127), 0);
};
v.onerror = () => say({ error: v.error.code + " " + v.error.message });
v.onloadeddata = async () => {
  v.onloadeddata = null;
  const clocks = [];
  for (const time of location.hash.slice(1).split(",")) {
    const before = read();
    v.currentTime = Number(time);
    await new Promise((resolve) => (v.onseeked = resolve));
    // The picture can change after the event.
    while (read() == before) await new Promise((resolve) => setTimeout(resolve, 20));
    clocks.push(["clock", read()]);
  }
  say(clocks);
};
</script>"#;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_that_came_early_is_no_error() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("uneven.mp4");
        let mut ffmpeg = Command::new("ffmpeg");
        ffmpeg.args("-v error -f lavfi -i testsrc=s=160x90:r=10:d=6 -bf 0".split(' '));
        // The frame of 5 s comes at 4.91 s.
        ffmpeg.args(["-bsf:v", r"setts=ts=TS-TS*0.018*eq(N\,50)"]).arg(&file);
        quiet(ffmpeg, "ffmpeg").unwrap();
        assert_eq!(clocks(&file).unwrap().len(), 60);
        crate::play::decodes(&file.to_string_lossy(), 6).unwrap();
    }
}

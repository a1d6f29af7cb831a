//! Decodes one picture.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use media::read::Header;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::error::PlaybackError;

/// As a width, it keeps that of the video.
pub const FULL_WIDTH: u32 = 0;
const PATIENCE: Duration = Duration::from_secs(10);
const CPU_SECONDS_MAX: u64 = 10;
const PICTURE_BYTES_MAX: u64 = 8 << 20;

/// The picture after `skip` in an MP4, as JPEG.
pub async fn decode(footage: Vec<u8>, skip: Duration, width: u32) -> Result<Bytes, PlaybackError> {
    // ffmpeg would hold pictures back for longer than their refresh takes.
    if Header::parse_export(&footage).is_ok_and(|header| header.video.refreshes_gradually()) {
        return run_ffmpeg(&["-flags2", "+showall"], &footage, skip, width).await;
    }
    match run_ffmpeg(&[], &footage, skip, width).await {
        // ffmpeg drops a keyframe that isn't an IDR if only pictures follow that are shown before it.
        Err(PlaybackError::NothingRecorded(_)) => {
            run_ffmpeg(&["-skip_frame", "nokey"], &footage, skip, width).await
        }
        other => other,
    }
}

async fn run_ffmpeg(
    options: &[&str],
    footage: &[u8],
    skip: Duration,
    width: u32,
) -> Result<Bytes, PlaybackError> {
    // ffmpeg takes the first frame that begins after the time, so the last frame has to be repeated.
    let filter = format!("tpad=stop_mode=clone:stop_duration=1,scale={width}:-2");
    let seek = format!("{:.3}", skip.as_secs_f64());
    let mut command = sandbox::ffmpeg_command(options, CPU_SECONDS_MAX)?;
    command
        .args(["-ss", &seek, "-frames:v", "1", "-vf", &filter, "-q:v", "4"])
        .args(["-f", "mjpeg", "pipe:1"]);
    let mut child = command.spawn().map_err(|error| {
        PlaybackError::Busy(format!("can't run ffmpeg, which makes pictures: {error}; is it installed?"))
    })?;
    let (mut input, output) = (child.stdin.take(), child.stdout.take());
    let write = async {
        if let Some(mut input) = input.take() {
            let _ = input.write_all(footage).await; // it may have seen enough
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
        .map_err(|_| PlaybackError::Busy("making the picture took too long".to_owned()))?;
    let picture = picture?;
    if picture.is_empty() {
        let mut why = String::new();
        if let Some(errors) = child.stderr.take() {
            let _ = tokio::time::timeout(PATIENCE, errors.take(500).read_to_string(&mut why)).await;
        }
        if !why.is_empty() {
            tracing::warn!(why = why.trim(), "can't decode a still image from the video");
        }
        return Err(PlaybackError::NothingRecorded("there is no picture at this time".to_owned()));
    }
    Ok(picture.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode(arguments: &str) -> Vec<u8> {
        let arguments = format!("-f lavfi {arguments} -movflags frag_keyframe+empty_moov -f mp4 pipe:1");
        std::process::Command::new("ffmpeg").args(arguments.split(' ')).output().unwrap().stdout
    }

    #[tokio::test]
    async fn a_time_within_the_last_frame_yields_a_picture() {
        assert!(decode(encode("-i testsrc=r=4:d=1"), Duration::from_millis(850), 64).await.is_ok());
    }

    #[tokio::test]
    async fn the_keyframe_of_an_open_gop_yields_a_picture_of_its_own_second() {
        // The second keyframe, and the one picture that is shown before it.
        let footage = encode(concat!(
            "-i testsrc=r=10:d=2 -pix_fmt yuv420p -c:v libx264 -preset superfast ",
            "-x264-params keyint=10:scenecut=0:open-gop=1:bframes=7:b-adapt=0 ",
            r"-bsf:v noise=drop=not(between(n\,9\,10))",
        ));
        assert!(decode(footage.clone(), Duration::from_millis(500), 64).await.is_ok());
        assert!(decode(footage, Duration::from_secs(3), 64).await.is_err());
    }
}

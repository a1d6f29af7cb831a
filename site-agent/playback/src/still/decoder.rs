//! Decodes one picture.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use media::read::Header;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::error::PlaybackError;

const PATIENCE: Duration = Duration::from_secs(10);
const CPU_SECONDS_MAX: u64 = 10;
const PICTURE_BYTES_MAX: u64 = 8 << 20;

/// The picture after `skip` in an MP4, as JPEG.
pub async fn decode(footage: Vec<u8>, skip: Duration, width: u32) -> Result<Bytes, PlaybackError> {
    // ffmpeg takes the first frame that begins after the time, so the last frame has to be repeated.
    let filter = format!("tpad=stop_mode=clone:stop_duration=1,scale={width}:-2");
    let seek = format!("{:.3}", skip.as_secs_f64());
    // ffmpeg would hold pictures back for longer than their refresh takes.
    let is_gradual = Header::parse_export(&footage).is_ok_and(|header| header.video.refreshes_gradually());
    let options: &[&str] = if is_gradual { &["-flags2", "+showall"] } else { &[] };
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
        .map_err(|_| PlaybackError::Busy("making the picture took too long".to_owned()))?;
    let picture = picture?;
    if picture.is_empty() {
        let mut why = String::new();
        if let Some(errors) = child.stderr.take() {
            let _ = tokio::time::timeout(PATIENCE, errors.take(500).read_to_string(&mut why)).await;
        }
        tracing::warn!(why = why.trim(), "can't decode a still image from the video");
        return Err(PlaybackError::NothingRecorded("there is no picture at this time".to_owned()));
    }
    Ok(picture.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_time_within_the_last_frame_yields_a_picture() {
        let arguments = "-f lavfi -i testsrc=r=4:d=1 -movflags frag_keyframe+empty_moov -f mp4 pipe:1";
        let footage = std::process::Command::new("ffmpeg").args(arguments.split(' ')).output().unwrap();
        assert!(decode(footage.stdout, Duration::from_millis(850), 64).await.is_ok());
    }
}

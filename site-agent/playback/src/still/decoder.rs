//! Decodes one picture.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use media::read::Header;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};

use crate::error::PlaybackError;

/// As a width, it keeps that of the video.
pub const FULL_WIDTH: u32 = 0;
const PATIENCE: Duration = Duration::from_secs(10);
const CPU_SECONDS_MAX: u64 = 10;
const PICTURE_BYTES_MAX: u64 = 8 << 20;
const ERROR_BYTES_MAX: u64 = 500;
const END_OF_JPEG: &[u8] = &[0xff, 0xd9];
/// Without them, ffmpeg 7 fails if there is no picture, which can't be told from other failures.
const JPEG_FORMATS: &str = "yuvj420p|yuvj422p|yuvj444p";

/// The picture after `skip` in an MP4, as JPEG. A failure of `ffmpeg` is never [`PlaybackError::NothingRecorded`].
pub async fn decode(footage: Vec<u8>, skip: Duration, width: u32) -> Result<Bytes, PlaybackError> {
    // ffmpeg would hold pictures back for longer than their refresh takes.
    if Header::parse_export(&footage).is_ok_and(|header| header.video.refreshes_gradually()) {
        return run_ffmpeg(&["-flags2", "+showall"], &footage, skip, width).await;
    }
    match run_ffmpeg(&[], &footage, skip, width).await {
        // ffmpeg drops a keyframe that isn't an IDR if only pictures follow that are shown before it.
        Err(first @ (PlaybackError::NothingRecorded(_) | PlaybackError::Io(_))) => {
            match run_ffmpeg(&["-skip_frame", "nokey"], &footage, skip, width).await {
                Err(PlaybackError::NothingRecorded(_)) => Err(first),
                second => second,
            }
        }
        other => other,
    }
}

/// Stretches a picture whose pixels aren't square, to four times its width or height at most. It never loses a pixel.
const SQUARE_PIXELS: &str = "scale='iw*clip(sar,1,4)':'ih/clip(sar,0.25,1)',setsar=1";

async fn run_ffmpeg(
    options: &[&str],
    footage: &[u8],
    skip: Duration,
    width: u32,
) -> Result<Bytes, PlaybackError> {
    // ffmpeg takes the first frame that begins after the time, so the last frame has to be repeated.
    let filter = format!(
        "tpad=stop_mode=clone:stop_duration=1,{SQUARE_PIXELS},scale={width}:-2,format={JPEG_FORMATS}"
    );
    let seek = format!("{:.3}", skip.as_secs_f64());
    let mut command = sandbox::ffmpeg_command(options, CPU_SECONDS_MAX)?;
    command
        .args(["-ss", &seek, "-frames:v", "1", "-vf", &filter, "-q:v", "4"])
        .args(["-f", "mjpeg", "pipe:1"]);
    let mut child = command.spawn().map_err(|error| {
        PlaybackError::Busy(format!("can't run ffmpeg, which makes pictures: {error}; is it installed?"))
    })?;
    let input = child.stdin.take();
    let write = async {
        if let Some(mut input) = input {
            let _ = input.write_all(footage).await; // it may have seen enough
        }
    };
    let picture = read_at_most(child.stdout.take(), PICTURE_BYTES_MAX);
    let errors = read_at_most(child.stderr.take(), ERROR_BYTES_MAX);
    let run = async { tokio::join!(write, picture, errors, child.wait()) };
    let ((), picture, errors, status) = tokio::time::timeout(PATIENCE, run)
        .await
        .map_err(|_| PlaybackError::Busy("making the picture took too long".to_owned()))?;
    let picture = picture?;
    if picture.ends_with(END_OF_JPEG) {
        return Ok(picture.into());
    }
    let status = status?;
    let errors = errors?;
    if status.success() && picture.is_empty() && errors.is_empty() {
        return Err(PlaybackError::NothingRecorded("there is no picture at this time".to_owned()));
    }
    let errors = String::from_utf8_lossy(&errors);
    let why = match errors.lines().next() {
        Some(first) => format!("{status}: {}", wire::text::excerpt(first)),
        None if status.success() => "the picture is too large".to_owned(),
        None => status.to_string(),
    };
    Err(io::Error::other(format!("the footage is there, but ffmpeg can't make a picture of it ({why})"))
        .into())
}

/// Reads a pipe to its end, so that the program never waits, and returns its first bytes.
async fn read_at_most(pipe: Option<impl AsyncRead + Unpin>, most: u64) -> io::Result<Vec<u8>> {
    let mut pipe = pipe.ok_or(io::ErrorKind::BrokenPipe)?;
    let mut bytes = Vec::new();
    (&mut pipe).take(most).read_to_end(&mut bytes).await?;
    tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await?;
    Ok(bytes)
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
    async fn pixels_that_are_not_square_yield_a_picture_of_the_right_shape() {
        for (shape, width, expected) in [
            ("2", FULL_WIDTH, "1920,1080"),
            ("2", 320, "320,180"),
            ("1/2", FULL_WIDTH, "960,2160"),
            ("1", FULL_WIDTH, "960,1080"),
        ] {
            let footage = encode(&format!(
                "-i color=s=960x1080:r=2:d=1 -vf setsar={shape} -c:v libx264 -preset ultrafast"
            ));
            let picture = decode(footage, Duration::ZERO, width).await.unwrap();
            let frame = &picture[picture.windows(2).position(|marker| marker == [0xff, 0xc0]).unwrap()..];
            let side = |at: usize| u16::from_be_bytes([frame[at], frame[at + 1]]);
            assert_eq!(format!("{},{}", side(7), side(5)), expected, "{shape}");
        }
    }

    #[tokio::test]
    async fn a_server_with_many_cores_makes_a_picture_of_full_size() {
        let footage = encode("-i color=s=1920x1080:r=2:d=1 -pix_fmt yuv420p -c:v libx264 -preset ultrafast");
        for cores in ["64", "256"] {
            run_ffmpeg(&["-cpucount", cores], &footage, Duration::ZERO, FULL_WIDTH).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_failure_of_ffmpeg_is_not_missing_footage() {
        let footage = encode("-i testsrc=r=4:d=1");
        let without_memory = run_ffmpeg(&["-max_alloc", "20000"], &footage, Duration::ZERO, 64).await;
        let undecodable = decode(footage[..100].to_vec(), Duration::ZERO, 64).await;
        for error in [without_memory.unwrap_err(), undecodable.unwrap_err()] {
            assert!(matches!(error, PlaybackError::Io(_)) && error.to_string().contains("ffmpeg"), "{error}");
        }
        let after_the_end = decode(footage, Duration::from_secs(9), 64).await;
        assert!(matches!(after_the_end, Err(PlaybackError::NothingRecorded(_))));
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

//! Converts live H.265 and MJPEG to H.264 for browsers that can't decode it.

use std::io;
use std::process::Stdio;
use std::sync::Arc;

use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::Child;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// Constrained Baseline, level 3.1.
pub(super) const CODEC: &str = "avc1.42c01f";
/// After this much processor time the process ends, and the tile starts another one.
const CPU_SECONDS_MAX: u64 = 3600;
const QUEUED_PIECES_MAX: usize = 16;
const READ_BYTES: usize = 64 << 10;

/// One transcoder for every two cores, so that recording always has the others.
pub fn permits() -> Semaphore {
    Semaphore::new(std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).clamp(1, 8)))
}

/// The process is killed when this is dropped.
pub(super) struct Transcoder {
    pub(super) input: mpsc::Sender<Bytes>,
    process: Child,
    _permit: OwnedSemaphorePermit,
}

impl Transcoder {
    pub(super) fn start(permits: &Arc<Semaphore>) -> io::Result<Self> {
        let permit = permits.clone().try_acquire_owned();
        let permit = permit.map_err(|_| io::Error::other("all transcoders are in use"))?;
        let mut process =
            sandbox::ffmpeg_command(&["-probesize", "32", "-analyzeduration", "0"], CPU_SECONDS_MAX)?
                .args(["-filter_threads", "1", "-vf", "scale='min(1280,iw)':-2", "-pix_fmt", "yuv420p"])
                .args([
                    "-c:v",
                    "libx264",
                    "-preset",
                    "ultrafast",
                    "-tune",
                    "zerolatency",
                    "-threads",
                    "1",
                    "-g",
                    "25",
                ])
                .args(["-fps_mode", "passthrough", "-enc_time_base", "1:90000", "-level", "3.1"])
                .args(["-movflags", "empty_moov+default_base_moof", "-frag_duration", "100000"])
                .args(["-flush_packets", "1", "-f", "mp4", "pipe:1"])
                .stderr(Stdio::null())
                .spawn()
                .map_err(|error| io::Error::other(format!("can't run ffmpeg: {error}; is it installed?")))?;
        let mut stdin = process.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let (input, mut pieces) = mpsc::channel::<Bytes>(QUEUED_PIECES_MAX);
        tokio::spawn(async move {
            while let Some(piece) = pieces.recv().await {
                stdin.write_all(&piece).await?;
            }
            io::Result::Ok(())
        });
        Ok(Self { input, process, _permit: permit })
    }

    /// The next bytes of MP4, or `None` if the process has ended. Cancel safe.
    pub(super) async fn read(&mut self) -> Option<Vec<u8>> {
        let mut output = Vec::with_capacity(READ_BYTES);
        let bytes = self.process.stdout.as_mut()?.read_buf(&mut output).await.ok()?;
        (bytes > 0).then_some(output)
    }
}

//! Converts H.265 and MJPEG to H.264 for browsers that can't decode them: live pictures as they come, and recordings in pieces.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use bytes::Bytes;
use media::VIDEO_TIMESCALE;
use media::pictures::Pictures;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdin};
use tokio::sync::mpsc;
use wire::shares::{Place, Places, Queue, SharedLimit, Turn, current_caller};

use crate::error::PlaybackError;

/// Constrained Baseline, level 3.1.
pub(crate) const CODEC: &str = "avc1.42c01f";
/// After this much processor time the process ends, and the tile starts another one.
const TILE_CPU_SECONDS_MAX: u64 = 3600;
const QUEUED_PIECES_MAX: usize = 16;
const READ_BYTES: usize = 64 << 10;
/// How long a piece of a recording waits for those of other viewers.
const TURN_TIMEOUT: Duration = Duration::from_secs(3);
/// Enough for a tile to notice that its place is recalled.
const TILE_TURN_TIMEOUT: Duration = Duration::from_secs(1);
const WAITING_MAX: usize = 1000;
pub(crate) const PIECE_CPU_SECONDS_MAX: u64 = 120;
/// A thread with a low priority may get a tenth of a core.
const PIECE_TIMEOUT: Duration = Duration::from_secs(10 * PIECE_CPU_SECONDS_MAX);
const PIECE_BYTES_MAX: u64 = 128 << 20;

/// Limits the conversions that viewers cause. A live tile keeps its turn, and a recording takes one for each piece. Clones share
/// the limit.
#[derive(Clone)]
pub struct Transcoders {
    count: usize,
    turns: Queue,
    /// The turns that live tiles keep. They are too few to keep one free, so the viewer with the most gives one up for another.
    tiles: Places,
}

impl Default for Transcoders {
    /// One for every two cores, so that recording always has the others.
    fn default() -> Self {
        Self::new(std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).clamp(1, 8)))
    }
}

impl Transcoders {
    fn new(count: usize) -> Self {
        let tiles = Places::new(SharedLimit::new("conversions", count as u64));
        Self { count, turns: Queue::new("conversions", count, WAITING_MAX), tiles }
    }

    fn in_use(&self) -> String {
        let cameras = if self.count == 1 { "1 camera".to_owned() } else { format!("{} cameras", self.count) };
        format!("this server converts {cameras} at a time, and is busy with other pictures")
    }

    async fn turn_of_tile(&self, viewer: &str) -> io::Result<(Place, Turn)> {
        let refused = |_| io::Error::other(self.in_use());
        let place = self.tiles.take_or_recall(viewer).map_err(refused)?;
        Ok((place, self.turns.turn_within(viewer, TILE_TURN_TIMEOUT).await.map_err(refused)?))
    }

    /// Refuses at once if live tiles keep all turns, and none has to be given up.
    pub(crate) async fn turn_of_piece(&self) -> Result<Turn, PlaybackError> {
        let (viewer, refused) = (current_caller(), |_| PlaybackError::Busy(self.in_use()));
        drop(self.tiles.take_or_recall(&viewer).map_err(refused)?);
        self.turns.turn_within(&viewer, TURN_TIMEOUT).await.map_err(refused)
    }
}

/// Leaves out the first `skip_90k` of the pictures. The process is killed when it is dropped.
pub(crate) fn spawn(input_options: &[&str], skip_90k: i64, cpu_seconds_max: u64) -> io::Result<Child> {
    let mut command = sandbox::ffmpeg_command(input_options, cpu_seconds_max)?;
    if skip_90k > 0 {
        // A millisecond less, so that rounding doesn't cost the first frame.
        command.args(["-ss", &format!("{:.4}", (skip_90k - 90).max(0) as f64 / f64::from(VIDEO_TIMESCALE))]);
    }
    command
        .args(["-vf", "scale='min(1280,iw)':-2", "-pix_fmt", "yuv420p"])
        .args(["-c:v", "libx264", "-preset", "ultrafast", "-tune", "zerolatency", "-g", "25"])
        .args(["-fps_mode", "passthrough", "-enc_time_base", "1:90000", "-level", "3.1"])
        .args(["-movflags", "empty_moov+default_base_moof", "-frag_duration", "100000"])
        .args(["-flush_packets", "1", "-f", "mp4", "pipe:1"])
        .stderr(Stdio::null())
        .spawn()
        .map_err(|error| io::Error::other(format!("can't run ffmpeg: {error}; is it installed?")))
}

/// The pictures from `start_90k` on in H.264, with the same times. Earlier ones are only decoded. The caller limits how many
/// run at once.
pub async fn convert(pictures: &Pictures, start_90k: i64) -> io::Result<Pictures> {
    let (first_90k, end_90k) = pictures.span_90k();
    let process =
        spawn(decoder_options(pictures), start_90k.saturating_sub(first_90k), PIECE_CPU_SECONDS_MAX)?;
    encode(process, (start_90k, end_90k), |mut input| async move {
        let _ = input.write_all(&pictures.to_mp4()).await; // its exit status says if it has given up
        Ok(())
    })
    .await
}

pub(crate) fn decoder_options(pictures: &Pictures) -> &'static [&'static str] {
    // ffmpeg would hold pictures back for longer than their refresh takes.
    if pictures.track.refreshes_gradually() { &["-flags2", "+showall"] } else { &[] }
}

/// What a process from [`spawn`] makes of the input that `feed` writes.
pub(crate) async fn encode<F: Future<Output = io::Result<()>>>(
    mut process: Child,
    span_90k: (i64, i64),
    feed: impl FnOnce(ChildStdin) -> F,
) -> io::Result<Pictures> {
    let (input, output) = process.stdin.take().zip(process.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
    let write = feed(input);
    let read = async move {
        let mut mp4 = Vec::new();
        output.take(PIECE_BYTES_MAX).read_to_end(&mut mp4).await.map(|_| mp4)
    };
    let ended =
        tokio::time::timeout(PIECE_TIMEOUT, async { tokio::join!(write, read, process.wait()) }).await;
    let (fed, mp4, status) = ended.map_err(|_| io::Error::other("the conversion took too long"))?;
    let (mp4, status) = (Bytes::from(fed.and(mp4)?), status?);
    if !status.success() {
        return Err(io::Error::other(format!("ffmpeg can't convert this video ({status})")));
    }
    Pictures::read_encoded(&mp4, span_90k)
        .map_err(|error| io::Error::other(format!("ffmpeg has made no picture of this video: {error}")))
}

/// Converts the pictures of a live tile, until it is dropped.
pub(crate) struct Transcoder {
    pub(crate) input: mpsc::Sender<Bytes>,
    process: Child,
    place: Place,
    _turn: Turn,
}

impl Transcoder {
    pub(crate) async fn start(transcoders: &Transcoders, viewer: &str) -> io::Result<Self> {
        let (place, turn) = transcoders.turn_of_tile(viewer).await?;
        let mut process = spawn(&["-probesize", "32", "-analyzeduration", "0"], 0, TILE_CPU_SECONDS_MAX)?;
        let mut stdin = process.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let (input, mut pieces) = mpsc::channel::<Bytes>(QUEUED_PIECES_MAX);
        tokio::spawn(async move {
            while let Some(piece) = pieces.recv().await {
                stdin.write_all(&piece).await?;
            }
            io::Result::Ok(())
        });
        Ok(Self { input, process, place, _turn: turn })
    }

    /// Whether it has to end, because another viewer waits for its turn.
    pub(crate) fn is_recalled(&self) -> bool {
        self.place.is_recalled()
    }

    /// The next bytes of MP4, or `None` if the process has ended. Cancel safe.
    pub(crate) async fn read(&mut self) -> Option<Vec<u8>> {
        let mut output = Vec::with_capacity(READ_BYTES);
        let bytes = self.process.stdout.as_mut()?.read_buf(&mut output).await.ok()?;
        (bytes > 0).then_some(output)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn live_tiles_and_recordings_share_one_limit() {
        let transcoders = Transcoders::new(2);
        let (_tile, piece) =
            (transcoders.turn_of_tile("a").await.unwrap(), transcoders.turn_of_piece().await.unwrap());
        assert!(transcoders.turn_of_tile("a").await.is_err());
        let mut waiting = Box::pin(transcoders.turn_of_piece());
        assert!(futures::poll!(&mut waiting).is_pending());
        drop(piece);
        drop(waiting.await.unwrap());

        let _second_tile = transcoders.turn_of_tile("b").await.unwrap();
        let refusal = tokio::time::timeout(TURN_TIMEOUT / 2, transcoders.turn_of_piece()).await.unwrap();
        assert!(refusal.unwrap_err().to_string().contains("converts 2 cameras at a time"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_wall_that_has_all_conversions_gives_some_up_for_other_viewers() {
        let (transcoders, mut wall) = (Transcoders::new(3), Vec::new());
        while let Ok(tile) = transcoders.turn_of_tile("wall").await {
            wall.push(tile);
        }
        assert_eq!(wall.len(), 3);
        let mut tile = Box::pin(transcoders.turn_of_tile("guard"));
        let mut piece = Box::pin(transcoders.turn_of_piece());
        assert!(futures::poll!(&mut tile).is_pending() && futures::poll!(&mut piece).is_pending());
        wall.retain(|(place, _)| !place.is_recalled());
        let _both = (tile.await.unwrap(), piece.await.unwrap());
        assert!(wall.len() == 1 && transcoders.turn_of_tile("wall").await.is_err());
    }
}

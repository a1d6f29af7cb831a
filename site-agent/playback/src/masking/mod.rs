//! Paints over the frames of a masked copy. `ffmpeg` only decodes and encodes, since its filters can fail without a word.

mod canvas;

use std::io;
use std::time::Duration;

use api::footage::Masking;
use media::masked_copy::Piece;
use media::pictures::Pictures;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::sync::mpsc;
use wire::{TimeRange, UnixMicros};

use crate::transcoder::{self, PIECE_CPU_SECONDS_MAX};
pub use canvas::Canvas;

/// For `ffmpeg`, frames follow each other at this interval, so that its time for a frame says which one it is.
const STEP_90K: u32 = 3600;
/// No frame is shown so many places earlier than it is decoded.
const REORDERED_MAX: i64 = 64;

pub struct Painter<'a> {
    pub masking: &'a Masking,
    /// Frames outside it are black, as are those that can't be decoded.
    pub range: TimeRange,
    pub canvas: Canvas,
    /// Digits, `-`, `+` and `:`.
    pub caption: &'a dyn Fn(UnixMicros) -> String,
}

impl Painter<'_> {
    /// One frame for each that the piece keeps, in the order in which they are shown.
    pub async fn paint(&self, piece: &Piece) -> io::Result<Pictures> {
        let size = format!("{}x{}", self.canvas.width, self.canvas.height_with_band());
        let raw = ["-f", "rawvideo", "-pix_fmt", "yuv420p", "-video_size", &size, "-framerate", "25"];
        let encoder = transcoder::spawn(&raw, 0, PIECE_CPU_SECONDS_MAX)?;
        let span = (0, piece.kept_order().len() as i64 * i64::from(STEP_90K));
        transcoder::encode(encoder, span, |input| self.feed(piece, input)).await
    }

    fn decoder(&self, pictures: &Pictures) -> io::Result<Child> {
        let filters =
            format!("scale={}:{},format=yuv420p,showinfo=checksum=0", self.canvas.width, self.canvas.height);
        sandbox::ffmpeg_command(transcoder::decoder_options(pictures), PIECE_CPU_SECONDS_MAX)?
            .args(["-v", "info", "-nostats", "-copyts", "-vf", &filters, "-fps_mode", "passthrough"])
            .args(["-f", "rawvideo", "pipe:1"])
            .spawn()
    }

    async fn feed(&self, piece: &Piece, encoder: ChildStdin) -> io::Result<()> {
        let (order, mut decoder) = (piece.order(), self.decoder(&piece.pictures)?);
        let pipes = decoder.stdin.take().zip(decoder.stdout.take()).zip(decoder.stderr.take());
        let ((mut input, output), log) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        let (mp4, (found, places)) = (numbered(&piece.pictures, &order)?.to_mp4(), mpsc::unbounded_channel());
        let write = async move {
            let _ = input.write_all(&mp4).await; // its exit status says if it has given up
            Ok(())
        };
        let listen = async move {
            let mut lines = BufReader::new(log).split(b'\n');
            while let Some(line) = lines.next_segment().await? {
                if let Some(place) = place_in(&String::from_utf8_lossy(&line)) {
                    let _ = found.send(place); // painting has failed
                }
            }
            Ok(())
        };
        let times = Vec::from_iter(order.iter().map(|index| piece.times[*index]));
        tokio::try_join!(write, listen, self.paint_frames(piece, &times, places, output, encoder))?;
        match decoder.wait().await? {
            status if status.success() => Ok(()),
            status => Err(io::Error::other(format!("ffmpeg can't decode this video ({status})"))),
        }
    }

    /// Fails unless the decoder has named exactly the frames that it delivers, since each would get another's masks.
    async fn paint_frames(
        &self,
        piece: &Piece,
        times: &[UnixMicros],
        mut places: mpsc::UnboundedReceiver<i64>,
        mut decoded: ChildStdout,
        mut encoder: ChildStdin,
    ) -> io::Result<()> {
        let (mut picture, mut next) = (vec![0; self.canvas.width * self.canvas.height * 3 / 2], 0);
        let jitter = piece.jitter();
        let frame = |picture: Option<&[u8]>, at: UnixMicros| match piece.keeps(at) {
            true => self.frame(picture, at, jitter),
            false => Vec::new(),
        };
        while let Some(place) = places.recv().await {
            decoded.read_exact(&mut picture).await?;
            let Some(place) = usize::try_from(place).ok().filter(|place| (next..times.len()).contains(place))
            else {
                continue;
            };
            for lost in &times[next..place] {
                encoder.write_all(&frame(None, *lost)).await?;
            }
            encoder.write_all(&frame(Some(&picture), times[place])).await?;
            next = place + 1;
        }
        for lost in &times[next..] {
            encoder.write_all(&frame(None, *lost)).await?;
        }
        match decoded.read(&mut picture).await? {
            0 => Ok(()),
            _ => Err(io::Error::other("ffmpeg doesn't say which frames it has decoded")),
        }
    }

    fn frame(&self, picture: Option<&[u8]>, at: UnixMicros, jitter: Duration) -> Vec<u8> {
        let picture = picture.filter(|_| (self.range.start..self.range.end).contains(&at));
        self.canvas.paint(picture, self.masking.mode, &self.masking.boxes_at(at, jitter), &(self.caption)(at))
    }
}

fn numbered(pictures: &Pictures, order: &[usize]) -> io::Result<Pictures> {
    let (mut numbered, step) = (pictures.clone(), i64::from(STEP_90K));
    for (place, index) in (REORDERED_MAX..).zip(order) {
        let frame = &mut numbered.frames[*index];
        (frame.dts, frame.duration) = (*index as i64 * step, STEP_90K);
        let offset = i32::try_from(place * step - frame.dts).ok().filter(|offset| *offset >= 0);
        frame.cts_offset =
            offset.ok_or_else(|| io::Error::other("the times of its frames are in disorder"))?;
    }
    Ok(numbered)
}

/// If the line is `showinfo`'s about a frame. A frame without a time has a negative place.
fn place_in(line: &str) -> Option<i64> {
    let (_, time) = line.split_once(" pts_time:")?.0.rsplit_once(" pts:")?;
    Some(time.trim().parse::<i64>().map_or(-1, |time| time / i64::from(STEP_90K) - REORDERED_MAX))
}

//! Has ffmpeg turn the video into small grey pictures.

use std::io::{BufRead, BufReader, ErrorKind, Read};
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use crate::picture::{HEIGHT, PICTURES_A_SECOND, Picture, WIDTH};

const LINE_BYTES_MAX: u64 = 300;
/// More pictures than ffmpeg and its pipe can hold.
const TIMES_MAX: usize = 1024;
/// Without probing, the first picture comes at once. Skipping the loop filter would save a quarter of the time, but in a
/// noisy picture its errors add up to what looks like movement.
const INPUT: &str = "-hide_banner -nostdin -nostats -loglevel error -filter_threads 1 -threads 1 -probesize 32 \
                     -analyzeduration 1 -copyts -protocol_whitelist pipe -f mp4 -i pipe:0";
const OUTPUT: &str = "-map 0:v:0 -fps_mode passthrough -threads 1 -f rawvideo -flush_packets 1 pipe:1";

pub(crate) struct Decoder {
    ffmpeg: Child,
    pictures: ChildStdout,
    times: Receiver<u64>,
    last_message: JoinHandle<String>,
}

impl Decoder {
    pub(crate) fn start() -> Result<(Self, ChildStdin), String> {
        let mut ffmpeg = Command::new("ffmpeg")
            .args(INPUT.split(' '))
            .args(["-vf", &filters()])
            .args(OUTPUT.split(' '))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| {
                format!("can't run ffmpeg, which decodes the video: {error}; is it installed?")
            })?;
        let pipes = (ffmpeg.stdin.take(), ffmpeg.stdout.take(), ffmpeg.stderr.take());
        let (Some(video), Some(pictures), Some(messages)) = pipes else {
            return Err("ffmpeg has no pipes".to_owned());
        };
        let (sender, times) = sync_channel(TIMES_MAX);
        let last_message = std::thread::Builder::new()
            .spawn(move || read_messages(messages, &sender))
            .map_err(|error| format!("can't start a thread: {error}"))?;
        Ok((Self { ffmpeg, pictures, times, last_message }, video))
    }

    /// Fills `picture`, and returns its time in milliseconds. `None` at the end.
    pub(crate) fn next(&mut self, picture: &mut Picture) -> Result<Option<u64>, String> {
        match self.pictures.read_exact(picture) {
            Ok(()) => Ok(self.times.recv().ok()),
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(None),
            Err(error) => Err(format!("can't read from ffmpeg: {error}")),
        }
    }

    /// After the last picture.
    pub(crate) fn finish(self) -> Result<(), String> {
        let Self { mut ffmpeg, pictures, times, last_message } = self;
        drop((pictures, times));
        let status = ffmpeg.wait().map_err(|error| format!("can't wait for ffmpeg: {error}"))?;
        let message = last_message.join().unwrap_or_default();
        if status.success() { Ok(()) } else { Err(format!("ffmpeg failed ({status}): {message}")) }
    }
}

/// Pictures are picked and never doubled, since a double would look like a pause. So each one's time is printed.
fn filters() -> String {
    let slot = |time: &str| format!("floor({time}*{PICTURES_A_SECOND}+0.01)");
    let (now, last) = (slot("t"), slot("prev_selected_t"));
    format!(
        "select='not(eq({now},{last}))',scale={WIDTH}:{HEIGHT}:flags=area:out_range=full,format=gray,settb=1/1000,\
         metadata=mode=add:key=picked:value=1,metadata=mode=print:direct=1:file='pipe\\:2'"
    )
}

/// Passes on the times, and returns the last other message.
fn read_messages(messages: ChildStderr, times: &SyncSender<u64>) -> String {
    let (mut messages, mut line, mut last) = (BufReader::new(messages), Vec::new(), String::new());
    while messages.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line).is_ok_and(|bytes| bytes > 0) {
        let text = String::from_utf8_lossy(&line);
        match time_in(&text) {
            Some(at_ms) => drop(times.send(at_ms)),
            None if text.starts_with("picked=") || text.trim().is_empty() => {}
            None => text.trim().clone_into(&mut last),
        }
        line.clear();
    }
    last
}

/// Of a line such as `frame:3 pts:600 pts_time:0.6`. A picture before the start, or without a time, is at 0.
fn time_in(line: &str) -> Option<u64> {
    let (_, rest) = line.split_once("frame:")?.1.split_once(" pts:")?;
    Some(rest.split_whitespace().next()?.parse().unwrap_or(0))
}

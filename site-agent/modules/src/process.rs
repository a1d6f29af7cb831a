//! One process of a module, from its first keyframe to its end.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use sandbox::{Confined, Pipes, Program};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{ChildStderr, ChildStdin, ChildStdout};
use tokio::time::{Interval, MissedTickBehavior};
use wire::clock;
use wire::text::excerpt;
use wire::token_bucket::TokenBucket;

use crate::feed::{Feed, Fragment};
use crate::health::{Activity, Progress};
use crate::lines::LineReader;
use crate::reporter::Reporter;
use crate::states::Claim;

const TICK: Duration = Duration::from_millis(500);
/// How long a process has to finish the video that it has, and to write its last lines.
const GRACE: Duration = Duration::from_secs(2);
const READ_BYTES: usize = 16 << 10;
const ERROR_BYTES_PER_S: u32 = 16 << 10;
const ERROR_BURST_BYTES: u32 = 1 << 20;
const ERROR_BYTES_KEPT: usize = 2 << 10;

pub(crate) struct Process<'a> {
    confined: Confined,
    input: Option<ChildStdin>,
    output: Option<ChildStdout>,
    errors: Option<ChildStderr>,
    feed: Feed,
    written_bytes: u64,
    last_video: Instant,
    /// After so long without a fragment there is no video.
    silence_max: Duration,
    lines: LineReader,
    error_budget: TokenBucket,
    last_errors: Vec<u8>,
    progress: Progress,
    ticks: Interval,
    counted_cpu: Duration,
    reporter: &'a mut Reporter,
    claim: &'a Claim,
}

pub(crate) struct Launch {
    pub(crate) program: Program,
    pub(crate) first: Fragment,
    pub(crate) timeout: Duration,
    pub(crate) silence_max: Duration,
}

impl<'a> Process<'a> {
    pub(crate) async fn start(
        launch: Launch,
        reporter: &'a mut Reporter,
        claim: &'a Claim,
    ) -> io::Result<Self> {
        let Launch { program, first, timeout, silence_max } = launch;
        let (confined, Pipes { input, output, errors }) =
            tokio::task::spawn_blocking(|| Confined::start(program)).await??;
        let (now, mut ticks) = (clock::now(), tokio::time::interval(TICK));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Ok(Self {
            confined,
            input: Some(input),
            output: Some(output),
            errors: Some(errors),
            feed: Feed::new(first),
            written_bytes: 0,
            last_video: now,
            silence_max,
            lines: LineReader::new(now),
            error_budget: TokenBucket::full(
                now,
                ERROR_BURST_BYTES,
                Duration::from_secs(1) / ERROR_BYTES_PER_S,
            ),
            last_errors: Vec::new(),
            progress: Progress::new(timeout, now),
            ticks,
            counted_cpu: Duration::ZERO,
            reporter,
            claim,
        })
    }

    pub(crate) fn fits(&self, fragment: &Fragment) -> bool {
        self.feed.fits(fragment)
    }

    /// Never waits for the process.
    pub(crate) fn give(&mut self, fragment: Fragment) {
        self.last_video = clock::now();
        self.reporter.video_resumed(fragment.start);
        self.reporter.miss(self.feed.push(fragment));
    }

    /// Writes, reads or checks once. The error says what is wrong with the process. Cancel safe.
    pub(crate) async fn step(&mut self) -> Result<(), String> {
        let piece = self.feed.pending();
        tokio::select! {
            written = write(&mut self.input, &piece) => {
                self.feed.advance(written);
                self.written_bytes += written as u64;
                Ok(())
            }
            bytes = read(&mut self.output) => self.handle_output(&bytes),
            bytes = read(&mut self.errors) => self.handle_errors(&bytes),
            status = self.confined.wait() => Err(self.confined.excess().unwrap_or_else(|| describe(status))),
            _ = self.ticks.tick() => self.check(),
        }
    }

    /// Gives it the video that waits, then the end of its input, and a moment to exit.
    pub(crate) async fn finish(&mut self) {
        // Its last lines may continue open events, so a lack of video must not end those meanwhile.
        self.last_video = clock::now();
        let finishing = async {
            loop {
                if self.feed.pending().is_empty() {
                    self.input = None;
                }
                if self.step().await.is_err() {
                    return;
                }
            }
        };
        let _ = tokio::time::timeout(GRACE, finishing).await;
    }

    /// Kills it, takes the lines that it has written, and ends its events. Returns the end of its standard error.
    pub(crate) async fn end(mut self) -> String {
        self.confined.kill();
        let rest = async {
            while self.output.is_some() {
                let bytes = read(&mut self.output).await;
                if self.handle_output(&bytes).is_err() {
                    break;
                }
            }
            while self.errors.is_some() {
                let bytes = read(&mut self.errors).await;
                let _ = self.handle_errors(&bytes);
            }
            self.confined.wait().await
        };
        let _ = tokio::time::timeout(GRACE, rest).await;
        self.reporter.process_ended(self.feed.end_of(self.feed.end()));
        String::from_utf8_lossy(&self.last_errors).into_owned()
    }

    fn handle_output(&mut self, bytes: &[u8]) -> Result<(), String> {
        let now = clock::now();
        let read = self.lines.read(bytes, now, |line| match line {
            Ok(line) => {
                line.event.into_iter().for_each(|event| self.reporter.event(event, &self.feed));
                line.state.into_iter().for_each(|state| self.claim.write(state.into(), clock::wall()));
                line.seen.into_iter().for_each(|seen| self.progress.note_seen(seen, self.feed.end(), now));
            }
            Err(why) => self.reporter.refuse(&why),
        });
        // What follows a flood may be the middle of a line.
        read.inspect_err(|_| self.output = None)
    }

    fn handle_errors(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.last_errors.extend_from_slice(bytes);
        self.last_errors.drain(..self.last_errors.len().saturating_sub(ERROR_BYTES_KEPT));
        let flood = |_| format!("wrote more than {} KiB a second to standard error", ERROR_BYTES_PER_S >> 10);
        self.error_budget.overdraw(clock::now(), bytes.len() as f64).map_err(flood)
    }

    fn check(&mut self) -> Result<(), String> {
        let (now, usage) = (clock::now(), self.confined.usage());
        let mut figures = self.reporter.figures.lock();
        figures.cpu += usage.cpu - std::mem::replace(&mut self.counted_cpu, usage.cpu);
        figures.memory_bytes = usage.memory_bytes;
        drop(figures);
        if let Some(input) = &self.input {
            self.progress.note_input(self.written_bytes, sandbox::unread_bytes(input), now);
        }
        let activity = if now > self.last_video + self.silence_max {
            self.reporter.video_ceased(self.feed.end_of(self.feed.end()));
            Activity::NoVideo
        } else if self.progress.has_read() {
            Activity::Reading
        } else {
            Activity::Starting
        };
        self.reporter.show(activity);
        self.progress.hang(self.feed.end(), now).map_or(Ok(()), Err)
    }
}

/// A process that has closed its input is about to exit, or else counts as hung.
async fn write(pipe: &mut Option<ChildStdin>, bytes: &[u8]) -> usize {
    let Some(open) = pipe.as_mut().filter(|_| !bytes.is_empty()) else { return std::future::pending().await };
    let written = open.write(bytes).await;
    written.inspect_err(|_| *pipe = None).unwrap_or(0)
}

/// At the end, returns nothing once, and then never again.
async fn read(pipe: &mut Option<impl AsyncRead + Unpin>) -> Vec<u8> {
    let Some(open) = pipe else { return std::future::pending().await };
    let mut bytes = Vec::with_capacity(READ_BYTES);
    if !matches!(open.read_buf(&mut bytes).await, Ok(1..)) {
        *pipe = None;
    }
    bytes
}

fn describe(status: io::Result<ExitStatus>) -> String {
    match status.map(|status| (status.code(), status.signal())) {
        Ok((Some(code), _)) => format!("exited with status {code}"),
        Ok((None, signal)) => format!("was ended by signal {}", signal.unwrap_or_default()),
        Err(error) => format!("was lost: {error}"),
    }
}

/// For a status: one short line without control characters.
pub(crate) fn last_line(errors: &str) -> Option<String> {
    errors.split(['\n', '\r']).map(str::trim).rfind(|line| !line.is_empty()).map(excerpt)
}

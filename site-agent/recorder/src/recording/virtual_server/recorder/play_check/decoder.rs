//! Decodes a piece of a recording with ffmpeg, in its sandbox.

use std::io;
use std::time::Duration;

use api::status::StreamFlaws;
use bytes::Bytes;
use media::read::{Header, parse_fragment};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use wire::text::excerpt;

const PATIENCE: Duration = Duration::from_secs(60);
const CPU_SECONDS_MAX: u64 = 20;
const OUTPUT_BYTES_MAX: u64 = 64 << 10;
const STRICT: &[&str] = &["-xerror"];
const SHOW_ALL: &[&str] = &["-flags2", "+showall"];
/// What ffmpeg says if it lacks a decoder, an option or threads, which tells nothing about the recording.
const FAULTS_OF_MACHINE: [&str; 4] = [
    "not found for input stream",
    "no decoder found",
    "Unrecognized option",
    "Resource temporarily unavailable",
];

/// A segment's header, and one of its fragments that begins with a keyframe.
pub(super) struct Piece {
    file: Bytes,
    /// Without those that are shown before the keyframe, which a decoder may skip.
    pictures: usize,
    has_sound: bool,
    is_gradual: bool,
}

impl Piece {
    /// `None` if frames of it were lost, which is another problem.
    pub(super) fn of(header: &Bytes, fragment: &Bytes) -> Option<Self> {
        let parsed = parse_fragment(fragment).ok().filter(|parsed| !parsed.info.frames_lost)?;
        let shown = || parsed.video.iter().map(|sample| sample.dts + i64::from(sample.cts_offset));
        let first = shown().next()?;
        Some(Self {
            file: [&header[..], fragment].concat().into(),
            pictures: shown().filter(|time| *time >= first).count(),
            has_sound: !parsed.audio.is_empty(),
            is_gradual: Header::parse(header).ok()?.video.refreshes_gradually(),
        })
    }

    /// An error says why this machine can't tell.
    pub(super) async fn flaws(&self) -> io::Result<StreamFlaws> {
        let Some(why) = self.fault(true).await? else { return Ok(StreamFlaws::default()) };
        let unplayable = if self.has_sound { self.fault(false).await? } else { Some(why.clone()) };
        let missing_sound = unplayable.is_none().then(|| excerpt(&format!("it doesn't decode: {why}")));
        Ok(StreamFlaws { missing_sound, unplayable, other_device: None })
    }

    async fn fault(&self, with_sound: bool) -> io::Result<Option<String>> {
        // Two fields make one picture.
        let is_enough = |decoded: &Decoded| decoded.pictures >= (self.pictures / 2).max(1);
        // Until a gradual refresh is complete, its pictures count as damaged.
        let mut decoded = self.decode(if self.is_gradual { SHOW_ALL } else { STRICT }, with_sound).await?;
        // ffmpeg holds back a keyframe that is no IDR until enough has followed it.
        if !self.is_gradual && decoded.has_ended_well && !is_enough(&decoded) {
            decoded = self.decode(SHOW_ALL, with_sound).await?;
        }
        Ok((!decoded.has_ended_well || !is_enough(&decoded)).then(|| match decoded.said.as_str() {
            "" => format!("ffmpeg decodes {} of {} pictures", decoded.pictures, self.pictures),
            said => excerpt(&format!("ffmpeg says \"{said}\"")),
        }))
    }

    async fn decode(&self, options: &[&str], with_sound: bool) -> io::Result<Decoded> {
        let mut command =
            sandbox::ffmpeg_command(&[&["-probesize", "32"], options].concat(), CPU_SECONDS_MAX)?;
        command.args((!with_sound).then_some("-an")).args(["-progress", "pipe:1", "-f", "null", "-"]);
        let mut child = sandbox::spawn_with_usual_priority(&mut command)?;
        let (input, progress, errors) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let write = async {
            if let Some(mut input) = input {
                let _ = input.write_all(&self.file).await; // it stops reading at the first error
            }
        };
        let run = async { tokio::join!(write, text(progress), text(errors), child.wait()) };
        let ((), progress, errors, status) = tokio::time::timeout(PATIENCE, run).await?;
        let (status, said) = (status?, errors.lines().next().map(without_address).unwrap_or_default());
        let is_of_machine = FAULTS_OF_MACHINE.iter().any(|fault| errors.contains(fault));
        if is_of_machine || status.code().is_none_or(|code| code == 126 || code == 127) {
            return Err(io::Error::other(format!("{status}: {said}")));
        }
        let count = |line: &str| line.strip_prefix("frame=")?.trim().parse::<usize>().ok();
        let pictures = progress.lines().rev().find_map(count).unwrap_or(0);
        Ok(Decoded { has_ended_well: status.success(), pictures, said: said.to_owned() })
    }
}

struct Decoded {
    has_ended_well: bool,
    pictures: usize,
    /// The first error.
    said: String,
}

async fn text(pipe: Option<impl AsyncRead + Unpin>) -> String {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        let _ = (&mut pipe).take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes).await; // the exit status tells the rest
        let _ = tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await;
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// ffmpeg begins its lines with something like `[h264 @ 0x55d0]`, which differs each time.
fn without_address(line: &str) -> &str {
    line.strip_prefix('[').and_then(|rest| rest.split_once("] ")).map_or(line, |(_, said)| said).trim()
}

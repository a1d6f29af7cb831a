//! The module as a process.

use std::env::{self, VarError};
use std::io::{self, Read, Write};
use std::process::ExitCode;
use std::sync::mpsc::sync_channel;

use crate::decoder::Decoder;
use crate::picture::{PIXELS, Picture};
use crate::relay::relay;
use crate::settings::Settings;
use crate::state::State;
use crate::watcher::{Line, Watcher};

/// About an hour, and 6 MB.
const FRAGMENTS_A_DECODER: u32 = 3600;

/// Reads video from standard input until it ends, and writes events to standard output.
pub fn run() -> ExitCode {
    match watch() {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("{why}");
            ExitCode::FAILURE
        }
    }
}

fn watch() -> Result<(), String> {
    let settings = settings().map_err(|why| format!("HOLDFAST_MOTION is wrong: {why}"))?;
    let mut watcher = Watcher::new(&settings, state());
    decode(io::stdin(), FRAGMENTS_A_DECODER, |at_ms, picture| write(&watcher.look(at_ms, picture)))?;
    write(&watcher.finish())
}

/// Gives `look` each picture and its time in milliseconds, until the video ends.
pub(crate) fn decode(
    video: impl Read + Send + 'static,
    fragments_a_decoder: u32,
    mut look: impl FnMut(u64, &Picture) -> Result<(), String>,
) -> Result<(), String> {
    let (started, decoders) = sync_channel(1);
    let next = move || {
        let (decoder, input) = Decoder::start().map_err(io::Error::other)?;
        started.send(decoder).map(|()| input).map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))
    };
    let relayed = std::thread::Builder::new()
        .spawn(move || relay(video, fragments_a_decoder, next))
        .map_err(|error| format!("can't start a thread: {error}"))?;
    let (mut picture, mut outcome) = ([0; PIXELS], Ok(()));
    for mut decoder in &decoders {
        while let Some(at_ms) = decoder.next(&mut picture)? {
            look(at_ms, &picture)?;
        }
        outcome = decoder.finish();
        if outcome.is_err() {
            break;
        }
    }
    drop(decoders);
    match relayed.join().map_err(|_| "the thread that reads the video has panicked")? {
        // Otherwise ffmpeg has ended first, and knows why.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(format!("can't decode the video: {error}"))
        }
        _ => outcome,
    }
}

fn settings() -> Result<Settings, String> {
    let settings: Settings = match env::var("HOLDFAST_MOTION") {
        Ok(text) => serde_json::from_str(&text).map_err(|error| error.to_string())?,
        Err(VarError::NotPresent) => Settings::default(),
        Err(error) => return Err(error.to_string()),
    };
    settings.check().map(|()| settings)
}

/// A state that can't be used must not keep the module from starting: it would be given the same one again.
fn state() -> State {
    let Some(text) = env::var_os("HOLDFAST_STATE") else { return State::default() };
    State::read(&text.to_string_lossy()).unwrap_or_else(|why| {
        eprintln!("the last state is ignored, since {why}; the camera's view is learnt anew");
        State::default()
    })
}

fn write(lines: &[Line]) -> Result<(), String> {
    let mut text = Vec::new();
    for line in lines {
        serde_json::to_writer(&mut text, line).map_err(|error| error.to_string())?;
        text.push(b'\n');
    }
    io::stdout().write_all(&text).map_err(|error| format!("can't report events: {error}"))
}

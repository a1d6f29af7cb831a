//! The keys and signals with which the user kills the recorder, and ends the trial.

use std::io::{self, Read};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use anyhow::Context;
use nix::sys::termios::{LocalFlags, SetArg, SpecialCharacterIndices, Termios, tcgetattr, tcsetattr};
use nix::unistd::{getpgrp, tcgetpgrp};
use service::signals::Signals;
use tokio::signal::unix::SignalKind;

enum Request {
    /// Kill the recorder, or start it again.
    Switch,
    Quit,
}

pub(super) struct Controls {
    requests: Receiver<Request>,
    /// The terminal's settings from before it passed on single keys.
    terminal: Option<Termios>,
    wants_switch: bool,
    wants_quit: bool,
}

impl Controls {
    /// From now on the first SIGINT, SIGTERM or SIGHUP asks for the end, and the second ends the process.
    pub(super) fn listen() -> anyhow::Result<Self> {
        let (sender, requests) = mpsc::channel();
        let controls = Self { requests, terminal: take_terminal(), wants_switch: false, wants_quit: false };
        listen_to_signals(sender.clone(), controls.terminal.clone())?;
        if controls.terminal.is_some() {
            std::thread::spawn(move || listen_to_keys(&sender));
        }
        Ok(controls)
    }

    /// Ends early at a request.
    pub(super) fn pause(&mut self, length: Duration) {
        match self.requests.recv_timeout(length) {
            Ok(Request::Switch) => self.wants_switch = true,
            Ok(Request::Quit) => self.wants_quit = true,
            Err(_) => {}
        }
    }

    pub(super) fn take_switch(&mut self) -> bool {
        std::mem::take(&mut self.wants_switch)
    }

    pub(super) fn quit(&mut self) {
        self.wants_quit = true;
    }

    pub(super) fn wants_quit(&self) -> bool {
        self.wants_quit
    }

    /// How to do `what` with the recorder, and how to end.
    pub(super) fn hint(&self, what: &str) -> String {
        match self.terminal {
            Some(_) => format!("Press k to {what}, or q to end."),
            None => format!("`kill -USR1 {}` will {what}. SIGINT or SIGTERM ends.", std::process::id()),
        }
    }
}

impl Drop for Controls {
    fn drop(&mut self) {
        restore(self.terminal.as_ref());
    }
}

/// Not in the background, where the process would be stopped for it.
fn take_terminal() -> Option<Termios> {
    let before = tcgetattr(io::stdin()).ok().filter(|_| tcgetpgrp(io::stdin()) == Ok(getpgrp()))?;
    let mut keys = before.clone();
    keys.local_flags.remove(LocalFlags::ICANON | LocalFlags::ECHO);
    keys.control_chars[SpecialCharacterIndices::VMIN as usize] = 1;
    tcsetattr(io::stdin(), SetArg::TCSANOW, &keys).ok().map(|()| before)
}

fn restore(terminal: Option<&Termios>) {
    if let Some(before) = terminal {
        let _ = tcsetattr(io::stdin(), SetArg::TCSANOW, before); // it may have been closed
    }
}

fn listen_to_keys(requests: &Sender<Request>) {
    const CTRL_D: u8 = 4;
    for key in io::stdin().lock().bytes().map_while(Result::ok) {
        let _ = match key.to_ascii_lowercase() {
            b'k' => requests.send(Request::Switch),
            b'q' | CTRL_D => break,
            _ => continue,
        };
    }
    let _ = requests.send(Request::Quit);
}

fn listen_to_signals(requests: Sender<Request>, terminal: Option<Termios>) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
    let runtime = runtime.context("listen for signals")?;
    let (mut ends, mut switches) = {
        let _inside = runtime.enter();
        let ends = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
        (Signals::listen(&ends)?, Signals::listen(&[SignalKind::user_defined1()])?)
    };
    std::thread::spawn(move || {
        runtime.block_on(async {
            loop {
                tokio::select! {
                    () = ends.recv() => break,
                    () = switches.recv() => requests.send(Request::Switch).unwrap_or_default(),
                }
            }
            let _ = requests.send(Request::Quit);
            ends.recv().await;
        });
        restore(terminal.as_ref());
        std::process::exit(130);
    });
    Ok(())
}

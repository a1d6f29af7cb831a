//! The camera model: availability and session limits.

use crate::time::Time;

/// One camera with one stream.
#[derive(Clone, Debug)]
pub struct Camera {
    /// Whether the camera is powered and connected.
    pub up: bool,
    /// Number of active faults that make it respond but refuse sessions.
    pub refusals: u8,
    /// Number of active faults that make it keep its sessions but send nothing.
    pub freezes: u8,
    /// When the current freeze began.
    pub frozen: Option<Time>,
    /// Incremented whenever all sessions are dropped.
    pub resets: u32,
    /// Maximum number of concurrent sessions.
    pub sessions_max: u8,
    /// Number of open sessions.
    pub sessions: u8,
    /// Ground truth: the spans in which it could deliver video. The last may be open-ended.
    pub filmed: Vec<(Time, Time)>,
}

impl Camera {
    /// Creates a camera that is up from the start of the run.
    pub fn new(sessions_max: u8) -> Self {
        let filmed = vec![(Time::ZERO, Time::NEVER)];
        Self { up: true, refusals: 0, freezes: 0, frozen: None, resets: 0, sessions_max, sessions: 0, filmed }
    }

    /// Whether the camera can deliver video.
    pub fn delivers_video(&self) -> bool {
        self.up && self.refusals == 0 && self.frozen.is_none()
    }

    /// Takes the camera offline and drops its sessions.
    pub fn power_off(&mut self, now: Time) {
        self.change(now, |camera| {
            if std::mem::replace(&mut camera.up, false) {
                camera.end_sessions();
            }
        });
    }

    pub fn power_on(&mut self, now: Time) {
        self.change(now, |camera| camera.up = true);
    }

    /// Drops all sessions and refuses new ones, as after a password change.
    pub fn refuse(&mut self, now: Time) {
        self.change(now, |camera| {
            camera.refusals += 1;
            camera.end_sessions();
        });
    }

    /// Undoes one [`Self::refuse`].
    pub fn admit(&mut self, now: Time) {
        self.change(now, |camera| camera.refusals -= 1);
    }

    pub fn freeze(&mut self, now: Time) {
        self.change(now, |camera| {
            camera.freezes += 1;
            camera.frozen.get_or_insert(now);
        });
    }

    /// Undoes one [`Self::freeze`].
    pub fn thaw(&mut self, now: Time) {
        self.change(now, |camera| {
            camera.freezes -= 1;
            camera.frozen = camera.frozen.filter(|_| camera.freezes > 0);
        });
    }

    fn end_sessions(&mut self) {
        self.resets += 1;
        self.sessions = 0;
    }

    /// Applies `change` and updates `filmed`.
    fn change(&mut self, now: Time, change: impl FnOnce(&mut Self)) {
        let before = self.delivers_video();
        change(self);
        match (before, self.delivers_video()) {
            (true, false) => {
                if let Some(last) = self.filmed.last_mut() {
                    last.1 = now;
                }
            }
            (false, true) => self.filmed.push((now, Time::NEVER)),
            _ => {}
        }
    }

    pub fn open_session(&mut self) -> Result<(), Refusal> {
        if !self.up || self.frozen.is_some() {
            return Err(Refusal::Down);
        }
        if self.refusals > 0 {
            return Err(Refusal::LogIn);
        }
        if self.sessions >= self.sessions_max {
            return Err(Refusal::TooManySessions);
        }
        self.sessions += 1;
        Ok(())
    }

    /// Closes a session, unless it was dropped already. `resets` is the counter's value when it was opened.
    pub fn close_session(&mut self, resets: u32) {
        if resets == self.resets {
            self.sessions = self.sessions.saturating_sub(1);
        }
    }
}

/// Why a session could not be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It does not answer.
    Down,
    /// It answers 401 or 404.
    LogIn,
    /// It answers 453 or 503.
    TooManySessions,
}

//! The agent's last runs with the way each has ended, and the restarts that were asked for. They are kept in the archive's folder.

use std::io;
use std::path::Path;
use std::time::Duration;

use api::support::AgentStart;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::UnixMicros;

const FILE: &str = "runs";
const STARTS_MAX: usize = 10;
const HOUR: Duration = Duration::from_secs(3600);

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct History {
    /// The present run is first.
    starts: Vec<AgentStart>,
    /// The kernel's id of the boot in which that run has started.
    boot: String,
    /// Why that run ends, once it knows.
    ending: Option<String>,
    /// The restarts of the last hour, oldest first.
    restarts: Vec<Restart>,
}

impl VersionedState for History {}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Restart {
    /// The id of the hub's request.
    pub(super) id: u64,
    pub(super) at: UnixMicros,
    /// `None` for the agent, and for a camera that has refused.
    pub(super) camera: Option<String>,
}

impl History {
    fn begin(&mut self, at_us: UnixMicros, version: &str, boot: String) {
        let has_booted = std::mem::replace(&mut self.boot, boot) != self.boot;
        let mut why = match (self.ending.take(), has_booted) {
            _ if self.starts.is_empty() => "no earlier run is known".to_owned(),
            (None, false) => "the agent had crashed or was killed".to_owned(),
            (None, true) => "the machine had lost power, had crashed or was reset".to_owned(),
            (Some(ending), false) => ending,
            (Some(ending), true) => format!("{ending}, and the machine was started again"),
        };
        if let Some(before) = self.starts.first().filter(|before| before.version != version) {
            why += &format!("; the version before was {}", before.version);
        }
        self.starts.insert(0, AgentStart { at_us, version: version.to_owned(), why });
        self.starts.truncate(STARTS_MAX);
    }

    /// A clock that was set back by more than an hour mustn't bar restarts until it has caught up.
    fn forget_old_restarts(&mut self, now: UnixMicros) {
        self.restarts.retain(|restart| now.since(restart.at).max(restart.at.since(now)) < HOUR);
    }
}

pub(crate) struct Runs {
    file: StateFile<History>,
    history: Mutex<History>,
}

impl Runs {
    /// Notes that the agent starts now. A disk that takes nothing doesn't prevent that.
    pub(crate) fn begin(dir: &Path) -> Self {
        let file = StateFile::<History>::new(dir.join(FILE));
        let mut history = file.load_or_set_aside("the earlier starts are forgotten").unwrap_or_default();
        history.begin(wire::clock::wall(), wire::version::VERSION, wire::clock::boot_id());
        tracing::info!(why = history.starts.first().map(|start| start.why.as_str()), "the agent has started");
        let runs = Self { file, history: Mutex::new(history) };
        runs.save_soon();
        runs
    }

    /// Notes why this run ends. The first reason counts.
    pub(crate) fn end(&self, why: String) {
        self.history.lock().ending.get_or_insert(why);
        self.save_soon();
    }

    fn save_soon(&self) {
        let history = self.history.lock().clone();
        if let Err(error) = self.file.save_in_background(&history) {
            tracing::warn!(%error, "can't note why the agent starts or stops");
        }
    }

    pub(super) fn starts(&self) -> Vec<AgentStart> {
        self.history.lock().starts.clone()
    }

    /// Returns the restarts of the last hour, oldest first.
    pub(super) fn recent_restarts(&self) -> Vec<Restart> {
        let mut history = self.history.lock();
        history.forget_old_restarts(wire::clock::wall());
        history.restarts.clone()
    }

    /// Counts a restart. It fails if the next run of the agent may not know of it. Blocks.
    pub(super) fn count_restart(&self, id: u64, camera: Option<String>) -> io::Result<()> {
        let mut history = self.history.lock();
        history.restarts.push(Restart { id, at: wire::clock::wall(), camera });
        let counted = history.clone();
        drop(history);
        self.file.save_in_background(&counted)?;
        let saved = self.file.load()?.map_or(0, |saved| saved.restarts.len());
        if saved == counted.restarts.len() { Ok(()) } else { Err(io::ErrorKind::TimedOut.into()) }
    }

    /// The last restart stays counted, but its camera isn't waited for.
    pub(super) fn forget_camera_of_last_restart(&self) {
        self.history.lock().restarts.last_mut().into_iter().for_each(|restart| restart.camera = None);
    }

    /// Takes back the last count, for a restart that wasn't carried out.
    pub(super) fn uncount_restart(&self) {
        self.history.lock().restarts.pop();
        self.save_soon();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_start_says_how_the_run_before_has_ended() {
        let mut history = History::default();
        let mut start = |ending: Option<&str>, version: &str, boot: &str| {
            history.ending = ending.map(str::to_owned);
            history.begin(UnixMicros(0), version, boot.to_owned());
            history.starts[0].why.clone()
        };
        assert_eq!(start(None, "1", "a"), "no earlier run is known");
        assert_eq!(start(None, "1", "a"), "the agent had crashed or was killed");
        assert_eq!(start(None, "1", "b"), "the machine had lost power, had crashed or was reset");
        assert_eq!(start(Some("stopped"), "1", "c"), "stopped, and the machine was started again");
        assert_eq!(start(Some("stopped"), "2", "c"), "stopped; the version before was 1");
        (0..20).for_each(|_| drop(start(None, "2", "c")));
        assert_eq!(history.starts.len(), STARTS_MAX);
    }

    #[test]
    fn restarts_are_counted_across_runs_for_an_hour() {
        let dir = tempfile::tempdir().unwrap();
        Runs::begin(dir.path()).count_restart(1, None).unwrap();
        let next = Runs::begin(dir.path());
        assert_eq!(next.recent_restarts().len(), 1);
        for now in [wire::clock::wall() + HOUR, wire::clock::wall() - 2 * HOUR] {
            let mut history = next.history.lock().clone();
            history.forget_old_restarts(now);
            assert!(history.restarts.is_empty());
        }
        assert!(Runs::begin(&dir.path().join("missing")).count_restart(1, None).is_err());
    }
}

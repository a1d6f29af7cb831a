//! The site's side of modules that fail over: `docs/design/standby.md`, "Modules".
//!
//! | module | content |
//! |---|---|
//! | `turns` | when modules wait for a standby, and whose state counts (pure) |
//! | `stream` | the module stream to one node |

mod stream;
mod turns;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use modules::{ModuleHost, ModuleState};
use parking_lot::Mutex;
use recorder::recording::virtual_server::StreamStatuses;
use recorder::settings::{Camera, Tier};
use tokio::sync::watch;
use wire::proto::{self, RecordingState};
use wire::{UnixMicros, clock};

use crate::config::{RunningConfig, SiteConfig};
use turns::{NodeAnswer, Offer, Turns};

/// How often to look which cameras are being recorded.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) struct ModuleHandover {
    config: RunningConfig,
    host: ModuleHost,
    turns: Mutex<Turns>,
    /// The shared cameras that are being recorded.
    recorded: watch::Sender<BTreeSet<String>>,
}

/// The cameras whose modules a standby may run. No state of any other leaves the site.
fn shared_cameras(config: &SiteConfig) -> impl Iterator<Item = &Camera> {
    let has_standby = config.hub.is_some() && config.standby.tier != Tier::None;
    config.cameras.iter().filter(move |camera| has_standby && camera.has_modules() && !camera.modules_stay())
}

fn is_shared(config: &SiteConfig, state: &ModuleState) -> bool {
    shared_cameras(config)
        .any(|camera| camera.id == state.camera && camera.analysis.names().any(|name| name == state.module))
}

impl ModuleHandover {
    /// Must be called before any camera is recorded, since modules wait from the start.
    pub(crate) fn new(config: RunningConfig, host: ModuleHost) -> Arc<Self> {
        let turns = Mutex::new(Turns::new(clock::now()));
        let handover = Self { config, host, turns, recorded: watch::Sender::default() };
        handover.update(&mut handover.turns.lock());
        Arc::new(handover)
    }

    /// Follows which cameras are being recorded. Their statuses don't show when a drill has paused the recorder.
    pub(crate) async fn follow(
        self: Arc<Self>,
        statuses: Arc<StreamStatuses>,
        is_paused: impl Fn() -> bool,
    ) -> Infallible {
        self.turns.lock().begin_asking(clock::now());
        let mut changes = self.config.changes();
        let is_recorded = |camera: &&Camera| {
            let mut streams = camera.streams.iter().filter_map(|stream| statuses.get(&stream.id));
            streams.any(|status| status.state == RecordingState::Recording)
        };
        loop {
            let config = changes.borrow_and_update().clone();
            let ids = shared_cameras(&config).filter(is_recorded).map(|camera| camera.id.clone());
            let now = if is_paused() { BTreeSet::new() } else { BTreeSet::from_iter(ids) };
            self.recorded.send_if_modified(|recorded| std::mem::replace(recorded, now) != *recorded);
            self.update(&mut self.turns.lock());
            let has_any = shared_cameras(&config).next().is_some();
            tokio::select! {
                _ = changes.changed() => {} // never fails: the sender exists
                () = tokio::time::sleep(POLL_INTERVAL), if has_any => {}
            }
        }
    }

    pub(crate) fn has_shared_cameras(&self) -> bool {
        shared_cameras(&self.config.now()).next().is_some()
    }

    /// All recording has ended, so a standby needn't wait for the site to fall silent.
    pub(crate) fn stop(&self) {
        self.recorded.send_replace(BTreeSet::new());
    }

    fn update(&self, turns: &mut Turns) {
        turns.update(clock::now(), clock::wall(), &self.recorded.borrow());
        let config = self.config.now();
        let waiting = shared_cameras(&config).filter(|camera| turns.waits(&camera.id));
        let waiting: BTreeSet<_> = waiting.map(|camera| camera.id.clone()).collect();
        // In case the standby never says where it has stopped.
        for camera in waiting.iter().filter(|camera| turns.runs_at_standby(camera)) {
            self.host.relief().set_watched_until(&config.site.id, camera, clock::wall());
        }
        self.host.relief().hold(waiting);
    }

    /// Checked against the present configuration each time, so that a new policy applies at once.
    fn shared_states(&self) -> Vec<ModuleState> {
        let config = self.config.now();
        let mut states = self.host.states().of_site(&config.site.id);
        states.retain(|state| is_shared(&config, state));
        states
    }

    /// Takes the states before it lets the modules begin.
    fn handle_answer(&self, stream: usize, node: &str, answer: proto::ModuleAnswer) {
        let (config, own, mut turns) = (self.config.now(), self.shared_states(), self.turns.lock());
        for state in answer.states {
            let ran_since = (state.ran_since_us > 0).then_some(UnixMicros(state.ran_since_us));
            let state = ModuleState::from_proto(&config.site.id, state, clock::wall());
            let Some(state) = state.filter(|state| is_shared(&config, state)) else { continue };
            let (camera, module) = (state.camera.as_str(), state.module.as_str());
            let own = own.iter().find(|own| own.camera == camera && own.module == module).map(|own| own.at);
            if !turns.takes(&Offer { camera, module, at: state.at, ran_since, own }) {
                continue;
            }
            if ran_since.is_some() {
                tracing::info!(camera, module, node, "a module continues with the standby's state");
            }
            self.host.states().replace(state);
        }
        let is_ours = |id: &String| config.cameras.iter().any(|camera| camera.id == *id);
        for (camera, until) in answer.watched_until_us.iter().filter(|(camera, _)| is_ours(camera)) {
            self.host.relief().set_watched_until(
                &config.site.id,
                camera,
                UnixMicros(*until).clamp_to_plausible(),
            );
        }
        let running = answer.running.into_iter().filter(is_ours).collect();
        turns
            .set_answer(stream, Some(NodeAnswer { node: node.to_owned(), running, standby: answer.standby }));
        self.update(&mut turns);
    }
}

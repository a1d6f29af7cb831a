//! One gateway's connection to this node, and what it has reported on it.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use anyhow::Context;
use api::status::GatewayRefusal;
use decide::PathId;
use parking_lot::{Mutex, MutexGuard};
use wire::gateway::{RecorderPublicKey, VerifiedCameraList};
use wire::proto::GatewayRefusalCode;
use wire::text::excerpt;
use wire::transport::GatewayCertificate;
use wire::{UnixMicros, clock, proto};

/// A gateway can't fill the log: further refusals of the same kind within this time are not logged.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);
const REFUSALS_KEPT_MAX: usize = 32;
/// The time that a gateway has to store a camera list and to confirm it in a heartbeat.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// An older heartbeat says nothing about the uplink now.
const HEARTBEAT_AGE_MAX: Duration = Duration::from_secs(2);

pub struct GatewayLink {
    pub certificate: GatewayCertificate,
    /// The site's line that the gateway says it uses.
    pub line: PathId,
    pub(super) software: String,
    pub(super) sandbox: proto::GatewaySandbox,
    pub(super) passes_replay: bool,
    pub(super) connection: quinn::Connection,
    /// Bytes received in tunnels.
    pub(super) bytes_in: AtomicU64,
    state: Mutex<LinkState>,
}

#[derive(Default)]
pub(super) struct LinkState {
    /// When the connection began, or ended.
    pub(super) since: UnixMicros,
    pub(super) close_reason: Option<String>,
    pub(super) switched_off: bool,
    pub(super) lacks_proofs: bool,
    /// The newest one of each kind and node, oldest first.
    pub(super) refusals: Vec<GatewayRefusal>,
    pub(super) refusal_count: u64,
    refusals_logged: BTreeMap<String, Instant>,
    last_heartbeat: Option<Instant>,
    uplink_full: bool,
    list_in_use: Option<ListVersion>,
    list_sent: Option<(ListVersion, Instant)>,
}

type ListVersion = (RecorderPublicKey, u64);

/// The gateway's camera list, compared with this node's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListState {
    Same,
    Newer,
    Updating,
    Rejected,
}

impl GatewayLink {
    pub fn new(
        certificate: GatewayCertificate,
        hello: &proto::GatewayHello,
        connection: quinn::Connection,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            certificate,
            line: PathId::new(&hello.line).context("invalid `line` in the gateway's configuration")?,
            software: excerpt(&hello.software),
            sandbox: hello.sandbox(),
            passes_replay: hello.passes_replay,
            connection,
            bytes_in: AtomicU64::new(0),
            state: Mutex::new(LinkState { since: clock::wall(), ..LinkState::default() }),
        })
    }

    pub fn handle_heartbeat(&self, heartbeat: &proto::GatewayHeartbeat) {
        let key = RecorderPublicKey::from_bytes(&heartbeat.pinned_key).ok();
        let mut state = self.state();
        state.last_heartbeat = Some(clock::now());
        if state.list_in_use.map(|(pinned, _)| pinned) != key {
            state.list_sent = None; // with another key it may accept what it has rejected
        }
        state.list_in_use = key.map(|key| (key, heartbeat.list_number));
        state.switched_off = heartbeat.switched_off;
        state.uplink_full = heartbeat.uplink_full;
    }

    pub fn set_lacks_proofs(&self, lacks_proofs: bool) {
        self.state().lacks_proofs = lacks_proofs;
    }

    pub fn handle_refusal(&self, refusal: &proto::GatewayRefusal) {
        let refusal = describe_refusal(refusal, clock::wall());
        let mut state = self.state();
        if state.refusals_logged.get(&refusal.kind).is_none_or(|at| age(*at) >= REFUSAL_LOG_INTERVAL) {
            state.refusals_logged.insert(refusal.kind.clone(), clock::now());
            let GatewayRefusal { kind, node, stream, detail, .. } = &refusal;
            let GatewayCertificate { site, name, .. } = &self.certificate;
            tracing::warn!(%site, gateway = name, kind, node, stream, detail, "a gateway refused a request");
        }
        state.refusal_count += 1;
        state.refusals.retain(|known| (&known.kind, &known.node) != (&refusal.kind, &refusal.node));
        if state.refusals.len() >= REFUSALS_KEPT_MAX {
            state.refusals.remove(0);
        }
        state.refusals.push(refusal);
    }

    /// Ends all tunnels. The first reason is kept.
    pub fn close(&self, reason: &str) {
        let reason = excerpt(reason);
        self.connection.close(0u32.into(), reason.as_bytes());
        let mut state = self.state();
        if state.close_reason.is_none() {
            (state.since, state.close_reason) = (clock::wall(), Some(reason));
        }
    }

    pub(crate) fn is_uplink_full(&self) -> bool {
        let state = self.state();
        state.uplink_full && state.last_heartbeat.is_some_and(|at| age(at) <= HEARTBEAT_AGE_MAX)
    }

    /// Whether a heartbeat has just shown that the gateway's line works.
    pub(crate) fn is_heard(&self) -> bool {
        self.state().last_heartbeat.is_some_and(|at| age(at) <= HEARTBEAT_AGE_MAX)
    }

    pub(super) fn is_connected(&self) -> bool {
        self.state().close_reason.is_none()
    }

    pub(super) fn state(&self) -> MutexGuard<'_, LinkState> {
        self.state.lock()
    }
}

impl LinkState {
    pub(super) fn compare_list(&self, ours: &VerifiedCameraList) -> ListState {
        let version = (ours.key, ours.list.number);
        match (self.list_in_use, self.list_sent) {
            (Some(theirs), _) if theirs == version => ListState::Same,
            (Some((key, number)), _) if key == ours.key && number > ours.list.number => ListState::Newer,
            (_, Some((sent, at))) if sent == version && age(at) > LIST_TIMEOUT => ListState::Rejected,
            _ => ListState::Updating,
        }
    }

    /// True once for each list that the gateway lacks. It would report an older one as a replay.
    pub(super) fn start_list_update(&mut self, ours: &VerifiedCameraList) -> bool {
        let version = (ours.key, ours.list.number);
        let is_due = self.compare_list(ours) == ListState::Updating
            && self.list_sent.is_none_or(|(sent, _)| sent != version);
        if is_due {
            self.list_sent = Some((version, clock::now()));
        }
        is_due
    }
}

fn age(at: Instant) -> Duration {
    clock::now().saturating_duration_since(at)
}

fn describe_refusal(refusal: &proto::GatewayRefusal, at_us: UnixMicros) -> GatewayRefusal {
    let code = refusal.code();
    GatewayRefusal {
        at_us,
        kind: code.as_str_name().trim_start_matches("GATEWAY_REFUSAL_CODE_").to_ascii_lowercase(),
        // These also happen when a request crosses a change on its way.
        needs_attention: !matches!(
            code,
            GatewayRefusalCode::OldList | GatewayRefusalCode::NotListed | GatewayRefusalCode::SwitchedOff
        ),
        node: excerpt(&refusal.node),
        stream: excerpt(&refusal.stream),
        detail: excerpt(&refusal.detail),
    }
}

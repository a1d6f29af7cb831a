//! The parameters of a run, derived from its seed.

use std::time::Duration;

use wire::{ReplicationMode, StreamPolicies, StreamPolicy};

use crate::chance::Chance;
use crate::streams::stream_name;
use crate::time::{ms, secs};

/// How a gateway is connected to the hub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatewayLine {
    /// Over the recorder's line.
    Shared,
    /// Over a line of its own.
    Own,
    /// Over a line of its own, but it names the recorder's.
    OwnUndeclared,
}

#[derive(Clone, Debug)]
pub struct Params {
    pub seed: u64,
    /// Number of sites.
    pub sites: usize,
    /// Number of hub nodes, which act as vaults, voters and standby hosts.
    pub hubs: usize,
    /// Initial number of voters.
    pub voters: usize,
    /// Cameras per site.
    pub cameras: usize,
    /// Maximum concurrent sessions per camera.
    pub camera_sessions: u8,
    /// Whether single-session cameras are configured as such.
    pub single_session_declared: bool,
    /// Time between keyframes: one fragment.
    pub fragment: Duration,
    /// Fragments of a full segment.
    pub fragments_per_segment: u32,
    /// One-way delay between sites and hub nodes.
    pub wan_delay: Duration,
    /// The longest a sync takes on a healthy disk.
    pub sync_max: Duration,
    /// How long a connection may be silent before it is closed.
    pub idle_timeout: Duration,
    /// Maximum parts in flight per connection.
    pub window: u32,
    /// Maximum backlog segments in flight.
    pub backlog_jobs: usize,
    /// Maximum entries per message.
    pub entries_per_message: u64,
    /// How long a live part may wait before it is left to the backlog.
    pub live_age_max: Duration,
    /// Heartbeat interval.
    pub beat_every: Duration,
    /// Camera probe interval.
    pub probe_every: Duration,
    /// Share of log deliveries that are delayed.
    pub late_permille: u32,
    /// Share of proposals that are duplicated.
    pub twice_permille: u32,
    /// Probability of a premature verdict, drawn twice per round.
    pub hasty_permille: u32,
    /// Whether failback requires an operator.
    pub manual_failback: bool,
    /// How long a site must be healthy before failback.
    pub stable_min: Duration,
    /// Whether no scheduled fault delays heartbeats. Takeovers are timed only if so.
    pub clean_beats: bool,
    /// Whether to check that no site is activated twice within `stable_min`. Requires that standbys don't fail.
    pub backoff_holds: bool,
    /// If set, hub nodes reach cameras only through a gateway at each site.
    pub gateways: Option<GatewayLine>,
    /// Whether to check that no running recorder is taken over. Requires a hub without faults.
    pub isolation_holds: bool,
    /// Whether to check what is recorded after each death. Requires that only lateness, thin lines and rain are in the way.
    pub is_strained: bool,
    pub settings: decide::quorum::QuorumSettings,
    pub runner: decide::standby::StandbyRunnerSettings,
    /// Replication mode by camera index. Cameras beyond the end replicate live.
    pub replicate: Vec<ReplicationMode>,
    /// Whether camera status is polled and checked.
    pub status_asked: bool,
    /// Length of the fault injection phase.
    pub faulty: Duration,
    /// Length of the recovery phase that follows.
    pub quiet: Duration,
    /// How long before the end recorders stop.
    pub still: Duration,
    /// Extra time allowed for authority to settle and for the backlog to drain.
    pub patience: Duration,
    /// The mean time between two faults.
    pub fault_every: Duration,
}

impl Params {
    /// Derives the parameters from `seed`.
    pub fn of(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "params");
        let hubs = *chance.pick(&[1, 1, 3, 3, 3, 3, 3, 5]);
        Self {
            seed,
            sites: *chance.pick(&[1, 1, 1, 1, 1, 2, 2, 2, 3, 4]),
            hubs,
            voters: if hubs == 5 { *chance.pick(&[3, 3, 5]) } else { hubs },
            cameras: *chance.pick(&[1, 1, 1, 1, 2, 3]),
            camera_sessions: *chance.pick(&[1, 2, 2, 3, 4, 4, 4]),
            single_session_declared: Chance::of(seed, "declared").coin(),
            fragment: ms(*chance.pick(&[1_000, 2_000, 4_000, 4_000, 4_000])),
            fragments_per_segment: *chance.pick(&[2, 5, 10]),
            wan_delay: chance.span(ms(2), ms(150)),
            sync_max: chance.span(ms(1), ms(200)),
            idle_timeout: secs(12),
            window: *chance.pick(&[1, 4, 16]),
            backlog_jobs: *chance.pick(&[1, 4, 8]),
            entries_per_message: *chance.pick(&[1, 3, 512]),
            live_age_max: secs(10),
            beat_every: ms(500),
            probe_every: ms(500),
            late_permille: *chance.pick(&[0, 0, 20, 200]),
            twice_permille: *chance.pick(&[0, 0, 20, 200]),
            hasty_permille: *chance.pick(&[0, 300, 1000]),
            manual_failback: chance.permille(150),
            stable_min: chance.span(secs(5), secs(30)),
            clean_beats: true,
            backoff_holds: false,
            gateways: None,
            isolation_holds: false,
            is_strained: false,
            settings: decide::quorum::QuorumSettings { hand_over_again: secs(120), ..Default::default() },
            runner: decide::standby::StandbyRunnerSettings::default(),
            replicate: replicate(seed),
            status_asked: false,
            faulty: chance.span(secs(120), secs(900)),
            quiet: secs(90),
            still: secs(20),
            patience: secs(600),
            fault_every: *chance.pick(&[secs(5), secs(15), secs(40), secs(120)]),
        }
    }

    /// The replication policies that a site announces.
    pub fn policies(&self) -> StreamPolicies {
        let policy = |replicate| StreamPolicy { replicate, ..StreamPolicy::default() };
        let cameras = self.replicate.iter().enumerate();
        cameras.map(|(camera, replicate)| (stream_name(camera), policy(*replicate))).collect()
    }

    /// Parameters for the flapping suite: an hour of unstable links.
    pub fn flapping(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "flapping");
        Self {
            sites: 2,
            hubs: 3,
            voters: 3,
            cameras: 1,
            camera_sessions: 4,
            single_session_declared: true,
            fragment: secs(5),
            fragments_per_segment: 12,
            wan_delay: chance.span(ms(2), ms(100)),
            window: 16,
            late_permille: 0,
            twice_permille: 0,
            hasty_permille: 0,
            manual_failback: false,
            stable_min: secs(60),
            clean_beats: true,
            backoff_holds: true,
            faulty: secs(3_600),
            fault_every: *chance.pick(&[secs(5), secs(10), secs(30)]),
            ..Self::of(seed)
        }
    }

    /// Parameters for the status suite: ten minutes of operational faults.
    pub fn status(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "status");
        let hubs = *chance.pick(&[1, 3]);
        Self {
            sites: *chance.pick(&[1, 2, 3]),
            hubs,
            voters: hubs,
            cameras: *chance.pick(&[1, 2, 3]),
            camera_sessions: 4,
            single_session_declared: true,
            late_permille: 0,
            twice_permille: 0,
            hasty_permille: 0,
            manual_failback: false,
            status_asked: true,
            faulty: secs(600),
            fault_every: *chance.pick(&[secs(10), secs(25), secs(60)]),
            ..Self::of(seed)
        }
    }

    /// Parameters for the gateway suite. In one run of three, all other kinds of faults happen as well.
    pub fn gateways(seed: u64) -> Self {
        use GatewayLine::{Own, OwnUndeclared, Shared};
        let mut chance = Chance::of(seed, "gateways");
        let gateways = Some(*chance.pick(&[Shared, Own, Own, OwnUndeclared]));
        let base = match chance.permille(333) {
            true => Self::of(seed),
            false => Self { isolation_holds: true, status_asked: false, ..Self::status(seed) },
        };
        Self { gateways, faulty: secs(600), ..base }
    }

    /// Parameters for the suite of crowds.
    pub fn crowds(seed: u64) -> Self {
        let sites = *Chance::of(seed, "crowds").pick(&[4, 8, 16]);
        Self { sites, backoff_holds: false, isolation_holds: true, faulty: secs(600), ..Self::flapping(seed) }
    }

    /// Parameters for the suite of strain.
    pub fn strain(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "strain");
        let sites = *chance.pick(&[1, 2, 4]);
        Self { sites, cameras: *chance.pick(&[1, 2, 3]), is_strained: true, ..Self::crowds(seed) }
    }

    /// The length of the whole run.
    pub fn length(&self) -> Duration {
        self.faulty + self.quiet
    }
}

/// Two runs in three replicate everything live, like most sites. Uses its own generator to leave other draws unchanged.
fn replicate(seed: u64) -> Vec<ReplicationMode> {
    use ReplicationMode::{Live, Never, OnDemand, Scheduled};
    let mut chance = Chance::of(seed, "replicate");
    if !chance.permille(333) {
        return Vec::new();
    }
    (0..3).map(|_| *chance.pick(&[Live, Scheduled, OnDemand, Never])).collect()
}

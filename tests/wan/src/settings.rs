//! Path settings. All sizes refer to whole IP packets, including headers.

use std::time::Duration;

/// Both directions of a WAN.
#[derive(Clone, Debug)]
pub struct Settings {
    /// From end A to end B.
    pub a_to_b: PathSettings,
    /// From end B to end A.
    pub b_to_a: PathSettings,
    /// Seed for loss, jitter and reordering.
    pub seed: u64,
    pub headroom: Headroom,
}

impl Settings {
    /// Uses `path` for both directions.
    pub fn symmetric(path: PathSettings) -> Self {
        Self { a_to_b: path.clone(), b_to_a: path, seed: 1, headroom: Headroom::Measure }
    }

    /// Validates both directions.
    pub fn check(&self) -> Result<(), SettingsError> {
        self.a_to_b.check()?;
        self.b_to_a.check()
    }
}

/// Whether to measure the machine's forwarding capacity at startup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Headroom {
    /// Measure for half a second, and fail unless the capacity is at least 1.2 times the highest rate.
    Measure,
    /// Skip the measurement. Check the lateness in the report instead.
    Trust,
}

/// Settings for one direction. The default is a pass-through path.
#[derive(Clone, Debug, Default)]
pub struct PathSettings {
    /// Minimum one-way delay.
    pub delay: Duration,
    /// Added to the delay.
    pub jitter: Option<Jitter>,
    /// Bits per second; none means no limit and no queue.
    pub rate_bps: Option<u64>,
    /// Scheduled rate changes, in time order.
    pub capacity: Vec<CapacityStep>,
    /// Size of the queue in front of the rate limit.
    pub queue: Queue,
    /// Share of packets lost independently of each other, 0 to 1.
    pub loss: f64,
    /// Burst loss, in addition to `loss`.
    pub burst: Option<GilbertElliott>,
    pub reorder: Option<Reorder>,
    /// A policer in front of the queue.
    pub policer: Option<Policer>,
    /// Scheduled outages, in time order.
    pub outages: Vec<Outage>,
}

/// Size of a drop-tail queue, excluding the packet being sent.
#[derive(Clone, Copy, Debug)]
pub enum Queue {
    /// As many bytes as the nominal rate (not the schedule's) sends in this time.
    Time(Duration),
    Bytes(u64),
}

impl Default for Queue {
    fn default() -> Self {
        Self::Time(Duration::from_millis(100))
    }
}

/// Random extra delay between zero and `max`.
#[derive(Clone, Copy, Debug)]
pub struct Jitter {
    pub max: Duration,
    /// If set, jitter is drawn per packet, which reorders packets. Otherwise it moves smoothly to a new level every
    /// 10 ms and preserves order. Per-packet draws with preserved order would give dense traffic a nearly constant
    /// delay.
    pub reorders: bool,
}

/// A scheduled rate change.
#[derive(Clone, Copy, Debug)]
pub struct CapacityStep {
    /// Since the start of the path.
    pub at: Duration,
    /// Bits per second. Zero stalls the link.
    pub rate_bps: u64,
}

/// A two-state loss model. Each packet may change the state, and is then lost with that state's probability.
#[derive(Clone, Copy, Debug)]
pub struct GilbertElliott {
    /// Per-packet probability of entering the bad state.
    pub to_bad: f64,
    /// Per-packet probability of returning to the good state.
    pub to_good: f64,
    /// Loss in the good state.
    pub loss_good: f64,
    /// Loss in the bad state.
    pub loss_bad: f64,
}

impl GilbertElliott {
    /// A model with overall loss rate `share` and mean burst length `packets`. The bad state loses every packet.
    pub fn bursts(share: f64, packets: f64) -> Self {
        let to_good = 1.0 / packets;
        Self { to_bad: to_good * share / (1.0 - share), to_good, loss_good: 0.0, loss_bad: 1.0 }
    }
}

/// Some packets take longer, and those behind overtake them.
#[derive(Clone, Copy, Debug)]
pub struct Reorder {
    /// Share of packets affected, 0 to 1.
    pub share: f64,
    /// Their extra delay.
    pub by: Duration,
}

/// A token bucket that drops excess packets.
#[derive(Clone, Copy, Debug)]
pub struct Policer {
    /// Bits per second.
    pub rate_bps: u64,
    /// Bucket size.
    pub burst_bytes: u64,
}

/// A period in which all new packets are dropped. Packets already in transit are still delivered.
#[derive(Clone, Copy, Debug)]
pub struct Outage {
    /// Since the start of the path.
    pub at: Duration,
    pub length: Duration,
}

/// An invalid setting.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// A probability outside 0 to 1.
    #[error("{name} is {value}: it must be from 0 to 1")]
    Share { name: &'static str, value: f64 },
    /// A zero rate outside a capacity schedule.
    #[error("{name} is 0: leave it out for no limit, or cut the path")]
    NoRate { name: &'static str },
    /// A schedule that is out of order.
    #[error("{name}: the times of a schedule must ascend, without overlap")]
    Unordered { name: &'static str },
    /// A capacity schedule without a base rate.
    #[error("a capacity schedule needs a rate: it is what the queue's length in ms refers to")]
    ScheduleWithoutRate,
    /// A policer burst smaller than one full-size packet.
    #[error("the policer's burst is {0} bytes, less than one packet of 1500")]
    SmallBurst(u64),
}

impl PathSettings {
    /// Validates the settings.
    pub fn check(&self) -> Result<(), SettingsError> {
        let burst = self.burst.map(|burst| {
            [
                ("chance of a burst", burst.to_bad),
                ("chance of a burst's end", burst.to_good),
                ("loss between bursts", burst.loss_good),
                ("loss in bursts", burst.loss_bad),
            ]
        });
        let shares = burst.into_iter().flatten();
        let shares = shares.chain([("loss", self.loss)]);
        for (name, value) in shares.chain(self.reorder.map(|reorder| ("reordering", reorder.share))) {
            if !(0.0..=1.0).contains(&value) {
                return Err(SettingsError::Share { name, value });
            }
        }
        let rates =
            [("rate", self.rate_bps), ("policer's rate", self.policer.map(|policer| policer.rate_bps))];
        if let Some((name, _)) = rates.into_iter().find(|(_, rate)| *rate == Some(0)) {
            return Err(SettingsError::NoRate { name });
        }
        if !self.capacity.is_sorted_by(|one, next| one.at < next.at) {
            return Err(SettingsError::Unordered { name: "capacity" });
        }
        if !self.outages.is_sorted_by(|one, next| one.at + one.length <= next.at) {
            return Err(SettingsError::Unordered { name: "outages" });
        }
        if !self.capacity.is_empty() && self.rate_bps.is_none() {
            return Err(SettingsError::ScheduleWithoutRate);
        }
        match self.policer {
            Some(policer) if policer.burst_bytes < 1500 => {
                Err(SettingsError::SmallBurst(policer.burst_bytes))
            }
            _ => Ok(()),
        }
    }

    /// The queue limit in bytes.
    pub(crate) fn queue_bytes(&self) -> u64 {
        match (self.queue, self.rate_bps) {
            (Queue::Bytes(bytes), _) => bytes,
            (Queue::Time(time), Some(rate)) => {
                let bytes = time.as_nanos() * u128::from(rate) / 8 / 1_000_000_000;
                u64::try_from(bytes).unwrap_or(u64::MAX)
            }
            (Queue::Time(_), None) => u64::MAX,
        }
    }

    /// The highest rate, including scheduled ones.
    pub(crate) fn rate_bps_max(&self) -> Option<u64> {
        self.capacity.iter().map(|step| step.rate_bps).chain(self.rate_bps).max()
    }
}

/// Converts to nanoseconds, the internal unit. Saturates at 584 years.
pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

//! Settings of a node, with their defaults.

use std::time::Duration;

use crate::detector::DetectorTimers;
use crate::detector::correlated::CorrelatedSilenceThresholds;
use crate::detector::voter_health::VoterHealthLimits;

/// Must be the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumSettings {
    pub timers: DetectorTimers,
    /// When the silence of several sites counts as one event.
    pub correlation: CorrelatedSilenceThresholds,
    pub fitness: VoterHealthLimits,
    /// A proposal that doesn't show in the state is repeated after this time.
    pub retry_interval: Duration,
    /// The same at a node that has been late within this time. Its proposals are slow rather than lost, and each repetition is an entry
    /// that slows them down further.
    pub late_retry_interval: Duration,
    /// Every site is checked at least this often.
    pub check_interval: Duration,
    /// After another voter has heard a recorder that the leader doesn't hear, the next round is opened after
    /// this time at the earliest, unless that voter reports silence, too.
    pub ask_again_after_heard: Duration,
    /// The longest time to wait for an announced restart.
    pub restart_max: Duration,
    /// How long an updated recorder must have been working to get its cameras back. It is longer than a trial that goes well, so
    /// the standby still records if the new version ends during that.
    pub stable_after_update: Duration,
    /// A recovered recorder that is silent for this long counts as failed again.
    pub relapse_after: Duration,
    /// A standby host that has sent no reports for this long is replaced.
    pub host_silent_max: Duration,
    /// The same, while the site's recorder is silent as well.
    pub host_silent_max_in_doubt: Duration,
    /// The same, for a hub node whose connection is lost as well. A quick restart moves no standby.
    pub node_gone_after: Duration,
    /// A silent host gets standbys again after this time.
    pub host_retry_after: Duration,
    /// After a drill's simulated failure has ended, the site must be heard within this time; otherwise the
    /// drill is closed and the site has really failed.
    pub drill_grace: Duration,
    /// After a drill, the longest wait until a site that is heard again has its authority back.
    pub drill_return_max: Duration,
    /// How long all cameras must have been fine before the standby stops recording stalled ones.
    pub assist_settle: Duration,
    /// How long a site may take to record a camera that its standby has released, before the standby takes it
    /// back. Many cameras keep an abandoned session for a minute.
    pub hand_over_max: Duration,
    /// The standby releases a camera that it had to take back again after this time. Each attempt may cause a
    /// gap.
    pub hand_over_again: Duration,
}

impl Default for QuorumSettings {
    fn default() -> Self {
        Self {
            timers: DetectorTimers::default(),
            correlation: CorrelatedSilenceThresholds::default(),
            fitness: VoterHealthLimits::default(),
            retry_interval: Duration::from_millis(500),
            late_retry_interval: Duration::from_secs(4),
            check_interval: Duration::from_secs(1),
            ask_again_after_heard: Duration::from_secs(30),
            restart_max: Duration::from_secs(600),
            stable_after_update: Duration::from_secs(20),
            relapse_after: Duration::from_secs(5),
            host_silent_max: Duration::from_secs(15),
            host_silent_max_in_doubt: Duration::from_secs(3),
            node_gone_after: Duration::from_secs(5),
            host_retry_after: Duration::from_secs(60),
            drill_grace: Duration::from_secs(60),
            drill_return_max: Duration::from_secs(300),
            assist_settle: Duration::from_secs(10),
            hand_over_max: Duration::from_secs(75),
            hand_over_again: Duration::from_secs(3_600),
        }
    }
}

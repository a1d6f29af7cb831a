//! Replication policies: whether and when the footage of a stream is sent to the hub, and with which
//! priority.
//!
//! Entries are always sent, so that the hub's timeline is complete; a policy only applies to footage. It
//! applies to all ledgers of a stream, including old ones. The site announces its policies in `Hello`, and
//! uses those for the whole connection.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::id::{LedgerId, NameError, StreamId};
use crate::{OriginKind, proto};

/// The default priority.
pub const PRIORITY: u8 = 100;

/// Whether and when the footage of a stream is sent. The order is from the loosest to the strictest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplicationMode {
    /// While it is recorded. What was missed is sent later, as backlog.
    #[default]
    Live,
    /// As backlog, during the site's transfer windows.
    Scheduled,
    /// What is around the camera's events, at once. The rest when the hub requests it.
    Events,
    /// When the hub requests it.
    OnDemand,
    /// Never, even if the hub requests it.
    Never,
}

impl ReplicationMode {
    /// The names in configuration files and answers.
    pub const NAMES: [(&'static str, Self); 5] = [
        ("live", Self::Live),
        ("scheduled", Self::Scheduled),
        ("events", Self::Events),
        ("on_demand", Self::OnDemand),
        ("never", Self::Never),
    ];

    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(_, one)| *one == self).map_or("live", |(word, _)| word)
    }

    pub fn from_name(word: &str) -> Option<Self> {
        Self::NAMES.iter().find(|(known, _)| *known == word).map(|(_, one)| *one)
    }

    /// Does footage stay at the site unless it is requested, or owed for an event? Then nobody waits for the rest.
    pub fn stays_at_site(self) -> bool {
        matches!(self, Self::Events | Self::OnDemand | Self::Never)
    }

    /// What programs are told that may not know [`Self::Events`].
    #[must_use]
    pub fn announced(self) -> Self {
        if self == Self::Events { Self::OnDemand } else { self }
    }

    fn to_proto(self) -> proto::Replicate {
        match self {
            Self::Live => proto::Replicate::Live,
            Self::Scheduled => proto::Replicate::Scheduled,
            Self::Events | Self::OnDemand => proto::Replicate::OnDemand,
            Self::Never => proto::Replicate::Never,
        }
    }

    fn from_proto(message: &proto::StreamPolicy) -> Self {
        match message.replicate() {
            proto::Replicate::Live => Self::Live,
            proto::Replicate::Scheduled => Self::Scheduled,
            proto::Replicate::OnDemand if message.around_events => Self::Events,
            proto::Replicate::OnDemand => Self::OnDemand,
            proto::Replicate::Never => Self::Never,
        }
    }
}

/// The policy of one stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamPolicy {
    pub replicate: ReplicationMode,
    /// Higher values are sent first.
    pub priority: u8,
}

impl Default for StreamPolicy {
    fn default() -> Self {
        Self { replicate: ReplicationMode::default(), priority: PRIORITY }
    }
}

/// The policies of a site's streams. Streams that aren't listed have the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamPolicies(BTreeMap<StreamId, StreamPolicy>);

impl StreamPolicies {
    pub fn of(&self, stream: &StreamId) -> StreamPolicy {
        self.0.get(stream).copied().unwrap_or_default()
    }

    pub fn replicate(&self, stream: &StreamId) -> ReplicationMode {
        self.of(stream).replicate
    }

    pub fn set(&mut self, stream: StreamId, policy: StreamPolicy) {
        if policy == StreamPolicy::default() {
            self.0.remove(&stream);
        } else {
            self.0.insert(stream, policy);
        }
    }

    /// All policies that differ from the default.
    pub fn iter(&self) -> impl Iterator<Item = (&StreamId, StreamPolicy)> {
        self.0.iter().map(|(stream, policy)| (stream, *policy))
    }

    pub fn sent_around_events(&self) -> impl Iterator<Item = &StreamId> {
        self.iter()
            .filter(|(_, policy)| policy.replicate == ReplicationMode::Events)
            .map(|(stream, _)| stream)
    }

    pub fn to_proto(&self) -> Vec<proto::StreamPolicy> {
        let message = |(stream, policy): (&StreamId, &StreamPolicy)| proto::StreamPolicy {
            stream: stream.as_str().to_owned(),
            replicate: policy.replicate.to_proto().into(),
            priority: policy.priority.into(),
            around_events: policy.replicate == ReplicationMode::Events,
        };
        self.0.iter().map(message).collect()
    }

    /// Values of a later version are read as `live`.
    pub fn from_proto(message: &[proto::StreamPolicy]) -> Result<Self, NameError> {
        let mut policies = Self::default();
        for message in message {
            let replicate = ReplicationMode::from_proto(message);
            let priority = u8::try_from(message.priority).unwrap_or(u8::MAX);
            policies.set(message.stream.parse()?, StreamPolicy { replicate, priority });
        }
        Ok(policies)
    }
}

/// The policy of each ledger in one session.
#[derive(Debug)]
pub(crate) struct SessionPolicies {
    streams: StreamPolicies,
    /// The sender has recorded for another site.
    is_host: bool,
}

impl SessionPolicies {
    /// The sender creates its own Hello, so the policies in it are valid.
    pub(crate) fn of_own_hello(hello: &proto::Hello) -> Self {
        let streams = StreamPolicies::from_proto(&hello.policies).unwrap_or_default();
        Self { streams, is_host: hello.purpose() == proto::Purpose::Host }
    }

    /// A standby sends everything. A partner's copy is sent like a stream around events: what is requested, and the rest of
    /// a segment that went live.
    pub(crate) fn of(&self, ledger: &LedgerId) -> StreamPolicy {
        let policy = self.streams.of(&ledger.stream);
        match (self.is_host, ledger.origin.kind(), policy.replicate) {
            (false, ..) | (true, OriginKind::Partner, ReplicationMode::Never) => policy,
            (true, OriginKind::Partner, _) => StreamPolicy { replicate: ReplicationMode::Events, ..policy },
            (true, ..) => StreamPolicy::default(),
        }
    }
}

impl FromIterator<(StreamId, StreamPolicy)> for StreamPolicies {
    fn from_iter<I: IntoIterator<Item = (StreamId, StreamPolicy)>>(streams: I) -> Self {
        let mut policies = Self::default();
        streams.into_iter().for_each(|(stream, policy)| policies.set(stream, policy));
        policies
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_round_trip_and_defaults_are_omitted() {
        let stream = |name: &str| -> StreamId { name.parse().unwrap() };
        let policy = |replicate, priority| StreamPolicy { replicate, priority };
        let all = [
            (stream("a/main"), policy(ReplicationMode::Live, PRIORITY)),
            (stream("b/main"), policy(ReplicationMode::Scheduled, 7)),
            (stream("b/sub"), policy(ReplicationMode::OnDemand, PRIORITY)),
            (stream("c/main"), policy(ReplicationMode::Never, 0)),
            (stream("d/main"), policy(ReplicationMode::Live, 200)),
            (stream("e/main"), policy(ReplicationMode::Events, PRIORITY)),
        ];
        let policies: StreamPolicies = all.iter().cloned().collect();
        let encoded = policies.to_proto();
        assert_eq!(encoded.len(), 5);
        assert_eq!(encoded[4].replicate(), proto::Replicate::OnDemand, "how it is encoded");
        let read = StreamPolicies::from_proto(&encoded).unwrap();
        assert_eq!(read, policies);
        for (stream, policy) in &all {
            assert_eq!(read.of(stream), *policy, "{stream}");
        }
        assert_eq!(read.of(&stream("unknown/main")), StreamPolicy::default());
    }

    #[test]
    fn policy_names_round_trip_and_unknown_values_mean_live() {
        for (word, replicate) in ReplicationMode::NAMES {
            assert_eq!((replicate.name(), ReplicationMode::from_name(word)), (word, Some(replicate)));
        }
        let later = proto::StreamPolicy { stream: "a/main".to_owned(), replicate: 99, ..Default::default() };
        let read = StreamPolicies::from_proto(&[later]).unwrap();
        assert_eq!(read.replicate(&"a/main".parse().unwrap()), ReplicationMode::Live);
    }
}

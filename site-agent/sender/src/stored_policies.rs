//! Policies of streams in a state file, at a site and at the hub.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use wire::{ReplicationMode, StreamId, StreamPolicies, StreamPolicy};

/// Streams that are missing are `live`.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StoredReplicationPolicies {
    pub(crate) streams: BTreeMap<StreamId, ReplicationMode>,
    /// They are `on_demand` in `streams`, so that an earlier release can read the file.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    around_events: BTreeSet<StreamId>,
}

impl StoredReplicationPolicies {
    pub(crate) fn modes(&self) -> impl Iterator<Item = (&StreamId, ReplicationMode)> {
        self.streams.iter().map(|(stream, mode)| match mode {
            ReplicationMode::OnDemand if self.around_events.contains(stream) => {
                (stream, ReplicationMode::Events)
            }
            _ => (stream, *mode),
        })
    }
}

impl VersionedState for StoredReplicationPolicies {
    /// Files without a format have a line for each stream, such as `till-1/main never`.
    fn upgrade(text: &[u8]) -> io::Result<Self> {
        let line = |line: &str| {
            let (stream, word) = line.split_once(' ')?;
            Some((stream.parse().ok()?, ReplicationMode::from_name(word)?))
        };
        // Ignoring an invalid line could send footage that must stay at the site.
        let bad = |text: &str| io::Error::other(format!("invalid line `{text}`"));
        let lines = str::from_utf8(text).map_err(io::Error::other)?.lines();
        let streams = lines.map(|text| line(text).ok_or_else(|| bad(text))).collect::<io::Result<_>>()?;
        Ok(Self { streams, around_events: BTreeSet::new() })
    }
}

impl From<&StreamPolicies> for StoredReplicationPolicies {
    fn from(policies: &StreamPolicies) -> Self {
        let others = policies.iter().filter(|(_, policy)| policy.replicate != ReplicationMode::Live);
        Self {
            streams: others.map(|(stream, policy)| (stream.clone(), policy.replicate.announced())).collect(),
            around_events: policies.sent_around_events().cloned().collect(),
        }
    }
}

impl From<StoredReplicationPolicies> for StreamPolicies {
    fn from(stored: StoredReplicationPolicies) -> Self {
        let policy = |replicate| StreamPolicy { replicate, ..StreamPolicy::default() };
        stored.modes().map(|(stream, replicate)| (stream.clone(), policy(replicate))).collect()
    }
}

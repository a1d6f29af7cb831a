//! What release 1928378e needs, or left behind.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use wire::UnixMicros;

use crate::session::SessionId;

/// 1928378e kept ended sessions in a map whose keys JSON can't express, so all that it ever wrote or can read there is
/// an empty one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct NoEndedSessions;

impl Serialize for NoEndedSessions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        BTreeMap::<SessionId, UnixMicros>::new().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for NoEndedSessions {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        BTreeMap::<SessionId, UnixMicros>::deserialize(deserializer).map(|_| Self)
    }
}

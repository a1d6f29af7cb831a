//! The alarms that guards have to acknowledge.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// The open alarms in one answer, and the acknowledged ones.
pub const LISTED_MAX: usize = 200;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlarmList {
    /// The open ones, and then those that were acknowledged within a day; at most 200 of each, with the latest first. A camera has
    /// only its last alarm here, and the audit log has the earlier acknowledgements.
    pub alarms: Vec<Alarm>,
    /// How many are open.
    pub open: usize,
    /// The kinds of events that can be alarms.
    pub kinds: Vec<String>,
    /// Why the hub raises no alarms now. Search for events of those kinds instead.
    pub trouble: Option<String>,
}

/// The events of one camera, from the first that is an alarm until somebody acknowledges it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Alarm {
    pub id: u64,
    pub site: String,
    pub camera: String,
    /// The kind of its first event.
    pub kind: String,
    /// The label of that event. Null once the alarm is acknowledged.
    pub label: Option<String>,
    /// The first 200 bytes of that event's text. Null once the alarm is acknowledged.
    pub text: Option<String>,
    /// When that event began.
    #[schema(value_type = i64)]
    pub start_us: UnixMicros,
    /// When its last event began. Repeats are counted every 30 s.
    #[schema(value_type = i64)]
    pub last_us: UnixMicros,
    pub count: u64,
    /// The kinds of all its events, at most 8.
    pub kinds: Vec<String>,
    pub acknowledged: Option<AlarmAcknowledgement>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlarmAcknowledgement {
    pub by: String,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    pub note: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AlarmNote {
    /// One line of at most 200 characters, which the other guards see.
    #[serde(default)]
    #[schema(max_length = 200)]
    pub note: String,
}

//! What a support desk reads of a site, and the restarts that it can ask for.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;
use wire::UnixMicros;

use crate::cameras::CameraDiagnosis;
use crate::status::Disk;

/// The lines of a log that one request gets unless it says otherwise.
pub const LINES_DEFAULT: u32 = 200;
pub const LINES_MAX: u32 = 5000;

/// In the description of a module's failure, what the module has printed follows these words.
pub const MODULE_OUTPUT: &str = "; its last message: ";

/// Returns a text without what a module has printed, which may be anything that the module has seen.
pub fn without_module_output(text: &str) -> String {
    text.split_once(MODULE_OUTPUT)
        .map_or_else(|| text.to_owned(), |(before, _)| format!("{before}{MODULE_OUTPUT}…"))
}

/// Applies `change` to every text in `value`.
pub fn change_texts(value: &mut Value, change: &impl Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = change(text),
        Value::Array(values) => values.iter_mut().for_each(|value| change_texts(value, change)),
        Value::Object(members) => members.values_mut().for_each(|value| change_texts(value, change)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// A recorder's recent log, its last starts and the state of its machine.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RecorderLog {
    /// Oldest first, also from earlier runs of the agent. Together they have at most 400 KiB.
    pub lines: Vec<String>,
    /// The last ten, the present run first.
    pub starts: Vec<AgentStart>,
    pub machine: MachineReadings,
    pub disks: Vec<Disk>,
}

/// One start of a site's agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AgentStart {
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    pub version: String,
    /// How the run before had ended, in words.
    pub why: String,
}

/// What the recorder's kernel reports. A figure is null if the machine doesn't have it.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct MachineReadings {
    #[schema(value_type = i64)]
    pub booted_us: UnixMicros,
    pub cores: Option<u32>,
    /// The tasks that ran or waited for a core or a disk, on average over five minutes.
    pub load: Option<f64>,
    pub memory_bytes: Option<u64>,
    /// What programs could still get without swapping.
    pub available_memory_bytes: Option<u64>,
    pub agent_memory_bytes: Option<u64>,
    /// The hottest sensor, in degrees Celsius.
    pub temperature_c: Option<f64>,
}

/// What a restart of an agent or a camera costs.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RestartCost {
    /// The cameras that nobody is known to record meanwhile.
    pub unrecorded_cameras: Vec<String>,
}

/// All that a bug report about one site needs. It has no password, token, key, picture or text of an event.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SupportReport {
    pub site: String,
    #[schema(value_type = i64)]
    pub made_us: UnixMicros,
    /// The parts that couldn't be collected, each with the reason.
    pub missing: Vec<String>,
    /// The hub's software, and what the hub knows about the site. It is for people to read, and its form may change.
    pub hub: Value,
    /// The recent lines about this site in each node's log.
    pub hub_logs: BTreeMap<String, Vec<String>>,
    /// The site's own status, with its version. Null if it is missing.
    pub status: Value,
    /// The site's configuration file, with `…` for every text that may be secret. Null if it is missing.
    pub settings: Value,
    pub log: Option<RecorderLog>,
    pub cameras: BTreeMap<String, CameraDiagnosis>,
}

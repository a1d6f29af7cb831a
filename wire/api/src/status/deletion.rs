//! What a change is going to delete.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WaitingDeletion {
    pub id: u64,
    /// Null unless it is about a single site.
    pub site: Option<String>,
    /// Such as `released hold 17 of shop-1`.
    pub change: String,
    /// Who asked. Null for the removal of a node, of which only the audit log knows it.
    pub by: Option<String>,
    #[schema(value_type = i64)]
    pub asked_us: UnixMicros,
    /// Later if the hub stops in the meantime, or doubts its clocks.
    #[schema(value_type = i64)]
    pub due_us: UnixMicros,
    /// What will go, in words. Null if nothing is due by then, and then it is no problem.
    pub loss: Option<String>,
    /// It is no problem although something goes: the maker of a case has deleted it and the hub keeps its footage, or only
    /// sites in service still delay it, which is the problem `retention_shortens`.
    #[serde(default)]
    pub is_quiet: bool,
    /// It deletes nothing, and only narrows the hours of recording.
    #[serde(default)]
    pub is_of_hours: bool,
    /// The 20 cameras that lose the most.
    pub footage: Vec<DoomedFootage>,
}

/// Of one camera. What holds keep within the range stays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DoomedFootage {
    pub site: String,
    pub camera: String,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// An estimate.
    pub bytes: u64,
}

impl WaitingDeletion {
    /// Whether it is the problem `deletion_waits`.
    pub fn is_announced(&self) -> bool {
        self.loss.is_some() && !self.is_quiet
    }

    /// Such as `ada released hold 17 of shop-1`.
    pub fn deed(&self) -> String {
        format!("{} {}", self.by.as_deref().unwrap_or("an administrator"), self.change)
    }
}

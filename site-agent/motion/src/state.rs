//! What the module keeps across restarts and takeovers. Its members are stored: never rename one.

use serde::{Deserialize, Serialize};

use crate::view::View;

/// For day and night, with lights on and off.
pub(crate) const VIEWS_MAX: usize = 4;
pub(crate) const FINGERPRINTS_MAX: usize = 128;
const BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Tamper {
    Covered,
    Turned,
    Frozen,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    /// The one that was seen last comes first.
    pub(crate) views: Vec<View>,
    pub(crate) tamper: Option<Tamper>,
    /// For how long the camera has shown a view that isn't known.
    pub(crate) unknown_s: u32,
    /// Of the pictures that a frozen camera repeats.
    pub(crate) fingerprints: Vec<u64>,
}

impl State {
    /// The text may come from another machine, which may be in wrong hands.
    pub fn read(text: &str) -> Result<Self, String> {
        if text.len() > BYTES_MAX {
            return Err(format!("it has more than {BYTES_MAX} bytes"));
        }
        // Not serde's message, which may quote the text.
        let mut state: Self = serde_json::from_str(text).map_err(|_| "it is not of this module")?;
        if state.views.len() > VIEWS_MAX || state.fingerprints.len() > FINGERPRINTS_MAX {
            return Err(format!("it has more than {VIEWS_MAX} views or {FINGERPRINTS_MAX} fingerprints"));
        }
        state.views.retain(View::has_detail);
        Ok(state)
    }

    pub fn text(&self) -> String {
        serde_json::to_string(self).expect("a state has only text and numbers")
    }
}

//! Requests for the segments of playlists.

use serde::Deserialize;
use utoipa::IntoParams;

#[derive(Default, PartialEq, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LengthQuery {
    /// The number of fragments. By default the rest of the file, if that is finished.
    pub fragments: Option<usize>,
    /// The media time at which they begin, in 1/90,000 s. By default as recorded.
    pub position_90k: Option<i64>,
    /// Leave out the frames after this time, in 1/90,000 s from the first one.
    pub duration_90k: Option<u32>,
    /// Begin with the initialization section.
    pub with_header: Option<bool>,
}

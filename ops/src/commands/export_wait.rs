//! Waits for the last seconds of an export that ends about now.

use std::time::Duration;

use api::footage::Coverage;
use wire::UnixMicros;
use wire::clock::wall;

use super::camera::SelectedStream;
use super::time::in_query;
use crate::client::Client;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A little more than the longest segment. What takes longer is left out, and the export says so.
const FINISHED_WITHIN: Duration = Duration::from_secs(35);
/// The wait for a time of which nothing has arrived. It is shorter, since the site may be away.
const REPORTED_WITHIN: Duration = Duration::from_secs(20);
/// An end that is further ahead doesn't mean "now".
const AHEAD_MAX: Duration = Duration::from_secs(5);

/// Returns at once for an earlier range, and if the daemon doesn't tell.
pub(super) fn until_finished(target: &Client, camera: &SelectedStream, (from, to): (UnixMicros, UnixMicros)) {
    let start = from.max(to - FINISHED_WITHIN);
    let path = camera.path(&format!("coverage?summary=1&from={}&to={}", in_query(start), in_query(to)));
    let is_unfinished = || {
        let spans =
            target.fetch::<Coverage>(&path).map(|answer| answer.value.typed.spans).unwrap_or_default();
        spans.iter().any(|span| match span.state.as_str() {
            "tail" | "arriving" | "future" => true,
            "pending" => wall() < to + REPORTED_WITHIN,
            _ => false,
        })
    };
    while (to - AHEAD_MAX..to + FINISHED_WITHIN).contains(&wall()) && is_unfinished() {
        std::thread::sleep(POLL_INTERVAL);
    }
}

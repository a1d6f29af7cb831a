//! A camera's own detections, from its metadata stream and from a PullPoint subscription.
//!
//! Times are those of arrival, like those of the video: the camera's clock may be wrong.

pub(super) mod channels;
mod lease;
mod messages;
mod pull_point;
mod reference;
mod states;
mod subscriber;
#[cfg(test)]
mod tests;
mod topics;

use api::events::EventSource;
use events::{Now, Tracker};
pub(crate) use messages::{Channel, Report};
pub(crate) use states::{Detections, Way};
pub(crate) use subscriber::{News, Subscriber};

use super::xml::Element;

/// For `tests/fuzz`: takes the parts between zero bytes as messages. Panics if they give a record that isn't valid.
pub fn fuzz_detections(input: &[u8]) -> bool {
    let (mut detections, mut tracker) = (Detections::default(), Tracker::new(EventSource::Camera, 0));
    let mut now = Now { wall: wire::UnixMicros(1_800_000_000_000_000), instant: wire::clock::now() };
    let (channel, mut is_understood) = (Channel { number: 1, tokens: vec!["1".to_owned()] }, false);
    for message in input.split(|byte| *byte == 0).filter_map(|message| Element::parse(message).ok()) {
        let mut lease = lease::Lease::new(lease::Term::Absolute, 0, now);
        lease.grant(&message, now);
        let _ = (reference::parameters(&message), lease.next_end(now));
        for (way, channel) in [(Way::Metadata, None), (Way::PullPoint, Some(&channel))] {
            for seen in detections.take(Report::read(&message, channel), way, now) {
                assert_eq!(seen.details.check(), Ok(()));
                let records = tracker.observe(seen, now).unwrap_or_default();
                assert!(records.iter().all(|record| record.check().is_ok()), "{records:?}");
                is_understood = true;
            }
        }
        now = Now { wall: now.wall + states::LINGER, instant: now.instant + states::LINGER };
    }
    is_understood
}

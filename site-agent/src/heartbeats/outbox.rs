//! The latest messages for voters. Each is encoded once and sent to all.

use bytes::Bytes;
use wire::proto::site_message::Kind;
use wire::{frame, proto};

use super::HeartbeatBuilder;
use super::builder::HubState;

/// An encoded message and its number within the run.
#[derive(Clone, Debug)]
pub(super) struct EncodedMessage {
    pub(super) number: u64,
    pub(super) frame: Bytes,
}

/// A slow voter receives only the latest heartbeat, but never misses a goodbye.
#[derive(Clone, Debug, Default)]
pub(super) struct Outbox {
    pub(super) beat: Option<EncodedMessage>,
    pub(super) bye: Option<EncodedMessage>,
    /// Numbered separately.
    pub(super) camera_list: Option<EncodedMessage>,
    /// Numbered separately.
    pub(super) problems: Option<EncodedMessage>,
    /// The last used number.
    number: u64,
}

impl Outbox {
    /// Replaces the heartbeat with a new one.
    pub(super) fn beat(&mut self, facts: &HeartbeatBuilder, announced: &HubState) {
        self.number += 1;
        let beat = facts.beat(self.number, announced);
        self.beat = encode(self.number, Kind::Beat(beat)).or(self.beat.take());
    }

    /// Discards the last heartbeat, because it doesn't match the cameras that new connections begin with.
    pub(super) fn discard_beat(&mut self) {
        self.beat = None;
    }

    pub(super) fn set_camera_list(&mut self, list: proto::SignedCameraList) {
        let number = self.camera_list.as_ref().map_or(1, |last| last.number + 1);
        self.camera_list = encode(number, Kind::CameraList(list)).or(self.camera_list.take());
    }

    pub(super) fn set_problems(&mut self, list: proto::SiteProblems) {
        self.problems = encode(list.number, Kind::Problems(list)).or(self.problems.take());
    }

    /// Returns the message's number.
    pub(super) fn goodbye(&mut self, bye: proto::Bye) -> u64 {
        self.number += 1;
        let bye = proto::Bye { number: self.number, ..bye };
        self.bye = encode(self.number, Kind::Bye(bye));
        self.number
    }
}

/// `None` only if the message is too long, which would take thousands of streams.
fn encode(number: u64, kind: Kind) -> Option<EncodedMessage> {
    let frame = frame::encode(&proto::SiteMessage { kind: Some(kind) }).ok()?;
    Some(EncodedMessage { number, frame })
}

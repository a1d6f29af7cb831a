//! The sound of a tile, as events beside its picture. Pure.

use api::live::{LiveEvent, TileId};
use base64::prelude::{BASE64_STANDARD, Engine};
use media::preview::{FragmentPreview, FrameCursor};
use media::{AudioCodec, AudioTrack};

pub(super) struct Sound {
    track: AudioTrack,
    cursor: FrameCursor,
}

impl Sound {
    pub(super) fn new(track: AudioTrack) -> Self {
        Self { track, cursor: FrameCursor::default() }
    }

    /// What is new in these frames, if anything.
    pub(super) fn advance(&mut self, tile: TileId, frames: &FragmentPreview) -> Option<LiveEvent> {
        let new = Some(self.cursor.advance_sound(frames)).filter(|new| !new.is_empty())?;
        let (codec, config) = match &self.track.codec {
            AudioCodec::Aac { sample_entry, .. } => {
                (self.track.rfc6381.as_str(), media::read::aac_config(sample_entry))
            }
            AudioCodec::Alaw => ("alaw", None),
            AudioCodec::Ulaw => ("ulaw", None),
            AudioCodec::Opus => ("opus", None),
        };
        Some(LiveEvent::Sound {
            tile,
            codec: codec.to_owned(),
            rate: self.track.clock_rate,
            channels: self.track.channels,
            config: config.map(|config| BASE64_STANDARD.encode(config)),
            frames: new.iter().map(|sample| BASE64_STANDARD.encode(&sample.data)).collect(),
        })
    }
}

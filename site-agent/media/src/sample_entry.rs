//! Writes the boxes that describe a track's codec.

use bytes::Bytes;

use crate::boxes::{Boxes, Writer};
use crate::frame::{AudioCodec, AudioTrack, VideoCodec, VideoTrack};
use crate::nal::unit_type;

/// A VisualSampleEntry has this many bytes before its boxes.
const VISUAL_BYTES: usize = 8 + 78;
/// Where its `compressorname` begins, which is a length and up to 31 bytes of text.
const NAME_AT: usize = 8 + 42;
const GRADUAL: &[u8] = b"\x0fgradual refresh";

impl VideoTrack {
    /// The same track with these parameter sets instead of its own. `None` for MJPEG, or if they are too many or too long.
    pub fn with_parameter_sets(&self, sets: &[&[u8]]) -> Option<Self> {
        let (front, boxes) = self.sample_entry.split_at_checked(VISUAL_BYTES)?;
        let own = Boxes::new(boxes).next()?;
        let mut record = Writer::default();
        let (fixed_bytes, kinds): (usize, &[u8]) = match self.codec {
            VideoCodec::H264 => (5, &[7, 8]),
            VideoCodec::H265 => (22, &[32, 33, 34]),
            VideoCodec::Mjpeg => return None,
        };
        record.raw(own.body.get(..fixed_bytes)?);
        for kind in kinds {
            let listed = sets.iter().filter(|set| unit_type(self.codec, set) == Some(*kind));
            let count = u8::try_from(listed.clone().count()).ok()?;
            match kind {
                7 if count > 0x1f => return None,
                7 => record.u8(0xe0 | count),
                8 => record.u8(count),
                32 => record.raw(&[3, 0x80 | kind, 0, count]), // three lists follow
                _ => record.raw(&[0x80 | kind, 0, count]),
            }
            for set in listed {
                record.u16(u16::try_from(set.len()).ok()?);
                record.raw(set);
            }
        }
        let mut entry = Writer::default();
        entry.boxed(front[4..].first_chunk()?, |w| {
            w.raw(&front[8..]);
            w.boxed(&own.kind, |w| w.raw(record.as_slice()));
            // Such as the shape of the pixels.
            Boxes::new(boxes).skip(1).for_each(|other| w.raw(other.whole));
        });
        Some(Self { sample_entry: entry.into_bytes(), ..self.clone() })
    }

    /// Whether a keyframe may only begin a refresh of the picture, which is complete by the next one.
    pub fn refreshes_gradually(&self) -> bool {
        self.sample_entry.get(NAME_AT..).is_some_and(|name| name.starts_with(GRADUAL))
    }

    /// Notes that in a field which players ignore.
    #[must_use]
    pub fn with_gradual_refresh(self) -> Self {
        let mut entry = self.sample_entry.to_vec();
        if let Some(name) = entry.get_mut(NAME_AT..NAME_AT + GRADUAL.len()) {
            name.copy_from_slice(GRADUAL);
        }
        Self { sample_entry: entry.into(), ..self }
    }
}

/// The `mp4a` box for an AudioSpecificConfig. An export ends where this box changes, so it must stay the same in every release.
pub fn aac_sample_entry(config: &[u8], channels: u16, clock_rate: u32) -> Bytes {
    // A decoder needs no buffer for the channel of low frequencies in 5.1 and 7.1.
    let buffered = u32::from(if matches!(channels, 6 | 8) { channels - 1 } else { channels });
    let mut decoder = Writer::default();
    decoder.raw(&[0x40, 0x15]); // MPEG-4 audio
    decoder.raw(&(768 * buffered).to_be_bytes()[1..]);
    decoder.u32((6 * buffered).saturating_mul(clock_rate)); // the highest bit rate
    decoder.u32(0);
    decoder.raw(&descriptor(5, config));
    let stream = [&[0, 0, 0], &descriptor(4, decoder.as_slice())[..], &descriptor(6, &[2])].concat();
    let mut w = Writer::default();
    sound_box(&mut w, b"mp4a", channels, clock_rate, |w| {
        w.full(b"esds", 0, 0, |w| w.raw(&descriptor(3, &stream)));
    });
    w.into_bytes()
}

/// Its length is written in groups of seven bits.
fn descriptor(tag: u8, content: &[u8]) -> Vec<u8> {
    let higher = [21, 14, 7].map(|shift| content.len() >> shift).into_iter().filter(|rest| *rest > 0);
    let length = higher.map(|rest| rest as u8 | 0x80).chain([content.len() as u8 & 0x7f]);
    [tag].into_iter().chain(length).chain(content.iter().copied()).collect()
}

pub(crate) fn write_audio(w: &mut Writer, AudioTrack { codec, clock_rate, channels, .. }: &AudioTrack) {
    match codec {
        AudioCodec::Aac { sample_entry, .. } => w.raw(sample_entry),
        AudioCodec::Alaw => sound_box(w, b"alaw", *channels, *clock_rate, |_| {}),
        AudioCodec::Ulaw => sound_box(w, b"ulaw", *channels, *clock_rate, |_| {}),
        AudioCodec::Opus => sound_box(w, b"Opus", *channels, *clock_rate, |w| {
            w.boxed(b"dOps", |w| {
                w.raw(&[0, *channels as u8, 0, 0]); // no samples are skipped
                w.u32(*clock_rate);
                w.zeros(3); // no gain, and the usual order of channels
            });
        }),
    }
}

fn sound_box(w: &mut Writer, kind: &[u8; 4], channels: u16, rate: u32, boxes: impl FnOnce(&mut Writer)) {
    w.boxed(kind, |w| {
        w.zeros(6);
        w.u16(1);
        w.zeros(8);
        w.u16(channels);
        w.u16(16); // bits per decoded sample
        w.zeros(4);
        w.u32(rate.min(0xffff) << 16);
        boxes(w);
    });
}

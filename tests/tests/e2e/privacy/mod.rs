//! What a data-protection officer asks for.

mod encryption;
mod four_eyes;
mod hours;
mod officer;
mod sight;

use std::collections::BTreeMap;
use std::path::Path;

use media::VideoCodec;
use testbed::oracle::{self, Hash};
use testbed::rig::CameraPlan;
use wire::UnixMicros;

/// No two of its keyframes are alike, since each shows its time. Its `height` tells them from those of other cameras.
fn marked(id: &str, height: u32) -> CameraPlan {
    CameraPlan::new(id, format!("clock=1,size=320x{height},fps=10,gop=10,kbit=100"))
}

/// When a camera has sent each of its frames. A frame that only changes the one before may occur twice, and then has no time.
struct Sent(BTreeMap<Hash, Option<UnixMicros>>);

impl Sent {
    fn by_office(logs: &Path) -> anyhow::Result<Self> {
        let log = oracle::read_log(&logs.join("office.log"))?;
        let times = log.iter().filter(|sent| sent.t == "video").map(|sent| UnixMicros(sent.wall_us));
        let mut frames = BTreeMap::new();
        for (hash, at) in oracle::video_hashes(&log)?.into_iter().zip(times) {
            frames.entry(hash).and_modify(|known| *known = None).or_insert(Some(at));
        }
        Ok(Self(frames))
    }

    /// The times of those that are anywhere in `bytes`, whatever is around them.
    fn found_in(&self, bytes: &[u8]) -> Vec<UnixMicros> {
        let frame = |(at, start): (usize, &[u8])| {
            let &[0, 0, high, low, 0x41 | 0x61 | 0x65] = start else { return None };
            let unit = bytes.get(at..at + 4 + usize::from(u16::from_be_bytes([high, low])))?;
            self.0.get(&oracle::frame_hash(VideoCodec::H264, unit)).copied().flatten()
        };
        bytes.windows(5).enumerate().filter_map(frame).collect()
    }
}

//! The parameter sets of a stream, by their ids. Pure.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use media::{VIDEO_TIMESCALE, VideoCodec, VideoTrack};
use retina::codec::h26x::Framing;
use retina::codec::{Depacketizer, FrameFormat, ParametersRef, h264};

use super::set_finder::joined;
use super::syntax::{SetId, SetKind, set_ids};
use crate::source::rtsp::parameters;
use crate::source::rtsp::sdp::Media;

/// Beyond these, the set that was sent longest ago is forgotten. MP4 can list no more of H.264.
const SEQUENCE_SETS_MAX: usize = 31;
const PICTURE_SETS_MAX: usize = 255;
const BYTES_MAX: usize = 32 << 10;

struct Set {
    id: SetId,
    parent: Option<SetId>,
    unit: Vec<u8>,
}

pub(super) struct ParameterSets {
    codec: VideoCodec,
    /// In the order in which they were last sent.
    sets: Vec<Set>,
}

impl ParameterSets {
    /// With those of the description. It may be wrong, so the stream's own replace them.
    pub(super) fn described(codec: VideoCodec, media: &Media) -> Self {
        let mut sets = Self { codec, sets: Vec::new() };
        let lists =
            ["sprop-parameter-sets", "sprop-vps", "sprop-sps", "sprop-pps"].map(|name| media.parameter(name));
        for text in lists.into_iter().flatten().flat_map(|list| list.split(',')) {
            let bytes = STANDARD_NO_PAD.decode(text.trim().trim_end_matches('=')).unwrap_or_default();
            let bare = [&[0, 0, 0, 1][..], &[0, 0, 1]].iter().find_map(|code| bytes.strip_prefix(*code));
            for unit in joined(codec, bare.unwrap_or(&bytes), true) {
                sets.insert(unit);
            }
        }
        sets
    }

    /// Which kind of set it is, and whether it is new. Other units are ignored.
    pub(super) fn insert(&mut self, unit: Vec<u8>) -> Option<(SetKind, bool)> {
        let (id, parent) = set_ids(self.codec, &unit).filter(|_| unit.len() <= BYTES_MAX / 4)?;
        let before = self.sets.iter().position(|set| set.id == id).map(|at| self.sets.remove(at));
        let is_new = before.is_none_or(|before| before.unit != unit);
        self.sets.push(Set { id, parent, unit });
        let most = if id.kind == SetKind::Picture { PICTURE_SETS_MAX } else { SEQUENCE_SETS_MAX };
        let alike: Vec<usize> = (0..self.sets.len()).filter(|at| self.sets[*at].id.kind == id.kind).collect();
        if alike.len() > most {
            self.sets.remove(alike[0]);
        }
        while self.sets.iter().map(|set| set.unit.len()).sum::<usize>() > BYTES_MAX {
            self.sets.remove(0);
        }
        Some((id.kind, is_new))
    }

    fn get(&self, id: SetId) -> Option<&Set> {
        self.sets.iter().find(|set| set.id == id)
    }

    fn is_usable(&self, set: &Set) -> bool {
        set.parent.is_none_or(|parent| self.get(parent).is_some_and(|parent| self.is_usable(parent)))
    }

    /// The sequence set of a picture that names this picture set. If that one is unknown, it is the one in latest use.
    pub(super) fn sequence_of(&self, named: Option<SetId>) -> Option<SetId> {
        let latest = self.sets.iter().rev().filter(|set| set.id.kind == SetKind::Picture);
        named.and_then(|id| self.get(id)).into_iter().chain(latest).find(|set| self.is_usable(set))?.parent
    }

    /// All that a decoder can use, in an order in which it can. Some players take the picture's size from the first.
    pub(super) fn listed(&self, first: SetId) -> Vec<&[u8]> {
        let mut usable: Vec<_> = self.sets.iter().filter(|set| self.is_usable(set)).collect();
        usable.sort_by_key(|set| (set.id.kind, set.id != first, set.id.number));
        usable.into_iter().map(|set| &set.unit[..]).collect()
    }

    /// A track with all sets, which has the size and profile of this one.
    pub(super) fn track(&self, sequence: SetId) -> Result<VideoTrack, String> {
        let sps = self.get(sequence);
        let pps = self.sets.iter().filter(|set| set.parent == Some(sequence)).min_by_key(|set| set.id);
        let (sps, pps) = sps.zip(pps).ok_or("a parameter set is missing")?;
        let track = match sps.parent.and_then(|id| self.get(id)) {
            Some(vps) => h265_track([vps, sps, pps].map(|set| STANDARD.encode(&set.unit)))?,
            None => {
                let found = h264::parameters_from_sps_and_pps(&sps.unit, &pps.unit, Framing::FourByteLength);
                parameters::video(self.codec, &found.map_err(|error| error.to_string())?)?
            }
        };
        Ok(track.with_parameter_sets(&self.listed(sequence)).ok_or("its parameter sets are too many")?)
    }
}

/// retina reads the sets of H.265 only from a description.
fn h265_track([vps, sps, pps]: [String; 3]) -> Result<VideoTrack, String> {
    let description = format!("sprop-vps={vps};sprop-sps={sps};sprop-pps={pps}");
    let mut reader = Depacketizer::new("video", "h265", VIDEO_TIMESCALE, None, Some(&description))?;
    reader.set_frame_format(FrameFormat::MP4);
    match reader.parameters() {
        Some(ParametersRef::Video(found)) => parameters::video(VideoCodec::H265, found),
        _ => Err("its parameter sets are invalid".to_owned()),
    }
}

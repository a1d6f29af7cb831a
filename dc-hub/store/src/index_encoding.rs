//! The content of an index object or a summary, as it is before encryption. No input or output.

use bytes::Bytes;
use prost::Message;

use crate::objects::IndexObject;

/// Compressed content begins with this byte, with which no protobuf message can begin. One zstd frame follows.
const COMPRESSED: u8 = 0;
/// Most of what remains are hashes and signatures, so higher levels gain little.
const LEVEL: i32 = 3;
/// No reader unpacks more, so a larger message is written as it is.
const UNPACKED_BYTES_MAX: usize = 32 << 20;

impl IndexObject {
    pub fn to_content(&self) -> Vec<u8> {
        let plain = self.encode_to_vec();
        if plain.len() > UNPACKED_BYTES_MAX {
            return plain;
        }
        zstd::bulk::compress(&plain, LEVEL).map_or(plain, |frame| [&[COMPRESSED], frame.as_slice()].concat())
    }

    /// Reads compressed content, or the message itself. An error says what is wrong with the content.
    pub fn from_content(content: Vec<u8>) -> Result<Self, String> {
        let plain = match content.split_first() {
            Some((&COMPRESSED, frame)) => unpack(frame)?,
            _ => content,
        };
        Self::decode(Bytes::from(plain)).map_err(|error| error.to_string())
    }
}

/// Takes no more memory than the frame states as its size.
fn unpack(frame: &[u8]) -> Result<Vec<u8>, String> {
    let stated = zstd::zstd_safe::get_frame_content_size(frame).ok().flatten();
    let stated = stated.ok_or("its compressed content states no size")?;
    let bytes = usize::try_from(stated).ok().filter(|bytes| *bytes <= UNPACKED_BYTES_MAX);
    let bytes = bytes
        .ok_or_else(|| format!("it would unpack to {stated} bytes, and the limit is {UNPACKED_BYTES_MAX}"))?;
    zstd::bulk::decompress(frame, bytes).map_err(|error| format!("it can't be unpacked: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(bytes: usize) -> IndexObject {
        IndexObject { site: "shop-1".into(), node: "n".repeat(bytes), ..IndexObject::default() }
    }

    #[test]
    fn both_encodings_are_read_and_a_cut_frame_is_refused() {
        let object = object(1000);
        let plain = object.encode_to_vec();
        let compressed = object.to_content();
        assert!(compressed.len() < 100);
        assert!(IndexObject::decode(compressed.as_slice()).is_err(), "nobody may take it for a message");
        for length in 1..compressed.len() {
            assert!(IndexObject::from_content(compressed[..length].to_vec()).is_err(), "{length} bytes");
        }
        for content in [plain, compressed] {
            assert_eq!(IndexObject::from_content(content).unwrap(), object);
        }
    }

    #[test]
    fn nothing_is_unpacked_beyond_the_limit_and_nothing_is_written_that_would_be() {
        let large = object(UNPACKED_BYTES_MAX);
        assert!(IndexObject::from_content(large.to_content()).unwrap() == large);

        let refusal = |frames: &[&[u8]]| {
            IndexObject::from_content([vec![COMPRESSED], frames.concat()].concat()).map(drop).unwrap_err()
        };
        let too_large = zstd::bulk::compress(&large.encode_to_vec(), 1).unwrap();
        assert!(refusal(&[&too_large]).contains("the limit is"));
        let small = object(10).encode_to_vec();
        assert!(
            refusal(&[&zstd::bulk::compress(&small, 1).unwrap(), &too_large]).contains("can't be unpacked")
        );
        let mut without_size = zstd::bulk::Compressor::new(1).unwrap();
        without_size.include_contentsize(false).unwrap();
        assert!(refusal(&[&without_size.compress(&small).unwrap()]).contains("states no size"));
    }
}

//! A snapshot travels compressed and in pieces, so that no message limits the state, and none holds up a heartbeat for long.

use std::io::{self, BufReader, BufWriter, Read, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use wire::limits::STATE_MIB;

const PIECE_BYTES: usize = 512 << 10;
const STATE_BYTES_MAX: usize = STATE_MIB.max << 20;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Piece {
    /// Random for each attempt.
    transfer: u64,
    offset: usize,
    is_last: bool,
    /// In base 64.
    bytes: String,
}

/// A snapshot as JSON, compressed with zstd.
pub(crate) struct Packed(Vec<u8>);

impl Packed {
    /// Blocks.
    pub(crate) fn of(snapshot: &impl Serialize) -> io::Result<Self> {
        let mut json = BufWriter::new(Counted(zstd::Encoder::new(Vec::new(), 1)?, 0));
        serde_json::to_writer(&mut json, snapshot)?;
        let Counted(encoder, bytes) = json.into_inner().map_err(io::IntoInnerError::into_error)?;
        check_size(bytes)?;
        encoder.finish().map(Self)
    }

    pub(crate) fn pieces(&self) -> impl Iterator<Item = Piece> {
        let transfer = wire::clock::seed();
        (0..).step_by(PIECE_BYTES).zip(self.0.chunks(PIECE_BYTES)).map(move |(offset, bytes)| Piece {
            transfer,
            offset,
            is_last: offset + bytes.len() == self.0.len(),
            bytes: BASE64.encode(bytes),
        })
    }

    /// Blocks.
    pub(crate) fn unpack<T: DeserializeOwned>(&self) -> io::Result<T> {
        let json = zstd::Decoder::new(self.0.as_slice())?.take(STATE_BYTES_MAX as u64);
        Ok(serde_json::from_reader(BufReader::new(json))?)
    }
}

/// Fails for a state that other nodes wouldn't take.
pub(crate) fn check_size(json_bytes: usize) -> io::Result<()> {
    if json_bytes <= STATE_BYTES_MAX {
        return Ok(());
    }
    STATE_MIB.note_reached();
    Err(io::Error::other(format!("the control log's state has more than {} MiB", STATE_MIB.max)))
}

struct Counted<W>(W, usize);

impl<W: Write> Write for Counted<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).inspect(|written| self.1 += written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// The pieces that have arrived. A first piece replaces them, since there is only one leader.
#[derive(Default)]
pub(crate) struct Arrived {
    transfer: u64,
    bytes: Vec<u8>,
}

impl Arrived {
    /// Returns the snapshot with its last piece.
    pub(crate) fn add(&mut self, piece: &Piece) -> io::Result<Option<Packed>> {
        if piece.offset == 0 {
            *self = Self { transfer: piece.transfer, bytes: Vec::new() };
        }
        if (piece.transfer, piece.offset) != (self.transfer, self.bytes.len()) {
            return Err(io::Error::other("the earlier pieces of this snapshot are missing"));
        }
        check_size(self.bytes.len())?;
        self.bytes.extend(BASE64.decode(&piece.bytes).map_err(io::Error::other)?);
        Ok(piece.is_last.then(|| Packed(std::mem::take(&mut self.bytes))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_of_two_attempts_are_never_mixed() {
        let packed = Packed((0..2 * PIECE_BYTES + 7).map(|at| (at % 251) as u8).collect());
        let [old, new] = [(); 2].map(|()| packed.pieces().collect::<Vec<_>>());
        let mut arrived = Arrived::default();
        assert!(arrived.add(&old[1]).is_err(), "as after a restart");
        for piece in [&old[0], &new[0]] {
            assert!(arrived.add(piece).unwrap().is_none());
        }
        assert!(arrived.add(&old[1]).is_err() && arrived.add(&new[2]).is_err());
        assert!(arrived.add(&new[1]).unwrap().is_none());
        assert!(arrived.add(&new[2]).unwrap().unwrap().0 == packed.0);
    }
}

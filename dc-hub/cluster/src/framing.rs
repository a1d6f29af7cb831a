//! Messages on streams between hub nodes: a big-endian length of four bytes, followed by the message.

use std::io;

use bytes::Bytes;
use quinn::VarInt;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The largest request or answer.
pub(crate) const MESSAGE_MAX: u32 = 64 << 20;
/// The largest message without an answer: a report about all cameras of a site.
pub(crate) const CAST_MAX: u32 = 1 << 18;
/// Close code: the caller is not a node of this hub.
pub(crate) const NOT_A_MEMBER: VarInt = VarInt::from_u32(3);

pub async fn write(stream: &mut (impl AsyncWrite + Unpin), message: &[u8]) -> io::Result<()> {
    let length = u32::try_from(message.len()).map_err(io::Error::other)?;
    stream.write_all(&length.to_be_bytes()).await?;
    stream.write_all(message).await?;
    stream.flush().await
}

/// The next message; `None` at the end of the stream.
pub async fn read(stream: &mut (impl AsyncRead + Unpin), max: u32) -> io::Result<Option<Bytes>> {
    let length = match stream.read_u32().await {
        Ok(length) if length <= max => length,
        Ok(length) => {
            return Err(io::Error::other(format!(
                "a message of {length} bytes exceeds the limit of {max} bytes"
            )));
        }
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(error),
    };
    // Beyond a stream's window, memory is allocated as data arrives, not by the announced length.
    let mut message = Vec::with_capacity(length.min(1 << 20) as usize);
    stream.take(length.into()).read_to_end(&mut message).await?;
    match message.len() == length as usize {
        true => Ok(Some(message.into())),
        false => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

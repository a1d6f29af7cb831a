//! Stands for the object store at a node that hasn't read its index yet, so that no answer calls stored footage missing.

use archive::others::{ArchiveLink, OtherArchive};
use bytes::Bytes;
use wire::UnixMicros;

/// With the node's name.
struct Unread(String);

impl ArchiveLink for Unread {
    fn ask(&self, _: &[u8]) -> Result<Bytes, String> {
        Err(format!("{} hasn't read yet", self.0))
    }
}

pub(super) fn at_node(name: String) -> OtherArchive {
    let (node, period) = ("the object store".to_owned(), (UnixMicros::MIN, UnixMicros::MAX));
    OtherArchive { node, period, uploads_stalled: None, link: Box::new(Unread(name)) }
}

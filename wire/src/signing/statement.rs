//! The bytes that are signed.
//!
//! They begin with a label and a zero byte, as those for gateways do. What TLS 1.3 signs with the same key begins with 64
//! spaces.

use crate::chain::ChainHead;
use crate::id::{LedgerId, Seq, SiteId};
use crate::time::UnixMicros;

/// Where an entry stands.
#[derive(Clone, Copy, Debug)]
pub struct EntryPlace<'a> {
    /// Whose footage it is, whichever machine has written the entry.
    pub site: &'a SiteId,
    pub ledger: &'a LedgerId,
    pub seq: Seq,
    pub head_before: ChainHead,
}

impl EntryPlace<'_> {
    /// Unambiguous, because names contain no zero byte.
    fn with_head_after(&self, entry: &[u8]) -> Vec<u8> {
        let parts: [&[u8]; 7] = [
            self.site.as_str().as_bytes(),
            &[0],
            self.ledger.stream.as_str().as_bytes(),
            &[0],
            &self.ledger.origin.0,
            &self.seq.0.to_be_bytes(),
            &self.head_before.after(entry).0,
        ];
        parts.concat()
    }
}

pub(super) struct Statement {
    label: &'static str,
    content: Vec<u8>,
}

impl Statement {
    pub(super) fn entry(place: EntryPlace<'_>, bytes_before_signature: &[u8]) -> Self {
        Self { label: "holdfast entry v1", content: place.with_head_after(bytes_before_signature) }
    }

    pub(super) fn receipt(place: EntryPlace<'_>, entry: &[u8], received: UnixMicros) -> Self {
        let mut content = place.with_head_after(entry);
        content.extend(received.0.to_be_bytes());
        Self { label: "holdfast receipt v1", content }
    }

    pub(super) fn document(document: &[u8]) -> Self {
        Self { label: "holdfast export v1", content: blake3::hash(document).as_bytes().to_vec() }
    }

    /// It names both keys, so that neither signature can be removed or put beside another.
    pub(super) fn message(&self, certificate: &[u8], recorder_key: &[u8]) -> Vec<u8> {
        let [certificate, recorder_key] = [certificate, recorder_key].map(blake3::hash);
        let parts: [&[u8]; 5] =
            [self.label.as_bytes(), &[0], certificate.as_bytes(), recorder_key.as_bytes(), &self.content];
        parts.concat()
    }
}

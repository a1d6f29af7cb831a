//! Signs the entries that this machine writes.

use parking_lot::RwLock;
use wire::entry::Entry;
use wire::signing::{EntryPlace, Signer};
use wire::transport::CertificateSubject;

use super::{Archive, ArchiveReader};

#[derive(Default)]
pub(super) struct Signing(RwLock<Signer>);

impl Archive {
    /// Opening an archive writes no entry, so this comes in time if it comes before recovery. A hub node's signer also
    /// countersigns what arrives.
    pub fn set_signer(&self, signer: Signer) {
        *self.inner.signing.0.write() = signer;
    }
}

impl ArchiveReader {
    /// One that signs nothing, until another is set.
    pub fn signer(&self) -> Signer {
        self.inner.signing.signer()
    }
}

impl Signing {
    pub(super) fn signer(&self) -> Signer {
        self.0.read().clone()
    }

    pub(super) fn is_hub_node(&self) -> bool {
        matches!(self.signer().holder(), Some(CertificateSubject::Hub(_)))
    }

    /// Never fails, since the entry's file is in place by now.
    pub(super) fn sign(&self, place: EntryPlace<'_>, entry: Entry) -> Entry {
        let signed = self.signer().sign_entry(place, entry.clone());
        if let Err(error) = signed.check_length() {
            tracing::error!(ledger = %place.ledger, %error, "an entry has no room for its signature, so it stays unsigned");
            return entry;
        }
        signed
    }
}

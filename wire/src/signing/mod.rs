//! Signatures over entries, receipts and exports. Each carries its certificates, so that it can be checked wherever it
//! ends up. `docs/design/signatures.md` has the format, and what it does and doesn't prove.
//!
//! A [`Signer`] signs. [`verify_entry`], [`verify_receipt`] and [`verify_document`] say which [`Signatory`] did. That
//! means nothing until an [`Authority`] vouches for it, since anybody can make certificates with any name.

mod authority;
mod certificates;
mod revocations;
mod signer;
mod statement;
pub mod testing;
mod verify;

#[cfg(test)]
mod tests;

pub use authority::{Authority, AuthorityError};
pub use certificates::{CERTIFICATE_BYTES_MAX, CERTIFICATES_MAX, SignatureError};
pub use revocations::Revocations;
pub use rustls_pki_types::CertificateDer;
pub use signer::Signer;
pub use statement::EntryPlace;
pub use verify::{Signatory, verify_document, verify_entry, verify_receipt};

pub use crate::camera_tls::Fingerprint;
pub use crate::gateway::RecorderPublicKey;

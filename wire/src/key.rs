//! Makes the keys of certificates and of ACME accounts.

use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};

/// Returns a new key on P-256. ACME accounts need that curve, and it signs many times as fast as P-384, which rcgen would choose.
pub fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

//! The cryptography behind every key that is read and every TLS connection.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

/// Returns the algorithms of `ring`, which is the only library of cryptography that TLS uses here.
#[expect(deprecated, reason = "it has no post-quantum key exchange, which docs/guide/security.md says")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

//! The cryptography behind every key that is read and every TLS connection.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};

/// Returns the algorithms of `ring`, which is the only library of cryptography that TLS uses here.
///
/// A client begins every connection with the first key exchange. That is X25519, since rustls's own choice, P-384, takes many times
/// as long, and a hub has to accept thousands of sites at once.
#[expect(deprecated, reason = "it has no post-quantum key exchange, which docs/guide/security.md says")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    let kx_groups = vec![ring::kx_group::X25519, ring::kx_group::SECP256R1, ring::kx_group::SECP384R1];
    Arc::new(CryptoProvider { kx_groups, ..ring::default_provider() })
}

#[cfg(test)]
mod tests {
    use rustls::NamedGroup;

    use super::*;

    #[test]
    fn the_fastest_key_exchange_comes_first_and_the_others_are_still_offered() {
        let groups = Vec::from_iter(crypto_provider().kx_groups.iter().map(|group| group.name()));
        assert_eq!(groups, [NamedGroup::X25519, NamedGroup::secp256r1, NamedGroup::secp384r1]);
    }
}

//! Lets a restarted hub end the connections from before its restart (stateless reset).
//!
//! A hub that restarts has lost all connections. If its sites didn't notice, each would wait for its idle
//! timeout. A packet of an unknown connection is therefore answered with a reset token (RFC 9000, 10.3),
//! which ends the connection at the site one round trip later. The tokens are derived from the hub's
//! private key, so that they are the same after the restart. Invalid packets are answered, too, which has
//! no effect, and not more often than [`TransportSettings::reset_interval`] allows.
//!
//! Anybody who has the private key could reset connections, but could do anything else as well. Each hub
//! node has its own key, so packets that reach the wrong node don't reset anything. The private key can't
//! be calculated from the tokens.

use std::sync::Arc;

use quinn::EndpointConfig;
use quinn::crypto::{CryptoError, HmacKey};

use super::identity::Identity;
use super::lanes::Lane;
use super::settings::TransportSettings;

/// If this changes, sites wait for the idle timeout once, after the restart with the new version.
const RESET_CONTEXT: &str = "holdfast 2026-11 hub stateless reset v1";

pub(super) fn endpoint_config(
    identity: &Identity,
    settings: &TransportSettings,
    lane: Lane,
) -> EndpointConfig {
    let mut config = EndpointConfig::new(Arc::new(ResetKey(identity.derive(RESET_CONTEXT))));
    config.cid_generator(move || Box::new(lane)).min_reset_interval(settings.reset_interval);
    config
}

/// Calculates the reset token of a connection id.
struct ResetKey([u8; 32]);

impl ResetKey {
    fn token(&self, id: &[u8]) -> blake3::Hash {
        blake3::keyed_hash(&self.0, id)
    }
}

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature_out: &mut [u8]) {
        signature_out.copy_from_slice(self.token(data).as_bytes());
    }

    fn signature_len(&self) -> usize {
        blake3::OUT_LEN
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), CryptoError> {
        // Compared in constant time.
        let same = <[u8; blake3::OUT_LEN]>::try_from(signature).is_ok_and(|given| self.token(data) == given);
        if same { Ok(()) } else { Err(CryptoError) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_depends_on_key_and_connection_id() {
        let (one, other) = (ResetKey([1; 32]), ResetKey([2; 32]));
        let mut token = vec![0; one.signature_len()];
        one.sign(b"id", &mut token);
        assert!(one.verify(b"id", &token).is_ok());
        assert!(one.verify(b"di", &token).is_err());
        assert!(one.verify(b"id", &token[1..]).is_err());
        assert!(other.verify(b"id", &token).is_err());
    }
}

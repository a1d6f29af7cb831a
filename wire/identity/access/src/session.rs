//! Sessions of people who have signed in.
//!
//! A session's token carries its own claims and is authenticated with a key that all hub nodes share. So any node can check
//! it, also one that can't reach the others.

use std::fmt;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::name::UserName;

/// A session ends this long after the sign-in: a shift with overtime.
pub(crate) const SESSION_LENGTH: Duration = Duration::from_secs(12 * 3600);
const MAC_BYTES: usize = 32;
/// The end of a session's id. Those of release 1928378e are random throughout.
const ID_MARK: &[u8; 8] = b"session2";

/// How somebody has signed in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// Or an access code, or anything in a session of an earlier release.
    Password,
    PasswordAndCode,
    Provider,
}

impl Proof {
    /// It goes before [`ID_MARK`], so that earlier releases still read the session.
    fn mark(self) -> &'static [u8; 3] {
        match self {
            Self::Password => b"pwd",
            Self::PasswordAndCode => b"2fa",
            Self::Provider => b"sso",
        }
    }
}

/// Authenticates session tokens. Shared by all hub nodes through the control log.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionKey([u8; 32]);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SessionId([u8; 16]);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub id: SessionId,
    pub user: UserName,
    pub began: UnixMicros,
}

impl Session {
    pub fn new(user: UserName, now: UnixMicros) -> Self {
        let mut id = wire::clock::random_id();
        id[8..].copy_from_slice(ID_MARK);
        Self { id: SessionId(id), user, began: now }
    }

    #[must_use]
    pub fn proven_by(mut self, proof: Proof) -> Self {
        self.id.0[5..8].copy_from_slice(proof.mark());
        self
    }

    pub fn proof(&self) -> Proof {
        let is_marked = |proof: &Proof| self.id.0[5..8] == *proof.mark();
        [Proof::PasswordAndCode, Proof::Provider].into_iter().find(is_marked).unwrap_or(Proof::Password)
    }

    /// Whether it was begun by release 1928378e, which let users of an OpenID provider into any account of their name.
    pub fn predates_bindings(&self) -> bool {
        !self.id.0.ends_with(ID_MARK)
    }

    /// The same session as if it had begun now. It keeps its id, so signing out ends every copy of it.
    #[must_use]
    pub fn renewed(self, now: UnixMicros) -> Self {
        Self { began: self.began.max(now), ..self }
    }

    pub fn ends(&self) -> UnixMicros {
        self.began + SESSION_LENGTH
    }
}

impl SessionKey {
    pub fn random() -> Self {
        let mut key = [0; 32];
        key[..16].copy_from_slice(&wire::clock::random_id());
        key[16..].copy_from_slice(&wire::clock::random_id());
        Self(key)
    }

    /// A key whose tokens are worthless for any other purpose.
    #[must_use]
    pub fn for_purpose(&self, purpose: &str) -> Self {
        Self(blake3::derive_key(
            "holdfast session key for a purpose",
            &[&self.0, purpose.as_bytes()].concat(),
        ))
    }

    /// The token for the session's cookie.
    pub fn seal(&self, session: &Session) -> String {
        let mut bytes = session.id.0.to_vec();
        bytes.extend(session.began.0.to_be_bytes());
        bytes.extend(session.user.as_str().as_bytes());
        bytes.extend(self.mac(&bytes).as_bytes());
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// The session of a token that this key has sealed. It may have ended.
    pub fn open(&self, token: &str) -> Option<Session> {
        let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
        let (claims, mac) = bytes.split_at_checked(bytes.len().checked_sub(MAC_BYTES)?)?;
        // Comparing two blake3 hashes takes constant time.
        let is_ours = self.mac(claims) == *<&[u8; MAC_BYTES]>::try_from(mac).ok()?;
        let (id, rest) = claims.split_first_chunk::<16>().filter(|_| is_ours)?;
        let (began, user) = rest.split_first_chunk::<8>()?;
        let user = UserName::new(std::str::from_utf8(user).ok()?).ok()?;
        Some(Session { id: SessionId(*id), user, began: UnixMicros(i64::from_be_bytes(*began)) })
    }

    fn mac(&self, claims: &[u8]) -> blake3::Hash {
        blake3::keyed_hash(&self.0, claims)
    }
}

impl fmt::Debug for SessionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SessionKey(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_only_unmodified_and_with_its_key() {
        let (key, now) = (SessionKey::random(), UnixMicros(1_700_000_000_000_000));
        let session = Session::new(UserName::new("ada").unwrap(), now);
        let token = key.seal(&session);
        assert_eq!(key.open(&token), Some(session));
        assert_eq!(SessionKey::random().open(&token), None);
        for at in 0..token.len() {
            let mut forged = token.clone().into_bytes();
            forged[at] = if forged[at] == b'A' { b'B' } else { b'A' };
            let forged = String::from_utf8(forged).unwrap();
            assert!(forged == token || key.open(&forged).is_none(), "character {at}");
        }
        assert_eq!(key.open(""), None);
        assert_eq!(key.for_purpose("other").open(&token), None);
    }
}

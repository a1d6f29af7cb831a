//! Certificate, private key and trusted authority of a site or hub node.
//!
//! Loading finds every mistake that can be found without the other side, and says which file is wrong and
//! what to do. It doesn't check the dates: a recorder whose clock is wrong must still start and record.
//! [`Identity::check`] does that.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use input::pem::Pem;
use rustls::sign::CertifiedKey;
use rustls::{InconsistentKeys, RootCertStore};
use rustls_pki_types::{CertificateDer, UnixTime};
use tokio::sync::watch;
use webpki::{EndEntityCert, KeyUsage};

use super::issuers::{CertificateChain, RevokedIssuers};
pub use super::names::CertificateSubject;
use super::names::{self, CertificateSubjectError, GatewayId, issued, subject_of};
use crate::crypto_provider;
use crate::id::SiteId;
use crate::seal::OpeningKey;
use crate::time::UnixMicros;

const OPENING_CONTEXT: &str = "holdfast 2026-11 key that configurations are sealed to v1";
const SEED_CONTEXT: &str = "holdfast 2026-11 secrets beside a private key v1";

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("{what} {} {why}", path.display())]
    File { what: &'static str, path: PathBuf, why: String },
    #[error("certificate {}: {source}", path.display())]
    Names { path: PathBuf, source: CertificateSubjectError },
    #[error(
        "key {} doesn't belong to certificate {}: were the files of two machines mixed up?",
        key.display(), cert.display()
    )]
    KeyMismatch { cert: PathBuf, key: PathBuf },
    /// A site was configured with a hub node's certificate.
    #[error("certificate {} belongs to hub node `{node}`: a site needs a certificate for a site", path.display())]
    NotASite { path: PathBuf, node: String },
    /// A hub was configured with a site's certificate.
    #[error("certificate {} belongs to site `{site}`: a hub needs a certificate for a hub node", path.display())]
    NotAHub { path: PathBuf, site: SiteId },
    #[error(
        "certificate {} (or the authority that signed it) expired {} ago by this machine's clock: renew it, \
         or set the clock", path.display(), CoarseDuration(*ago)
    )]
    Expired { path: PathBuf, ago: Duration },
    #[error(
        "certificate {} (or the authority that signed it) only becomes valid in {} by this machine's clock: \
         is the clock right?", path.display(), CoarseDuration(*wait)
    )]
    NotYetValid { path: PathBuf, wait: Duration },
    /// The other side would reject the certificate.
    #[error("certificate {} can't be verified with the authority in {}: {why}", path.display(), roots.display())]
    Untrusted {
        path: PathBuf,
        /// The authority's file.
        roots: PathBuf,
        why: String,
    },
}

/// A certificate, key and authority that belong together.
///
/// Clones share them: after [`Identity::replace`], all new connections use the new ones. Existing connections aren't closed.
#[derive(Clone)]
pub struct Identity {
    holder: CertificateSubject,
    /// The base for [`Self::derive`]. It is derived from the private key, so that no second copy of the key is in memory. It doesn't
    /// change when the key is replaced, so that this process can still decrypt what was encrypted for it.
    seed: [u8; 32],
    credentials: Arc<watch::Sender<Arc<Credentials>>>,
    revoked_issuers: watch::Sender<RevokedIssuers>,
}

struct Credentials {
    roots: Arc<RootCertStore>,
    root_certificates: Vec<CertificateDer<'static>>,
    certified: Arc<CertifiedKey>,
    expires: UnixMicros,
    authority_expires: UnixMicros,
    cert_path: PathBuf,
    roots_path: PathBuf,
}

impl Credentials {
    fn is_same(&self, other: &Self) -> bool {
        self.certified.cert == other.certified.cert && self.roots.roots == other.roots.roots
    }

    fn untrusted(&self, why: impl fmt::Display) -> IdentityError {
        IdentityError::Untrusted {
            path: self.cert_path.clone(),
            roots: self.roots_path.clone(),
            why: why.to_string(),
        }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cert = self.current().cert_path.clone();
        f.debug_struct("Identity").field("holder", &self.holder).field("cert", &cert).finish_non_exhaustive()
    }
}

impl Identity {
    /// Loads three PEM files: the authority's certificate, the own certificate followed by any intermediate
    /// ones, and its private key.
    pub fn load(roots: &Path, cert: &Path, key: &Path) -> Result<Self, IdentityError> {
        let mut store = RootCertStore::empty();
        let mut authority_expires = UnixMicros::default();
        let root_certificates = certificates("authority", roots)?;
        for root in root_certificates.iter().cloned() {
            let expires =
                names::certificate_expiry(&root).map_err(|error| unusable("authority", roots, error))?;
            authority_expires = authority_expires.max(expires);
            store.add(root).map_err(|error| unusable("authority", roots, error))?;
        }
        let chain = certificates("certificate", cert)?;
        let holder = chain.first().map_or(Err(CertificateSubjectError::Missing), subject_of);
        let in_certificate = |source| IdentityError::Names { path: cert.to_owned(), source };
        let holder = holder.map_err(in_certificate)?;
        let expires: Result<Vec<_>, _> = chain.iter().map(names::certificate_expiry).collect();
        let expires = expires.map_err(in_certificate)?.into_iter().min().unwrap_or_default();
        let private =
            Pem::read(key).and_then(|pem| pem.private_key()).map_err(|error| file("key", key, error))?;
        let seed = blake3::derive_key(SEED_CONTEXT, private.secret_der());
        let certified =
            CertifiedKey::from_der(chain, private, &crypto_provider()).map_err(|error| match error {
                rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch) => {
                    IdentityError::KeyMismatch { cert: cert.to_owned(), key: key.to_owned() }
                }
                error => unusable("key", key, error),
            })?;
        let credentials = Credentials {
            roots: Arc::new(store),
            root_certificates,
            certified: Arc::new(certified),
            expires,
            authority_expires,
            cert_path: cert.to_owned(),
            roots_path: roots.to_owned(),
        };
        let credentials = Arc::new(watch::Sender::new(Arc::new(credentials)));
        Ok(Self { holder, seed, credentials, revoked_issuers: watch::Sender::default() })
    }

    /// Replaces the certificate, key and authority with those of `new`, which must have the same holder. Returns whether they have
    /// changed.
    pub fn replace(&self, new: &Self) -> bool {
        let new = new.current();
        self.credentials.send_if_modified(|current| {
            let changed = !current.is_same(&new);
            if changed {
                *current = new;
            }
            changed
        })
    }

    /// Waits until the certificate or authority is replaced.
    pub async fn replaced(&self) {
        let _ = self.credentials.subscribe().changed().await; // never fails: the sender exists
    }

    /// New handshakes obey it at once. Whoever has a connection ends it with [`Self::until_refused`].
    pub fn set_revoked_issuers(&self, revoked: RevokedIssuers) {
        self.revoked_issuers.send_if_modified(|known| std::mem::replace(known, revoked) != *known);
    }

    pub fn revoked_issuers(&self) -> watch::Receiver<RevokedIssuers> {
        self.revoked_issuers.subscribe()
    }

    /// Waits until the revocation of an issuer shuts out the other side of a connection. One whose certificates can't be
    /// read is shut out by any.
    pub async fn until_refused(&self, other: Result<CertificateChain, CertificateSubjectError>) {
        let refuses = |revoked: &RevokedIssuers| match &other {
            Ok(chain) => revoked.refuses(chain),
            Err(_) => !revoked.is_empty(),
        };
        let _ = self.revoked_issuers().wait_for(refuses).await; // never fails: the sender exists
    }

    /// This machine's own certificates.
    pub fn chain(&self) -> Result<CertificateChain, CertificateSubjectError> {
        CertificateChain::parse(&self.current().certified.cert)
    }

    /// Checks another machine's certificates like the handshake for a renewal does: they may have expired.
    pub fn verify_for_renewal(&self, chain: &[CertificateDer<'_>], now: UnixMicros) -> Result<(), String> {
        let (own, issuers) = chain.split_first().ok_or("there is no certificate")?;
        let expires = names::certificate_expiry(own).map_err(|error| error.to_string())?;
        let time = UnixTime::since_unix_epoch(now.min(expires).since(UnixMicros(0)));
        let (end, roots) = (EndEntityCert::try_from(own).map_err(|error| error.to_string())?, self.roots());
        let usage = KeyUsage::client_auth();
        end.verify_for_usage(webpki::ALL_VERIFICATION_ALGS, &roots.roots, issuers, time, usage, None, None)
            .map_err(|error| error.to_string())?;
        self.revoked_issuers.borrow().check(own, issuers).map_err(|error| error.to_string())
    }

    fn current(&self) -> Arc<Credentials> {
        self.credentials.borrow().clone()
    }

    /// The site or hub node that the certificate was issued for.
    pub fn holder(&self) -> &CertificateSubject {
        &self.holder
    }

    /// The earliest expiry of the certificate and the intermediate ones.
    pub fn expires(&self) -> UnixMicros {
        self.current().expires
    }

    /// The latest expiry of the authorities in the file. During a renewal it contains the old and the new
    /// one.
    pub fn authority_expires(&self) -> UnixMicros {
        self.current().authority_expires
    }

    pub fn site(&self) -> Result<&SiteId, IdentityError> {
        match &self.holder {
            CertificateSubject::Site(site) => Ok(site),
            CertificateSubject::Gateway(gateway) => {
                Err(self.wrong_kind(CertificateSubjectError::OfAGateway(gateway.clone())))
            }
            CertificateSubject::Hub(node) => {
                Err(IdentityError::NotASite { path: self.current().cert_path.clone(), node: node.clone() })
            }
        }
    }

    pub fn node(&self) -> Result<&str, IdentityError> {
        match &self.holder {
            CertificateSubject::Hub(node) => Ok(node),
            CertificateSubject::Gateway(gateway) => {
                Err(self.wrong_kind(CertificateSubjectError::OfAGateway(gateway.clone())))
            }
            CertificateSubject::Site(site) => {
                Err(IdentityError::NotAHub { path: self.current().cert_path.clone(), site: site.clone() })
            }
        }
    }

    pub fn gateway(&self) -> Result<&GatewayId, IdentityError> {
        match &self.holder {
            CertificateSubject::Gateway(gateway) => Ok(gateway),
            _ => Err(self.wrong_kind(CertificateSubjectError::NotAGateway)),
        }
    }

    fn wrong_kind(&self, source: CertificateSubjectError) -> IdentityError {
        IdentityError::Names { path: self.current().cert_path.clone(), source }
    }

    /// Will the other side accept this certificate at `now`? Checks dates, authority and purpose. A failure
    /// is worth a warning, but no reason not to start, because recording needs no certificate.
    pub fn check(&self, now: UnixMicros) -> Result<(), IdentityError> {
        let since_epoch = now.since(UnixMicros(0));
        let usage = match self.holder {
            CertificateSubject::Site(_) | CertificateSubject::Gateway(_) => KeyUsage::client_auth(),
            CertificateSubject::Hub(_) => KeyUsage::server_auth(),
        };
        let current = self.current();
        let [first, intermediates @ ..] = current.certified.cert.as_slice() else {
            return Err(current.untrusted("the file has no certificate"));
        };
        let end = EndEntityCert::try_from(first).map_err(|error| current.untrusted(error))?;
        let verified = end.verify_for_usage(
            webpki::ALL_VERIFICATION_ALGS,
            &current.roots.roots,
            intermediates,
            UnixTime::since_unix_epoch(since_epoch),
            usage,
            None,
            None,
        );
        let path = current.cert_path.clone();
        match verified {
            Ok(_) => Ok(()),
            Err(webpki::Error::CertExpired { time, not_after }) => {
                Err(IdentityError::Expired { path, ago: between(not_after, time) })
            }
            Err(webpki::Error::CertNotValidYet { time, not_before }) => {
                Err(IdentityError::NotYetValid { path, wait: between(time, not_before) })
            }
            Err(error) => Err(current.untrusted(error)),
        }
    }

    /// When the certificate was issued. A clock that shows an earlier time is wrong.
    pub fn issued(&self) -> Result<UnixMicros, CertificateSubjectError> {
        self.current().certified.cert.first().map_or(Err(CertificateSubjectError::Missing), issued)
    }

    pub(super) fn roots(&self) -> Arc<RootCertStore> {
        self.current().roots.clone()
    }

    /// Several while the authority is being replaced.
    pub fn root_certificates(&self) -> Vec<CertificateDer<'static>> {
        self.current().root_certificates.clone()
    }

    pub(crate) fn certified_key(&self) -> Arc<CertifiedKey> {
        self.current().certified.clone()
    }

    /// Decrypts what was encrypted for this machine. It changes with the private key.
    pub fn opening_key(&self) -> OpeningKey {
        OpeningKey::derive(&self.derive(OPENING_CONTEXT))
    }

    /// A key for another purpose, named by `context`. It is the same at each start.
    pub(super) fn derive(&self, context: &str) -> [u8; 32] {
        blake3::derive_key(context, &self.seed)
    }
}

fn certificates(what: &'static str, path: &Path) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    Pem::read(path).and_then(|pem| pem.certificates()).map_err(|error| file(what, path, error))
}

fn file(what: &'static str, path: &Path, why: impl fmt::Display) -> IdentityError {
    IdentityError::File { what, path: path.to_owned(), why: why.to_string() }
}

fn unusable(what: &'static str, path: &Path, why: impl fmt::Display) -> IdentityError {
    file(what, path, format_args!("can't be used: {why}"))
}

fn between(earlier: UnixTime, later: UnixTime) -> Duration {
    Duration::from_secs(later.as_secs().saturating_sub(earlier.as_secs()))
}

/// A duration in days, hours or minutes.
struct CoarseDuration(Duration);

impl fmt::Display for CoarseDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_secs() / 60 {
            minutes if minutes >= 48 * 60 => write!(f, "{} days", minutes / (24 * 60)),
            minutes if minutes >= 120 => write!(f, "{} hours", minutes / 60),
            minutes => write!(f, "{minutes} minutes"),
        }
    }
}

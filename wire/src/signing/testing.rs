//! Installations in memory, for the tests of all crates, and the means to forge. Everything here panics on failure.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::authority::Authority;
use super::revocations::Revocations;
use super::signer::Signer;
use super::statement::{EntryPlace, Statement};
use crate::entry::Entry;
use crate::gateway::{RecorderKey, RecorderPublicKey};
use crate::id::SiteId;
use crate::proto;
use crate::time::UnixMicros;
use crate::transport::{
    CertificateChain, CertificateSubject, gateway_dns_name, hub_dns_names, issuer_id, site_dns_name,
};

/// A root and an issuer. Two installations have the same names and different keys.
pub struct Installation {
    root: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
    issuer_certificate: CertificateDer<'static>,
}

pub struct Machine {
    pub signer: Signer,
    pub chain: CertificateChain,
    /// Only a site has one.
    pub recorder_key: Option<RecorderPublicKey>,
    key: KeyPair,
    certificates: Vec<CertificateDer<'static>>,
}

impl Default for Installation {
    fn default() -> Self {
        Self::new()
    }
}

impl Installation {
    pub fn new() -> Self {
        let authority = |name: &str| {
            let mut params = CertificateParams::default();
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            params.distinguished_name.push(DnType::CommonName, name);
            (params, new_key())
        };
        let ((root_params, root_key), (params, key)) =
            (authority("Holdfast CA"), authority("Holdfast issuing CA"));
        let root = root_params.self_signed(&root_key).expect("a root").der().clone();
        let issuer = params.signed_by(&key, &Issuer::new(root_params, root_key)).expect("an issuer");
        Self { root, issuer_certificate: issuer.der().clone(), issuer: Issuer::new(params, key) }
    }

    /// Without revocations.
    pub fn authority(&self) -> Authority {
        Authority { roots: vec![self.root.clone()], revocations: Revocations::default() }
    }

    /// Each call makes new keys, as a hub that forges would.
    pub fn site(&self, name: &str) -> Machine {
        self.machine(&CertificateSubject::Site(SiteId::new(name).expect("a site's name")), 2020)
    }

    /// A machine that [`Machine::revocation`] of an earlier one doesn't cover.
    pub fn replacement(&self, name: &str) -> Machine {
        self.machine(&CertificateSubject::Site(SiteId::new(name).expect("a site's name")), 2021)
    }

    pub fn node(&self, name: &str) -> Machine {
        self.machine(&CertificateSubject::Hub(name.to_owned()), 2020)
    }

    /// Its certificate is valid in that year only.
    pub fn machine(&self, holder: &CertificateSubject, year: i32) -> Machine {
        self.machine_with_key(holder, year, new_key())
    }

    pub fn machine_with_key(&self, holder: &CertificateSubject, year: i32, key: KeyPair) -> Machine {
        let own = params(holder, year).signed_by(&key, &self.issuer).expect("a certificate").der().clone();
        let certificates = vec![own, self.issuer_certificate.clone()];
        let private = PrivatePkcs8KeyDer::from(key.serialize_der()).into();
        let provider = crate::crypto_provider();
        let certified =
            CertifiedKey::from_der(certificates.clone(), private, &provider).expect("a usable key");
        let signer = Signer::default();
        signer.set_credentials(Arc::new(certified), vec![self.root.clone()]);
        let recorder_key = matches!(holder, CertificateSubject::Site(_)).then(|| {
            let key = Arc::new(RecorderKey::from_seed(&RecorderKey::random_seed()));
            signer.set_recorder_key(key.clone());
            key.public()
        });
        let chain = CertificateChain::parse(&certificates).expect("a machine's certificate");
        Machine { signer, chain, recorder_key, key, certificates }
    }

    /// Revokes the issuer.
    pub fn issuer_revocation(&self, honoured: &[&Machine]) -> Revocations {
        let mut revocations = Revocations::default();
        let honoured = honoured.iter().map(|machine| machine.chain.fingerprint).collect();
        revocations.issuers.0.insert(issuer_id(&self.issuer_certificate).expect("an issuer"), honoured);
        revocations
    }
}

impl Machine {
    pub fn revocation(&self) -> Revocations {
        let mut revocations = Revocations::default();
        match &self.chain.holder {
            CertificateSubject::Site(site) => {
                revocations.sites.extend([(site.clone(), Some(self.chain.issued))])
            }
            CertificateSubject::Hub(node) => revocations.nodes.extend([node.clone()]),
            CertificateSubject::Gateway(_) => {}
        }
        revocations
    }

    /// Unlike [`Signer::sign_receipt`], whatever the machine and the entry are.
    pub fn forge_receipt(
        &self,
        place: EntryPlace<'_>,
        entry: &Entry,
        received: UnixMicros,
    ) -> proto::Receipt {
        let signature = self.signer.sign(&Statement::receipt(place, entry.bytes(), received));
        proto::Receipt { received_us: received.0, signature }
    }

    /// Signs an unsigned entry as `holder`, with a certificate that this machine's own key has signed.
    pub fn forge_entry_as(&self, holder: &CertificateSubject, place: EntryPlace<'_>, entry: Entry) -> Entry {
        let (key, issuer) = (new_key(), Issuer::new(params(&self.chain.holder, 2020), &self.key));
        let own = params(holder, 2020).signed_by(&key, &issuer).expect("a certificate").der().clone();
        let message = Statement::entry(place, entry.bytes()).message(&own, &[]);
        let signature = proto::Signature {
            value: rcgen::SigningKey::sign(&key, &message).expect("a signature").into(),
            certificates: [&own]
                .into_iter()
                .chain(&self.certificates)
                .map(|der| Bytes::copy_from_slice(der))
                .collect(),
            ..Default::default()
        };
        with_signature(entry, &signature)
    }
}

/// The entry as it was before it was signed.
pub fn without_signature(entry: &Entry) -> Entry {
    let bytes = entry.bytes_before_signature().expect("the signature is last");
    Entry::decode_stored(Bytes::copy_from_slice(bytes)).expect("an entry")
}

/// Appends any signature to an unsigned entry.
pub fn with_signature(entry: Entry, signature: &proto::Signature) -> Entry {
    entry.with_signature(signature.encode_to_vec().into())
}

/// Likewise, with bytes that needn't be a signature.
pub fn with_signature_bytes(entry: Entry, signature: Vec<u8>) -> Entry {
    entry.with_signature(signature.into())
}

fn new_key() -> KeyPair {
    crate::new_key().expect("a key")
}

fn params(holder: &CertificateSubject, year: i32) -> CertificateParams {
    let names = match holder {
        CertificateSubject::Site(site) => vec![site_dns_name(site)],
        CertificateSubject::Hub(node) => hub_dns_names(node).expect("a node's name").to_vec(),
        CertificateSubject::Gateway(gateway) => vec![gateway_dns_name(gateway)],
    };
    let mut params = CertificateParams::new(names).expect("DNS names");
    params.is_ca = IsCa::ExplicitNoCa;
    (params.not_before, params.not_after) =
        (rcgen::date_time_ymd(year, 1, 1), rcgen::date_time_ymd(year, 12, 31));
    params
}

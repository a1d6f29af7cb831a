//! An installation's authority, and machines with its certificates.

use std::sync::Arc;
use std::time::Duration;

use enroll::authority::{CertificateAuthority, KeyPair};
use enroll::certificate::LIFETIME;
use wire::UnixMicros;
use wire::clock::wall;
use wire::gateway::{RecorderKey, RecorderPublicKey};
use wire::signing::Signer;
use wire::transport::{CertificateSubject, Identity};

const DAY: Duration = Duration::from_secs(24 * 3600);

pub(super) struct Issuer {
    root: String,
    issuer: CertificateAuthority,
    /// Each machine's certificate is later than those before it, as with a join.
    last_issued: UnixMicros,
}

pub(super) struct Credentials {
    pub(super) signer: Signer,
    pub(super) identity: Identity,
    /// Only a site has one.
    pub(super) recorder_key: Option<RecorderPublicKey>,
    key: KeyPair,
}

impl Issuer {
    pub(super) fn new() -> anyhow::Result<Self> {
        let founded = wall() - 400 * DAY;
        let (root, issuer) = CertificateAuthority::create(founded)?;
        Ok(Self { root: root.certificate_pem().to_owned(), issuer, last_issued: founded })
    }

    pub(super) fn enroll(&mut self, holder: &CertificateSubject) -> anyhow::Result<Credentials> {
        self.last_issued = self.last_issued + DAY;
        let key = wire::new_key()?;
        let identity = self.identity(holder, &key, self.last_issued..wall() + LIFETIME)?;
        let signer = Signer::new(&identity);
        let recorder_key = matches!(holder, CertificateSubject::Site(_)).then(|| {
            let key = Arc::new(RecorderKey::from_seed(&RecorderKey::random_seed()));
            signer.set_recorder_key(key.clone());
            key.public()
        });
        Ok(Credentials { signer, identity, recorder_key, key })
    }

    pub(super) fn renew(&self, machine: &Credentials) -> anyhow::Result<()> {
        self.reissue(machine, wall() + LIFETIME)
    }

    pub(super) fn expire(&self, machine: &Credentials) -> anyhow::Result<()> {
        self.reissue(machine, wall() - 10 * DAY)
    }

    fn reissue(&self, machine: &Credentials, until: UnixMicros) -> anyhow::Result<()> {
        let Credentials { identity, key, .. } = machine;
        let renewed = self.identity(identity.holder(), key, identity.issued()?..until)?;
        anyhow::ensure!(identity.replace(&renewed), "the certificate is the same as before");
        Ok(())
    }

    fn identity(
        &self,
        holder: &CertificateSubject,
        key: &KeyPair,
        validity: std::ops::Range<UnixMicros>,
    ) -> anyhow::Result<Identity> {
        let dir = tempfile::tempdir()?;
        let [root, certificate, private] = ["ca.pem", "own.pem", "key.pem"].map(|name| dir.path().join(name));
        let chain = self.issuer.sign_identity(holder, key, validity)? + self.issuer.certificate_pem();
        std::fs::write(&root, &self.root)?;
        std::fs::write(&certificate, chain)?;
        std::fs::write(&private, key.serialize_pem())?;
        Ok(Identity::load(&root, &certificate, &private)?)
    }
}

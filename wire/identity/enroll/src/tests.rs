//! Real handshakes and signatures of machines of two issuers.

use std::path::Path;
use std::time::Duration;

use wire::signing::{Signer, verify_document};
use wire::transport::{CertificateSubject, HubTcpListener, Identity, RevokedIssuers, TcpDialer};
use wire::{SiteId, UnixMicros};

use crate::authority::{CertificateAuthority, KeyPair};
use crate::certificate::read_certificates;

const TIMEOUT: Duration = Duration::from_secs(10);

struct Machine<'a> {
    holder: CertificateSubject,
    key: &'a KeyPair,
    issued: UnixMicros,
}

impl Machine<'_> {
    fn signed_by(&self, issuer: &CertificateAuthority, dir: &Path) -> Identity {
        let signed = issuer.issue((&self.holder, self.key), self.issued, &[], wire::clock::wall()).unwrap();
        std::fs::write(dir.join("own.pem"), signed.identity).unwrap();
        std::fs::write(dir.join("key.pem"), self.key.serialize_pem()).unwrap();
        Identity::load(&dir.join("ca.pem"), &dir.join("own.pem"), &dir.join("key.pem")).unwrap()
    }
}

async fn can_connect(site: &Identity, node: &Identity) -> bool {
    let address = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (listener, dialer) = (HubTcpListener::bind(address, node).unwrap(), TcpDialer::new(site).unwrap());
    let accept = async { listener.accept().await.unwrap().handshake(TIMEOUT).await };
    let (accepted, dialled) = tokio::join!(accept, dialer.connect(address, TIMEOUT));
    accepted.is_ok() && dialled.is_ok()
}

#[tokio::test]
async fn both_sides_accept_of_a_revoked_issuer_only_the_known_name_key_and_date() {
    let (dir, now) = (tempfile::tempdir().unwrap(), wire::clock::wall());
    let (dir, (root, first)) = (dir.path(), CertificateAuthority::create(now).unwrap());
    std::fs::write(dir.join("ca.pem"), root.certificate_pem()).unwrap();
    let [granted, key, other_key] = [(); 3].map(|()| wire::new_key().unwrap());
    let second = CertificateAuthority::with_key(&root.sign_issuer(&granted).unwrap(), granted).unwrap();
    let issued = first.issued().unwrap();
    let site =
        |name| Machine { holder: CertificateSubject::Site(SiteId::new(name).unwrap()), key: &key, issued };
    let node = |name: &str| Machine { holder: CertificateSubject::Hub(name.to_owned()), key: &key, issued };

    let (known_site, known_node) =
        (site("shop-1").signed_by(&first, dir), node("hub-2").signed_by(&first, dir));
    let honoured = [&known_site, &known_node].map(|known| known.chain().unwrap().fingerprint);
    let connects = async |machine: &Machine<'_>, issuer| {
        let identity = machine.signed_by(issuer, dir);
        match machine.holder {
            CertificateSubject::Hub(_) => can_connect(&known_site, &identity).await,
            _ => can_connect(&identity, &known_node).await,
        }
    };
    assert!(connects(&node("hub-9"), &first).await);
    for known in [&known_site, &known_node] {
        known.set_revoked_issuers(RevokedIssuers([(first.id().unwrap(), honoured.into())].into()));
    }
    assert!(can_connect(&known_site, &known_node).await);
    let later = issued + Duration::from_secs(1);
    for unknown in [
        site("shop-9"),
        node("hub-9"),
        Machine { key: &other_key, ..site("shop-1") },
        Machine { key: &other_key, ..node("hub-2") },
        Machine { issued: later, ..site("shop-1") },
    ] {
        for (issuer, is_trusted) in [(&first, false), (&second, true)] {
            assert_eq!(connects(&unknown, issuer).await, is_trusted, "{}", unknown.holder);
            let passed_on = read_certificates(&dir.join("own.pem")).unwrap();
            assert_eq!(known_node.verify_for_renewal(&passed_on, now).is_ok(), is_trusted);
        }
    }
    site("shop-1").signed_by(&CertificateAuthority::create(now).unwrap().1, dir);
    assert!(known_node.verify_for_renewal(&read_certificates(&dir.join("own.pem")).unwrap(), now).is_err());
}

#[test]
fn a_signer_follows_a_renewal_and_never_signs_what_would_look_forged() {
    let (dir, now) = (tempfile::tempdir().unwrap(), wire::clock::wall());
    let [(old_root, old), (new_root, new)] = [(); 2].map(|()| CertificateAuthority::create(now).unwrap());
    let (dir, key) = (dir.path(), wire::new_key().unwrap());
    let holder = CertificateSubject::Site(SiteId::new("shop-1").unwrap());
    let site = Machine { holder, key: &key, issued: old.issued().unwrap() };
    std::fs::write(dir.join("ca.pem"), old_root.certificate_pem()).unwrap();
    let identity = site.signed_by(&old, dir);
    let signer = Signer::new(&identity);
    let signatory =
        || signer.sign_document(b"{}").map(|signature| verify_document(b"{}", &signature).unwrap());
    let before = signatory().unwrap();
    assert!(signer.vouches_for(&before) && before.chain.issuers == [old.id().unwrap()]);

    identity.replace(&site.signed_by(&new, dir));
    assert_eq!(signatory(), None, "its own ca.pem doesn't vouch for it");

    std::fs::write(dir.join("ca.pem"), [old_root.certificate_pem(), new_root.certificate_pem()].concat())
        .unwrap();
    identity.replace(&site.signed_by(&new, dir));
    let after = signatory().unwrap();
    assert_eq!(after.chain.issuers, [new.id().unwrap()]);
    assert!(signer.vouches_for(&before) && signer.vouches_for(&after));

    // TLS also accepts issuers in any order, and unrelated ones.
    let own = site.signed_by(&new, dir).chain().unwrap();
    let file = std::fs::read_to_string(dir.join("own.pem")).unwrap();
    let unrelated_first =
        file.replace(new.certificate_pem(), &[old.certificate_pem(), new.certificate_pem()].concat());
    assert_ne!(unrelated_first, file);
    std::fs::write(dir.join("own.pem"), unrelated_first).unwrap();
    identity
        .replace(&Identity::load(&dir.join("ca.pem"), &dir.join("own.pem"), &dir.join("key.pem")).unwrap());
    assert_eq!(signatory().unwrap().chain, own);
}

//! Keeps the certificates of a running daemon valid.
//!
//! The hub decides when a renewal is due: a machine that was switched off for months may not know the date.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use service::config::IdentityFiles;
use service::workers::Worker;
use wire::backoff::Backoff;
use wire::dial::ATTEMPT_TIMEOUT;
use wire::durable;
use wire::race::race;
use wire::text::format_error_chain;
use wire::transport::{
    self, Destination, Egress, HubDialer, Identity, Protocol, QuicHandle, TransportSettings,
};

use crate::certificate::{MachineCertificate, first_certificate_in_pem};
use crate::install::https_certificate_path;
use crate::messages::{Certificates, MESSAGE_BYTES_MAX, RenewalResponse};

const CHECK_INTERVAL: Duration = Duration::from_secs(6 * 3600);
/// A site with an expired certificate is back a minute after its network, at the latest.
const RETRY: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(60));
/// Longer than an answer takes, so that usually only one node signs.
const NEXT_NODE_DELAY: Duration = Duration::from_secs(1);
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Renews at the start, at regular intervals, when the certificate is reloaded and when an issuer is revoked.
///
/// `ask` returns `None` if no renewal is due.
pub async fn keep_renewed<Answer: Future<Output = Result<Option<Certificates>>>>(
    identity: &Identity,
    files: impl Fn() -> IdentityFiles,
    ask: impl Fn(MachineCertificate) -> Answer,
    worker: &Worker,
) -> Infallible {
    let (mut retry, mut logged) = (RETRY, String::new());
    let mut revoked_issuers = identity.revoked_issuers();
    loop {
        let files = files();
        let mut is_due = true;
        let renewed = async {
            let own = MachineCertificate::read(&files.certificate)?;
            is_due = own.is_due(wire::clock::wall());
            if own.is_renewable
                && let Some(certificates) = ask(own).await?
            {
                let identity = identity.clone();
                tokio::task::spawn_blocking(move || store(&certificates, &files, &identity)).await??;
                tracing::info!("renewed this machine's certificates");
            }
            anyhow::Ok(())
        };
        let pause = match renewed.await {
            Ok(()) => {
                (retry, logged) = (RETRY, String::new());
                CHECK_INTERVAL
            }
            Err(error) => {
                let why = format_error_chain(&*error);
                if is_due && why != logged {
                    tracing::warn!(why, "can't renew this machine's certificates; trying again");
                    worker.record_error(&why);
                    logged = why;
                }
                retry.advance()
            }
        };
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = identity.replaced() => {}
            Ok(()) = revoked_issuers.changed() => {}
        }
    }
}

/// Asks hub nodes until one sends a valid renewal: not all of them can sign, and a stolen one must not be able to keep this
/// machine from the others. Nodes for which `is_revoked` holds are ignored.
pub async fn request_renewal_from_nodes(
    routes: Vec<(Egress, Destination)>,
    (identity, files, quic): (&Identity, &IdentityFiles, &QuicHandle),
    is_revoked: impl Fn(&str) -> bool,
) -> Result<Option<Certificates>> {
    // It is also held during a check, since all checks use the same file.
    let not_due_at = tokio::sync::Mutex::new(Vec::<Destination>::new());
    let mut attempts = Vec::new();
    for (egress, address) in routes {
        let (not_due_at, is_revoked) = (&not_due_at, &is_revoked);
        attempts.push(async move {
            ensure!(!not_due_at.lock().await.contains(&address), "no renewal is due");
            let (node, answer) = ask_node(&egress, address.clone(), identity, quic).await?;
            ensure!(!is_revoked(&node), "{node} is revoked");
            let mut not_due_at = not_due_at.lock().await;
            match answer {
                RenewalResponse::Renewed(offered) => {
                    let files = files.clone();
                    let checked =
                        tokio::task::spawn_blocking(move || check(&offered, &files).map(|()| offered));
                    checked.await?.with_context(|| format!("can't use the answer of {node}"))
                }
                RenewalResponse::NotDue => {
                    not_due_at.push(address);
                    Err(anyhow!("no renewal is due"))
                }
                RenewalResponse::Refused(why) => Err(anyhow!("{node} refused: {why}")),
            }
        });
    }
    let failures = match race(attempts, NEXT_NODE_DELAY).await {
        Ok(certificates) => return Ok(Some(certificates)),
        Err(failures) => failures,
    };
    if !not_due_at.lock().await.is_empty() {
        return Ok(None);
    }
    ensure!(!failures.is_empty(), "no address of a hub node that can sign is known");
    let reasons: Vec<_> = failures.iter().map(|error| format_error_chain(&**error)).collect();
    Err(anyhow!(reasons.join("; ")))
}

async fn ask_node(
    egress: &Egress,
    address: Destination,
    identity: &Identity,
    quic: &QuicHandle,
) -> Result<(String, RenewalResponse)> {
    // The answer is small, and a node must not be able to fill a gateway's memory.
    let settings = TransportSettings { uni_streams: 1, bidi_streams: 0, ..TransportSettings::gateway() };
    let dialer = HubDialer {
        protocol: Protocol::Renewal,
        identity,
        settings: &settings,
        quic,
        egress,
        listening: None,
    };
    let connection = dialer.connect(None, address, ATTEMPT_TIMEOUT).await?.connection;
    let answer = tokio::time::timeout(ANSWER_TIMEOUT, read_answer(&connection)).await;
    let answer = answer.unwrap_or_else(|elapsed| Err(elapsed.into()));
    let answer = answer.with_context(|| format!("hub {}", connection.remote_address()))?;
    Ok((transport::peer_node(&connection)?, answer))
}

/// The handshake is the whole request.
async fn read_answer(connection: &quinn::Connection) -> Result<RenewalResponse> {
    let mut stream = connection.accept_uni().await.map_err(|error| anyhow!(transport::explain(&error)))?;
    Ok(serde_json::from_slice(&stream.read_to_end(MESSAGE_BYTES_MAX).await?)?)
}

/// Fails unless the certificates work and only extend the present ones. It doesn't depend on this machine's clock.
fn check(certificates: &Certificates, files: &IdentityFiles) -> Result<()> {
    let present = MachineCertificate::read(&files.certificate)?;
    let trial = files.certificate.with_added_extension("renewed");
    write(&trial, &certificates.identity)?;
    let renewed = Identity::load(&files.ca, &trial, &files.key);
    std::fs::remove_file(&trial)?;
    let renewed = renewed?;
    renewed.check(renewed.expires())?;
    ensure!(*renewed.holder() == present.holder, "the hub sent a certificate for another name");
    ensure!(
        renewed.issued()? == present.issued && renewed.expires() > present.expires,
        "the hub sent a certificate that doesn't extend the current one"
    );
    first_certificate_in_pem(&certificates.https).map(drop)
}

fn write(file: &Path, text: &str) -> Result<()> {
    durable::replace_private(file, text.as_bytes()).with_context(|| format!("write {}", file.display()))
}

/// The identity is written last, so that an interrupted renewal is repeated.
fn store(certificates: &Certificates, files: &IdentityFiles, identity: &Identity) -> Result<()> {
    check(certificates, files)?;
    write(&https_certificate_path(&files.certificate), &certificates.https)?;
    write(&files.certificate, &certificates.identity)?;
    identity.replace(&service::startup::load_identity(files)?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use wire::SiteId;
    use wire::transport::CertificateSubject;

    use super::*;
    use crate::authority::{CertificateAuthority, KeyPair};
    use crate::install::{Credentials, Installer};
    use crate::messages::MachineKind;

    #[test]
    fn an_unusable_certificate_does_not_replace_the_current_one() {
        let (dir, now) = (tempfile::tempdir().unwrap(), wire::clock::wall());
        let (root, issuer) = CertificateAuthority::create(now).unwrap();
        let own = Credentials { root: root.certificate_pem().to_owned(), key: wire::new_key().unwrap() };
        let issue = |issuer: &CertificateAuthority, site: &str, key: &KeyPair| {
            issuer.issue((&CertificateSubject::Site(SiteId::new(site).unwrap()), key), now, &[], now).unwrap()
        };
        let (subject, hour) =
            (CertificateSubject::Site(SiteId::new("shop-1").unwrap()), Duration::from_secs(3600));
        let dated = |issued, signed| issuer.issue((&subject, &own.key), issued, &[], signed).unwrap();
        let first = dated(now, now - hour);
        let mut installer = Installer::new(&dir.path().join("site.toml"), MachineKind::Site).unwrap();
        installer.add_identity(&own, &first).unwrap();
        installer.finish("").unwrap();
        let [ca, certificate, key] =
            ["ca.pem", "certificates/site.pem", "site-key.pem"].map(|name| dir.path().join(name));
        let files = IdentityFiles { ca, certificate, key };
        let identity = service::startup::load_identity(&files).unwrap();
        for wrong in [
            dated(now, now - 2 * hour),
            dated(now + hour, now),
            issue(&issuer, "shop-2", &own.key),
            issue(&issuer, "shop-1", &wire::new_key().unwrap()),
            issue(&CertificateAuthority::create(now).unwrap().1, "shop-1", &own.key),
        ] {
            assert!(store(&wrong, &files, &identity).is_err());
            assert_eq!(std::fs::read_to_string(&files.certificate).unwrap(), first.identity);
        }
        store(&issue(&issuer, "shop-1", &own.key), &files, &identity).unwrap();
    }
}

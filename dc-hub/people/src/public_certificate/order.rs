//! One order at the authority. It checks the name with TLS-ALPN-01 (RFC 8737), which needs no further port.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use cluster::config::AcmeConfig;
use enroll::certificate::first_certificate_in_pem;
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Error, Identifier, Key, NewOrder, Order, OrderStatus,
    Problem, RetryPolicy, RevocationReason, RevocationRequest,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use wire::text::format_error_chain;

use super::transport::Transport;

const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(60));

/// What a node has to show to pass the authority's check.
pub(super) type Proof = [u8; 32];

pub(super) struct Ordered {
    /// In PEM format, as is the key.
    pub(super) chain: String,
    pub(super) key: String,
    account: Account,
    order: Order,
}

/// The authority checks the name once `publish` has returned.
pub(super) async fn order<F: Future<Output = ()>>(
    settings: &AcmeConfig,
    account_key: &str,
    publish: impl FnOnce(Proof) -> F,
) -> Result<Ordered> {
    let account = sign_in(settings, account_key).await?;
    let names = [Identifier::Dns(settings.name.clone())];
    let mut order = account.new_order(&NewOrder::new(&names)).await.map_err(explain)?;
    {
        let mut authorizations = order.authorizations();
        let first = authorizations.next().await.context("the authority's order is empty")?;
        let mut authorization = first.map_err(explain)?;
        if authorization.status == AuthorizationStatus::Pending {
            let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
            let mut challenge = challenge.context("the authority doesn't offer the challenge TLS-ALPN-01")?;
            let proof = Proof::try_from(challenge.key_authorization().digest().as_ref())?;
            publish(proof).await;
            challenge.set_ready().await.map_err(explain)?;
        }
    }
    if order.poll_ready(&POLLING).await.map_err(explain)? != OrderStatus::Ready {
        bail!(why_invalid(&mut order).await.unwrap_or_else(|| "the authority gives no reason".to_owned()));
    }
    let (request, key) = signing_request(&settings.name)?;
    order.finalize_csr(&request).await.map_err(explain)?;
    let chain = order.poll_certificate(&POLLING).await.map_err(explain)?;
    Ok(Ordered { chain, key, account, order })
}

impl Ordered {
    /// Revokes an earlier certificate for the same name. The check that this account has just passed entitles it to.
    pub(super) async fn revoke(&self, chain: &str) -> Result<()> {
        let certificate = first_certificate_in_pem(chain)?;
        let request =
            RevocationRequest { certificate: &certificate, reason: Some(RevocationReason::Superseded) };
        self.account.revoke(&request).await.map_err(explain)
    }

    /// Otherwise a thief of this node could order without a check for weeks.
    pub(super) async fn give_up_authorization(mut self) -> Result<()> {
        let mut authorizations = self.order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization.map_err(explain)?;
            authorization.deactivate().await.map_err(explain)?;
        }
        Ok(())
    }
}

/// Creates the key's account unless the authority has it.
async fn sign_in(settings: &AcmeConfig, key: &str) -> Result<Account> {
    let der =
        PrivatePkcs8KeyDer::from(KeyPair::from_pem(key).context("read the account's key")?.serialize_der());
    let key = (Key::from_pkcs8_der(der.clone_key())?, PrivateKeyDer::Pkcs8(der));
    let builder = Account::builder_with_http(Box::new(Transport::new(settings)?));
    let (account, _) = builder.create_from_key(key, settings.directory.to_string()).await.map_err(explain)?;
    if let Some(contact) = &settings.contact {
        let contact = format!("mailto:{contact}");
        account.update_contacts(&[contact.as_str()]).await.map_err(explain)?;
    }
    Ok(account)
}

/// In DER format, and its new key in PEM format.
fn signing_request(name: &str) -> Result<(Vec<u8>, String)> {
    let (key, mut params) = (wire::new_key()?, CertificateParams::new([name.to_owned()])?);
    params.distinguished_name = DistinguishedName::new();
    Ok((params.serialize_request(&key)?.der().to_vec(), key.serialize_pem()))
}

/// Some authorities give the reason only with the challenge.
async fn why_invalid(order: &mut Order) -> Option<String> {
    let mut authorizations = order.authorizations();
    let authorization = authorizations.next().await?.ok()?;
    authorization.challenges.iter().find_map(|challenge| challenge.error.as_ref()).map(reason)
}

fn explain(error: Error) -> anyhow::Error {
    match error {
        Error::Api(problem) => anyhow!(reason(&problem)),
        Error::Json(_) => anyhow!("the server's answer is not one of ACME: check acme.directory"),
        Error::Timeout(_) => anyhow!("the authority hasn't decided in time"),
        other => anyhow!(format_error_chain(&other)),
    }
}

fn reason(problem: &Problem) -> String {
    let kind = problem.r#type.as_deref().and_then(|kind| kind.rsplit(':').next()).unwrap_or("an error");
    let of_name = problem.subproblems.first().and_then(|part| part.detail.as_deref());
    format!("the authority reports {kind}: {}", of_name.or(problem.detail.as_deref()).unwrap_or("no details"))
}

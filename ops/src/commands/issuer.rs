//! `holdfast node grant-issuer` and `revoke-issuer`.

use std::path::PathBuf;

use anyhow::Context;
use api::Outcome;
use api::joining::{GrantedIssuer, IssuerRevocation, IssuerSigningRequest, NewIssuer, NewIssuerKey};
use enroll::authority::CertificateAuthority;
use enroll::certificate::{first_certificate_in_pem, public_key_from_csr, read_certificate_text, read_key};
use ureq::http::Method;
use wire::id::check_slug;
use wire::transport::issuer_id;

use super::common::CommonArgs;
use super::line;

#[derive(clap::Args, Clone, Debug)]
pub struct GrantArgs {
    /// Name of the node
    name: String,
    /// The root's key, ca-key.pem. It is used on this machine, and not sent anywhere
    #[arg(long, value_name = "FILE")]
    root_key: PathBuf,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct RevokeArgs {
    /// Name of the node that has or had the issuer, or the issuer's id
    #[arg(required_unless_present = "certificate", conflicts_with = "certificate")]
    name: Option<String>,
    /// The issuer's certificate, such as the issuer.pem beside the root's key
    #[arg(long, value_name = "FILE")]
    certificate: Option<PathBuf>,
    /// Only report what would happen
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    common: CommonArgs,
}

impl GrantArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        self.common.run(|hub| {
            let (key, node) = (read_key(&self.root_key)?, self.name.clone());
            let wanted = NewIssuerKey { node: node.clone() };
            let request = hub.call::<IssuerSigningRequest>(Method::POST, "/issuer-keys", Some(&wanted))?;
            let root = CertificateAuthority::with_key(&request.roots, key).with_context(|| {
                format!(
                    "{} is not the key of the root that {node} trusts: use ca-key.pem",
                    self.root_key.display()
                )
            })?;
            let certificate = root.sign_issuer(&public_key_from_csr(&request.signing_request)?)?;
            let granted =
                hub.call::<GrantedIssuer>(Method::POST, "/issuers", Some(&NewIssuer { node, certificate }))?;
            let text = line(&granted.message);
            Ok((granted, text))
        })
    }
}

impl RevokeArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        self.common.run(|hub| {
            let path = format!("/issuers/{}?dry_run={}", self.node_or_id()?, self.dry_run);
            let revoked = hub.call::<Outcome<IssuerRevocation>>(Method::DELETE, &path, None::<&()>)?;
            let text = line(&revoked.message);
            Ok((revoked, text))
        })
    }

    fn node_or_id(&self) -> anyhow::Result<String> {
        let Some(file) = &self.certificate else {
            let name = self.name.clone().unwrap_or_default();
            check_slug(&name).context("the name of the node")?;
            return Ok(name);
        };
        let text = read_certificate_text(file)?;
        enroll::certificate::check_is_issuer(&text)
            .with_context(|| format!("can't use {}", file.display()))?;
        Ok(issuer_id(&first_certificate_in_pem(&text)?)?.to_string())
    }
}

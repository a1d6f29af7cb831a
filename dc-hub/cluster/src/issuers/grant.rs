//! Gives a node an issuer, in two steps: the node makes a key, and gets the certificate that the root has signed for it.

use std::sync::Arc;

use anyhow::{Context, Result};
use api::joining::IssuerSigningRequest;
use decide::NodeId;
use enroll::certificate::read_certificate_text;
use wire::IssuerId;
use wire::text::{excerpt, format_error_chain};

use super::Issuers;
use crate::relay::call;

call!(NEW_KEY = "issuers.new-key": () => IssuerSigningRequest);
// The question is the certificate, in PEM format.
call!(INSTALL = "issuers.install": String => IssuerId);

impl Issuers {
    pub(super) fn answer_grants(self: &Arc<Self>) {
        self.relay.answer(NEW_KEY, self, |issuers, ()| async move {
            issuers.new_key_here().map_err(|error| format_error_chain(&*error))
        });
        self.relay.answer(INSTALL, self, |issuers, certificate| async move {
            issuers.install_here(&certificate).await.map_err(|error| format_error_chain(&*error))
        });
    }

    pub(super) async fn new_key(&self, name: &str) -> Result<IssuerSigningRequest> {
        Ok(self.relay.ask(self.member(name)?, NEW_KEY, &()).await?)
    }

    pub(super) async fn install(&self, name: &str, certificate: &str) -> Result<IssuerId> {
        let node = self.member(name)?;
        let id = self.relay.ask(node, INSTALL, &certificate.to_owned()).await?;
        self.heard.note(node, Some(id), wire::clock::now());
        Ok(id)
    }

    fn member(&self, name: &str) -> Result<NodeId> {
        self.node_named(name).with_context(|| {
            let names: Vec<_> = self.relay.members().into_values().map(|member| member.name).collect();
            let (name, names) = (excerpt(name), names.join(", "));
            format!(
                "this hub has no node `{name}`, only {names}. A second node counts once the third has joined"
            )
        })
    }

    fn new_key_here(&self) -> Result<IssuerSigningRequest> {
        let roots = read_certificate_text(&self.config.now().identity.ca)?;
        Ok(IssuerSigningRequest { signing_request: self.own.new_key()?, roots })
    }

    /// The other nodes learn of an issuer before it can sign anything.
    async fn install_here(self: &Arc<Self>, certificate: &str) -> Result<IssuerId> {
        let issuer = self.own.complete(certificate, &self.config.now().identity)?;
        let (id, issuers) = (issuer.id, self.clone());
        self.report_one(Some(id)).await?;
        tokio::task::spawn_blocking(move || issuers.own.install(&issuer)).await??;
        self.look_at_own();
        tracing::info!(issuer = %id, "this node was granted an issuer");
        Ok(id)
    }
}

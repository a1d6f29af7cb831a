//! Renews certificates. A renewal has the same key and time of issue as the original, so every revocation of a machine
//! covers all its renewals, even one signed by a node that hadn't heard of the revocation yet.

use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use cluster::relay::call;
use enroll::address::NodeAddress;
use enroll::certificate::{CertificateDer, MachineCertificate, read_certificates};
use enroll::install::https_certificate_path;
use enroll::messages::{Certificates, RenewalResponse};
use enroll::renewal::{ANSWER_TIMEOUT, keep_renewed, request_renewal_from_nodes};
use service::workers::Worker;
use takeover::heartbeats::SiteAuthoritySource;
use wire::text::format_error_chain;
use wire::transport::names::peer_certificates;
use wire::transport::{
    CertificateChain, CertificateSubject, Egress, GatewayCertificate, Identity, QuicHandle, SiteCertificate,
};

use super::join_service::JoinService;

// The question is a chain of certificates, in DER format.
call!(RENEW = "joining.renew": Vec<Vec<u8>> => Option<Certificates>);

impl JoinService {
    /// Answers a connection for renewal. Its handshake has verified `shown`, apart from the expiry.
    pub(crate) async fn serve_renewal(
        &self,
        shown: &MachineCertificate,
        connection: &quinn::Connection,
    ) -> Result<()> {
        let (holder, from) = (&shown.holder, connection.remote_address());
        let answer = match self.renew(&peer_certificates(connection)?).await {
            Ok(None) => RenewalResponse::NotDue,
            Ok(Some(certificates)) => {
                tracing::info!(?holder, %from, "renewed a certificate");
                RenewalResponse::Renewed(certificates)
            }
            Err(error) => {
                let why = format_error_chain(&*error);
                tracing::info!(?holder, %from, why, "refused to renew a certificate");
                RenewalResponse::Refused(why)
            }
        };
        let send = async {
            let mut stream = connection.open_uni().await?;
            stream.write_all(&serde_json::to_vec(&answer)?).await?;
            stream.finish()?;
            connection.closed().await;
            Ok(())
        };
        tokio::time::timeout(ANSWER_TIMEOUT, send).await?
    }

    /// Another node only passes on what it was shown, so this one checks it all again.
    pub(super) fn answer_renewals(self: &Arc<Self>) {
        self.issuers.relay().answer(RENEW, self, |registrar, chain| async move {
            let chain: Vec<_> = chain.into_iter().map(CertificateDer::from).collect();
            registrar.issuers.identity().verify_for_renewal(&chain, wire::clock::wall())?;
            registrar.sign_renewal(&chain).map_err(|error| format_error_chain(&*error))
        });
    }

    /// `None` if it isn't due.
    async fn renew(&self, chain: &[CertificateDer<'static>]) -> Result<Option<Certificates>> {
        if self.check_renewal(chain)?.is_none() {
            return Ok(None);
        }
        let (relay, signer) = (self.issuers.relay(), self.issuers.signer().await?);
        if signer.node == relay.me() {
            return self.sign_renewal(chain);
        }
        let chain: Vec<_> = chain.iter().map(|certificate| certificate.to_vec()).collect();
        let renewed = relay.ask(signer.node, RENEW, &chain).await?;
        renewed.map(Some).context("the node that signs doesn't find it due yet")
    }

    fn sign_renewal(&self, chain: &[CertificateDer<'_>]) -> Result<Option<Certificates>> {
        let Some((shown, https_names)) = self.check_renewal(chain)? else { return Ok(None) };
        let issuer = self.issuers.own()?.context("the issuer has just been revoked")?.authority;
        issuer.issue((&shown.holder, &shown.key), shown.issued, &https_names, wire::clock::wall()).map(Some)
    }

    /// The machine, and the names for its HTTPS certificate. `None` if it isn't due.
    fn check_renewal(
        &self,
        chain: &[CertificateDer<'_>],
    ) -> Result<Option<(MachineCertificate, Vec<String>)>> {
        let shown = MachineCertificate::parse(chain.first().context("there is no certificate")?)?;
        let chain = CertificateChain::parse(chain)?;
        ensure!(shown.is_renewable, "the hub didn't sign this certificate: use `holdfast init --renew`");
        // A node may need the hub's names, which this certificate doesn't show. It asks only if it has a reason.
        let may_lack_names =
            matches!(shown.holder, CertificateSubject::Hub(_)) && !self.hub_names().is_empty();
        if !shown.is_due(wire::clock::wall()) && !may_lack_names && !self.is_of_revoked_issuer(&chain) {
            return Ok(None);
        }
        let https_names = self.authorize(&shown)?;
        // Or the thief of an issuer could trade what it has signed for certificates that its revocation doesn't cover.
        ensure!(!self.issuers.is_known_otherwise(&chain), "the hub knows {} with another key", shown.holder);
        Ok(Some((shown, https_names)))
    }

    fn is_of_revoked_issuer(&self, chain: &CertificateChain) -> bool {
        self.issuers.identity().revoked_issuers().borrow().have_signed(chain)
    }

    /// Fails unless the machine is in service. Returns the names for its HTTPS certificate.
    fn authorize(&self, shown: &MachineCertificate) -> Result<Vec<String>> {
        if let Some(why) = self.site_authority.not_ready() {
            bail!(why);
        }
        let state = self.log().state();
        match &shown.holder {
            CertificateSubject::Site(site) => {
                let certificate = SiteCertificate { site: site.clone(), issued: shown.issued };
                if let Some(why) = self.site_authority.revocation(&certificate) {
                    bail!(why);
                }
                ensure!(
                    shown.issued >= state.newest_certificate(site),
                    "this certificate of site {site} has been superseded by a newer one"
                );
                Ok(state.joins().sites.get(site).map(|joined| joined.https_names.clone()).unwrap_or_default())
            }
            CertificateSubject::Gateway(gateway) => {
                let (site, name) = (gateway.site.clone(), gateway.name.clone());
                match state.gateway_revocation(&GatewayCertificate { site, name, issued: shown.issued }) {
                    Some(why) => bail!(why),
                    None => Ok(Vec::new()),
                }
            }
            CertificateSubject::Hub(name) => {
                ensure!(!self.is_revoked_node(name), "hub node {name} is revoked");
                let node = self.nodes(&state).into_values().find(|node| node.name == *name);
                let node = node.with_context(|| format!("{name} is not a node of this hub"))?;
                let own = node.address.parse::<NodeAddress>().map(|address| address.host);
                Ok(own.into_iter().chain(self.hub_names()).collect())
            }
        }
    }

    fn is_revoked_node(&self, name: &str) -> bool {
        self.log().state().revoked_nodes().any(|revoked| revoked.as_str() == name)
    }

    /// Keeps this node's certificates valid.
    pub(super) async fn renew_own_certificates(
        self: Arc<Self>,
        identity: Identity,
        quic: QuicHandle,
        worker: &Worker,
    ) {
        loop {
            let names = self.hub_names();
            let ask = |own| self.ask_if_needed(own, &identity, &quic);
            tokio::select! {
                _ = keep_renewed(&identity, || self.config.now().identity.clone(), ask, worker) => {}
                () = self.until_hub_names_differ_from(&names) => {}
            }
        }
    }

    async fn ask_if_needed(
        &self,
        own: MachineCertificate,
        identity: &Identity,
        quic: &QuicHandle,
    ) -> Result<Option<Certificates>> {
        if own.is_due(wire::clock::wall()) || self.is_of_revoked_issuer(&identity.chain()?) {
            return self.ask_for_own(identity, quic).await;
        }
        let file = https_certificate_path(&self.config.now().identity.certificate);
        if !std::fs::read_to_string(file).is_ok_and(|present| self.lacks_hub_name(&present)) {
            return Ok(None);
        }
        let renewed = self.ask_for_own(identity, quic).await?;
        let renewed = renewed.filter(|renewed| !self.lacks_hub_name(&renewed.https));
        renewed.map(Some).context("the node that signs hasn't heard of the hub's names yet")
    }

    async fn ask_for_own(&self, identity: &Identity, quic: &QuicHandle) -> Result<Option<Certificates>> {
        let config = self.config.now();
        let here = match self.renew(&read_certificates(&config.identity.certificate)?).await {
            Ok(renewed) => return Ok(renewed),
            Err(error) => error,
        };
        let mut others = config.control.members.clone();
        others.extend(self.nodes(&self.log().state()));
        others.remove(&config.control.node);
        let mut routes = Vec::new();
        for node in others.into_values() {
            let found = tokio::net::lookup_host(node.address).await;
            routes.extend(found.into_iter().flatten().map(|address| (Egress::default(), address.into())));
        }
        request_renewal_from_nodes(routes, (identity, &config.identity, quic), |node| {
            self.is_revoked_node(node)
        })
        .await
        .context(format_error_chain(&*here))
    }
}

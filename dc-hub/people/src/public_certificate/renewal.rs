//! Orders a certificate when the hub has none, when it is due or its authority says so, and when a revoked node knows its key.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use cluster::config::AcmeConfig;
use decide::control::ControlState;
use enroll::certificate::first_certificate_in_pem;
use futures::FutureExt;
use service::workers::Worker;
use wire::clock;
use wire::text::{excerpt, format_error_chain};
use wire::transport::names::certificate_expiry;

use super::PublicCertificate;
use super::kept::{Certificate, subject_of};
use super::order::{self, Ordered};
use super::schedule::{self, Attempt, ORDER_MAX};

/// While a certificate is due or being ordered.
const INTERVAL: Duration = Duration::from_secs(1);
/// No event says that the wall clock has jumped, or that an order was made while this node was cut off.
const REST_MAX: Duration = Duration::from_secs(60);
const NO_MAJORITY: &str = "it is ordered once a majority of the hub's nodes is up and of this version";

impl PublicCertificate {
    /// Never returns.
    pub(super) async fn keep_valid(self: Arc<Self>, settings: AcmeConfig, worker: &Worker) {
        let (subject, me) = (subject_of(&settings), self.relay.me());
        let mut possible_since = None;
        loop {
            let heard = self.catch_up(&subject).await;
            // A node that can't remember its attempts would repeat them at each start.
            let is_saved = self.store.save().await;
            let (is_due, has_majority) = (self.is_due(), self.is_majority(&heard));
            *self.waits_for.lock() = (is_due && !has_majority).then(|| NO_MAJORITY.to_owned());

            let last = self.store.attempt(&subject);
            let is_allowed = last.as_ref().is_none_or(|last| last.allows_next(clock::wall()));
            let is_possible = is_due && has_majority && is_saved && is_allowed;
            possible_since = is_possible.then(|| possible_since.unwrap_or_else(clock::now));
            let turn = schedule::turn(me, &heard, last.as_ref());
            if possible_since.take_if(|since| clock::since(*since) >= turn).is_some() {
                let attempt = Attempt::after(last.as_ref(), me, clock::wall());
                if self.claim(&subject, &attempt).await {
                    self.carry_out(&settings, attempt).await;
                }
            }
            let is_being_ordered = !is_allowed && last.is_some_and(|last| !last.is_over);
            match self.store.certificate().filter(|_| is_saved && !is_due && !is_being_ordered) {
                Some(own) => self.rest(&settings, &own).await,
                None => worker.rest(INTERVAL).await,
            }
        }
    }

    /// Until `own` may be due, or another node begins to order.
    async fn rest(&self, settings: &AcmeConfig, own: &Certificate) {
        let next_question = self.follow_advice(settings, own).await;
        let left = self.renewal_time(own).since(clock::wall());
        tokio::select! {
            () = tokio::time::sleep(left.min(REST_MAX).min(next_question)) => {}
            () = self.claimed.notified() => {}
            _ = self.log.wait_for(|state| is_exposed(own, state)) => {}
        }
    }

    fn is_due(&self) -> bool {
        self.store
            .certificate()
            .is_none_or(|own| is_exposed(&own, &self.log.state()) || clock::wall() >= self.renewal_time(&own))
    }

    async fn carry_out(&self, settings: &AcmeConfig, attempt: Attempt) {
        tracing::info!(name = settings.name, attempt = attempt.number, "ordering a public certificate");
        let exposed = self.store.certificate().filter(|own| is_exposed(own, &self.log.state()));
        // The library panics at some addresses and times that a server may send.
        let obtaining = AssertUnwindSafe(self.obtain(settings)).catch_unwind();
        let outcome = match tokio::time::timeout(ORDER_MAX, obtaining).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) => Err(anyhow!("the server's answer is not one of ACME: check acme.directory")),
            Err(_) => Err(anyhow!("the authority hasn't answered within {} s", ORDER_MAX.as_secs())),
        };
        let failure = outcome.as_ref().err().map(|error| excerpt(&format_error_chain(&**error)));
        if let Some(why) = &failure {
            tracing::warn!(name = settings.name, why, "can't get a public certificate");
        }
        self.store.learn(&subject_of(settings), attempt.ended(failure, clock::wall()));
        self.store.save().await;
        let Ok(ordered) = outcome else { return };
        if let Some(exposed) = exposed {
            let revoked = ordered.revoke(&exposed.chain).await;
            match revoked.map_err(|error| excerpt(&error.to_string())) {
                Ok(()) => tracing::info!("revoked the public certificate whose key a revoked node knows"),
                Err(why) => {
                    tracing::error!(why, "can't revoke the public certificate whose key a revoked node knows")
                }
            }
        }
        if let Err(error) = ordered.give_up_authorization().await {
            tracing::warn!(
                why = excerpt(&error.to_string()),
                "this node's account stays authorized for the name"
            );
        }
    }

    async fn obtain(&self, settings: &AcmeConfig) -> Result<Ordered> {
        let (account_key, revoked_nodes) = (self.store.account_key()?, revoked_nodes(&self.log.state()));
        let publish = |proof| self.show_everywhere(&settings.name, proof);
        let ordered = order::order(settings, &account_key, publish).await?;
        let own =
            first_certificate_in_pem(&ordered.chain).context("the authority's certificate can't be read")?;
        let (now, expires_us) = (clock::wall(), certificate_expiry(&own)?);
        ensure!(expires_us > now, "the new certificate has expired by this node's clock");
        // Later than the present one, even if a clock that was ahead has dated that.
        let present = self.store.certificate().map(|present| present.obtained_us + INTERVAL);
        self.store.adopt(Certificate {
            subject: subject_of(settings),
            chain: ordered.chain.clone(),
            key: ordered.key.clone(),
            obtained_us: present.map_or(now, |present| present.max(now)),
            expires_us,
            revoked_nodes,
        })?;
        Ok(ordered)
    }
}

fn is_exposed(certificate: &Certificate, state: &ControlState) -> bool {
    !revoked_nodes(state).is_subset(&certificate.revoked_nodes)
}

fn revoked_nodes(state: &ControlState) -> BTreeSet<String> {
    state.revoked_nodes().map(|node| node.as_str().to_owned()).collect()
}

//! What nodes ask each other about the public certificate. Its key travels only here, between members over their own TLS,
//! and never enters the control log, which witnesses and backups have too.

use std::sync::Arc;
use std::time::Duration;

use cluster::relay::call;
use decide::NodeId;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::PublicCertificate;
use super::kept::Certificate;
use super::listener::Challenge;
use super::order::Proof;
use super::schedule::Attempt;

call!(NEWS = "public-certificate.news": Known => News, within PATIENCE);
call!(CLAIM = "public-certificate.claim": Claim => bool, within PATIENCE);
call!(SHOW = "public-certificate.show": Check => (), within PATIENCE);
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Serialize, Deserialize)]
struct Known {
    subject: String,
    /// Of the certificate that the asking node has.
    obtained_us: Option<UnixMicros>,
}

#[derive(Serialize, Deserialize)]
struct News {
    attempt: Option<Attempt>,
    /// Only if it is newer.
    certificate: Option<Certificate>,
}

#[derive(Serialize, Deserialize)]
struct Claim {
    subject: String,
    attempt: Attempt,
}

#[derive(Serialize, Deserialize)]
struct Check {
    name: String,
    proof: Proof,
}

impl PublicCertificate {
    pub(super) fn answer_other_nodes(self: &Arc<Self>) {
        self.relay.answer(NEWS, &self.store, |store, known| async move {
            // In this order, so that nobody hears of a success without getting its certificate.
            let attempt = store.attempt(&known.subject);
            let is_news =
                |own: &Certificate| own.subject == known.subject && Some(own.obtained_us) > known.obtained_us;
            Ok(News { attempt, certificate: store.certificate().filter(is_news) })
        });
        self.relay.answer(CLAIM, self, |public, claim| async move {
            let is_granted = public.store.grant(&claim.subject, claim.attempt);
            public.claimed.notify_one();
            Ok(is_granted && public.store.save().await)
        });
        self.relay.answer(SHOW, self, |public, check| async move {
            if public.settings.as_ref().is_some_and(|settings| settings.name == check.name) {
                let challenge =
                    Challenge::new(&check.name, &check.proof).map_err(|error| error.to_string())?;
                *public.challenge.lock() = Some(challenge);
            }
            Ok(())
        });
    }

    /// Takes over what the other nodes know better. Returns those that have answered, and this one.
    pub(super) async fn catch_up(&self, subject: &str) -> Vec<NodeId> {
        let obtained_us = self.store.certificate().map(|own| own.obtained_us);
        let known = Known { subject: subject.to_owned(), obtained_us };
        let mut heard = vec![self.relay.me()];
        for (node, news) in self.relay.ask_all(self.relay.others(), NEWS, &known).await {
            let Ok(News { attempt, certificate }) = news else { continue };
            if let Some(Err(error)) = certificate.map(|certificate| self.store.adopt(certificate)) {
                tracing::warn!(%node, %error, "can't use the public certificate of another node");
            }
            if let Some(attempt) = attempt {
                self.store.learn(subject, attempt);
            }
            heard.push(node);
        }
        heard
    }

    pub(super) fn is_majority(&self, nodes: &[NodeId]) -> bool {
        let members = self.relay.members();
        2 * nodes.iter().filter(|node| members.contains_key(*node)).count() > members.len()
    }

    /// Whether a majority has stored that this attempt is the next one.
    pub(super) async fn claim(&self, subject: &str, attempt: &Attempt) -> bool {
        let claim = Claim { subject: subject.to_owned(), attempt: attempt.clone() };
        if self.relay.ask(self.relay.me(), CLAIM, &claim).await != Ok(true) {
            return false;
        }
        let mut answers = self.relay.ask_all(self.relay.others(), CLAIM, &claim).await;
        answers.retain(|_, answer| *answer == Ok(true));
        self.is_majority(&Vec::from_iter(answers.into_keys().chain([self.relay.me()])))
    }

    /// The authority may connect to any node. If that one hasn't heard this, the order fails with the authority's reason.
    pub(super) async fn show_everywhere(&self, name: &str, proof: Proof) {
        let all = self.relay.members().into_keys().collect();
        self.relay.ask_all(all, SHOW, &Check { name: name.to_owned(), proof }).await;
    }
}

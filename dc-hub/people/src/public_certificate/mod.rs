//! The certificate that browsers trust: ordered by ACME (RFC 8555), passed to all nodes, and renewed.
//! `docs/design/joining.md` has the reasons.
//!
//! | module | holds |
//! |---|---|
//! | `schedule` | when a certificate is ordered, and by which node. Pure |
//! | `kept` | what a node stores: the certificate with its key, and the last order |
//! | `transport`, `order` | speaking to the authority |
//! | `advice` | when the authority wants a certificate replaced |
//! | `listener` | the port on which it is shown, and the answer to the authority's check |
//! | `sharing` | what nodes ask each other |
//! | `links` | the address in a case's link, and the warning about it |
//! | `renewal` | the loop that does what is due |

mod advice;
mod kept;
mod links;
mod listener;
mod order;
mod renewal;
mod schedule;
mod sharing;
mod transport;

use std::sync::Arc;

use api::status::PublicCertificateStatus;
use cluster::NodeContext;
use cluster::config::AcmeConfig;
use cluster::relay::Relay;
use control_log::ControlLog;
use parking_lot::Mutex;
use tokio::sync::Notify;

use kept::{Store, subject_of};

pub struct PublicCertificate {
    /// Without them, this node only helps to keep the others from ordering at the same time.
    settings: Option<AcmeConfig>,
    log: ControlLog,
    relay: Relay,
    store: Arc<Store>,
    challenge: Mutex<Option<listener::Challenge>>,
    advice: Mutex<Option<advice::Advice>>,
    /// A node has claimed an attempt.
    claimed: Notify,
    /// Why a certificate that is due isn't ordered.
    waits_for: Mutex<Option<String>>,
    not_listening: Mutex<Option<String>>,
}

impl PublicCertificate {
    pub fn start(node: &NodeContext) -> Arc<Self> {
        let NodeContext { log, relay, workers, .. } = node;
        let config = node.config.now();
        let subject = config.acme.as_ref().map(subject_of);
        let public = Arc::new(Self {
            settings: config.acme.clone(),
            log: log.clone(),
            relay: relay.clone(),
            store: Arc::new(Store::open(&config.vault.dir, subject.as_deref())),
            challenge: Mutex::default(),
            advice: Mutex::default(),
            claimed: Notify::new(),
            waits_for: Mutex::default(),
            not_listening: Mutex::default(),
        });
        public.answer_other_nodes();
        if let Some(settings) = config.acme.clone() {
            workers.keep_running(
                "public certificate",
                (public.clone(), settings),
                |(public, settings), worker| Box::pin(public.clone().keep_valid(settings.clone(), worker)),
            );
        }
        public
    }

    /// `None` without `[acme]`.
    pub fn status(&self) -> Option<PublicCertificateStatus> {
        let settings = self.settings.as_ref()?;
        let failed = self.store.attempt(&subject_of(settings)).filter(|last| !last.why.is_empty());
        Some(PublicCertificateStatus {
            url: settings.url(),
            expires_us: self.store.certificate().map(|certificate| certificate.expires_us),
            next_attempt_us: failed.as_ref().filter(|last| last.is_over).map(|last| last.next_allowed()),
            failure: self.waits_for.lock().clone().or(failed.map(|last| last.why)),
            trouble: self.not_listening.lock().clone().or_else(|| self.store.trouble()),
        })
    }
}

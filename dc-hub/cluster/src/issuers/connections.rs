//! Notes the keys of the machines that connect, and ends the connections that the revocation of an issuer covers.

use std::time::Duration;

use service::state_file::StateFile;
use service::workers::Worker;
use wire::UnixMicros;
use wire::transport::{CertificateChain, CertificateSubject};

use super::Issuers;
use super::seen::{Enrolment, SeenMachines};

/// For a machine that this node's log doesn't know yet, because it lags behind a join.
const NOTE_INTERVAL: Duration = Duration::from_secs(2);
/// The file is written no more often.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

impl Issuers {
    /// Runs beside an incoming connection.
    pub async fn guard(&self, connection: quinn::Connection) {
        let chain = CertificateChain::of_peer(&connection);
        let note = async {
            let since = Some(wire::clock::wall());
            while chain.as_ref().is_ok_and(|chain| !self.note(chain, since)) {
                tokio::time::sleep(NOTE_INTERVAL).await;
            }
        };
        let enforce = async {
            self.identity.until_refused(chain.clone()).await;
            connection.close(1u32.into(), b"the issuer of your certificate was revoked");
        };
        tokio::join!(note, enforce);
    }

    /// For a key that this node owns, or has just had signed.
    pub fn vouch_for(&self, chain: &CertificateChain) {
        self.note(chain, None);
    }

    /// Returns whether the machine of this name is known now.
    fn note(&self, chain: &CertificateChain, since: Option<UnixMicros>) -> bool {
        let Some(enrolment) = self.enrolment(&chain.holder) else { return false };
        let mut seen = self.seen.lock();
        if seen.note(chain, enrolment, since) {
            self.seen_changed.notify_one();
        }
        seen.knows(&chain.holder, enrolment)
    }

    /// Whether a site or gateway says that it obeys the revocation of an issuer.
    pub fn set_enforcing(&self, holder: &CertificateSubject, enforces: bool) {
        if self.seen.lock().set_enforcing(holder, enforces) {
            self.seen_changed.notify_one();
        }
    }

    /// Whether this node knows the machine of this name with another key or time of issue.
    pub fn is_known_otherwise(&self, chain: &CertificateChain) -> bool {
        self.enrolment(&chain.holder).is_some_and(|enrolment| self.seen.lock().contradicts(chain, enrolment))
    }

    fn enrolment(&self, holder: &CertificateSubject) -> Option<Enrolment> {
        Enrolment::of(holder, &self.log.state(), &self.relay.members())
    }

    pub(super) async fn save_seen(&self, file: &StateFile<SeenMachines>, worker: &Worker) {
        loop {
            worker.rest_until(self.seen_changed.notified()).await;
            let (file, seen) = (StateFile::new(file.path()), self.seen.lock().clone());
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || file.save(&seen)).await {
                worker.retry(format!("can't save the keys of the hub's machines: {error}"));
            }
            tokio::time::sleep(SAVE_INTERVAL).await;
        }
    }
}

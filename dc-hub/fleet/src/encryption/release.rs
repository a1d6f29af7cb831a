//! Gives a recorder its keys back, if it is where it should be.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use api::status::SiteLink;
use cluster::sharing;
use decide::control::encryption::{EncryptionCommand, EncryptionRecord, Whereabouts};
use decide::control::{ControlCommand, ControlState};
use parking_lot::Mutex;
use provision::messages::{KeyOffer, KeyRequest, Request, Response};
use quinn::Connection;
use tokio::sync::watch;
use wire::text::{excerpt, format_error_chain};
use wire::token_bucket::TokenBucket;
use wire::transport::SiteCertificate;
use wire::{SiteId, clock};

use super::hub_keys::HubKeys;
use super::stamp::PassHolder;
use crate::provisioning::call;

const RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// An answer may cost two entries of the control log. A site gets so many at once, and then one in each interval.
const BURST: u32 = 20;
const INTERVAL: Duration = Duration::from_secs(3);
/// When a crowd reconnects, the addresses of all sites are collected once in this time.
const ADDRESSES_KEPT: Duration = Duration::from_secs(1);

type Links = Box<dyn Fn() -> BTreeMap<SiteId, SiteLink> + Send + Sync>;
type SitesByAddress = BTreeMap<String, BTreeSet<SiteId>>;

pub struct KeyRelease {
    pub keys: Arc<HubKeys>,
    links: Links,
    addresses: Mutex<Option<(Instant, SitesByAddress)>>,
    quotas: Mutex<BTreeMap<SiteId, TokenBucket>>,
    /// Unlike the log itself, this wakes the sessions only when an answer may have changed.
    record: watch::Sender<Arc<EncryptionRecord>>,
}

/// The other end of a session.
pub struct Recorder {
    pub certificate: SiteCertificate,
    address: String,
    /// Known once it has asked for keys.
    whereabouts: Mutex<Option<Whereabouts>>,
    /// It has asked for footage in this session, and wasn't admitted.
    was_refused: watch::Sender<bool>,
}

impl Recorder {
    /// `from` is where the handshake came from. A later address of the connection could be forged with one packet.
    pub fn new(certificate: SiteCertificate, from: SocketAddr) -> Self {
        Self {
            certificate,
            address: network(from),
            whereabouts: Mutex::default(),
            was_refused: watch::Sender::default(),
        }
    }

    /// A machine that says nothing is judged by its address alone.
    fn is_admitted(&self, state: &ControlState, silent: impl FnOnce() -> Whereabouts) -> bool {
        let (site, at) = (&self.certificate.site, self.whereabouts.lock().clone());
        is_trusted(state, site, self.certificate.issued)
            && state
                .encryption()
                .sites
                .get(site)
                .is_some_and(|known| known.admits(&at.unwrap_or_else(silent)))
    }

    fn confirmation(&self) -> String {
        format!(
            "a confirmation of the address {}: `holdfast encryption confirm {}`",
            self.address, self.certificate.site
        )
    }
}

pub(super) fn is_trusted(state: &ControlState, site: &SiteId, certificate: wire::UnixMicros) -> bool {
    state.revocation_of(site).is_none_or(|until| until.is_some_and(|until| certificate > until))
}

/// A machine with IPv6 changes the second half of its address by itself.
pub(super) fn network(address: SocketAddr) -> String {
    match address.ip().to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => input::address::machine_network(address).to_string(),
    }
}

impl KeyRelease {
    pub fn start(keys: Arc<HubKeys>, links: Links) -> Arc<Self> {
        let (addresses, quotas, record) = Default::default();
        let release = Arc::new(Self { keys, links, addresses, quotas, record });
        release.keys.node.workers.keep_running(
            "addresses of encrypting sites",
            release.clone(),
            |release, _| Box::pin(release.follow()),
        );
        release
    }

    async fn follow(&self) {
        let mut entries = self.keys.node.log.follow();
        while let Some(applied) = entries.latest().await {
            let new = applied.state.encryption();
            self.record.send_if_modified(|known| !Arc::ptr_eq(&std::mem::replace(known, new.clone()), new));
        }
    }

    /// What the hub requires before it sends this recorder any footage.
    pub fn obstacle_to_footage(&self, recorder: &Recorder) -> Option<String> {
        let state = self.keys.node.log.state();
        let is_guarded = state.encryption().sites.contains_key(&recorder.certificate.site);
        if !is_guarded || recorder.is_admitted(&state, || self.locate(recorder, None)) {
            return None;
        }
        recorder.was_refused.send_if_modified(|was| !std::mem::replace(was, true));
        Some(recorder.confirmation())
    }

    /// Never returns: replication goes on whatever fails here.
    pub async fn serve_session(
        self: Arc<Self>,
        recorder: Arc<Recorder>,
        connection: Connection,
    ) -> Result<()> {
        while let Err(error) = self.exchange(&recorder, &connection).await
            && connection.close_reason().is_none()
        {
            tracing::debug!(site = %recorder.certificate.site, error = excerpt(&error.to_string()), "can't exchange keys; trying again");
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        std::future::pending().await
    }

    /// Returns only with an error.
    async fn exchange(&self, recorder: &Recorder, connection: &Connection) -> Result<()> {
        let (site, mut request) = (&recorder.certificate.site, None::<KeyRequest>);
        let (mut records, mut configs) = (self.record.subscribe(), self.keys.node.config.changes());
        let mut refusals = recorder.was_refused.subscribe();
        loop {
            let (known, count) = (records.borrow().sites.get(site).cloned(), self.keys.count());
            let mut offer =
                KeyOffer { is_expected: known.is_some(), known: request.clone(), ..KeyOffer::default() };
            let mut has_failed = false;
            if let Some(request) = &request
                && let Err(error) = self.answer(recorder, request, &mut offer).await
            {
                (has_failed, offer.obstacle) = (true, Some(format_error_chain(&*error)));
            }
            let offer = Request::Keys(Box::new(offer));
            let change = async { drop(records.wait_for(|now| now.sites.get(site) != known.as_ref()).await) };
            tokio::select! {
                response = call(connection, &offer) => match response? {
                    Response::Keys(new) => request = Some(new),
                    _ => bail!("the site gave an unexpected answer"),
                },
                () = change => {}
                () = self.keys.until_more_than(count), if request.is_some() => {}
                Ok(()) = configs.changed(), if request.is_some() => {}
                Ok(()) = refusals.changed(), if request.is_some() => {}
                () = tokio::time::sleep(RETRY_INTERVAL), if has_failed => {}
            }
        }
    }

    /// After an error it has to be tried again.
    async fn answer(&self, recorder: &Recorder, request: &KeyRequest, offer: &mut KeyOffer) -> Result<()> {
        let (site, log) = (&recorder.certificate.site, &self.keys.node.log);
        while let Err(wait) = self.take_quota(site) {
            tokio::time::sleep(wait).await;
        }
        let (config, at) = (self.keys.node.config.now(), self.locate(recorder, Some(request)));
        *recorder.whereabouts.lock() = Some(at.clone());
        let (node, named) =
            (&config.hub.name, config.recovery_fingerprint.clone().filter(|named| self.keys.has(named)));
        if named.is_none() && request.sealed_to.is_none() && !offer.is_expected {
            offer.obstacle = Some(match config.recovery_fingerprint {
                None => format!(
                    "{node} has no encryption.recovery_fingerprint in its hub.toml: run `holdfast encryption key`"
                ),
                Some(_) => format!("{node} lacks the hub's key: run `holdfast encryption init`"),
            });
            return Ok(());
        }
        // Before the site begins, so that the hub guards its footage from then on.
        if log.state().encryption().sites.get(site).is_none_or(|known| known.seen_at(&at) != *known) {
            sharing::commit(
                log,
                ControlCommand::Encryption(EncryptionCommand::Seen { site: site.clone(), at: at.clone() }),
            )
            .await?;
        }
        let is_admitted = |state: &ControlState| recorder.is_admitted(state, || at.clone());
        let has_key = request.sealed_to.as_ref().map_or(named.is_some(), |own| self.keys.has(own));
        offer.fingerprint = named;
        let state = log.state();
        let confirmed = state.encryption().sites.get(site).and_then(|known| known.confirmed.as_ref());
        let holder = confirmed
            .filter(|_| is_trusted(&state, site, at.certificate))
            .map(|confirmed| PassHolder { site, at: &at, confirmed });
        let hub_keys = self.keys.all();
        let is_recognised = holder.as_ref().is_some_and(|one| one.is_recognised(request.stamp, &hub_keys));
        // A node that is cut off may not know of a revocation.
        if is_admitted(&state)
            && (request.sealed_keys.is_empty() || is_admitted(&*sharing::current(log).await?))
        {
            let (keys, sealed, machine) = (self.keys.clone(), request.sealed_keys.clone(), site.clone());
            offer.keys = tokio::task::spawn_blocking(move || {
                sealed.iter().filter_map(|one| keys.open(one, &machine)).collect()
            })
            .await?;
            if !offer.keys.is_empty() {
                tracing::info!(%site, from = recorder.address, keys = offer.keys.len(), "gave a recorder its keys back");
            }
            offer.obstacle = (offer.keys.len() < request.sealed_keys.len())
                .then(|| "some keys are of another recovery key or site".to_owned());
            offer.stamp =
                holder.filter(|_| !is_recognised).zip(hub_keys.first()).map(|(one, key)| one.stamp(key));
        } else if !is_recognised || !request.sealed_keys.is_empty() || *recorder.was_refused.borrow() {
            // A recorder that shows its pass and asks for nothing needs nobody's attention, wherever it is.
            offer.obstacle = Some(format!("the hub requires {}", recorder.confirmation()));
        }
        if !has_key {
            offer.obstacle = Some(format!(
                "{node} lacks the hub's key, and can take no locked footage: run `holdfast encryption init`"
            ));
        }
        Ok(())
    }

    fn take_quota(&self, site: &SiteId) -> Result<(), Duration> {
        let (mut quotas, now) = (self.quotas.lock(), clock::now());
        quotas
            .entry(site.clone())
            .or_insert_with(|| TokenBucket::full(now, BURST, INTERVAL))
            .overdraw(now, 1.0)
    }

    fn locate(&self, recorder: &Recorder, request: Option<&KeyRequest>) -> Whereabouts {
        let mut addresses = self.addresses.lock();
        addresses.take_if(|(made, _)| made.elapsed() > ADDRESSES_KEPT);
        let (_, sites) = addresses.get_or_insert_with(|| (clock::now(), self.sites_by_address()));
        Whereabouts {
            address: recorder.address.clone(),
            by_proxy: request.is_some_and(|request| request.by_proxy),
            is_shared: sites
                .get(&recorder.address)
                .into_iter()
                .flatten()
                .any(|site| *site != recorder.certificate.site),
            pass: request.map(|request| blake3::hash(&request.pass).to_string()).unwrap_or_default(),
            certificate: recorder.certificate.issued,
        }
    }

    /// The log also knows the sites that haven't connected since the nodes started.
    fn sites_by_address(&self) -> SitesByAddress {
        let (state, mut all) = (self.keys.node.log.state(), SitesByAddress::new());
        let linked = (self.links)()
            .into_iter()
            .filter_map(|(site, link)| Some((site, network(link.address.parse().ok()?))));
        let logged = state.encryption().sites.iter().filter_map(|(site, known)| {
            Some((site.clone(), known.waiting.as_ref().or(known.confirmed.as_ref())?.address.clone()))
        });
        for (site, address) in linked
            .chain(logged)
            .filter(|(site, _)| state.site(site).is_none_or(|known| known.removed.is_none()))
        {
            all.entry(address).or_default().insert(site);
        }
        all
    }
}

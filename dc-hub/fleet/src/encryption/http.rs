//! The API with which administrators give the hub its key, and confirm where recorders are.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Right;
use api::Outcome;
use api::encryption::{
    ConfirmAddresses, EncryptingSite, EncryptingSites, HubKeyHolders, NewHubKey, RecorderAddress,
};
use axum::extract::State;
use axum::{Extension, Json};
use cluster::sharing::{self, ShareError};
use decide::control::encryption::{EncryptionCommand, Whereabouts};
use decide::control::{ControlCommand, ControlState, NodeRole};
use serve::{ApiError, AuditDetails, Audited, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::SiteId;
use wire::footage_key::HubSecret;

use super::hub_keys::HubKeys;
use super::observed::ObservedSite;
use super::release::is_trusted;

type Observe = Box<dyn Fn(&SiteId) -> Option<ObservedSite> + Send + Sync>;

pub struct EncryptionApi {
    pub keys: Arc<HubKeys>,
    pub observe: Observe,
}

pub fn routes() -> OpenApiRouter<Arc<EncryptionApi>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(list_encrypting_sites)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(init_encryption)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(confirm_addresses)))
}

/// The sites that encrypt their footage, with their confirmed and their new addresses
#[utoipa::path(get, path = "/encryption", tag = "hub", responses((status = 200, body = EncryptingSites)))]
async fn list_encrypting_sites(State(api): State<Arc<EncryptionApi>>) -> Json<EncryptingSites> {
    let state = api.keys.node.log.state();
    let in_service = state
        .encryption()
        .sites
        .keys()
        .filter(|site| state.site(site).is_none_or(|known| known.removed.is_none()));
    Json(describe(&api, &state, in_service))
}

/// Give the hub the key with which it opens what sites have encrypted
///
/// Its fingerprint must be `encryption.recovery_fingerprint` of this node, or that of an earlier key. The other full nodes fetch it.
#[utoipa::path(post, path = "/encryption/init", tag = "hub", request_body = NewHubKey, responses((status = 200, body = Outcome<HubKeyHolders>)))]
async fn init_encryption(
    State(api): State<Arc<EncryptionApi>>,
    Json(new): Json<NewHubKey>,
) -> Result<Audited<HubKeyHolders>, ApiError> {
    let keys = &api.keys;
    let key = HubSecret::try_from(new.key).map_err(|why| ApiError::invalid("key", why))?;
    let (node, config, fingerprint) = (&keys.node, keys.node.config.now(), key.fingerprint().to_string());
    let (name, holders) =
        (&config.hub.name, || node.log.state().encryption().keys.get(&fingerprint).cloned());
    if config.control.role != NodeRole::Full {
        return Err(ApiError::new(
            ErrorKind::Refused,
            format!("{name} is a witness, which has no keys: ask a full node"),
        ));
    }
    if config.recovery_fingerprint != Some(key.fingerprint()) && holders().is_none() {
        let why = format!(
            "the hub.toml of {name} doesn't name this recovery key. If it is the right one, write recovery_fingerprint = \"{fingerprint}\" \
             under [encryption] at every full node, and reload them"
        );
        return Err(ApiError::new(ErrorKind::Refused, why));
    }
    keys.take(key)
        .await
        .map_err(|error| error.downcast::<ShareError>().map_or_else(ApiError::internal, ApiError::from))?;
    let nodes = holders().into_iter().flatten().filter_map(|(id, _)| node.relay.name_of(id)).collect();
    let mut message =
        format!("{name} has the key, and passes it on to any other full node. Sites can encrypt now.");
    if node.log.state().encryption().keys.len() > 1 {
        message += " A site that encrypts for another key goes on with that until its site.toml has the new archive.recovery_fingerprint.";
    }
    Ok(audited(HubKeyHolders { fingerprint, nodes }, message))
}

/// Vouch that these recorders are at their sites, so that they get their keys and footage
#[utoipa::path(post, path = "/encryption/confirm", tag = "hub", request_body = ConfirmAddresses, responses((status = 200, body = Outcome<EncryptingSites>)))]
async fn confirm_addresses(
    State(api): State<Arc<EncryptionApi>>,
    Json(asked): Json<ConfirmAddresses>,
) -> Result<Audited<EncryptingSites>, ApiError> {
    if !(1..=ConfirmAddresses::SITES_MAX).contains(&asked.sites.len()) {
        return Err(ApiError::invalid("sites", format!("name 1 to {} sites", ConfirmAddresses::SITES_MAX)));
    }
    let (state, mut sites) = (sharing::current(&api.keys.node.log).await?, BTreeMap::new());
    for (site, id) in asked.sites {
        let site = SiteId::new(site).map_err(|why| ApiError::invalid("sites", why))?;
        let moved = || {
            ApiError::new(
                ErrorKind::Conflict,
                format!("{site} doesn't wait at that address now, so nothing was confirmed: look again"),
            )
        };
        let at = waiting(&state, &site).filter(|at| address(at).id == id).ok_or_else(moved)?;
        sites.insert(site, at.clone());
    }
    let state = sharing::commit(
        &api.keys.node.log,
        ControlCommand::Encryption(EncryptionCommand::Confirm(sites.clone())),
    )
    .await?;
    let outcome = |(site, at): (&SiteId, &Whereabouts)| match state
        .encryption()
        .sites
        .get(site)
        .is_some_and(|known| known.admits(at))
    {
        true => format!("{site} is confirmed at {}.", at.address),
        false => format!("{site} has just moved, and is NOT confirmed."),
    };
    Ok(audited(describe(&api, &state, sites.keys()), Vec::from_iter(sites.iter().map(outcome)).join(" ")))
}

fn waiting<'a>(state: &'a ControlState, site: &SiteId) -> Option<&'a Whereabouts> {
    state.encryption().sites.get(site)?.waiting.as_ref().filter(|at| is_trusted(state, site, at.certificate))
}

fn describe<'a>(
    api: &EncryptionApi,
    state: &ControlState,
    sites: impl Iterator<Item = &'a SiteId>,
) -> EncryptingSites {
    let all = &state.encryption().sites;
    let one = |site: &SiteId| {
        let observed = (api.observe)(site);
        let waiting = waiting(state, site);
        EncryptingSite {
            site: site.to_string(),
            confirmed: all.get(site).and_then(|known| known.confirmed.as_ref()).map(address),
            waiting: waiting.map(address),
            plain_at: state
                .partner_of(site)
                .filter(|partner| !all.contains_key(&partner.site))
                .map(|partner| partner.site.to_string()),
            recording_there: waiting.and_then(|at| observed.as_ref()?.recording_at(&at.address)),
            old_key: observed.is_some_and(|observed| observed.has_old_key()),
        }
    };
    EncryptingSites { sites: sites.map(one).collect() }
}

fn address(at: &Whereabouts) -> RecorderAddress {
    let id = blake3::hash(format!("{} {} {}", at.address, at.pass, at.by_proxy).as_bytes()).to_hex()[..32]
        .to_owned();
    RecorderAddress { id, address: at.address.clone(), by_proxy: at.by_proxy, shared: at.is_shared }
}

fn audited<T>(result: T, message: String) -> Audited<T> {
    (Extension(AuditDetails::new(&message)), Json(Outcome { result, message }))
}

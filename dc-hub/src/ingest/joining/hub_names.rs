//! The names that the HTTPS certificates of all nodes have in common, so that clients can use any node.

use std::net::IpAddr;
use std::sync::Arc;

use access::Right;
use api::Outcome;
use api::joining::HubNames;
use axum::Json;
use axum::extract::{Query, State};
use decide::control::join::JoinCommand;
use enroll::authority::{check_https_name, subject_alt_names};
use enroll::certificate::first_certificate_in_pem;
use serve::{ApiError, Audited, DryRun, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::join_service::{App, JoinService};

const NAMES_MAX: usize = 8;

pub(super) fn routes() -> OpenApiRouter<Arc<JoinService>> {
    OpenApiRouter::default().routes(needs(
        Right::Administer,
        Reach::AllSites,
        routes!(get_hub_names, set_hub_names),
    ))
}

/// The names in the HTTPS certificate of every hub node, besides its own
#[utoipa::path(get, path = "/hub-names", tag = "hub", responses((status = 200, body = HubNames)))]
async fn get_hub_names(State(registrar): App) -> Json<HubNames> {
    Json(HubNames { names: registrar.hub_names() })
}

/// Set the names in the HTTPS certificate of every hub node
///
/// Nodes whose certificate the hub has signed get a new one within seconds. A name that is left out stays in a
/// certificate until its next renewal.
#[utoipa::path(
    put,
    path = "/hub-names",
    tag = "hub",
    request_body = HubNames,
    params(DryRun),
    responses((status = 200, body = Outcome<HubNames>)),
)]
async fn set_hub_names(
    State(registrar): App,
    Query(dry_run): Query<DryRun>,
    Json(body): Json<HubNames>,
) -> Result<Audited<HubNames>, ApiError> {
    let names = read_names(&body.names).map_err(|error| ApiError::invalid("names", error))?;
    registrar.commit_or_dry_run(dry_run, JoinCommand::SetHubNames(names.clone())).await?;
    let message = match names.is_empty() {
        true => "from its next renewal, each node's HTTPS certificate has only its own name".to_owned(),
        false => {
            format!("the HTTPS certificates that the hub signs for its nodes also name {}", names.join(", "))
        }
    };
    Ok(dry_run.outcome(HubNames { names }, message))
}

/// In the spelling in which they are read from a certificate.
fn read_names(typed: &[String]) -> anyhow::Result<Vec<String>> {
    anyhow::ensure!(typed.len() <= NAMES_MAX, "at most {NAMES_MAX} are allowed");
    let mut names = Vec::new();
    for name in typed {
        let name = input::address::host_and_port(name).trim_end_matches('.').to_ascii_lowercase();
        check_https_name(&name)?;
        let name = name.parse::<IpAddr>().map_or(name, |address| address.to_string());
        if !names.contains(&name) {
            names.push(name);
        }
    }
    Ok(names)
}

impl JoinService {
    pub(super) fn hub_names(&self) -> Vec<String> {
        self.log().state().joins().hub_names.clone()
    }

    /// Whether an HTTPS certificate, in PEM format, is without one of the hub's names.
    pub(super) fn lacks_hub_name(&self, certificate: &str) -> bool {
        let has = first_certificate_in_pem(certificate).and_then(|der| subject_alt_names(&der));
        has.is_ok_and(|has| self.hub_names().iter().any(|name| !has.contains(name)))
    }

    pub(super) async fn until_hub_names_differ_from(&self, known: &[String]) {
        let mut entries = self.log().follow();
        while self.log().state().joins().hub_names == known {
            if entries.next().await.is_none() {
                return std::future::pending().await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_get_the_spelling_of_a_certificate_and_others_are_refused() {
        let read =
            |names: &[&str]| read_names(&names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>());
        let names = read(&["Hub.Example.com.", "hub.example.com", "2001:db8:0::1"]).unwrap();
        assert_eq!(names, ["hub.example.com", "2001:db8::1"]);
        for bad in [&["hub.holdfast.internal"][..], &["a b"], &[""], &["a"; 9]] {
            assert!(read(bad).is_err(), "{bad:?}");
        }
    }
}

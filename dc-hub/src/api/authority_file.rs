//! Hands out the installation's root with the present revocations, of which an offline verifier has no other honest source.

use access::Right;
use api::joining::AuthorityFile;
use archive::ArchiveReader;
use axum::Json;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use serve::{ApiError, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::overview::HubView;

#[derive(Clone)]
pub(super) struct AuthoritySource {
    /// Its signer follows the roots and the control log.
    pub(super) archive: ArchiveReader,
    pub(super) hub: HubView,
}

pub(super) fn routes() -> OpenApiRouter<AuthoritySource> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(get_authority_file)))
        .routes(needs(Right::View, Reach::AnySite, routes!(download_authority_file)))
}

/// The root certificate with what is revoked now, and its fingerprint
#[utoipa::path(get, path = "/ca", tag = "hub", responses((status = 200, body = AuthorityFile)))]
async fn get_authority_file(State(source): State<AuthoritySource>) -> Result<Json<AuthorityFile>, ApiError> {
    source.file().map(Json)
}

/// The same as a file for `holdfast verify --ca`
#[utoipa::path(
    get,
    path = "/ca.pem",
    tag = "hub",
    responses((status = 200, body = String, content_type = "application/x-pem-file")),
)]
async fn download_authority_file(State(source): State<AuthoritySource>) -> Result<Response, ApiError> {
    let headers = [
        (header::CONTENT_TYPE, "application/x-pem-file"),
        (header::CACHE_CONTROL, "no-store"),
        (header::CONTENT_DISPOSITION, "attachment; filename=\"ca.pem\""),
    ];
    Ok((headers, source.file()?.pem).into_response())
}

impl AuthoritySource {
    fn file(&self) -> Result<AuthorityFile, ApiError> {
        if !self.hub.has_majority() {
            let detail =
                "this node reaches no majority, so it may not know of all revocations: ask another node";
            return Err(ApiError::new(ErrorKind::NotDecided, detail));
        }
        let authority = self.archive.signer().authority();
        let fingerprints = authority.fingerprints().map(String::from).collect();
        Ok(AuthorityFile { pem: authority.to_pem(), fingerprints })
    }
}

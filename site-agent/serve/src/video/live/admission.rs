//! Live video lasts for hours, so a viewer's rights are checked, and the view is audited, again and again.

use std::sync::Arc;
use std::time::Duration;

use access::Right;
use audit::{Outcome, Record};
use axum::Extension;
use axum::extract::FromRequestParts;
use axum::extract::rejection::ExtensionRejection;
use axum::http::request::Parts;
use wire::SiteId;

use crate::guard::audit_trail::Auditor;
use crate::guard::auth::{Identity, forbidden};
use crate::http::client::RemoteClient;
use crate::http::error::{ApiError, ErrorKind};

pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(3);
pub(super) const SESSION_ENDED: &str = "the session has ended: sign in again";

pub(super) struct Admission {
    identity: Identity,
    auditor: Arc<Auditor>,
    client: RemoteClient,
}

impl<S: Send + Sync> FromRequestParts<S> for Admission {
    type Rejection = ExtensionRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Self::Rejection> {
        let Extension(identity) = Extension::from_request_parts(parts, state).await?;
        let Extension(auditor) = Extension::from_request_parts(parts, state).await?;
        let Extension(client) = Extension::from_request_parts(parts, state).await?;
        Ok(Self { identity, auditor, client })
    }
}

impl Admission {
    pub(super) fn is_signed_in(&self) -> bool {
        self.identity.caller().is_some()
    }

    /// Checks the viewer's present rights, and records the result.
    pub(super) async fn check(&self, site: &SiteId, camera: &str) -> Result<(), ApiError> {
        let caller =
            self.identity.caller().ok_or_else(|| ApiError::new(ErrorKind::NotSignedIn, SESSION_ENDED))?;
        let may = caller.may(Right::View, site);
        let record = Record {
            who: caller.name().to_owned(),
            from: self.client.address,
            action: "watchLive".to_owned(),
            outcome: if may { Outcome::Done } else { Outcome::Refused },
            site: Some(site.to_string()),
            camera: Some(camera.to_owned()),
            ..Record::default()
        };
        self.auditor.record_live(&caller, record).await?;
        may.then_some(()).ok_or_else(|| forbidden(&caller, &format!("{} site {site}", Right::View.verb())))
    }

    /// Returns once the viewer may no longer watch this camera.
    pub(super) async fn until_access_revoked(&self, site: &SiteId, camera: &str) {
        let mut checks = tokio::time::interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while self.check(site, camera).await.is_ok() {
            checks.tick().await;
        }
    }
}

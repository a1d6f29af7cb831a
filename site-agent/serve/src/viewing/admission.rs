//! A view can last for hours, so a viewer's rights are checked again and again.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right, Sight};
use audit::{Outcome, Record, View};
use axum::Extension;
use axum::extract::FromRequestParts;
use axum::extract::rejection::ExtensionRejection;
use axum::http::request::Parts;
use wire::{SiteId, TimeRange, UnixMicros};

use crate::guard::audit_trail::Auditor;
use crate::guard::auth::Identity;
use crate::guard::sight;
use crate::http::client::RemoteClient;
use crate::http::error::{ApiError, ErrorKind};

pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(3);
pub(crate) const SESSION_ENDED: &str = "the session has ended: sign in again";
/// How the detail of an audit record begins if the footage went to an RTSP client.
pub(super) const RTSP: &str = "over RTSP";

/// Pictures that are further apart are two views in the audit log.
const FRAME_GAP_MAX: Duration = Duration::from_secs(15);

/// A view that was admitted. The audit log gets what is delivered, and its end when this is dropped.
pub struct Watch {
    auditor: Arc<Auditor>,
    caller: Caller,
    view: View,
}

impl Watch {
    /// Call it with the times of pictures before they are sent. After an error they must not be.
    pub async fn deliver(&mut self, from: UnixMicros, to: UnixMicros) -> Result<(), ApiError> {
        self.auditor.record_piece(&self.caller, &mut self.view, (from, to)).await
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.auditor.end_view(&mut self.view);
    }
}

/// Recorded footage that a player asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replay {
    pub from: UnixMicros,
    /// `None`: it follows the growing recording.
    pub to: Option<UnixMicros>,
}

#[derive(Clone)]
pub(crate) struct Admission {
    identity: Identity,
    auditor: Arc<Auditor>,
    from: Option<IpAddr>,
    is_rtsp: bool,
}

impl<S: Send + Sync> FromRequestParts<S> for Admission {
    type Rejection = ExtensionRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Self::Rejection> {
        let Extension(identity) = Extension::from_request_parts(parts, state).await?;
        let Extension(auditor) = Extension::from_request_parts(parts, state).await?;
        let Extension(client) = Extension::<RemoteClient>::from_request_parts(parts, state).await?;
        Ok(Self { identity, auditor, from: client.address, is_rtsp: false })
    }
}

impl Admission {
    pub(super) fn over_rtsp(identity: Identity, auditor: Arc<Auditor>, from: IpAddr) -> Self {
        Self { identity, auditor, from: Some(from), is_rtsp: true }
    }

    pub(crate) fn is_signed_in(&self) -> bool {
        self.identity.caller().is_some()
    }
    pub(super) fn sight(&self, site: &SiteId, camera: &str) -> Result<Sight, ApiError> {
        sight::sight(&self.caller()?, Right::View, (site.as_str(), camera))
    }

    fn caller(&self) -> Result<Caller, ApiError> {
        let detail = if self.is_rtsp { "the token has been revoked or has expired" } else { SESSION_ENDED };
        self.identity.caller().ok_or_else(|| ApiError::new(ErrorKind::NotSignedIn, detail))
    }
    /// Checks the viewer's present right, and records a refusal. Without `replay`, the view is live.
    pub(crate) async fn check(
        &self,
        site: &SiteId,
        camera: &str,
        replay: Option<Replay>,
    ) -> Result<Watch, ApiError> {
        let (caller, named) = (self.caller()?, (site.as_str(), camera));
        let record = Record {
            who: caller.name().to_owned(),
            from: self.from,
            action: if replay.is_some() { "play" } else { "watchLive" }.to_owned(),
            site: Some(site.to_string()),
            camera: Some(camera.to_owned()),
            detail: if self.is_rtsp { RTSP } else { "" }.to_owned(),
            ..Record::default()
        };
        let sight = match replay {
            Some(Replay { from, to }) => {
                sight::of_part(&caller, named, TimeRange::new(from, to.unwrap_or(UnixMicros::MAX)))
            }
            None => sight::sight(&caller, Right::View, named),
        };
        if let Err(refusal) = sight {
            self.auditor.record_refusal(&caller, Record { outcome: Outcome::Refused, ..record }).await?;
            return Err(refusal);
        }
        Ok(Watch { auditor: self.auditor.clone(), caller, view: View::new(record, FRAME_GAP_MAX) })
    }

    pub(super) async fn accept_plain_text(&self) -> Result<(), ApiError> {
        let caller = self.caller()?;
        let others = [Right::Export, Right::PostEvents, Right::Operate, Right::Administer, Right::Audit];
        if !others.into_iter().any(|right| caller.has_right_at_any_site(right)) {
            return Ok(());
        }
        let detail = format!(
            "{} can do more than watch, so it isn't accepted in plain text; replace it, since others may have read it, and \
             use a token that can only watch, or rtsps://",
            caller.name()
        );
        let record = Record {
            who: caller.name().to_owned(),
            from: self.from,
            action: "signIn".to_owned(),
            outcome: Outcome::Refused,
            detail: format!("{RTSP}: {detail}"),
            ..Record::default()
        };
        self.auditor.record_refusal(&caller, record).await?;
        Err(ApiError::new(ErrorKind::Forbidden, detail))
    }

    /// Returns why, once the viewer may no longer see this.
    pub(crate) async fn until_revoked(
        &self,
        site: &SiteId,
        camera: &str,
        replay: Option<Replay>,
    ) -> ApiError {
        let mut checks = tokio::time::interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            checks.tick().await;
            if let Err(refusal) = self.check(site, camera, replay).await {
                return refusal;
            }
        }
    }
}

//! Footage for players that don't speak HTTP, with the same rights and the same audit log as the API.

pub(crate) mod admission;
pub(crate) mod live;
pub(crate) mod outage;
mod recorded;
mod viewer;

use std::net::IpAddr;
use std::sync::Arc;

use audit::{Outcome, Record};

use self::admission::{Admission, RTSP};
pub use self::admission::{Replay, Watch};
pub use self::viewer::Viewer;
use crate::context::app::ApiState;
use crate::context::rtsp_state::RtspState;
use crate::guard::audit_trail::Auditor;
use crate::guard::auth::{Authenticator, Identity};
use crate::http::error::{ApiError, ErrorKind};

/// What the RTSP server needs of a daemon. Its live feeds are shared, and check no rights: a [`Viewer`] has to be admitted first.
#[derive(Clone)]
pub struct Viewing {
    pub(crate) shared: Arc<ApiState>,
    pub(crate) authenticator: Arc<dyn Authenticator>,
    pub(crate) auditor: Arc<Auditor>,
}

impl Viewing {
    /// For the pages that show a camera's URL.
    pub fn set_rtsp_state(&self, state: RtspState) {
        *self.shared.rtsp.lock() = state;
    }

    /// A wrong token is `NotSignedIn`. As over HTTP it locks nobody out: tokens can't be guessed, and one system often
    /// plays many cameras from one address.
    pub async fn sign_in(&self, token: &str, client: IpAddr) -> Result<Viewer, ApiError> {
        let (identity, from) = (Identity::of_token(self.authenticator.clone(), token), client.to_canonical());
        let Some(caller) = identity.caller() else {
            let record = Record {
                who: "token".to_owned(),
                from: Some(from),
                action: "signIn".to_owned(),
                outcome: Outcome::Refused,
                detail: format!("{RTSP}: the token is unknown, revoked or expired"),
                ..Record::default()
            };
            self.auditor.record_stranger(record).await;
            let detail = "the token is unknown, revoked or expired; the user is `token`, and the password is the token";
            return Err(ApiError::new(ErrorKind::NotSignedIn, detail));
        };
        let admission = Admission::over_rtsp(identity, self.auditor.clone(), from);
        Ok(Viewer::new(self.shared.clone(), admission, &caller))
    }
}

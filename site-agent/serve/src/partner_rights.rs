//! Rights at a site's machine that is the partner of other sites, and so has their footage too.

use std::sync::Arc;

use access::{Caller, Right};
use wire::SiteId;

use crate::context::app::ApiState;
use crate::guard::auth::{Authenticator, Credentials};
use crate::http::error::ApiError;

/// At a site, people have their role for "all sites". Unless they are administrators, that means only this one.
pub(crate) fn confine(caller: Caller, own: &SiteId) -> Caller {
    match caller.has_right_globally(Right::Administer) {
        true => caller,
        false => caller.confined_to(own.clone()),
    }
}

/// Confines callers while this machine is a partner. Otherwise another site is unknown here, not forbidden.
pub(crate) struct PartnerRights {
    pub(crate) people: Arc<dyn Authenticator>,
    pub(crate) shared: Arc<ApiState>,
}

impl Authenticator for PartnerRights {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        let (caller, served) = (self.people.caller(credentials)?, &self.shared.served);
        Some(match served.role.own_site() {
            Some(own) if !served.cameras.partner_sites().is_empty() => confine(caller, own),
            _ => caller,
        })
    }

    fn doubt(&self) -> Option<ApiError> {
        self.people.doubt()
    }
}

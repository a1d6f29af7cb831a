//! The right that an operation needs. It is declared where the route is registered, and kept in the API's description, from
//! which it is enforced. What declares none is for administrators, so that a new operation is never open by mistake.

use std::collections::BTreeMap;

use access::{Caller, Right};
use api::footage::Job;
use serde::Deserialize;
use serde_json::Value;
use utoipa::openapi::path::PathItem;
use utoipa_axum::router::UtoipaMethodRouter;
use wire::{SiteId, UnixMicros};

const RIGHTS: [Right; 6] =
    [Right::View, Right::Export, Right::PostEvents, Right::Operate, Right::Administer, Right::Audit];

/// Where the caller needs the right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// At the site in the path.
    Site,
    /// The response contains only what the caller may see.
    AnySite,
    AllSites,
}

impl Reach {
    const ALL: [Self; 3] = [Self::Site, Self::AnySite, Self::AllSites];

    fn name(self) -> &'static str {
        match self {
            Self::Site => "site",
            Self::AnySite => "any site",
            Self::AllSites => "all sites",
        }
    }
}

pub fn needs<S>(right: Right, reach: Reach, mut routes: UtoipaMethodRouter<S>) -> UtoipaMethodRouter<S> {
    for PathItem { get, post, put, patch, delete, .. } in routes.1.paths.values_mut() {
        for operation in [get, post, put, patch, delete].into_iter().flatten() {
            let extensions = operation.extensions.get_or_insert_default();
            extensions.insert("x-right".to_owned(), right.name().into());
            extensions.insert("x-reach".to_owned(), reach.name().into());
        }
    }
    routes
}

/// By method and route.
#[derive(Default)]
pub(crate) struct RouteRights(BTreeMap<String, (Right, Reach)>);

impl RouteRights {
    pub(crate) fn add_declared(&mut self, method: &str, path: &str, operation: &Value) {
        let right = RIGHTS.into_iter().find(|right| operation["x-right"] == right.name());
        let reach = Reach::ALL.into_iter().find(|reach| operation["x-reach"] == reach.name());
        if let Some((right, reach)) = right.zip(reach) {
            self.add(method, path, right, reach);
        }
    }

    pub(crate) fn add(&mut self, method: &str, path: &str, right: Right, reach: Reach) {
        self.0.insert(format!("{} {path}", method.to_ascii_uppercase()), (right, reach));
    }

    /// `path` is a route, with `{site}` and other parameters.
    pub(crate) fn of(&self, method: &str, path: &str) -> (Right, Reach) {
        let reach = if path.starts_with("/api/v1/sites/{site}/") { Reach::Site } else { Reach::AllSites };
        self.0.get(&format!("{method} {path}")).copied().unwrap_or((Right::Administer, reach))
    }
}

/// Whose an export is: the members of a [`Job`] that say so.
#[derive(Deserialize)]
pub(crate) struct ExportOwner {
    site: SiteId,
    by: String,
    by_created_us: Option<UnixMicros>,
    created_us: UnixMicros,
}

impl ExportOwner {
    pub(crate) fn of(job: &Job) -> Self {
        Self {
            site: job.site.clone(),
            by: job.by.clone(),
            by_created_us: job.by_created_us,
            created_us: job.created_us,
        }
    }

    /// Losing the right to export also ends access to earlier exports.
    pub(crate) fn admits(&self, caller: &Caller) -> bool {
        caller.may(Right::Export, &self.site)
            && (caller.has_right_globally(Right::Administer)
                || caller.principal().has_made(&self.by, self.by_created_us, self.created_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_has_the_right_that_it_declares_or_is_for_administrators() {
        #[utoipa::path(get, path = "/thing")]
        async fn get_thing() {}
        let (_, paths, _) = needs::<()>(Right::Export, Reach::AnySite, utoipa_axum::routes!(get_thing));
        let mut rights = RouteRights::default();
        rights.add_declared("get", "/api/v1/thing", &serde_json::json!(paths)["/thing"]["get"]);
        assert_eq!(rights.of("GET", "/api/v1/thing"), (Right::Export, Reach::AnySite));
        assert_eq!(rights.of("POST", "/api/v1/thing"), (Right::Administer, Reach::AllSites));
        assert_eq!(rights.of("GET", "/api/v1/sites/{site}/new"), (Right::Administer, Reach::Site));
    }
}

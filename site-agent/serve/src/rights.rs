//! Which right each operation of the API needs. What isn't listed is for administrators, so that a new operation is never
//! open by mistake.

use access::{Caller, Right};
use wire::SiteId;

/// Where the caller needs the right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequiredScope {
    /// At the site in the path.
    Site,
    /// At any site. The response contains only what the caller may see.
    Somewhere,
    Everywhere,
}

/// `path` is a route, with `{site}` and other parameters.
pub(crate) fn required_right(method: &str, path: &str) -> (Right, RequiredScope) {
    let path = path.strip_prefix("/api/v1").unwrap_or(path);
    if let Some(rest) = path.strip_prefix("/sites/{site}/") {
        return (of_site(method, rest), RequiredScope::Site);
    }
    match (method, path) {
        ("GET", "/session" | "/sites" | "/cameras" | "/gaps" | "/coverage" | "/changes") => {
            (Right::View, RequiredScope::Somewhere)
        }
        ("GET", "/exports" | "/exports/{id}" | "/exports/{id}/files/{name}")
        | ("DELETE", "/exports/{id}") => (Right::Export, RequiredScope::Somewhere),
        ("GET", "/live") => (Right::View, RequiredScope::Somewhere),
        ("DELETE", "/session") | ("PUT", "/session/password") => (Right::View, RequiredScope::Somewhere),
        ("GET" | "POST" | "DELETE", "/session/identity") => (Right::View, RequiredScope::Somewhere),
        ("GET", "/metrics" | "/scrub" | "/disks" | "/control") => (Right::View, RequiredScope::Everywhere),
        ("GET", "/status" | "/problems" | "/plan" | "/holds") => (Right::View, RequiredScope::Somewhere),
        ("GET", "/fetches" | "/fetches/{id}" | "/drills" | "/drills/{id}" | "/drills/{id}/{picture}") => {
            (Right::View, RequiredScope::Somewhere)
        }
        ("POST", "/drills" | "/drills/{id}/stop") | ("DELETE", "/fetches/{id}") => {
            (Right::Operate, RequiredScope::Somewhere)
        }
        ("POST", "/scrub") => (Right::Operate, RequiredScope::Everywhere),
        _ => (Right::Administer, RequiredScope::Everywhere),
    }
}

fn of_site(method: &str, path: &str) -> Right {
    match (method, path) {
        ("GET", "cameras/{camera}/export.mp4") | ("POST", "exports") => Right::Export,
        // They show the addresses and user names of cameras.
        ("GET", "camera-settings" | "camera-revisions" | "cameras/{camera}/diagnosis") => Right::Administer,
        ("GET", _) | ("POST" | "DELETE", "access-code") => Right::View,
        ("POST", "actions" | "holds" | "holds/{hold}/release" | "scrub" | "cameras/{camera}/fetch") => {
            Right::Operate
        }
        _ => Right::Administer,
    }
}

/// `by` started the export. Losing the right to export also ends access to earlier exports.
pub(crate) fn may_have_export(caller: &Caller, site: &SiteId, by: &str) -> bool {
    caller.may(Right::Export, site) && (by == caller.name() || caller.has_right_globally(Right::Administer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlisted_routes_require_an_administrator() {
        assert_eq!(required_right("GET", "/api/v1/new"), (Right::Administer, RequiredScope::Everywhere));
        assert_eq!(
            required_right("DELETE", "/api/v1/sites/{site}/new"),
            (Right::Administer, RequiredScope::Site)
        );
        assert_eq!(
            required_right("GET", "/api/v1/control/export"),
            (Right::Administer, RequiredScope::Everywhere)
        );
        let export = "/api/v1/sites/{site}/cameras/{camera}/export.mp4";
        assert_eq!(required_right("GET", export), (Right::Export, RequiredScope::Site));
    }
}

//! Which right each operation of the API needs. What isn't listed is for administrators, so that a new operation is never
//! open by mistake.

use access::{Caller, Right};
use wire::SiteId;

/// Where the caller needs the right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// At the site in the path.
    Site,
    /// At any site. The response contains only what the caller may see.
    Somewhere,
    Everywhere,
}

/// `path` is a route, with `{site}` and other parameters.
pub(crate) fn needed(method: &str, path: &str) -> (Right, Reach) {
    let path = path.strip_prefix("/api/v1").unwrap_or(path);
    if let Some(rest) = path.strip_prefix("/sites/{site}/") {
        return (of_site(method, rest), Reach::Site);
    }
    match (method, path) {
        ("GET", "/session" | "/sites" | "/cameras" | "/gaps" | "/coverage" | "/changes") => {
            (Right::View, Reach::Somewhere)
        }
        ("GET", "/exports" | "/exports/{id}" | "/exports/{id}/files/{name}")
        | ("DELETE", "/exports/{id}") => (Right::Export, Reach::Somewhere),
        ("GET", "/live") => (Right::View, Reach::Somewhere),
        ("DELETE", "/session") | ("PUT", "/session/password") => (Right::View, Reach::Somewhere),
        ("GET", "/metrics" | "/scrub" | "/disks" | "/control") => (Right::View, Reach::Everywhere),
        ("GET", "/status" | "/problems" | "/plan" | "/holds") => (Right::View, Reach::Somewhere),
        ("GET", "/fetches" | "/fetches/{id}" | "/drills" | "/drills/{id}") => (Right::View, Reach::Somewhere),
        ("POST", "/drills" | "/drills/{id}/stop") | ("DELETE", "/fetches/{id}") => {
            (Right::Operate, Reach::Somewhere)
        }
        ("POST", "/scrub") => (Right::Operate, Reach::Everywhere),
        _ => (Right::Administer, Reach::Everywhere),
    }
}

fn of_site(method: &str, path: &str) -> Right {
    match (method, path) {
        ("GET", "cameras/{camera}/export.mp4") | ("POST", "exports") => Right::Export,
        // They show the addresses and user names of cameras.
        ("GET", "camera-settings" | "camera-revisions") => Right::Administer,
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
        assert_eq!(needed("GET", "/api/v1/new"), (Right::Administer, Reach::Everywhere));
        assert_eq!(needed("DELETE", "/api/v1/sites/{site}/new"), (Right::Administer, Reach::Site));
        assert_eq!(needed("GET", "/api/v1/control/export"), (Right::Administer, Reach::Everywhere));
        let export = "/api/v1/sites/{site}/cameras/{camera}/export.mp4";
        assert_eq!(needed("GET", export), (Right::Export, Reach::Site));
    }
}

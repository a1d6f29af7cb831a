//! How large the body of each route may be. Pure.

use crate::guard::audit_trail::POST_EVENT;
use crate::intake::EVENT_BYTES_MAX;

/// The memory of a byte: as it came, as a text of the handler, and in a buffer that has doubled.
const MEMORY_OF_BYTE: usize = 3;
/// The memory of an average part, once the handler has parsed it.
const MEMORY_OF_PART: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BodyLimit {
    /// Begins a sentence about the limit.
    pub(super) what: &'static str,
    pub(super) bytes: usize,
    /// Values of JSON, wherever they stand.
    pub(super) parts: usize,
    /// Those of them that are lists or objects, which take most memory.
    pub(super) groups: usize,
    pub(super) reading: Reading,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    Json,
    /// It needn't be JSON in UTF-8. Its handler limits the parts.
    ByHandler,
    /// It goes to the disk as it arrives, and its handler has all limits.
    Streamed,
}

/// Of a route that [`ROUTES`] doesn't list. A certificate or a key may have 64 KiB.
pub(super) const ORDINARY: BodyLimit = BodyLimit::json(128 << 10, 10_000);
/// The same if nobody has to sign in.
pub(super) const OPEN: BodyLimit = BodyLimit::json(16 << 10, 100);
/// For a list of all sites of a hub, or of all cameras of a site.
const LIST: BodyLimit = BodyLimit::json(2 << 20, 100_000);
/// The largest fleet has 33 parts and 6 groups for each camera, one of 2,000 sites with 16 cameras twice as many.
const FLEET: BodyLimit =
    BodyLimit { what: "a fleet", groups: 400_000, ..BodyLimit::json(64 << 20, 2_000_000) };
const FLEET_FILE: BodyLimit = BodyLimit {
    what: "a fleet's file",
    bytes: api::fleet::FILE_BYTES_MAX,
    reading: Reading::ByHandler,
    ..FLEET
};
pub(super) const EVENT: BodyLimit =
    BodyLimit { what: "an event", bytes: EVENT_BYTES_MAX, reading: Reading::ByHandler, ..ORDINARY };

const ROUTES: [(&str, BodyLimit); 16] = [
    ("/api/v1/deletions/cancel", LIST),
    ("/api/v1/drills", LIST),
    ("/api/v1/fleet", FLEET),
    ("/api/v1/fleet/import", FLEET_FILE),
    ("/api/v1/join", BodyLimit { bytes: ORDINARY.bytes, ..OPEN }),
    ("/api/v1/links/{secret}", BodyLimit { reading: Reading::ByHandler, ..OPEN }),
    ("/api/v1/retention", LIST),
    ("/api/v1/sites/{site}/cameras", LIST),
    (POST_EVENT, EVENT),
    // Release 4acab18f has stored labels of any length, which may be sent back.
    ("/api/v1/sites/{site}/labels", BodyLimit { bytes: LIST.bytes, ..ORDINARY }),
    ("/api/v1/sites/{site}/settings", LIST),
    ("/api/v1/tokens", LIST),
    ("/api/v1/updates", LIST),
    ("/api/v1/updates/packages", BodyLimit { reading: Reading::Streamed, ..ORDINARY }),
    ("/api/v1/users", LIST),
    ("/api/v1/users/{user}/grants", LIST),
];

impl BodyLimit {
    const fn json(bytes: usize, parts: usize) -> Self {
        Self { what: "the body of this request", bytes, parts, groups: parts, reading: Reading::Json }
    }

    /// `None` if the route has no limit of its own.
    pub(super) fn of(route: &str) -> Option<Self> {
        ROUTES.iter().find(|(listed, _)| *listed == route).map(|(_, limit)| *limit)
    }

    /// An estimate of the bytes that a body of this length takes until it is answered. A part has at least two bytes.
    pub(super) fn memory(self, length: usize) -> usize {
        length * MEMORY_OF_BYTE + length.div_ceil(2).min(self.parts) * MEMORY_OF_PART
    }

    /// The most that any route but a fleet's may take.
    pub(super) fn memory_of_longest_list() -> usize {
        LIST.memory(LIST.bytes)
    }

    pub(super) fn bytes_in_words(self) -> String {
        match self.bytes >> 20 {
            0 => format!("{} KiB", self.bytes >> 10),
            mib => format!("{mib} MiB"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_route_with_a_limit_of_its_own_exists() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/openapi.json");
        let api: serde_json::Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
        for (route, _) in ROUTES {
            let item = &api["paths"][route.trim_start_matches("/api/v1")];
            assert!(["post", "put"].iter().any(|method| item[method]["requestBody"].is_object()), "{route}");
        }
    }
}

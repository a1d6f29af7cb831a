//! Keeps the hub's last known addresses in a file, for a site that restarts while DNS doesn't work.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::UnixMicros;
use wire::discover::{AddressCache, Discovery, DnsAnswer, HubAddress};

/// Resolves `hub` and caches the answer in the file `cache`.
pub(crate) fn cached_discovery(hub: &HubAddress, cache: PathBuf) -> Discovery {
    Discovery::new(hub.clone(), wire::clock::seed()).with_cache(CacheFile::new(cache))
}

/// It is only a hint, so it isn't synced. A damaged file, or one for another hub, is ignored.
#[derive(Debug)]
struct CacheFile(StateFile<CachedAnswer>);

impl CacheFile {
    fn new(path: PathBuf) -> Self {
        Self(StateFile::new(path))
    }
}

impl AddressCache for CacheFile {
    fn load(&self, hub: &HubAddress) -> Option<DnsAnswer> {
        let path = self.0.path().display();
        let cached = self.0.load();
        let cached =
            cached.inspect_err(|error| tracing::debug!(%path, %error, "can't read the cached hub addresses"));
        let CachedAnswer { at_us, addresses, .. } =
            cached.ok()?.filter(|cached| cached.hub == hub.to_string())?;
        Some(DnsAnswer { at: at_us, addresses })
    }

    fn save(&self, hub: &HubAddress, answer: &DnsAnswer) -> io::Result<()> {
        let cached =
            CachedAnswer { hub: hub.to_string(), at_us: answer.at, addresses: answer.addresses.clone() };
        let saved = self.0.save_unsynced(&cached);
        saved.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.0.path().display())))
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct CachedAnswer {
    hub: String,
    at_us: UnixMicros,
    addresses: Vec<SocketAddr>,
}

impl VersionedState for CachedAnswer {
    fn upgrade(text: &[u8]) -> io::Result<Self> {
        parse_lines(&String::from_utf8_lossy(text)).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }
}

/// Reads the format before JSON. An incomplete file lacks the final newline.
fn parse_lines(text: &str) -> Option<CachedAnswer> {
    let mut lines = text.strip_prefix("holdfast-hub 1\n")?.strip_suffix('\n')?.lines();
    Some(CachedAnswer {
        hub: lines.next()?.strip_prefix("for ")?.to_owned(),
        at_us: UnixMicros(lines.next()?.strip_prefix("at ")?.parse().ok()?),
        addresses: lines.map(|line| line.parse().ok()).collect::<Option<_>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hub() -> HubAddress {
        "hub.example.test:7443".parse().unwrap()
    }

    fn answer() -> DnsAnswer {
        let addresses = ["192.0.2.7:7443", "[2001:db8::7]:7443"].map(|text| text.parse().unwrap());
        DnsAnswer { at: UnixMicros(5), addresses: addresses.into() }
    }

    #[test]
    fn a_saved_answer_is_loaded_for_the_same_hub_only() {
        let dir = tempfile::tempdir().unwrap();
        let cache = CacheFile::new(dir.path().join("hub-addresses"));
        assert_eq!(cache.load(&hub()), None);
        cache.save(&hub(), &answer()).unwrap();
        assert_eq!(cache.load(&hub()), Some(answer()));
        assert_eq!(cache.load(&"other.example.test:7443".parse().unwrap()), None);
    }

    #[test]
    fn the_earlier_format_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("hub-addresses");
        let text = "holdfast-hub 1\nfor hub.example.test:7443\nat 5\n192.0.2.7:7443\n[2001:db8::7]:7443\n";
        std::fs::write(&path, text).unwrap();
        assert_eq!(CacheFile::new(path.clone()).load(&hub()), Some(answer()));
        std::fs::write(&path, text.strip_suffix("3\n").unwrap()).unwrap();
        assert_eq!(CacheFile::new(path).load(&hub()), None, "half an address");
    }

    #[test]
    fn a_truncated_file_is_ignored() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("hub-addresses");
        let cache = CacheFile::new(path.clone());
        cache.save(&hub(), &answer()).unwrap();
        let text = std::fs::read(&path).unwrap();
        for length in 0..text.len() {
            std::fs::write(&path, &text[..length]).unwrap();
            assert_eq!(cache.load(&hub()), None, "{length}");
        }
    }
}

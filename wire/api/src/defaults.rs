//! The daemons' defaults that the command line knows too: it writes them into new configurations, and finds a local daemon
//! by them. The others are beside the settings that they belong to.

pub const HUB_NAME: &str = "hub-1";
pub const HUB_LISTEN: &str = "[::]:7443";
pub const VAULT_DIR: &str = "/var/lib/holdfast/hub";
/// What new configurations state as `vault.shorten_after_s`: longer than a weekend.
pub const NEW_SHORTEN_AFTER_S: u64 = 259_200;
pub const HUB_HTTP_LISTEN: &str = "127.0.0.1:8080";
pub const CONTROL_DIR: &str = "/var/lib/holdfast/control";
/// `standby.streams_max` on the smallest machines. Larger ones get more.
pub const STANDBY_STREAMS_MAX: u64 = wire::limits::STANDBY_STREAMS.max as u64;
/// `standby.rate_mbit_max`, likewise.
pub const STANDBY_RATE_MBIT_MAX: f64 = 400.0;
pub const STANDBY_UPLINK_MBIT: f64 = 100.0;
pub const STABLE_MIN_S: u64 = 600;
pub const SITES_MAX: u64 = wire::limits::SITES_OF_NODE.max as u64;

/// `archive.dir`
pub const ARCHIVE_DIR: &str = "/var/lib/holdfast/site";
/// `http.listen` of a site agent: only accessible from this machine.
pub const SITE_HTTP_LISTEN: &str = "127.0.0.1:8081";
/// `archive.segment_s`
pub const SEGMENT_S: u64 = 10;
/// `archive.fragment_ms`: about as much footage is lost if the recorder is stolen.
pub const FRAGMENT_MS: u64 = 1_000;
/// `camera.audio`: off, since recording voices is illegal in more places than recording video.
pub const AUDIO: bool = false;
/// `camera.metadata`
pub const METADATA: bool = true;
/// `archive.free_low_mb`: enough for one minute of sixty streams with 4 Mbit/s.
pub const FREE_LOW_MB: u64 = 2_048;

//! The section `[store]` of a hub's configuration.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use api::status::LockMode;
use parking_lot::RwLock;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Flag, Integer, Number, Text};
use service::config::{loader, proxy};
use url::{Host, Url};
use wire::transport::Proxy;

use crate::location::Location;
use crate::locks::LockSettings;
use crate::upload_memory::{UPLOAD_MEMORY_MIN, default_upload_memory};

const UPLOAD_EVERY: Duration = Duration::from_secs(120);
const EXPIRE_EVERY: Duration = Duration::from_secs(600);
/// Beyond the upper end, the number of packs is the limit anyway.
const UPLOAD_MEMORY_MB: std::ops::RangeInclusive<u64> = UPLOAD_MEMORY_MIN >> 20..=4096;
const REGION: &str = "us-east-1";
/// From nine seconds, for tests. A lock can't be taken back, so a slip of the hand mustn't set one of decades.
const LOCK_DAYS: std::ops::RangeInclusive<f64> = 0.0001..=365.0;

service::setting_enum! {
    /// `store.lock_mode`
    ModeSetting {
        #[default]
        "compliance" => Compliance,
        "governance" => Governance,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreSettings {
    pub url: Location,
    /// For a directory, nothing in it is set.
    pub(crate) s3: S3Settings,
    pub upload_every: Duration,
    /// `None`: it follows from the machine's memory.
    upload_memory_bytes: Option<u64>,
    /// How much stored footage stays on this node's disks. `None`: as much as fits.
    pub cache_bytes_max: Option<u64>,
    /// Room that is kept for standbys while the store takes nothing. `None`: it follows from their capacity.
    pub standby_room_bytes: Option<u64>,
    pub expire_every: Duration,
    /// `None`: the hub locks nothing.
    pub lock: Option<LockSettings>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct S3Settings {
    /// `None`: Amazon's, for the region.
    pub endpoint: Option<Url>,
    pub region: String,
    /// The authorities that are trusted instead of the system's.
    pub ca: Option<PathBuf>,
    pub path_style: bool,
    pub credentials: Credentials,
    /// The web proxy that leads to the endpoint. All clones share its login, so a reload reaches the buckets that are open.
    pub proxy: Option<Arc<Proxy>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Credentials {
    #[default]
    None,
    Key(SharedAccessKey),
    /// Those that the cloud's metadata service gives to this machine.
    Instance,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AccessKey {
    pub id: String,
    pub secret_file: PathBuf,
}

/// Shared by all clones, so that a reload reaches the buckets that are open.
#[derive(Clone, Debug)]
pub(crate) struct SharedAccessKey(Arc<RwLock<AccessKey>>);

impl SharedAccessKey {
    pub(crate) fn now(&self) -> AccessKey {
        self.0.read().clone()
    }
}

impl PartialEq for SharedAccessKey {
    fn eq(&self, other: &Self) -> bool {
        self.now() == other.now()
    }
}

impl Eq for SharedAccessKey {}

impl AccessKey {
    pub(crate) fn read_secret(&self) -> Result<String, String> {
        let file = self.secret_file.display();
        let secret =
            input::secret::read_token(&self.secret_file).map_err(|error| format!("{file} {error}"))?;
        if secret.is_empty() || secret.contains(['\r', '\n']) {
            return Err(format!("{file} must contain the secret access key, on one line, and nothing else"));
        }
        Ok(secret)
    }
}

impl StoreSettings {
    /// The defaults, for the folder `dir`.
    pub fn directory(dir: &Path) -> Self {
        Self {
            url: Location::Directory(dir.to_owned()),
            s3: S3Settings::default(),
            upload_every: UPLOAD_EVERY,
            upload_memory_bytes: None,
            cache_bytes_max: None,
            standby_room_bytes: None,
            expire_every: EXPIRE_EVERY,
            lock: None,
        }
    }

    /// Returns the memory for packs on their way to the store, at a node that may use so much in all.
    pub fn upload_memory(&self, machine_bytes: u64) -> u64 {
        self.upload_memory_bytes.unwrap_or_else(|| default_upload_memory(machine_bytes))
    }

    /// Differs between two stores, and between two ways to the same one.
    pub fn place(&self) -> String {
        let endpoint = self.s3.endpoint.as_ref().map_or(self.s3.region.as_str(), Url::as_str);
        format!("{} {endpoint}", self.url)
    }

    /// Makes these settings, and every bucket that was opened with them, use the access key and the proxy's login of `new`,
    /// unless those are meant for another store or proxy.
    pub fn adopt_credentials(&self, new: &Self) {
        if let (Some(own), Some(proxy)) = (&self.s3.proxy, &new.s3.proxy) {
            own.adopt_login(proxy);
        }
        if let (Credentials::Key(own), Credentials::Key(key)) = (&self.s3.credentials, &new.s3.credentials)
            && (&self.url, &self.s3.endpoint) == (&new.url, &new.s3.endpoint)
        {
            let key = key.now();
            *own.0.write() = key;
        }
    }
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [store]", default)]
pub struct StoreSection {
    url: Option<Text>,
    endpoint: Option<Text>,
    region: Option<Text>,
    access_key_id: Option<Text>,
    secret_access_key_file: Option<Text>,
    instance_credentials: Option<Flag>,
    ca: Option<Text>,
    path_style: Option<Flag>,
    proxy: Option<Text>,
    upload_every_s: Option<Number>,
    upload_memory_mb: Option<Integer>,
    expire_every_s: Option<Number>,
    cache_mb: Option<Number>,
    standby_room_mb: Option<Number>,
    lock_days: Option<Number>,
    lock_mode: Option<Text>,
    lock_past_retention: Option<Flag>,
}

impl StoreSection {
    /// The files that it names are not needed yet: a node must start without its store.
    pub fn check(mut self, check: &mut Validator) -> Option<StoreSettings> {
        let mut interval = |key: &str, number, most: f64, default| {
            let seconds = check.number(key, number, 1.0..=most);
            seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()).unwrap_or(default)
        };
        let upload_every = interval("store.upload_every_s", self.upload_every_s, 3600.0, UPLOAD_EVERY);
        let expire_every = interval("store.expire_every_s", self.expire_every_s, 86_400.0, EXPIRE_EVERY);
        let mut bytes = |key: &str, number| check.number(key, number, 0.0..=1e10).map(|mb| (mb * 1e6) as u64);
        let cache_bytes_max = bytes("store.cache_mb", self.cache_mb);
        let standby_room_bytes = bytes("store.standby_room_mb", self.standby_room_mb);
        let upload_memory_bytes = self.upload_memory_mb.take().map(|stated| {
            check.integer("store.upload_memory_mb", Some(stated), 0, UPLOAD_MEMORY_MB).saturating_mul(1 << 20)
        });
        let lock = self.lock(check);
        let url = check.required("store.url", self.url.take(), "url = \"file:///mnt/footage\"")?;
        let url = check.parsed("store.url", &url, Location::read)?;
        let s3 = match url {
            Location::S3 { .. } => self.s3(check),
            Location::Directory(_) => {
                self.warn_of_s3_keys(check);
                S3Settings::default()
            }
        };
        Some(StoreSettings {
            url,
            s3,
            upload_every,
            upload_memory_bytes,
            cache_bytes_max,
            standby_room_bytes,
            expire_every,
            lock,
        })
    }

    fn lock(&mut self, check: &mut Validator) -> Option<LockSettings> {
        let others = [
            ("store.lock_mode", self.lock_mode.is_some()),
            ("store.lock_past_retention", self.lock_past_retention.is_some()),
        ];
        for (key, _) in others.into_iter().filter(|(_, is_set)| *is_set && self.lock_days.is_none()) {
            check.warn(key, "has no effect without store.lock_days");
        }
        let mode = match check.choice("store.lock_mode", self.lock_mode.take()) {
            ModeSetting::Compliance => LockMode::Compliance,
            ModeSetting::Governance => LockMode::Governance,
        };
        let days = check.number("store.lock_days", self.lock_days, LOCK_DAYS)?;
        let past_retention = check.flag(self.lock_past_retention, false);
        Some(LockSettings {
            length: Duration::try_from_secs_f64(days * 86_400.0).ok()?,
            mode,
            past_retention,
        })
    }

    fn warn_of_s3_keys(&self, check: &mut Validator) {
        let keys = [
            ("store.endpoint", self.endpoint.is_some()),
            ("store.region", self.region.is_some()),
            ("store.access_key_id", self.access_key_id.is_some()),
            ("store.secret_access_key_file", self.secret_access_key_file.is_some()),
            ("store.instance_credentials", self.instance_credentials.is_some()),
            ("store.ca", self.ca.is_some()),
            ("store.path_style", self.path_style.is_some()),
            ("store.proxy", self.proxy.is_some()),
            ("store.lock_days", self.lock_days.is_some()),
        ];
        for (key, _) in keys.into_iter().filter(|(_, is_set)| *is_set) {
            check.warn(key, "has no effect, since store.url names a folder");
        }
    }

    fn s3(mut self, check: &mut Validator) -> S3Settings {
        let credentials = self.credentials(check);
        let endpoint = self.endpoint.and_then(|text| check.noted("store.endpoint", &text.0, read_endpoint));
        let region = self.region.and_then(|text| check.parsed("store.region", &text.0, read_word));
        let path_style = check.flag(self.path_style, endpoint.is_some());
        let is_address = |url: &Url| !matches!(url.host(), Some(Host::Domain(_)));
        if !path_style && endpoint.as_ref().is_some_and(is_address) {
            check.problem("store.path_style", "must be true if store.endpoint is an IP address");
        }
        // Only the setting counts. A variable such as `https_proxy` may be meant for webhooks.
        let proxy = self.proxy.and_then(|text| {
            proxy::check(("store.proxy", Some(text)), &Vec::from_iter(loader::environment()), check)
        });
        S3Settings {
            endpoint,
            region: region.unwrap_or_else(|| REGION.to_owned()),
            ca: self.ca.map(|text| check.path("store.ca", Some(text), "store-ca.pem")),
            path_style,
            credentials,
            proxy,
        }
    }

    fn credentials(&mut self, check: &mut Validator) -> Credentials {
        const FILE: &str = "store.secret_access_key_file";
        let (id, file) = (self.access_key_id.take(), self.secret_access_key_file.take());
        if check.flag(self.instance_credentials, false) {
            if id.is_some() || file.is_some() {
                check.problem(
                    "store.instance_credentials",
                    "can't be combined with an access key; remove one",
                );
            }
            return Credentials::Instance;
        }
        let id = check.required("store.access_key_id", id, "access_key_id = \"holdfast\"");
        let id = id.and_then(|id| check.parsed("store.access_key_id", &id, read_word));
        let file = check.required(FILE, file, "secret_access_key_file = \"store-secret\"");
        let (Some(id), Some(file)) = (id, file) else { return Credentials::None };
        let secret_file = check.path(FILE, Some(Text(file)), "store-secret");
        check.warn_unless_private(FILE, &secret_file);
        Credentials::Key(SharedAccessKey(Arc::new(RwLock::new(AccessKey { id, secret_file }))))
    }
}

fn read_endpoint(text: &str) -> Result<input::Noted<Url>, String> {
    const EXAMPLE: &str = "write, for example, endpoint = \"https://s3.example.com\"";
    let url = input::url::read(text, "https").map_err(|error| format!("{error}; {EXAMPLE}"))?;
    if !["http", "https"].contains(&url.value.scheme()) {
        return Err(format!("must begin with https:// or http://; {EXAMPLE}"));
    }
    if url.value.path() != "/" || url.value.query().is_some() || url.value.fragment().is_some() {
        return Err(format!("must end after the host and port, since store.url names the bucket; {EXAMPLE}"));
    }
    Ok(url)
}

/// A value that goes into the header of each request.
fn read_word(text: &str) -> Result<String, &'static str> {
    let word = input::pasted::plain(text);
    if word.is_empty() || !word.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("must be one word of ASCII characters");
    }
    Ok(word)
}

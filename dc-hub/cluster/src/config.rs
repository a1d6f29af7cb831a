//! A hub node's configuration: its keys, their checks and the typed result.
//!
//! Reading and reporting are shared with the site agent ([`service::config`]).

mod acme;
pub mod address_map;
mod approvals;
mod control;
pub mod defaults;
mod drill;
mod encryption;
mod machine;
mod modules;
mod openid;
mod policy;
mod standby;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use alert::AlertSettings;
use alert::config::{AlarmSection, AlertSection, AlertSections, MailSection, PingSection, ReportSection};
use archive::disks::DiskConfig;
use archive::settings::disks;
use archive::settings::disks::DiskSection;
use retention::plan::RetentionPolicy;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::identity::{IdentityDefaults, IdentitySection};
use service::config::values::{Flag, Integer, Number, Text};
use service::config::{HttpConfig, HttpSection, IdentityFiles, ValidationResult, keys, loader};
use service::reload::ReloadableConfig;
use store::{StoreSection, StoreSettings};
use wire::id::check_slug;
use wire::transport::QuicThreads;
use wire::transport::runtime::HUB_THREADS_MAX;

pub use acme::AcmeConfig;
pub use address_map::{AddressRule, CameraAddressPolicy};
pub use control::ControlLogConfig;
pub use drill::ScheduledDrill;
pub use machine::usable_memory_bytes;
pub use openid::{GroupRoles, OpenIdConfig, UserClaim};
pub use policy::StandbyPolicy;
pub use service::config::{ConfigProblem, report};

use acme::AcmeSection;
use control::ControlSection;
use drill::DrillSection;
use openid::OpenIdSection;
use policy::FailbackSection;
use standby::StandbySection;

/// The configuration of a hub node. A value that is read only at the start must be listed in `reload::merge`.
#[derive(Clone, Debug)]
pub struct HubConfig {
    pub hub: NodeConfig,
    /// Its certificate and key. The files exist.
    pub identity: IdentityFiles,
    pub vault: VaultConfig,
    /// The object store. It is used from `holdfast store init` on.
    pub store: Option<StoreSettings>,
    /// Where timelines, pictures and the user interface are served.
    pub http: HttpConfig,
    /// `None`: the hub orders no public certificate.
    pub acme: Option<AcmeConfig>,
    /// `None`: the RTSP server is off.
    pub rtsp: Option<rtsp::Settings>,
    pub limits: PerSiteLimits,
    /// Addresses of cameras that standbys here may connect to.
    pub standby: CameraAddressPolicy,
    /// Standby capacity and failback policy.
    pub policy: StandbyPolicy,
    /// What standbys here may run.
    pub modules: Vec<::modules::Module>,
    /// How many of them run at once, over all cameras.
    pub modules_max: usize,
    /// Scheduled drills.
    pub drills: Vec<ScheduledDrill>,
    /// Its part in the control log.
    pub control: ControlLogConfig,
    /// How long it is known who did what.
    pub audit_keep: Duration,
    /// Accounts with a password can do nothing until they have a second factor.
    pub requires_second_factor: bool,
    pub approvals: access::ApprovalRule,
    pub recovery_fingerprint: Option<wire::footage_key::RecoveryFingerprint>,
    /// `None`: people sign in with passwords only.
    pub openid: Option<OpenIdConfig>,
    /// Who is told about problems, and how.
    pub alerts: AlertSettings,
    /// Which events are alarms.
    pub alarms: Vec<alert::events::AlarmRule>,
}

/// Which node this is.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// Its name, as in its certificate.
    pub name: String,
    /// The UDP address that sites connect to.
    pub listen: SocketAddr,
    /// How many send and receive its packets.
    pub threads: u8,
    /// Where browsers reach the hub, for the links in alerts.
    pub public_url: Option<url::Url>,
}

/// Where recordings are kept.
#[derive(Clone, Debug)]
pub struct VaultConfig {
    pub dir: PathBuf,
    pub disks: Vec<DiskConfig>,
    /// Retention per camera.
    pub keep: RetentionPolicy,
    /// `vault.keep_gb_max` deletes nothing younger than this.
    pub keep_min: Duration,
    /// The `fleet.keep_days_min` of sites that join through this node.
    pub site_keep_days_min: f64,
    /// For how long a change through the API waits before it deletes. `None` if the file doesn't say, which means 0.
    pub shorten_after: Option<Duration>,
    /// How often everything is re-read. `None`: only on request.
    pub scrub: Option<Duration>,
}

/// Limits for sites, so that none can exhaust what the others need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PerSiteLimits {
    /// How many sites may be connected.
    pub sites_max: usize,
    /// How many ledgers a site may have.
    pub ledgers_per_site_max: usize,
    /// How many bytes of unfinished segments a site may have here.
    pub tail_bytes_per_site_max: u64,
    /// How much memory what all sites send may take.
    pub memory_bytes: u64,
    /// How many bytes of the vault a site may use.
    pub vault_bytes_per_site_max: Option<u64>,
}

/// Every section of a hub's file.
pub const HUB_SECTIONS: &[&str] = &[
    "",
    "hub",
    "identity",
    "control",
    "control.member[0]",
    "vault",
    "vault.disk[0]",
    "store",
    "http",
    "acme",
    "rtsp",
    "limits",
    "standby",
    "standby.map[0]",
    "standby.allow[0]",
    "module[0]",
    "failback",
    "drill[0]",
    "accounts",
    "approvals",
    "encryption",
    "audit",
    "openid",
    "openid.group[0]",
    "alert[0]",
    "alarm[0]",
    "mail",
    "ping",
    "report",
];

/// The current configuration, which a reload replaces.
pub type RunningConfig = ReloadableConfig<HubConfig>;

/// Reads and checks a hub node's configuration, with this process's environment.
///
/// `Ok` carries warnings: the configuration works, but a person should look.
pub fn load_hub(file: &Path) -> ValidationResult<HubConfig> {
    load_hub_with_env(file, loader::environment())
}

/// [`load_hub`] with an environment passed in.
pub fn load_hub_with_env(
    file: &Path,
    env: impl Iterator<Item = (String, String)>,
) -> ValidationResult<HubConfig> {
    let (found, file) = loader::load(file, env).into_validator();
    match file {
        Some(file) => check(file, found),
        None => found.finish(None),
    }
}

/// The keys that a hub's file may have in the section at `path`; `""` is the top.
pub fn hub_config_keys(path: &str) -> &'static [&'static str] {
    keys::known::<HubFile>(&keys::parse(path))
}

#[derive(Deserialize, Default)]
#[serde(expecting = "sections such as [hub]", default)]
struct HubFile {
    hub: Option<HubSection>,
    identity: Option<IdentitySection>,
    vault: Option<VaultSection>,
    store: Option<StoreSection>,
    http: Option<HttpSection>,
    acme: Option<AcmeSection>,
    rtsp: Option<rtsp::Section>,
    limits: Option<LimitsSection>,
    standby: Option<StandbySection>,
    module: Option<Vec<::modules::NodeModuleSection>>,
    failback: Option<FailbackSection>,
    drill: Option<Vec<DrillSection>>,
    control: Option<ControlSection>,
    accounts: Option<AccountsSection>,
    approvals: Option<approvals::ApprovalsSection>,
    encryption: Option<encryption::EncryptionSection>,
    audit: Option<AuditSection>,
    openid: Option<OpenIdSection>,
    alert: Option<Vec<AlertSection>>,
    alarm: Option<Vec<AlarmSection>>,
    mail: Option<MailSection>,
    ping: Option<PingSection>,
    report: Option<ReportSection>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [accounts]", default)]
struct AccountsSection {
    require_second_factor: Option<Flag>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [audit]", default)]
struct AuditSection {
    keep_days: Option<Number>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [hub]", default)]
struct HubSection {
    name: Option<Text>,
    listen: Option<Text>,
    network_threads: Option<Integer>,
    public_url: Option<Text>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [vault]", default)]
struct VaultSection {
    dir: Option<Text>,
    disk: Option<Vec<DiskSection>>,
    keep_days_max: Option<Number>,
    keep_gb_max: Option<Number>,
    keep_days_min: Option<Number>,
    site_keep_days_min: Option<Number>,
    shorten_after_s: Option<Integer>,
    scrub_days: Option<Number>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [limits]", default)]
struct LimitsSection {
    sites_max: Option<Integer>,
    vault_gb_per_site_max: Option<Number>,
    tail_mb_per_site_max: Option<Integer>,
    ledgers_per_site_max: Option<Integer>,
}

const IDENTITY: IdentityDefaults =
    IdentityDefaults { certificate: defaults::HUB_CERTIFICATE, key: defaults::HUB_KEY };

fn public_url(text: &str) -> Result<input::Noted<url::Url>, String> {
    let example = "write, for example, \"https://hub.example.com\"";
    let url =
        input::url::read_ignoring_login(text, "https").map_err(|error| format!("{error}; {example}"))?;
    match ["http", "https"].contains(&url.value.scheme()) && url.value.path() == "/" {
        true => Ok(url),
        false => Err(format!("is not a web address without a path; {example}")),
    }
}

fn check(file: HubFile, mut check: Validator) -> ValidationResult<HubConfig> {
    let section = file.hub.unwrap_or_default();
    let name = section.name.map_or_else(|| defaults::HUB_NAME.to_owned(), |name| name.0);
    let name = check.parsed("hub.name", &name, |name| check_slug(name).map(|()| name.to_owned()));
    let listen = check.listen("hub.listen", section.listen, defaults::HUB_LISTEN);
    let (default, range) = (QuicThreads::of_this_hub().into(), 1..=HUB_THREADS_MAX.into());
    let threads = check.integer("hub.network_threads", section.network_threads, default, range);
    let public_url = section.public_url.and_then(|text| check.noted("hub.public_url", &text.0, public_url));
    let identity = file.identity.unwrap_or_default().check(&IDENTITY, true, &mut check);

    let section = file.vault.unwrap_or_default();
    let dir = check.folder("vault.dir", section.dir, defaults::VAULT_DIR);
    let keep = (section.keep_days_max, section.keep_gb_max);
    let (default, range) = (defaults::KEEP_DAYS_MIN, defaults::KEEP_DAYS_MIN_RANGE);
    let keep_days_min = check.number("vault.keep_days_min", section.keep_days_min, range).unwrap_or(default);
    let disks = disks::configured_disks("vault", &dir, section.disk.unwrap_or_default(), &mut check);
    let vault = VaultConfig {
        dir,
        disks,
        keep: retention::settings::retention_policy("vault", keep, RetentionPolicy::default(), &mut check)
            .unwrap_or_default(),
        keep_min: Duration::from_secs_f64(keep_days_min.max(0.0) * 86_400.0),
        site_keep_days_min: check
            .number("vault.site_keep_days_min", section.site_keep_days_min, defaults::KEEP_DAYS_MIN_RANGE)
            .unwrap_or(default),
        shorten_after: section.shorten_after_s.map(|stated| {
            let range = defaults::SHORTEN_AFTER_S_RANGE;
            Duration::from_secs(check.integer("vault.shorten_after_s", Some(stated), 0, range))
        }),
        scrub: scrub::settings::scrub_interval("vault", section.scrub_days, &mut check),
    };

    let store = file.store.and_then(|section| section.check(&mut check));
    let lock = store.as_ref().and_then(|store| store.lock);
    if let Some(lock) = lock.filter(|lock| vault.keep.age_max.is_some_and(|age| age < lock.length)) {
        let effect = match lock.past_retention {
            true => "footage stays in the store long after it has expired",
            false => "footage is locked only until it expires",
        };
        check.warn("store.lock_days", format!("is longer than vault.keep_days_max, so {effect}"));
    }
    let http = file.http.unwrap_or_default().check(defaults::HUB_HTTP_LISTEN, &mut check);
    let http_listen = http.as_ref().map(|http| http.listen);
    let acme = file.acme.and_then(|section| section.check(listen, http_listen, &mut check));
    let has_certificate = http.as_ref().is_none_or(|http| http.tls.is_some());
    let rtsp = file.rtsp.unwrap_or_default().check(has_certificate, &mut check);
    let limits = limits(file.limits.unwrap_or_default(), &mut check);
    let own = name.clone().unwrap_or_default();
    let standby = file.standby.unwrap_or_default().check(file.failback.unwrap_or_default(), &own, &mut check);
    let drills = drill::check(file.drill.unwrap_or_default(), &mut check);
    let control = file.control.unwrap_or_default().check(&own, &mut check);
    let openid = file.openid.and_then(|section| section.check(&mut check));
    let alert = file.alert.unwrap_or_default();
    let alerts =
        AlertSections { alert, mail: file.mail, ping: file.ping, report: file.report }.check(&mut check);
    let alarms = alert::config::check_alarms(file.alarm.unwrap_or_default(), &mut check);
    let requires_second_factor = check.flag(file.accounts.unwrap_or_default().require_second_factor, false);
    let recovery_fingerprint = file.encryption.unwrap_or_default().check(&mut check);
    let approvals = file.approvals.unwrap_or_default().check(&mut check);
    let keep_days = file.audit.unwrap_or_default().keep_days;
    let keep_days = check.number("audit.keep_days", keep_days, defaults::AUDIT_KEEP_DAYS_RANGE);
    let audit_keep = Duration::from_secs_f64(keep_days.unwrap_or(defaults::AUDIT_KEEP_DAYS) * 86_400.0);
    let mut config = (|| {
        let threads = threads.try_into().ok()?;
        let hub = NodeConfig { name: name?, listen: listen?, threads, public_url };
        Some(HubConfig {
            hub,
            identity,
            vault,
            store,
            http: http?,
            acme,
            rtsp,
            limits,
            standby: standby.addresses,
            policy: standby.policy,
            modules: Vec::new(),
            modules_max: standby.modules_max,
            drills,
            control: control?,
            audit_keep,
            requires_second_factor,
            approvals,
            recovery_fingerprint,
            openid,
            alerts,
            alarms,
        })
    })();
    if let Some(config) = &mut config {
        config.modules = modules::check(file.module.unwrap_or_default(), config, &mut check);
    }
    check.finish(config)
}

fn limits(section: LimitsSection, check: &mut Validator) -> PerSiteLimits {
    let (default, range) = (defaults::SITES_MAX, defaults::SITES_MAX_RANGE);
    let sites = check.integer("limits.sites_max", section.sites_max, default, range);
    let vault_gb =
        check.number("limits.vault_gb_per_site_max", section.vault_gb_per_site_max, defaults::KEEP_GB_RANGE);
    let tail_mb = check.integer(
        "limits.tail_mb_per_site_max",
        section.tail_mb_per_site_max,
        defaults::TAIL_MB_PER_SITE_MAX,
        defaults::TAIL_MB_PER_SITE_RANGE,
    );
    let ledgers = check.integer(
        "limits.ledgers_per_site_max",
        section.ledgers_per_site_max,
        defaults::LEDGERS_PER_SITE_MAX,
        defaults::LEDGERS_PER_SITE_RANGE,
    );
    PerSiteLimits {
        sites_max: usize::try_from(sites).unwrap_or(usize::MAX),
        ledgers_per_site_max: usize::try_from(ledgers).unwrap_or(usize::MAX),
        tail_bytes_per_site_max: tail_mb.saturating_mul(1 << 20),
        memory_bytes: defaults::memory_bytes(sites),
        vault_bytes_per_site_max: vault_gb.map(|gb| (gb * 1e9) as u64),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use wire::SiteId;

    use super::*;

    fn load(text: &str, env: &[(&str, &str)]) -> (tempfile::TempDir, ValidationResult<HubConfig>) {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("hub.toml");
        fs::write(&file, text).unwrap();
        for file in [defaults::CA, defaults::HUB_CERTIFICATE, defaults::HUB_KEY] {
            fs::write(folder.path().join(file), "").unwrap();
            fs::set_permissions(folder.path().join(file), fs::Permissions::from_mode(0o600)).unwrap();
        }
        let env = env.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let outcome = load_hub_with_env(&file, env);
        (folder, outcome)
    }

    #[test]
    fn an_empty_file_gets_every_default() {
        let (folder, outcome) = load("", &[]);
        let (config, warnings) = outcome.unwrap();
        assert_eq!(warnings, []);
        assert_eq!(config.hub.name, "hub-1");
        assert_eq!(config.hub.listen.port(), enroll::address::HUB_PORT);
        assert_eq!(config.identity.certificate, folder.path().join("hub.pem"));
        assert_eq!(config.http.listen.to_string(), "127.0.0.1:8080");
        assert_eq!(config.limits.memory_bytes, 2_000 << 20);
    }

    #[test]
    fn standby_room_grows_with_cores_and_memory_between_two_bounds() {
        let room = |cores, gib: u64| {
            let machine = machine::Machine { cores, memory_bytes: gib << 30 };
            (defaults::standby_streams_max(machine), defaults::standby_rate_mbit_max(machine) as u64)
        };
        assert_eq!([room(1, 64), room(64, 1), room(64, 0)], [(64, 400); 3]);
        assert_eq!([room(2, 64), room(64, 4)], [(128, 800); 2]);
        assert_eq!([room(8, 16), room(16, 32), room(256, 1024)], [(512, 3200), (1024, 3600), (1024, 3600)]);
    }

    #[test]
    fn standby_room_is_that_of_this_machine_unless_it_is_stated() {
        let room = |text| {
            let policy = load(text, &[]).1.unwrap().0.policy;
            (u64::from(policy.streams_max), policy.rate_bps_max)
        };
        let machine = machine::Machine::this();
        let rate = (defaults::standby_rate_mbit_max(machine) * 1e6) as u64;
        assert_eq!(room(""), (defaults::standby_streams_max(machine), rate));
        assert_eq!(room("[standby]\nstreams_max = 0\n"), (0, rate));
        assert_eq!(room("[standby]\nstreams_max = 5000\nrate_mbit_max = 10\n"), (5000, 10_000_000));
    }

    #[test]
    fn all_problems_are_found_at_once() {
        let text = "[hub]\nname = \"Hub 1\"\nlisten = \"7443\"\n[vault]\nshorten_after_s = -1\nscrub_days = \"many\"\n[limits]\nsite_max = 3\n\
                    [identity]\nkey = \"nowhere.pem\"\n";
        let (_folder, outcome) = load(text, &[("HOLDFAST__LIMITS__SITES_MAX", "0")]);
        let problems = outcome.unwrap_err();
        let mut keys: Vec<&str> = problems.iter().map(|problem| problem.key.as_str()).collect();
        keys.sort_unstable();
        assert_eq!(
            keys,
            [
                "HOLDFAST__LIMITS__SITES_MAX",
                "hub.listen",
                "hub.name",
                "identity.key",
                "limits.site_max",
                "vault.scrub_days",
                "vault.shorten_after_s",
            ]
        );
    }

    #[test]
    fn the_limits_of_one_site_can_be_set() {
        let text = "[limits]\nledgers_per_site_max = 20\ntail_mb_per_site_max = 9\n";
        let (HubConfig { limits, .. }, warnings) = load(text, &[]).1.unwrap();
        assert_eq!((limits.ledgers_per_site_max, limits.tail_bytes_per_site_max), (20, 9 << 20));
        assert_eq!(warnings, []);
    }

    #[test]
    fn an_unknown_section_is_refused_if_it_sets_something_or_looks_misspelt() {
        assert_eq!(load("[retired]\n# key = 1\n[vault.retired]\n", &[]).1.unwrap().1, []);
        for (text, key) in
            [("[retired]\nkey = 1\n", "retired"), ("[rstp]\n", "rstp"), ("[[retired]]\n", "retired")]
        {
            let problems = load(text, &[]).1.unwrap_err();
            assert_eq!(Vec::from_iter(problems.iter().map(|problem| &problem.key)), [key]);
        }
    }

    #[test]
    fn environment_overrides_the_file_and_readable_key_files_warn() {
        let (folder, outcome) = load("[hub]\nname = \"a\"\n", &[("HOLDFAST__HUB__NAME", "b")]);
        assert_eq!(outcome.unwrap().0.hub.name, "b");
        let key = folder.path().join(defaults::HUB_KEY);
        fs::set_permissions(key, fs::Permissions::from_mode(0o644)).unwrap();
        let (_, warnings) = load_hub_with_env(&folder.path().join("hub.toml"), std::iter::empty()).unwrap();
        assert_eq!(warnings.len(), 1);
        assert_eq!(warnings[0].key, "identity.key");
    }

    #[test]
    fn ranges_of_sites_are_checked() {
        let rule = "[[standby.map]]\nsite = \"shop-1\"\nfrom = \"192.168.1.0/24\"\nto = ";
        let (_folder, outcome) = load(&format!("{rule}\"10.7.1.0/24\"\n"), &[]);
        assert_eq!(outcome.unwrap().0.standby.map.len(), 1);
        let (_folder, outcome) =
            load(&format!("{rule}\"10.7.0.0/16\"\n[[standby.map]]\nsite = \"Shop\"\n"), &[]);
        let problems = outcome.unwrap_err();
        let keys: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
        assert_eq!(
            keys,
            ["standby.map[0].to", "standby.map[1].site", "standby.map[1].from", "standby.map[1].to"]
        );
    }

    #[test]
    fn addresses_of_cameras_are_checked() {
        let allow = "[[standby.allow]]\nsite = \"shop-1\"\ncameras = ";
        let (_folder, outcome) = load(&format!("{allow}[\"10.7.1.0/24\", \"10.8.0.9/32\"]\n"), &[]);
        assert_eq!(outcome.unwrap().0.standby.allowed(&SiteId::new("shop-1").unwrap()).len(), 2);
        let (_folder, outcome) = load(&format!("{allow}[\"10.7.1.0\"]\n[[standby.allow]]\n"), &[]);
        let problems = outcome.unwrap_err();
        let keys: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
        assert_eq!(
            keys,
            ["standby.allow[0].cameras[0]", "standby.allow[1].site", "standby.allow[1].cameras"]
        );
    }

    #[test]
    fn planned_drills_are_checked() {
        let drill =
            "[[drill]]\nsites = [\"shop-1\"]\nkind = \"wan\"\nat = \"03:30\"\nevery_h = 24\n[[drill]]\n";
        let (_folder, outcome) = load(drill, &[]);
        let drills = outcome.unwrap().0.drills;
        assert_eq!((drills[0].at_s, drills[0].every.as_secs()), (Some(12_600), 86_400));
        assert!(drills[0].shadow && drills[1].shadow && drills[1].sites.is_empty(), "{drills:?}");
        let wrong =
            "[[drill]]\nkind = \"site\"\nshadow = false\nlength_s = 1\nat = \"3.30\"\nsites = [\"Shop\"]\n";
        let (_folder, outcome) = load(wrong, &[]);
        let problems = outcome.unwrap_err();
        let mut keys: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
        keys.sort_unstable();
        assert_eq!(keys, ["drill[0].at", "drill[0].length_s", "drill[0].shadow", "drill[0].sites"]);
    }

    #[test]
    fn a_store_is_checked() {
        let store =
            load("[store]\nurl = \"file:///mnt/footage\"\ncache_mb = 5\n", &[]).1.unwrap().0.store.unwrap();
        assert_eq!((store.upload_every.as_secs(), store.cache_bytes_max), (120, Some(5_000_000)));
        let wrong = "[store]\nurl = \"s3://footage\"\nendpoint = \"nas/footage\"\nupload_every_s = 0\n";
        let problems = load(wrong, &[]).1.unwrap_err();
        let keys: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
        assert_eq!(
            keys,
            ["store.upload_every_s", "store.access_key_id", "store.secret_access_key_file", "store.endpoint"]
        );
    }

    #[test]
    fn a_public_name_is_enough_and_never_takes_a_port_of_the_installation() {
        let section = "[acme]\nname = \"hub.example.com\"\n";
        let (config, warnings) = load(section, &[]).1.unwrap();
        let acme = config.acme.unwrap();
        assert_eq!(
            (acme.url().as_str(), acme.listen.port(), warnings.len()),
            ("https://hub.example.com", 443, 0)
        );
        for (text, key, other) in [
            ("[acme]\nname = \"hub.example.com:8080\"\n".to_owned(), "acme.name", "http.listen"),
            (format!("{section}[hub]\nlisten = \"[::]:443\"\n"), "acme.name", "hub.listen"),
            (format!("{section}listen = \"127.0.0.1:8080\"\n"), "acme.listen", "http.listen"),
            (format!("{section}directory = \"http://ca.example\"\n"), "acme.directory", "https://"),
        ] {
            let problems = load(&text, &[]).1.unwrap_err();
            assert!(problems.iter().any(|one| one.key == key && one.message.contains(other)), "{problems:?}");
        }
    }

    #[test]
    fn every_section_lists_its_keys() {
        assert!(HUB_SECTIONS.iter().all(|section| !hub_config_keys(section).is_empty()));
    }
}

//! Checks that both daemons, and both ends of a connection, accept the files that `init` creates.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use cluster::config::{HUB_SECTIONS, HubConfig, hub_config_keys, load_hub_with_env};
use service::config::{ConfigProblem, Secret, ValidationResult};
use site_agent::config::{SITE_SECTIONS, SiteConfig, load_site_with_env, site_config_keys};
use wire::transport::{CertificateSubject, Identity};

use super::*;

fn site(id: &str) -> SitePlan {
    SitePlan::new(SiteId::new(id).unwrap())
}

fn load_site(file: &Path) -> ValidationResult<SiteConfig> {
    load_site_with_env(file, std::iter::empty())
}

fn load_hub(file: &Path) -> ValidationResult<HubConfig> {
    load_hub_with_env(file, std::iter::empty())
}

/// Every file with its mode.
fn tree(dir: &Path) -> BTreeMap<String, u32> {
    let mut found = BTreeMap::new();
    let mut folders = vec![dir.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path.clone());
            }
            let mode = path.metadata().unwrap().permissions().mode() & 0o777;
            found.insert(path.strip_prefix(dir).unwrap().display().to_string(), mode);
        }
    }
    found
}

fn contents(dir: &Path) -> BTreeMap<String, String> {
    let files = tree(dir).into_keys().filter(|name| dir.join(name).is_file());
    files.map(|name| (name.clone(), fs::read_to_string(dir.join(name)).unwrap())).collect()
}

#[test]
fn the_daemons_accept_the_generated_files() {
    let temp = tempfile::tempdir().unwrap();
    let mut plan = InstallationPlan::new(temp.path().join("estate"));
    plan.hub = Some(HubPlan::new("hub-1"));
    plan.sites = vec![site("shop-1"), site("shop-2")];
    let made = init(&plan).unwrap();

    let modes = tree(&plan.dir);
    let private: Vec<&str> =
        modes.iter().filter(|(_, mode)| *mode & 0o077 == 0).map(|(name, _)| name.as_str()).collect();
    assert_eq!(
        private,
        [
            "ca",
            "ca/ca-key.pem",
            "ca/issuer-key.pem",
            "hub/https-key.pem",
            "hub/hub-key.pem",
            "hub/issuer-key.pem",
            "sites/shop-1/https-key.pem",
            "sites/shop-1/site-key.pem",
            "sites/shop-1/site.toml",
            "sites/shop-2/https-key.pem",
            "sites/shop-2/site-key.pem",
            "sites/shop-2/site.toml",
        ]
    );
    let files = modes.keys().filter(|name| plan.dir.join(name).is_file()).count();
    assert_eq!(files, 4 + 8 + 6 + 6, "{modes:#?}");

    let (hub, warnings) = load_hub(made.hub.as_deref().unwrap()).unwrap();
    assert_eq!(warnings, []);
    assert_eq!(hub.hub.name, "hub-1");
    let files = &hub.identity;
    let identity = Identity::load(&files.ca, &files.certificate, &files.key).unwrap();
    identity.check(wire::clock::wall()).unwrap();
    assert!(matches!(identity.holder(), CertificateSubject::Hub(node) if node == "hub-1"));

    for (id, config) in &made.sites {
        let (site, warnings) = load_site(config).unwrap();
        let keys: Vec<&str> = warnings.iter().map(|warning| warning.key.as_str()).collect();
        assert_eq!(keys, ["camera"], "only cameras are left to do");
        assert_eq!(&site.site.id, id);
        assert_eq!(site.hub.unwrap().address.to_string(), "hub.holdfast.internal:7443");
        let files = &site.identity;
        let identity = Identity::load(&files.ca, &files.certificate, &files.key).unwrap();
        identity.check(wire::clock::wall()).unwrap();
        assert!(matches!(identity.holder(), CertificateSubject::Site(site) if site == id));
    }
}

#[test]
fn existing_files_are_never_overwritten() {
    let temp = tempfile::tempdir().unwrap();
    let mut plan = InstallationPlan::new(temp.path());
    plan.hub = Some(HubPlan::new("hub-1"));
    plan.sites = vec![site("shop-1")];
    init(&plan).unwrap();
    let before = contents(temp.path());

    // A new site beside one that exists is not made either.
    plan.sites.push(site("shop-2"));
    let refused = init(&plan).unwrap_err().to_string();
    for file in ["hub/hub.toml", "hub/hub-key.pem", "sites/shop-1/site.toml"] {
        assert!(refused.contains(file), "{refused}");
    }
    assert!(refused.contains("`holdfast revoke SITE`"), "how a stolen machine is replaced: {refused}");
    assert_eq!(contents(temp.path()), before);

    plan.hub = None;
    plan.sites = vec![site("shop-2"), site("shop-2")];
    assert!(init(&plan).unwrap_err().to_string().contains("twice"));
    plan.sites = vec![];
    assert!(init(&plan).unwrap_err().to_string().contains("nothing to create"));
    assert_eq!(contents(temp.path()), before);
}

#[test]
fn a_site_can_be_added_later() {
    let temp = tempfile::tempdir().unwrap();
    let args = |sites: &[&str]| Args {
        dir: temp.path().to_owned(),
        sites: sites.iter().map(|id| SiteId::new(*id).unwrap()).collect(),
        hub: Vec::new(),
        hub_address: Some("10.0.0.1:7443".parse().unwrap()),
        renew: false,
    };
    run(args(&["shop-1"])).unwrap();
    let before = contents(temp.path());
    assert!(before.contains_key("hub/hub.toml"));

    run(args(&["shop-2"])).unwrap();
    let after = contents(temp.path());
    assert!(before.iter().all(|(name, text)| after[name] == *text));
    assert_eq!(after["ca/ca.pem"], after["sites/shop-2/ca.pem"]);
    let (config, _) = load_site(&temp.path().join("sites/shop-2/site.toml")).unwrap();
    let files = &config.identity;
    // Vouched for by the authority of the first run.
    let hub_ca = temp.path().join("hub/ca.pem");
    let identity = Identity::load(&hub_ca, &files.certificate, &files.key).unwrap();
    identity.check(wire::clock::wall()).unwrap();

    fs::remove_file(temp.path().join("ca/ca-key.pem")).unwrap();
    let refused = format!("{:#}", run(args(&["shop-3"])).unwrap_err());
    assert!(refused.contains("ca-key.pem"), "{refused}");
    assert!(!temp.path().join("sites/shop-3").exists());
}

#[test]
fn a_site_added_later_inherits_the_hub_address() {
    let temp = tempfile::tempdir().unwrap();
    let add = |site: &str, hub_address: Option<&str>| {
        run(Args {
            dir: temp.path().to_owned(),
            sites: vec![SiteId::new(site).unwrap()],
            hub: Vec::new(),
            hub_address: hub_address.map(|address| address.parse().unwrap()),
            renew: false,
        })
    };
    let address = |site: &str| {
        let file = temp.path().join("sites").join(site).join("site.toml");
        load_site(&file).unwrap().0.hub.unwrap().address.to_string()
    };
    add("shop-1", Some("hub.example.com:7443")).unwrap();
    add("shop-2", None).unwrap();
    assert_eq!(address("shop-2"), "hub.example.com:7443");
    add("shop-3", Some("_holdfast._udp.example.com")).unwrap();
    let unclear = add("shop-4", None).unwrap_err().to_string();
    assert!(unclear.contains("hub.example.com:7443") && unclear.contains("--hub-address"), "{unclear}");
    add("shop-4", Some("hub.example.com:7443")).unwrap();
}

#[test]
fn a_renewal_changes_certificates_and_nothing_else() {
    let temp = tempfile::tempdir().unwrap();
    let mut plan = InstallationPlan::new(temp.path());
    plan.hub = Some(HubPlan::new("hub-1"));
    plan.sites = vec![SitePlan {
        cameras: vec![PlannedCamera::new("till-1", "rtsp://10.0.0.5/one")],
        ..site("shop-1")
    }];
    init(&plan).unwrap();
    let (before, modes) = (contents(temp.path()), tree(temp.path()));
    let folders = renew(temp.path(), &[SiteId::new("shop-1").unwrap()], &["hub-1".to_owned()]).unwrap();
    let after = contents(temp.path());
    assert_eq!(tree(temp.path()), modes);
    let changed: Vec<&String> =
        after.iter().filter(|(name, text)| before[*name] != **text).map(|(name, _)| name).collect();
    assert_eq!(
        changed,
        [
            "hub/https-key.pem",
            "hub/https.pem",
            "hub/hub.pem",
            "sites/shop-1/https-key.pem",
            "sites/shop-1/https.pem",
            "sites/shop-1/site-key.pem",
            "sites/shop-1/site.pem"
        ],
        "the hub keeps its key: log-ins of cameras are sealed to it"
    );
    for (folder, name) in folders.iter().zip(["site", "hub"]) {
        let file = |end: &str| folder.join(format!("{name}{end}"));
        let identity = Identity::load(&folder.join("ca.pem"), &file(".pem"), &file("-key.pem")).unwrap();
        identity.check(wire::clock::wall()).unwrap();
    }
    let names = enroll::authority::read_subject_alt_names(&temp.path().join("hub/https.pem")).unwrap();
    assert_eq!(names, ["localhost", "127.0.0.1", "hub.holdfast.internal"]);
    let unknown = renew(temp.path(), &[SiteId::new("shop-2").unwrap()], &[]).unwrap_err().to_string();
    assert!(unknown.contains("run without --renew"), "{unknown}");
    assert!(
        renew(temp.path(), &[], &["hub-2".to_owned()]).unwrap_err().to_string().contains("no hub node hub-2")
    );
}

#[test]
fn all_settings_of_a_plan_reach_the_generated_files() {
    let temp = tempfile::tempdir().unwrap();
    let mut plan = InstallationPlan::new(temp.path());
    plan.hub_address = "127.0.0.1:17443".parse().unwrap();
    plan.hub = Some(HubPlan {
        name: "hub-9".to_owned(),
        listen: Some("127.0.0.1:17443".to_owned()),
        http_listen: Some("127.0.0.1:0".to_owned()),
        vault_dir: Some("vault".to_owned()),
        ..HubPlan::default()
    });
    let mut camera = PlannedCamera::new("till-1", "rtsp://127.0.0.1:8554/@name@?a=\"b\"");
    camera.name = Some("Till \"1\" \\ @id@\n".to_owned());
    camera.streams[0].credentials = Some(("viewer".to_owned(), Secret::new("p\"w\\\u{7f}ü@")));
    plan.sites = vec![SitePlan {
        name: Some("@hub_address@ \"".to_owned()),
        archive_dir: Some("footage".to_owned()),
        segment_s: Some(4),
        fragment_ms: Some(500),
        http_listen: Some("127.0.0.2:0".to_owned()),
        cameras: vec![camera, PlannedCamera::new("till-2", "rtsp://127.0.0.1:8554/two")],
        ..site("shop-1")
    }];
    let srv: wire::discover::HubAddress = "_holdfast._udp.example.com".parse().unwrap();
    plan.sites.push(SitePlan { hub_address: Some(srv.clone()), ..site("shop-2") });
    let made = init(&plan).unwrap();

    let (hub, _) = load_hub(made.hub.as_deref().unwrap()).unwrap();
    assert_eq!((hub.hub.name.as_str(), hub.hub.listen.port()), ("hub-9", 17443));
    assert_eq!(hub.vault.dir, temp.path().join("hub/vault"));
    let (other, _) = load_site(&made.sites[1].1).unwrap();
    assert_eq!(other.hub.unwrap().address, srv);
    let (site, warnings) = load_site(&made.sites[0].1).unwrap();
    assert_eq!(warnings, []);
    assert_eq!(site.hub.as_ref().unwrap().address, plan.hub_address);
    assert_eq!(site.site.name, "@hub_address@ \"");
    assert_eq!(site.archive.dir, temp.path().join("sites/shop-1/footage"));
    assert_eq!((site.archive.segment.as_secs(), site.archive.fragment.as_millis()), (4, 500));
    assert_eq!(site.http.listen.to_string(), "127.0.0.2:0");
    assert_eq!(site.cameras.len(), 2);
    assert_eq!(site.cameras[0].name, "Till \"1\" \\ @id@\n");
    let credentials = site.cameras[0].streams[0].credentials.as_ref().unwrap();
    assert_eq!(credentials.password.reveal(), "p\"w\\\u{7f}ü@");
}

/// The template with every commented key and the example camera turned on.
fn uncommented(text: &str, skip: &[&str]) -> String {
    let is_setting = |line: &str| {
        let key = line.split(" = ").next().unwrap_or_default();
        let known = !key.is_empty() && key.bytes().all(|b| b.is_ascii_lowercase() || b == b'_');
        line.starts_with('[') || (known && line.contains(" = ") && !skip.contains(&key))
    };
    let lines = text.lines().map(|line| line.trim_start_matches(['#', ' ']));
    lines.filter(|line| is_setting(line)).map(|line| format!("{line}\n")).collect()
}

#[test]
fn templates_have_every_key() {
    let known = |keys: fn(&str) -> &'static [&'static str], sections: &[&'static str]| {
        // Cameras of other sites are written like a site's own.
        let own = sections.iter().filter(|section| !section.is_empty() && !section.starts_with("host[0]."));
        own.flat_map(|section| keys(section).iter().map(move |key| (*section, *key))).collect::<Vec<_>>()
    };
    let site = template::site(&site("shop-1"), &InstallationPlan::new("").hub_address);
    let hub = template::hub(&HubPlan::new("hub-1"));
    for (text, keys) in
        [(&site, known(site_config_keys, SITE_SECTIONS)), (&hub, known(hub_config_keys, HUB_SECTIONS))]
    {
        for (section, key) in keys.into_iter().filter(|(_, key)| {
            !["stream", "limit", "path", "window", "map", "allow", "member", "disk", "camera", "group"]
                .contains(key)
        }) {
            let header = match section {
                "uplink.path[0]" => "[[uplink.path]]",
                "uplink.limit[0]" => "[[uplink.limit]]",
                "uplink.window[0]" => "[[uplink.window]]",
                "standby.map[0]" => "[[standby.map]]",
                "standby.allow[0]" => "[[standby.allow]]",
                "control.member[0]" => "[[control.member]]",
                "openid.group[0]" => "[[openid.group]]",
                "drill[0]" => "[[drill]]",
                "alert[0]" => "[[alert]]",
                "alarm[0]" => "[[alarm]]",
                "module[0]" => "[[module]]",
                "event_token[0]" => "[[event_token]]",
                "watch_token[0]" => "[[watch_token]]",
                "archive.disk[0]" => "[[archive.disk]]",
                "vault.disk[0]" => "[[vault.disk]]",
                "host[0]" => "[[host]]",
                "camera[0]" => "[[camera]]",
                "camera[0].stream[0]" => "[[camera.stream]]",
                other => &format!("[{other}]"),
            };
            let examples: Vec<_> = text.split(&format!("{header}\n")).skip(1).collect();
            assert!(!examples.is_empty(), "no {header}");
            let end = |rest: &str| rest.find("\n[").into_iter().chain(rest.find("\n# [[")).min();
            let mut lines = examples.iter().flat_map(|rest| rest[..end(rest).unwrap_or(rest.len())].lines());
            let written = lines.any(|line| {
                line.trim_start_matches(['#', ' '])
                    .strip_prefix(key)
                    .is_some_and(|rest| rest.starts_with(" = "))
            });
            assert!(written, "{header} has no {key}");
        }
    }
}

/// Loads `text` in place of a configuration that init made.
fn reload<T>(
    file: &Path,
    text: &str,
    load: impl Fn(&Path) -> ValidationResult<T>,
) -> Result<T, Vec<ConfigProblem>> {
    let file = file.with_file_name("other.toml");
    fs::write(&file, text).unwrap();
    load(&file).map(|(config, _)| config)
}

/// The template's HTTPS settings are examples, not defaults.
const HTTPS: &str =
    "[http]\ncertificate = \"https.pem\"\nkey = \"https-key.pem\"\ntrusted_proxies = [\"127.0.0.1\"]\n";

/// So are its addresses for RTSP.
const RTSP: &str = "[rtsp]\ntls_listen = \"0.0.0.0:8322\"\nlisten = \"127.0.0.1:8554\"\nudp_port = 8000\n\
                    public_url = \"rtsps://video.example.com:8322\"\n";

/// And all of `[acme]`.
const ACME: &str = "[acme]\nname = \"hub.example.com\"\nlisten = \"[::]:443\"\ncontact = \"ops@example.com\"\n\
                    directory = \"https://ca.example.com/acme/directory\"\n";

const ALERTS: &str = r#"
[[alert]]
name = "on call"
mail = ["ops@example.com"]
webhook = "https://example.com/hook"
secret = "a long and random text"
template = '{"text": "{escaped_text}"}'
sites = ["shop-1"]
labels = { region = "north" }
kinds = ["not_recorded", "unknown"]
[[alert]]
events = ["person", "motion"]
mail = ["guard@example.com"]
cameras = ["back-door"]
hours = ["except mon-fri 07:00-20:00"]
time_zone = "Europe/Berlin"
[[alert]]
alarms_after_s = 120
mail = ["supervisor@example.com"]
[[alarm]]
sites = ["shop-1"]
labels = { region = "north" }
cameras = ["back-door"]
hours = ["except mon-fri 07:00-20:00"]
time_zone = "Europe/Berlin"
[[module]]
name = "people"
command = ["/opt/people/people.py"]
read = ["/opt/people"]
[mail]
server = "smtp.example.com"
from = "Holdfast <holdfast@example.com>"
username = "holdfast"
password = "secret"
[ping]
url = "https://ping.example.com/TOKEN"
[report]
mail = ["ops@example.com"]
"#;

#[test]
fn templates_show_the_defaults() {
    let temp = tempfile::tempdir().unwrap();
    let mut plan = InstallationPlan::new(temp.path());
    plan.hub = Some(HubPlan::new("hub-1"));
    plan.sites = vec![site("shop-1")];
    let made = init(&plan).unwrap();

    let file = made.hub.as_deref().unwrap();
    // A node's failure domain defaults to its name.
    let skip = [
        "domain",
        "label",
        "keep_days_max",
        "keep_gb_max",
        "vault_gb_per_site_max",
        "password_file",
        "sites_at_once",
    ];
    let of_machine = ["streams_max", "rate_mbit_max", "uplink_mbit", "network_threads"];
    let full = uncommented(&fs::read_to_string(file).unwrap(), &[&skip[..], &of_machine].concat());
    // Only a file without this key behaves as released ones do.
    assert!(full.contains("\nshorten_after_s = 259200\n"));
    let full = full.replace("\nshorten_after_s = 259200\n", "\n");
    // These files would be read at once.
    let full = full.replace("secret_file = \"webhook-secret\"\n", "").replace("ca = \"mail-ca.pem\"\n", "");
    // An example, not a default.
    let full = full.replace("public_url = \"https://hub.example.com\"\n", "");
    let full = full.replace("ca = \"acme-ca.pem\"\n", "");
    let full = full.replace("proxy = \"http://USER:PASSWORD@proxy.example.com:3128\"\n", "");
    fs::write(file.with_file_name("openid-secret"), "").unwrap();
    fs::set_permissions(file.with_file_name("openid-secret"), fs::Permissions::from_mode(0o600)).unwrap();
    let full = reload(file, &full, load_hub).unwrap();
    let bare = "[[control.member]]\nnode = 1\nname = \"hub-1\"\naddress = \"hub-1.example.com:7443\"\n[[standby.map]]\nsite = \"shop-1\"\nfrom = \"192.168.1.0/24\"\nto = \"10.7.1.0/24\"\n\
                [[standby.allow]]\nsite = \"shop-1\"\ncameras = [\"10.7.1.0/24\"]\n[[drill]]\nsites = [\"shop-1\"]\nat = \"03:30\"\n\
                [[vault.disk]]\ndir = \"/mnt/disk2\"\n\
                [store]\nurl = \"s3://footage/hub\"\nendpoint = \"https://s3.example.com\"\naccess_key_id = \"holdfast\"\n\
                secret_access_key_file = \"store-secret\"\nca = \"store-ca.pem\"\nupload_memory_mb = 1024\ncache_mb = 500000\nstandby_room_mb = 50000\nlock_days = 14\n\
                [openid]\nissuer = \"https://login.example.com/\"\nclient_id = \"holdfast\"\n\
                hub = \"https://hub.example.com:8080/\"\ngroups_scope = \"groups\"\n\
                [[openid.group]]\nname = \"security\"\nrole = \"operator\"\nsites = [\"shop-1\"]\n\
                cameras = [\"entrance\", \"till-*\"]\nlast_minutes = 60\n";
    let bare = reload(file, &format!("{HTTPS}{ACME}{RTSP}{bare}{ALERTS}"), load_hub).unwrap();
    assert_eq!(format!("{full:?}"), format!("{bare:?}"));

    let file = &made.sites[0].1;
    let skip = [
        "password_file",
        "quirks",
        "time_zone",
        "percent_max",
        "keep_days_max",
        "keep_gb_max",
        "restore_mbit_max",
        "encrypt",
        "onvif",
        "motion_masks",
        "partner_key",
        "proxy",
    ];
    let full = uncommented(&fs::read_to_string(file).unwrap(), &skip);
    // Not every controller knows a contracted rate.
    let full = full.replacen("rate_mbit_max = 20\n", "", 1);
    // That of [pair], which has no default.
    let full = full.replacen("rate_mbit_max = 100\n", "", 1);
    fs::write(file.with_file_name("till-1.token"), "0123456789abcdef").unwrap();
    fs::write(file.with_file_name("wall.token"), "fedcba9876543210").unwrap();
    let mut full = reload(file, &full, load_site).unwrap();
    let bare = "[site]\nid = \"shop-1\"\n[hub]\naddress = \"hub.holdfast.internal:7443\"\n\
                [[archive.disk]]\ndir = \"/mnt/disk2\"\n\
                [[uplink.path]]\nname = \"wan\"\ninterface = \"eth0\"\nbudget_gb = 50\n\
                [[uplink.window]]\nfrom = \"22:00\"\nto = \"06:00\"\n\
                [[uplink.limit]]\nclass = \"backlog\"\npath = \"wan\"\nfrom = \"08:00\"\nto = \"20:00\"\nrate_mbit_max = 4\n[[camera]]\n\
                id = \"till-1\"\nname = \"Till 1\"\n[[camera.stream]]\nname = \"main\"\n\
                url = \"rtsp://10.0.0.5:554/stream1\"\nusername = \"viewer\"\npassword = \"secret\"\n\
                [[watch_token]]\nname = \"wall\"\ntoken_file = \"wall.token\"\ncameras = [\"till-*\"]\nlast_minutes = 60\n\
                [[event_token]]\nname = \"till-1\"\ntoken_file = \"till-1.token\"\n\
                [[module]]\nname = \"people\"\ncommand = [\"/usr/bin/python3\", \"/opt/people/people.py\"]\n\
                cameras = [\"till-1\"]\nread = [\"/opt/people\"]\n\
                [pair]\nshare_with = [\"shop-1-b\"]\nallow = [\"192.168.1.0/24\"]\n\
                [standby]\nhosts = [\"shop-1-b\"]\n[[host]]\nsite = \"shop-1-b\"\n[[host.camera]]\n\
                id = \"till-1\"\n[[host.camera.stream]]\nname = \"main\"\n\
                url = \"rtsp://10.0.0.5:554/stream1\"\n";
    let bare = reload(file, &format!("{HTTPS}{RTSP}{bare}"), load_site).unwrap();
    // A stated default differs in that it wins over the hub's settings.
    assert!(!load_site(file).unwrap().0.fleet.stated.tier);
    full.fleet.stated = bare.fleet.stated.clone();
    let full = format!("{full:?}").replace("is_rate_stated: true", "is_rate_stated: false");
    assert_eq!(full, format!("{bare:?}"));
}

#[test]
fn several_nodes_know_each_other() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().join("made");
    let args = |hub: &[&str]| Args {
        dir: dir.clone(),
        sites: vec![SiteId::new("shop-1").unwrap()],
        hub: hub.iter().map(|text| (*text).to_owned()).collect(),
        hub_address: None,
        renew: false,
    };
    let two = run(args(&["hub-1=a:7443", "hub-2=b:7443"])).unwrap_err();
    assert!(two.to_string().contains("create one node, or three"), "{two}");
    let nameless = run(args(&["hub-1=a:7443", "hub-2", "hub-3=c:7443"])).unwrap_err();
    assert!(nameless.to_string().contains("--hub hub-2 has no address"), "{nameless}");
    assert!(!dir.exists(), "something was made");
    run(args(&["hub-1=a:7443", "hub-2=b:7443", "hub-3=c:7443"])).unwrap();
    for (at, name) in ["hub-1", "hub-2", "hub-3"].into_iter().enumerate() {
        let (hub, _) = load_hub(&dir.join(name).join("hub.toml")).unwrap();
        assert_eq!((hub.hub.name.as_str(), hub.control.node.0), (name, at as u64 + 1));
        let addresses: Vec<_> = hub.control.members.values().map(|member| member.address.as_str()).collect();
        assert_eq!(addresses, ["a:7443", "b:7443", "c:7443"]);
    }
    run(Args { sites: vec![SiteId::new("shop-2").unwrap()], ..args(&[]) }).unwrap();
    assert!(!dir.join("hub").exists(), "a site that is added later needs no other hub");
}

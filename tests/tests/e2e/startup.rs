//! Installations with one defect each. `check` must find it, report it with the same message as `run`, and change nothing.

use std::collections::BTreeMap;
use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::TombstoneDestination;
use archive::{Archive, random_origin_id};
use ops::init::{HubPlan, InstallationPlan, SitePlan, init};
use serde_json::Value;
use testbed::rig::{CameraPlan, Process, programs};
use wire::SiteId;

/// The uid of `nobody`, for daemons that must not run as root.
const NOBODY: u32 = 65_534;
/// Timeout for a daemon to start.
const START: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// A hub, two sites, and their programs where any user can run them.
struct Installation {
    dir: tempfile::TempDir,
}

/// A daemon of an installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Daemon {
    Site,
    Hub,
}

use Daemon::{Hub, Site};

impl Daemon {
    fn program(self) -> &'static str {
        if self == Site { "site-agent" } else { "dc-hub" }
    }

    /// The log message that shows that it has started.
    fn at_work(self) -> &'static str {
        if self == Site { "recording started site=" } else { "listening for sites hub=" }
    }
}

/// Creates an installation whose certificates were issued `age` ago.
fn install(dir: &Path, age: Duration) -> anyhow::Result<()> {
    let mut plan = InstallationPlan::new(dir);
    plan.now = plan.now - age;
    plan.hub_address = "127.0.0.1:7443".parse()?;
    let (any, any_port) = (Some("127.0.0.1:0".to_owned()), Some("127.0.0.1:0".to_owned()));
    plan.hub = Some(HubPlan {
        listen: any,
        http_listen: any_port.clone(),
        vault_dir: Some("data/vault".to_owned()),
        control_dir: Some("data/control".to_owned()),
        ..HubPlan::new("hub-1")
    });
    let site = |name| -> anyhow::Result<SitePlan> {
        Ok(SitePlan {
            http_listen: any_port.clone(),
            archive_dir: Some("data/archive".to_owned()),
            free_low_mb: Some(12),
            ..SitePlan::new(SiteId::new(name)?)
        })
    };
    plan.sites = vec![site("shop-1")?, site("shop-2")?];
    init(&plan).map(drop)
}

impl Installation {
    fn new() -> anyhow::Result<Self> {
        Self::of_age(Duration::ZERO)
    }

    fn of_age(age: Duration) -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("holdfast-startup-").tempdir()?;
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755))?;
        install(&dir.path().join("made"), age)?;
        for program in ["site-agent", "dc-hub"] {
            fs::copy(programs::sibling_binary(program)?, dir.path().join(program))?;
        }
        Ok(Self { dir })
    }

    /// The folder of a daemon: of the hub, or of the first site.
    fn folder(&self, daemon: Daemon) -> PathBuf {
        self.dir.path().join("made").join(if daemon == Site { "sites/shop-1" } else { "hub" })
    }

    fn config(&self, daemon: Daemon) -> PathBuf {
        self.folder(daemon).join(if daemon == Site { "site.toml" } else { "hub.toml" })
    }

    fn change(&self, daemon: Daemon, from: &str, to: &str) -> anyhow::Result<()> {
        let text = fs::read_to_string(self.config(daemon))?;
        ensure!(text.contains(from), "the configuration has no `{from}`");
        Ok(fs::write(self.config(daemon), text.replace(from, to))?)
    }

    fn command(&self, daemon: Daemon, what: &str) -> Command {
        let mut command = Command::new(self.dir.path().join(daemon.program()));
        command.args([what, "--config"]).arg(self.config(daemon)).current_dir("/");
        command
    }

    /// Starts a daemon and leaves it running.
    fn start(&self, daemon: Daemon) -> anyhow::Result<Process> {
        let [program, config] = [self.dir.path().join(daemon.program()), self.config(daemon)];
        let [program, config] = [program, config].map(|path| path.display().to_string());
        let command = [program, "run".to_owned(), "--config".to_owned(), config];
        Process::start(daemon.program(), &command, None, &self.dir.path().join("running.log"))
    }

    /// Runs `check --json` and verifies that it changed no files.
    fn check(&self, daemon: Daemon, arguments: &[&str]) -> anyhow::Result<Value> {
        let before = tree(self.dir.path())?;
        let output =
            self.command(daemon, "check").arg("--json").args(arguments).output().context("start it")?;
        let printed = String::from_utf8(output.stdout)?;
        let response: Value =
            serde_json::from_str(printed.lines().last().unwrap_or_default()).with_context(|| {
                format!("it said `{printed}`, and `{}`", String::from_utf8_lossy(&output.stderr))
            })?;
        ensure!(output.status.success() == (response["ok"] == true), "{}: {response:#}", output.status);
        ensure!(tree(self.dir.path())? == before, "`check` has changed something");
        Ok(response)
    }

    /// The output of `run` until it exits or has started.
    fn run(&self, daemon: Daemon, user: Option<u32>) -> anyhow::Result<String> {
        let log = self.dir.path().join("run.log");
        let file = fs::File::create(&log)?;
        let mut command = self.command(daemon, "run");
        if let Some(user) = user {
            command.uid(user).gid(user);
        }
        let mut child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
        let ended = testbed::rig::wait_until("it ends or is at work", START, || {
            let at_work = fs::read_to_string(&log)?.contains(daemon.at_work());
            Ok(at_work || child.try_wait()?.is_some())
        });
        let _ = child.kill(); // it may have exited
        child.wait()?;
        ended?;
        Ok(fs::read_to_string(&log)?)
    }
}

/// Every file and folder with its owner, mode, size and time of change.
fn tree(dir: &Path) -> anyhow::Result<BTreeMap<PathBuf, (u32, u32, u64, i64)>> {
    let mut found = BTreeMap::new();
    let mut folders = vec![dir.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let file = entry.metadata()?;
            if file.is_dir() {
                folders.push(entry.path());
            }
            let changed = file.ctime() * 1_000_000_000 + file.ctime_nsec();
            found.insert(entry.path(), (file.uid(), file.mode(), file.len(), changed));
        }
    }
    Ok(found)
}

/// Changes the owner of a directory recursively.
fn give(path: &Path, user: u32) -> anyhow::Result<()> {
    for file in tree(path)?.into_keys().chain([path.to_owned()]) {
        chown(&file, Some(user), Some(user))?;
    }
    Ok(())
}

/// A guard that keeps a port or directory in use during a case.
type Held = Option<Box<dyn std::any::Any>>;

/// One way to break an installation.
struct Defect {
    what: &'static str,
    daemon: Daemon,
    /// The configuration key that the error must name.
    key: &'static str,
    /// The user that runs the daemon.
    user: Option<u32>,
    break_it: fn(&Installation) -> anyhow::Result<Held>,
}

fn copy(from: &Path, to: &Path, names: &[&str]) -> anyhow::Result<Held> {
    names.iter().try_for_each(|name| fs::copy(from.join(name), to.join(name)).map(drop))?;
    Ok(None)
}

/// Certificates of another installation.
fn stranger(own: &Installation, daemon: Daemon, names: &[&str]) -> anyhow::Result<Held> {
    let other = Installation::new()?;
    copy(&other.folder(daemon), &own.folder(daemon), names)
}

fn expired(own: &Installation, daemon: Daemon) -> anyhow::Result<Held> {
    let other = Installation::of_age(828 * DAY)?;
    let names: &[&str] = if daemon == Site {
        &["ca.pem", "site.pem", "site-key.pem"]
    } else {
        &["ca.pem", "hub.pem", "hub-key.pem"]
    };
    copy(&other.folder(daemon), &own.folder(daemon), names)
}

/// The data folder is root's, and everything else `nobody`'s.
fn of_root(own: &Installation, daemon: Daemon, folder: &str) -> anyhow::Result<Held> {
    let folder = own.folder(daemon).join(folder);
    fs::create_dir_all(&folder)?;
    give(&own.folder(daemon), NOBODY)?;
    chown(&folder, Some(0), Some(0))?;
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o755))?;
    Ok(None)
}

fn takes_http(own: &Installation, daemon: Daemon) -> anyhow::Result<Held> {
    let taken = TcpListener::bind("127.0.0.1:0")?;
    let listen = format!("[http]\nlisten = \"{}\"", taken.local_addr()?);
    let text = fs::read_to_string(own.config(daemon))?;
    let (before, after) = text.split_once("\n[http]\n").context("there is a section [http]")?;
    let after = after.replacen("listen = ", "#listen = ", 1);
    fs::write(own.config(daemon), format!("{before}\n{listen}\n{after}"))?;
    Ok(Some(Box::new(taken)))
}

const CASES: &[Defect] = &[
    Defect {
        what: "the certificate is another site's",
        daemon: Site,
        key: "identity.certificate",
        user: None,
        break_it: |own| {
            copy(&own.dir.path().join("made/sites/shop-2"), &own.folder(Site), &["site.pem", "site-key.pem"])
        },
    },
    Defect {
        what: "the certificate is a hub's",
        daemon: Site,
        key: "identity.certificate",
        user: None,
        break_it: |own| {
            for (from, to) in [("hub.pem", "site.pem"), ("hub-key.pem", "site-key.pem")] {
                fs::copy(own.folder(Hub).join(from), own.folder(Site).join(to))?;
            }
            Ok(None)
        },
    },
    Defect {
        what: "the key is another certificate's",
        daemon: Site,
        key: "identity.key",
        user: None,
        break_it: |own| copy(&own.dir.path().join("made/sites/shop-2"), &own.folder(Site), &["site-key.pem"]),
    },
    Defect {
        what: "another authority signed the certificate",
        daemon: Site,
        key: "identity.certificate",
        user: None,
        break_it: |own| stranger(own, Site, &["site.pem", "site-key.pem"]),
    },
    Defect {
        what: "the certificate has expired",
        daemon: Site,
        key: "identity.certificate",
        user: None,
        break_it: |own| expired(own, Site),
    },
    Defect {
        what: "the archive is another site's",
        daemon: Site,
        key: "archive.dir",
        user: None,
        break_it: |own| {
            let archive = Archive::open(&own.folder(Site).join("data/archive"))?;
            let (site, stream) = (SiteId::new("shop-2")?, "till-1/main".parse()?);
            TombstoneDestination::Run(random_origin_id()).ledger(
                &archive,
                &site,
                &stream,
                wire::clock::wall(),
            )?;
            Ok(None)
        },
    },
    Defect {
        what: "the data folder belongs to root, and the agent runs as somebody else",
        daemon: Site,
        key: "archive.dir",
        user: Some(NOBODY),
        break_it: |own| of_root(own, Site, "data/archive"),
    },
    Defect {
        what: "the data folder can't be made",
        daemon: Site,
        key: "archive.dir",
        user: Some(NOBODY),
        break_it: |own| of_root(own, Site, "data"),
    },
    Defect {
        what: "root ran the agent once",
        daemon: Site,
        key: "archive.dir",
        user: Some(NOBODY),
        break_it: |own| {
            drop(Archive::open(&own.folder(Site).join("data/archive"))?);
            give(&own.folder(Site), NOBODY)?;
            chown(own.folder(Site).join("data/archive/index/CURRENT"), Some(0), Some(0))?;
            Ok(None)
        },
    },
    Defect {
        what: "the key can't be read",
        daemon: Site,
        key: "identity.key",
        user: Some(NOBODY),
        break_it: |own| {
            give(&own.folder(Site), NOBODY)?;
            chown(own.folder(Site).join("site-key.pem"), Some(0), Some(0))?;
            Ok(None)
        },
    },
    Defect {
        what: "another program has the site's port",
        daemon: Site,
        key: "http.listen",
        user: None,
        break_it: |own| takes_http(own, Site),
    },
    Defect {
        what: "the certificate is another node's",
        daemon: Hub,
        key: "identity.certificate",
        user: None,
        break_it: |own| {
            own.change(Hub, "name = \"hub-1\"", "name = \"hub-2\"")?;
            Ok(None)
        },
    },
    Defect {
        what: "another authority signed the node's certificate",
        daemon: Hub,
        key: "identity.certificate",
        user: None,
        break_it: |own| stranger(own, Hub, &["hub.pem", "hub-key.pem"]),
    },
    Defect {
        what: "the node's certificate has expired",
        daemon: Hub,
        key: "identity.certificate",
        user: None,
        break_it: |own| expired(own, Hub),
    },
    Defect {
        what: "the vault belongs to root, and the hub runs as somebody else",
        daemon: Hub,
        key: "vault.dir",
        user: Some(NOBODY),
        break_it: |own| of_root(own, Hub, "data/vault"),
    },
    Defect {
        what: "the control log belongs to root",
        daemon: Hub,
        key: "control.dir",
        user: Some(NOBODY),
        break_it: |own| of_root(own, Hub, "data/control"),
    },
    Defect {
        what: "the disk of the control log is not there",
        daemon: Hub,
        key: "control.dir",
        user: None,
        break_it: |own| {
            ensure!(own.run(Hub, None)?.contains("listening"), "the hub does not start");
            fs::remove_dir_all(own.folder(Hub).join("data/control"))?;
            Ok(None)
        },
    },
    Defect {
        what: "the control log is another node's",
        daemon: Hub,
        key: "control.node",
        user: None,
        break_it: |own| {
            ensure!(own.run(Hub, None)?.contains("listening"), "the hub does not start");
            own.change(Hub, "node = 1", "node = 2")?;
            Ok(None)
        },
    },
    Defect {
        what: "another program has the sites' port",
        daemon: Hub,
        key: "hub.listen",
        user: None,
        break_it: |own| {
            let taken = UdpSocket::bind("127.0.0.1:0")?;
            let text = fs::read_to_string(own.config(Hub))?;
            let listen = format!("listen = \"{}\"", taken.local_addr()?);
            fs::write(own.config(Hub), text.replacen("listen = \"127.0.0.1:0\"", &listen, 1))?;
            Ok(Some(Box::new(taken)))
        },
    },
    Defect {
        what: "another program has the hub's port for HTTP",
        daemon: Hub,
        key: "http.listen",
        user: None,
        break_it: |own| takes_http(own, Hub),
    },
];

#[test]
fn check_and_run_reject_each_defect_with_the_same_message() {
    let mut wrong = Vec::new();
    for case in CASES {
        if let Err(error) = told_alike(case) {
            wrong.push(format!("{:?}, {}: {error:#}", case.daemon, case.what));
        }
    }
    assert!(wrong.is_empty(), "{} of {}:\n{}", wrong.len(), CASES.len(), wrong.join("\n"));
}

fn told_alike(case: &Defect) -> anyhow::Result<()> {
    let own = Installation::new()?;
    let _held = (case.break_it)(&own)?;
    // Run the check as root on behalf of the service's user.
    let user: &[&str] = if case.user.is_some() { &["--user", "nobody"] } else { &["--user", "root"] };
    let response = own.check(case.daemon, user)?;
    let problems = response["problems"].as_array().context("problems")?;
    ensure!(response["ok"] == false && !problems.is_empty(), "nothing was found: {response:#}");
    ensure!(problems.iter().any(|problem| problem["key"] == case.key), "another key is named: {response:#}");
    let printed = own.run(case.daemon, case.user)?;
    for problem in problems {
        let message = problem["message"].as_str().context("a message")?;
        ensure!(printed.contains(message), "`check` says\n  {message}\n`run` says\n{printed}");
    }
    Ok(())
}

#[test]
fn a_good_installation_passes_before_the_first_start_and_while_it_runs() {
    let story = || -> anyhow::Result<()> {
        let own = Installation::new()?;
        for daemon in [Site, Hub] {
            let before = own.check(daemon, &[])?;
            ensure!(before["ok"] == true, "{before:#}");
            let mut running = own.start(daemon)?;
            running.await_line(daemon.at_work(), START)?;
            let output = own.command(daemon, "check").output()?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
            running.stop()?;
            let log = fs::read_to_string(own.dir.path().join("running.log"))?;
            ensure!(!log.contains('\x1b'), "there are colour codes in a file:\n{log}");
        }
        Ok(())
    };
    story().unwrap_or_else(|error| panic!("{error:#}"));
}

#[test]
fn check_advises_a_wait_for_a_hub_without_one() {
    let own = Installation::of_age(DAY).unwrap();
    assert!(!own.check(Hub, &[]).unwrap().to_string().contains("shorten_after_s"), "init writes it");
    own.change(Hub, "\nshorten_after_s = 259200", "").unwrap();
    let response = own.check(Hub, &[]).unwrap();
    assert!(
        response["ok"] == true && response["warnings"][0]["key"] == "vault.shorten_after_s",
        "{response:#}"
    );
}

#[test]
fn check_warns_about_a_certificate_that_expires_soon() {
    let story = || -> anyhow::Result<()> {
        let own = Installation::of_age((823 - 6) * DAY)?;
        for daemon in [Site, Hub] {
            let response = own.check(daemon, &[])?;
            let warnings = response["warnings"].to_string();
            ensure!(response["ok"] == true && warnings.contains("expires in 5 days"), "{response:#}");
            own.start(daemon)?.await_line("expires in 5 days", START)?;
        }
        Ok(())
    };
    story().unwrap_or_else(|error| panic!("{error:#}"));
}

#[test]
fn check_probes_cameras_concurrently_and_names_each_failure() {
    let story = || -> anyhow::Result<()> {
        let own = Installation::new()?;
        // Use a separate directory, since the installation's is watched for changes by `check`.
        let beside = tempfile::tempdir()?;
        let logs = beside.path().to_owned();
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let plan =
            CameraPlan::new("till-1", "codec=h264,size=64x48,fps=2,kbit=16,user=viewer,password=right");
        let command = programs::cameras("127.0.0.1", port, &logs, &[plan])?;
        let mut cameras = Process::start("camera server", &command, None, &logs.join("server.log"))?;
        cameras.await_line("ready", START)?;
        let camera = |id: &str, port: u16, path: &str, password: &str| {
            format!(
                "\n[[camera]]\nid = \"{id}\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://127.0.0.1:{port}/{path}\"\n\
                 username = \"viewer\"\npassword = \"{password}\"\n"
            )
        };
        let good = fs::read_to_string(own.config(Site))? + &camera("good", port, "till-1", "right");
        fs::write(own.config(Site), &good)?;
        let response = own.check(Site, &["--cameras"])?;
        ensure!(response["ok"] == true, "{response:#}");

        let bad = [
            camera("wrong-password", port, "till-1", "wrong"),
            camera("wrong-path", port, "nothing", "right"),
            camera("nobody-there", 1, "till-1", "right"),
        ];
        fs::write(own.config(Site), good + &bad.concat())?;
        let response = own.check(Site, &["--cameras"])?;
        let problems = response["problems"].as_array().context("problems")?;
        ensure!(problems.len() == 3, "{response:#}");
        for (problem, (at, words)) in problems.iter().zip([
            (1, "wrong-password/main: camera at rtsp://127.0.0.1"),
            (2, "wrong-path/main"),
            (3, "nobody-there/main"),
        ]) {
            let message = problem["message"].as_str().unwrap_or_default();
            ensure!(problem["key"] == format!("camera[{at}].stream[0]"), "{problem:#}");
            ensure!(message.starts_with(words), "{problem:#}");
        }
        ensure!(problems[0]["message"].to_string().contains("(401)"), "{response:#}");
        ensure!(problems[1]["message"].to_string().contains("(404)"), "{response:#}");
        cameras.stop()
    };
    story().unwrap_or_else(|error| panic!("{error:#}"));
}

//! The demo: runs two sites with two cameras each and a hub of three nodes with a directory as its store on this machine, slows
//! down and cuts a WAN, loses a node with its disks, kills a recorder, and finally compares every frame.

mod account;
mod namespace;
mod node_loss;
mod show;

use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use ops::duration;
use serde::Serialize;
use serde_json::{Value, json};
use testbed::rig::{
    CameraPlan, GatewayLine, Modem, Rig, RigPlan, Settings, SiteSpec, StoreKind, StoreReader, TestStore,
    wait_until,
};
use wire::{SiteId, UnixMicros};

use account::Account;
use show::ProgressDisplay;

/// Run a demo on this machine: two sites with simulated cameras, a hub of three nodes, and their outages
#[derive(clap::Parser)]
#[command(name = "holdfast-demo")]
pub(super) struct Args {
    /// How long to record, such as 60s or 5m [default: until Ctrl-C]
    #[arg(long = "for", value_name = "TIME", value_parser = duration::seconds)]
    length: Option<Duration>,
    /// Print a link to the web interface, and keep running until Ctrl-C
    #[arg(long, conflicts_with = "length")]
    stay: bool,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
    /// Keep the recordings in this folder, which must not exist yet
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Standard input is a listening socket, whose connections are for the hub
    #[arg(long, hide = true)]
    relay_input: bool,
}

/// The results; scripts rely on the JSON keys.
#[derive(Clone, Debug, Serialize)]
struct Outcome {
    cameras: usize,
    nodes: usize,
    /// Time after a hub node was killed until both others reported it.
    node_loss_told_s: f64,
    /// Time after that node was killed until another received its site.
    site_moved_s: f64,
    /// Video frames that the cameras sent, from the first to the last recorded one.
    frames_sent: u64,
    /// Of these, recorded intact at the sites.
    frames_at_sites: u64,
    /// Of these, stored intact at the hub.
    frames_at_hub: u64,
    /// Frames that are missing or altered at the sites or the hub, except in gaps with a known cause.
    frames_lost: u64,
    /// The gap between the killed recorder and its standby.
    failover_gap_ms: Lag,
    /// Gaps without a known cause in the timelines at the hub.
    gaps_unexplained: u64,
    /// Audio frames missing or altered on either side.
    audio_frames_wrong: u64,
    /// How long the WAN of one site carried less than its cameras made.
    wan_thin_s: f64,
    /// How long that WAN was cut afterwards.
    wan_cut_s: f64,
    /// Time after the WAN cut until the hub had everything recorded before.
    reconcile_s: f64,
    /// Time from a frame's arrival at the agent until the hub has stored it; the slower of the two sites.
    live_lag_ms: Lag,
    /// Bytes of the archives at the sites.
    bytes_at_sites: u64,
    /// Bytes sent over the WAN.
    bytes_sent: u64,
    /// Whether all archives, the export and every frame were checked without problems.
    verified: bool,
    problems: Vec<String>,
}

/// Percentiles in milliseconds.
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Lag {
    /// Half are at most this.
    p50: u64,
    /// 99 of 100 are at most this.
    p99: u64,
}

/// The shortest demo: the WAN has to be cut and restored in this time.
const LENGTH_MIN: Duration = Duration::from_secs(30);
const NODES: usize = 3;
const RECONCILE_MAX: Duration = Duration::from_secs(120);

/// Returns whether there were no problems.
pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    if args.length.is_some_and(|length| length < LENGTH_MIN) {
        bail!("--for must be at least {} s", LENGTH_MIN.as_secs());
    }
    namespace::enter()?;
    let scratch = tempfile::Builder::new().prefix("holdfast-demo-").tempdir().context("make a folder")?;
    let dir = match &args.keep {
        Some(dir) if dir.exists() => bail!("{} exists already: choose another folder", dir.display()),
        Some(dir) => std::path::absolute(dir).context("find the folder to keep")?,
        None => scratch.path().to_owned(),
    };
    std::fs::create_dir_all(&dir).with_context(|| format!("make {}", dir.display()))?;
    // Ctrl-C ends the recording, but not the comparison.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let stop = runtime.block_on(async { service::cli::stop_signal() })?;
    let settings = Settings { failback_s: BACK_S, ..Settings::default() };
    let mut rig = Rig::with_plan(&dir, RigPlan::new(NODES, sites(args.stay)?, settings))?;
    let store = TestStore::start(StoreKind::Directory, &dir)?;
    store.configure(&rig.hubs, "")?;
    let web_address = if args.relay_input {
        namespace::relay(runtime.handle(), rig.hubs[0].http())
            .context("relay browsers to the hub")?
            .to_string()
    } else {
        rig.hub_http.clone()
    };
    let mut demo = Demo {
        web_address,
        store,
        runtime: runtime.handle().clone(),
        show: ProgressDisplay::new(),
        stop: Box::new(move || stop.is_cancelled()),
        began: wire::clock::now(),
    };
    let outcome = demo.run(&mut rig, args)?;
    account::print(&outcome);
    if args.json {
        service::cli::print_json(&outcome)?;
    }
    Ok(outcome.verified)
}

/// Two sites, two cameras each: H.264 and H.265, sound at one. The hub has no route to the cameras of the first.
fn sites(show_scenes: bool) -> anyhow::Result<Vec<SiteSpec>> {
    let camera = |id: &str, spec: &str, scene: &str, audio| {
        let scene = if show_scenes { format!(",scene={scene},fps=12,gop=12") } else { String::new() };
        CameraPlan { audio, ..CameraPlan::new(id, format!("{spec}{scene}")) }
    };
    Ok(vec![
        SiteSpec {
            id: SiteId::new("shop-1")?,
            gateway: Some(GatewayLine::Wan),
            is_beside_first: false,
            cameras: vec![
                camera("till-1", "codec=h264,audio=aac", "till", true),
                camera("door-1", "codec=h265", "entrance", false),
            ],
        },
        SiteSpec {
            id: SiteId::new("shop-2")?,
            gateway: None,
            is_beside_first: false,
            cameras: vec![
                camera("till-2", "codec=h264", "aisle", false),
                camera("door-2", "codec=h265", "forecourt", false),
            ],
        },
    ])
}

struct Demo {
    /// Where programs outside the demo reach the first hub node.
    web_address: String,
    store: TestStore,
    runtime: tokio::runtime::Handle,
    show: ProgressDisplay,
    stop: Box<dyn Fn() -> bool>,
    began: Instant,
}

/// When the WAN turned thin, was cut and was restored, and how long the hub needed to catch up.
#[derive(Clone, Copy)]
struct Cut {
    thin_from: UnixMicros,
    from: UnixMicros,
    to: UnixMicros,
    reconciled: Duration,
}

/// The site whose WAN is first thin, and then cut.
const CUT_SITE: usize = 1;
/// The thin line has room for one of the two cameras, which make 800 kbit/s each.
const THIN_KBIT: u32 = 1100;
/// The site whose recorder is killed.
const KILLED_SITE: usize = 0;
/// How long the standby records before the killed recorder is restarted.
const STANDBY_S: f64 = 4.0;
/// Delays before the site gets its authority back, in seconds; much shorter than in production.
const BACK_S: u64 = 2;
/// The time limit for a failover, and for the failback.
const FAILOVER_MAX: Duration = Duration::from_secs(60);

impl Demo {
    fn run(&mut self, rig: &mut Rig, args: &Args) -> anyhow::Result<Outcome> {
        let length = args.length;
        self.show.say("starting three hub nodes with a store, two sites, four cameras and a camera gateway");
        rig.start()?;
        self.store.init(&rig.hubs[0])?;
        let invitation = args.stay.then(|| invite(rig, &self.web_address)).transpose()?;
        match &invitation {
            Some(invitation) => self.show.say(invitation),
            None => self.show.print_urls(rig, &self.web_address)?,
        }
        let recording = || all_recording(rig);
        wait_until("all cameras are recorded at the hub", Duration::from_secs(60), recording)?;
        self.began = wire::clock::now();
        // The thin line and the cut take a quarter of the time each. By then, the node that is lost has stored some footage.
        let quarter = length.unwrap_or(if args.stay { LENGTH_MIN } else { 2 * LENGTH_MIN }) / 4;
        let cut = self.cut(rig, quarter)?;
        let loss = node_loss::play(rig, &self.show, self.began)?;
        let outage = self.fail_over(rig)?;
        match length {
            Some(length) => {
                let left = length.saturating_sub(self.began.elapsed());
                self.watch(rig, left, "")?;
            }
            None => {
                self.show.say("recording until Ctrl-C");
                if let Some(invitation) = &invitation {
                    self.show.say(invitation);
                }
                self.watch(rig, Duration::MAX, "")?;
            }
        }
        let export = Account::export(rig, CUT_SITE, cut.from, cut.to);
        let links = Account::links(rig);
        let unexplained = Account::unexplained(rig)?;
        let keepers =
            (0..rig.sites.len()).map(|site| rig.keeper(site)).collect::<anyhow::Result<Vec<_>>>()?;
        self.show.say("stopping, then counting every frame");
        rig.stop()?;
        let reader = StoreReader::new(&self.store, &self.runtime)?;
        let mut account = Account::take(rig, &self.show, &reader, &keepers, outage)?;
        account.add_node_loss(loss);
        account.add_export(export);
        account.add_unexplained(unexplained);
        let (lag, bytes_sent) = links?;
        Ok(account.outcome(cut, lag, bytes_sent))
    }

    /// Makes a WAN thin for `length`, cuts it for as long, and waits until the hub has caught up with both.
    fn cut(&mut self, rig: &Rig, length: Duration) -> anyhow::Result<Cut> {
        let site = &rig.sites[CUT_SITE];
        self.show.say(&format!(
            "slowing the WAN of {} to {THIN_KBIT} kbit/s, less than its cameras make",
            site.id
        ));
        let thin_from = wire::clock::wall();
        let modem = Modem::install(&site.cable.namespace, "wan", THIN_KBIT)?;
        self.watch(rig, length, "WAN thin")?;
        self.show.say(&format!("cutting the WAN of {}; it keeps recording", site.id));
        let from = wire::clock::wall();
        site.cable.cut()?;
        modem.remove()?;
        self.watch(rig, length, "WAN cut")?;
        site.cable.heal()?;
        let to = wire::clock::wall();
        self.show.say(&format!("restored the WAN of {}; the hub is catching up", site.id));
        let equal = || {
            self.show.draw(rig, self.began, "healing");
            all_acked(rig, thin_from, to)
        };
        let reconciled = wait_until("the hub has all of the cut", RECONCILE_MAX, equal)?;
        self.show.say(&format!("the hub has everything after {:.1} s", reconciled.as_secs_f64()));
        Ok(Cut { thin_from, from, to, reconciled })
    }

    /// Kills a site's recorder, waits for the standby, and restarts the recorder. Returns when it was dead.
    fn fail_over(&self, rig: &mut Rig) -> anyhow::Result<Range<UnixMicros>> {
        let id = rig.sites[KILLED_SITE].id.clone();
        let life = |rig: &Rig| -> anyhow::Result<Value> {
            Ok(rig.hub()?.get(&format!("/sites/{id}/why"))?["known"]["life"].take())
        };
        wait_until("the standby could take over", FAILOVER_MAX, || Ok(is_protected(rig, KILLED_SITE)))?;
        self.show.say(&format!(
            "killing the recorder of {id}; the hub reaches its cameras only through the gateway"
        ));
        let killed = rig.sites[KILLED_SITE].kill()?;
        let wait = |what: &str, rig: &Rig, right: &dyn Fn(&Value) -> bool| {
            wait_until(what, FAILOVER_MAX, || {
                self.show.draw(rig, self.began, "recorder killed");
                Ok(right(&life(rig)?))
            })
        };
        let took = wait("the standby has authority", rig, &|life| life["Standby"]["mode"] == "Recording")?;
        self.show.say(&format!("the hub took over {id} after {:.1} s", took.as_secs_f64()));
        let taken = wire::clock::wall();
        wait_until("the standby has recorded", FAILOVER_MAX, || {
            self.show.draw(rig, self.began, "standby");
            recorded_s(rig, KILLED_SITE, taken).map(|seconds| seconds >= STANDBY_S)
        })?;
        self.show.say(&format!("starting the recorder of {id} again"));
        let restarted = wire::clock::wall();
        rig.start_agent(KILLED_SITE)?;
        let back = wait("authority is back home", rig, &|life| life == "Home")?;
        self.show.say(&format!("{id} records its own cameras again after {:.1} s", back.as_secs_f64()));
        Ok(killed..restarted)
    }

    /// Shows progress for `length`, or until Ctrl-C.
    fn watch(&self, rig: &Rig, length: Duration, note: &str) -> anyhow::Result<()> {
        let began = wire::clock::now();
        while began.elapsed() < length && !(self.stop)() {
            self.show.draw(rig, self.began, note);
            std::thread::sleep(Duration::from_millis(250).min(length.saturating_sub(began.elapsed())));
        }
        Ok(())
    }
}

/// Creates an administrator, and returns a line with a link that fills in the sign-in form.
fn invite(rig: &Rig, web_address: &str) -> anyhow::Result<String> {
    let password = format!("{:032x}", u128::from_le_bytes(wire::clock::random_id()));
    let grant = json!({ "role": "administrator", "scope": "all", "export": true });
    rig.hub()?.post("/users", &json!({ "user": "demo", "password": password, "grants": [grant] }))?;
    Ok(format!("\n    open http://{web_address}/sign-in#user=demo&password={password}\n"))
}

/// Whether the standby can record all cameras of the site, and the site is healthy.
fn is_protected(rig: &Rig, site: usize) -> bool {
    let cameras = rig.sites[site].cameras.len();
    (0..rig.hubs.len()).filter_map(|node| rig.why(node, site).ok()).any(|why| {
        let protection = why["protection"].as_object().cloned().unwrap_or_default();
        let all = protection.len() == cameras && protection.values().all(|how| how == "Protected");
        all && why["verdict"]["telling"]["line"] == "Well"
    })
}

/// How many seconds since `from` the hub has of each camera of the site, at least.
fn recorded_s(rig: &Rig, site: usize, from: UnixMicros) -> anyhow::Result<f64> {
    let (hub, site, to) = (rig.hub()?, &rig.sites[site], wire::clock::wall());
    let mut least = f64::MAX;
    for camera in &site.cameras {
        let path = format!("/sites/{}/cameras/{}/coverage?from={}&to={}", site.id, camera.id, from.0, to.0);
        least = least.min(hub.get(&path)?["recorded_s"].as_f64().unwrap_or(0.0));
    }
    Ok(least)
}

/// Whether the hub shows every camera as recording.
fn all_recording(rig: &Rig) -> anyhow::Result<bool> {
    let status = rig.hub()?.get("/status")?;
    Ok(rig.sites.iter().all(|site| {
        let streams = status["sites"][site.id.as_str()]["cameras"].as_array();
        let recording = |stream: &&Value| stream["state"] == "recording" && stream["last_durable_us"] != 0;
        streams.is_some_and(|streams| streams.iter().filter(recording).count() == site.cameras.len())
    }))
}

/// Whether the hub has everything that the disconnected site recorded until the WAN was restored.
fn all_acked(rig: &Rig, from: UnixMicros, to: UnixMicros) -> anyhow::Result<bool> {
    let site = &rig.sites[CUT_SITE];
    let client = rig.site(CUT_SITE)?;
    for camera in &site.cameras {
        let path = format!("/sites/{}/cameras/{}/coverage?from={}&to={}", site.id, camera.id, from.0, to.0);
        let coverage = client.get(&path)?;
        let spans = coverage["spans"].as_array().context("coverage has spans")?;
        let committed = spans.iter().filter(|span| !span["seq"].is_null());
        if committed.into_iter().any(|span| span["acked"] != true) {
            return Ok(false);
        }
    }
    Ok(true)
}

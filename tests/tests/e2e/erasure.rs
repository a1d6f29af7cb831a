//! What has expired is on no disk any more, and what is held still is. The disks are searched for the bytes.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::layout::list_files;
use holdfast_tests::clock::faketime_library;
use holdfast_tests::cluster::{Cluster, Layout, play_with, play_with_store};
use holdfast_tests::scene::{PATIENCE, ends, spans};
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, eventually};
use wire::UnixMicros;
use wire::clock::wall;

const CAMERA: &str = "/sites/shop-1/cameras/till-1";
const EXPIRING_TEXT: &str = "receipt 4711 of Ada Lovelace";
const HELD_TEXT: &str = "receipt 4712 of the thief";
const HOUR: Duration = Duration::from_secs(3600);

/// Of each fragment its box of times and sizes, and the beginning of its first picture.
type Pictures = BTreeSet<Vec<u8>>;

fn pictures_in(bytes: &[u8]) -> Pictures {
    let (mut found, mut begun) = (Pictures::new(), None);
    for (at, name) in bytes.windows(4).enumerate() {
        match name {
            b"moof" => begun = Some(at),
            b"mdat" => found.extend(begun.take().and_then(|from| Some(bytes.get(from..at + 64)?.to_vec()))),
            _ => {}
        }
    }
    found
}

/// A table of an index, followed by what its compressed blocks hold.
fn with_unpacked_blocks(mut table: Vec<u8>) -> Vec<u8> {
    const ZSTD_FRAME: [u8; 4] = [0x28, 0xB5, 0x2F, 0xFD];
    let mut unpacked = Vec::new();
    for start in (0..table.len()).filter(|start| table[*start..].starts_with(&ZSTD_FRAME)) {
        // The four bytes may also be there by chance.
        let _ = zstd::Decoder::with_buffer(&table[start..])
            .and_then(|block| std::io::copy(&mut block.single_frame(), &mut unpacked));
    }
    table.extend(unpacked);
    table
}

/// Every file of some daemons, as it is now.
struct Disks(Vec<(PathBuf, Vec<u8>)>);

impl Disks {
    fn of<'a>(daemons: impl IntoIterator<Item = &'a Daemon>) -> anyhow::Result<Self> {
        let mut paths = BTreeSet::new();
        for daemon in daemons {
            paths.extend(
                [list_files(&daemon.store)?, list_files(&daemon.store.with_file_name("control"))?].concat(),
            );
        }
        paths.retain(|path| !path.ends_with("ballast"));
        let read = |path: PathBuf| {
            let bytes = fs::read(&path).ok()?;
            let is_table = path.extension().is_some_and(|extension| extension == "sst");
            Some((path, if is_table { with_unpacked_blocks(bytes) } else { bytes }))
        };
        Ok(Self(paths.into_iter().filter_map(read).collect()))
    }

    fn having(&self, has_it: impl Fn(&[u8]) -> bool) -> Vec<String> {
        self.0.iter().filter(|(_, bytes)| has_it(bytes)).map(|(path, _)| path.display().to_string()).collect()
    }

    fn with_pictures(&self, pictures: &Pictures) -> Vec<String> {
        self.having(|bytes| !pictures_in(bytes).is_disjoint(pictures))
    }

    fn with_text(&self, text: &str) -> Vec<String> {
        self.having(|bytes| String::from_utf8_lossy(bytes).contains(text))
    }

    /// They have an index instead of fragments, so the search for pictures misses them.
    fn exports(&self) -> Vec<String> {
        let mut files = self.having(|bytes| bytes.get(4..8) == Some(b"ftyp"));
        files.retain(|file| file.contains("/exports/"));
        files
    }

    fn pictures(&self) -> Pictures {
        self.0.iter().flat_map(|(_, bytes)| pictures_in(bytes)).collect()
    }
}

fn ensure_in(files: &[String], places: &[&str]) -> anyhow::Result<()> {
    let lacking = places.iter().find(|place| !files.iter().any(|file| file.contains(**place)));
    lacking.map_or(Ok(()), |place| anyhow::bail!("the search finds nothing in {place}: {files:#?}"))
}

/// Posts an event, and returns its time and the span of the segment in which it is.
fn post(hub: &Daemon, text: &str) -> anyhow::Result<(UnixMicros, Value)> {
    let posted = hub.post(&format!("{CAMERA}/events"), &json!({ "kind": "sale", "text": text }))?;
    let at = UnixMicros(posted["event"]["start_us"].as_i64().with_context(|| format!("{posted:#}"))?);
    eventually("the hub has the event's segment", PATIENCE, || {
        let coverage = hub.get(&format!("{CAMERA}/coverage?from={}&to={}", (at - HOUR).0, wall().0))?;
        let has_it =
            |span: &&Value| span["state"] == "recorded" && (ends(span).0..ends(span).1).contains(&at);
        Ok((at, spans(&coverage)?.iter().find(has_it).with_context(|| format!("{coverage:#}"))?.clone()))
    })
}

fn texts_found(hub: &Daemon, around: UnixMicros) -> anyhow::Result<Vec<Value>> {
    let found = hub.get(&format!(
        "/events?site=shop-1&kind=sale&from={}&to={}",
        (around - HOUR).0,
        (around + HOUR).0
    ))?;
    Ok(found["events"].as_array().context("events")?.iter().map(|event| event["text"].clone()).collect())
}

/// Kills a site and its camera at a moment at which the hub has pictures of it only in a journal.
fn steal(cluster: &Cluster, site: usize) -> anyhow::Result<()> {
    let (machine, hub) = (&cluster.sites[site], &cluster.hubs[cluster.vault_node(site)?]);
    let coverage = format!("/sites/{}/cameras/till-1/coverage?from={}", machine.name, (wall() - HOUR).0);
    eventually("a segment is unfinished", PATIENCE, || {
        let coverage = hub.get(&coverage)?;
        let is_begun =
            |span: &Value| span["state"] == "tail" && wall().since(ends(span).0) < Duration::from_secs(2);
        ensure!(spans(&coverage)?.iter().any(is_begun), "{coverage:#}");
        Ok(())
    })?;
    machine.kill()?;
    cluster.kill_cameras(site).map(drop)
}

#[test]
fn expired_pictures_leave_the_journal_and_the_stills_and_a_rebuild_brings_no_event_back() {
    let layout = Layout { hubs: 1, sites: 1, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "expire_every_s = 1", |cluster, store| {
        let hub = &cluster.hubs[0];
        let (at, _) = post(hub, EXPIRING_TEXT)?;
        let still = format!("{CAMERA}/still?at={}", at.0);
        hub.download(&still)?;
        steal(cluster, 0)?;
        let pictures = Disks::of([hub])?.pictures();
        ensure_in(&Disks::of([hub])?.with_pictures(&pictures), &["/tails/", "/media/"])?;
        ensure!(texts_found(hub, at)? == [EXPIRING_TEXT]);

        hub.holdfast("retention set shop-1 --days 0.0001 --yes")?;
        eventually("no picture is left", PATIENCE * 2, || {
            let left = Disks::of([hub])?.with_pictures(&pictures);
            ensure!(left.is_empty() && store.objects("packs/")?.is_empty(), "{left:#?}");
            Ok(())
        })?;
        ensure!(hub.download(&still).is_err(), "the still outlives its footage");

        hub.kill()?;
        hub.wipe()?;
        store.rebuild(hub)?;
        hub.start()?;
        eventually("the rebuilt hub has read the store's index", PATIENCE, || {
            let coverage = hub.get(&format!("{CAMERA}/coverage?from={}&to={}", at.0, at.0 + 1000))?;
            ensure!(spans(&coverage)?.iter().any(|span| span["cause"] == "expired"), "{coverage:#}");
            Ok(())
        })?;
        ensure!(texts_found(hub, at)?.is_empty(), "the event is back");
        Ok(())
    });
}

/// Starts the hub and the first site again, so many hours after the test's own clock, and waits for their daily chores.
fn restart_after(cluster: &mut Cluster, hours: u32) -> anyhow::Result<()> {
    cluster.stop_daemons()?;
    cluster.set_variable(format!("LD_PRELOAD={}", faketime_library()?.display()));
    cluster.set_variable(format!("FAKETIME=+{hours}h"));
    cluster.set_variable("FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned());
    cluster.daemons().try_for_each(|daemon| fs::write(daemon.store.join("clock-confirmed"), ""))?;
    cluster.set_variable("HOLDFAST_LOG=info,openraft=off,archive::retention::pruning=debug".to_owned());
    let length_of_log = |daemon: &Daemon| fs::read(&daemon.log).map_or(0, |log| log.len());
    let logged = Vec::from_iter(cluster.daemons().map(length_of_log));
    let today = wall() + HOUR * hours;
    cluster.start_hub()?;
    cluster.start_agent(0)?;
    eventually("the nodes have compacted their logs", PATIENCE, || {
        for hub in &cluster.hubs {
            let done: Value = serde_json::from_slice(&fs::read(hub.store.join("control-log-compacted"))?)?;
            ensure!(done["at_us"].as_i64() >= Some(today.0), "{}", hub.name);
        }
        Ok(())
    })?;
    // Pruning follows deletion, and may take several rounds of retention.
    eventually("retention has pruned what is due", PATIENCE, || {
        for (daemon, before) in cluster.daemons().zip(&logged).filter(|(daemon, _)| daemon.name != "shop-2") {
            let log = fs::read_to_string(&daemon.log)?;
            ensure!(log[*before..].contains("no more entries are due for pruning"), "{}", daemon.name);
        }
        Ok(())
    })
}

fn nothing_is_left_a_week_after_it_has_expired(cluster: &mut Cluster) -> anyhow::Result<()> {
    // It never answers, so the alerts wait in the control log.
    let mut receivers = Vec::new();
    for hub in &cluster.hubs {
        receivers.push(hub.beside_api(|| Ok(TcpListener::bind("127.0.0.1:8590")?))?);
        let rule = "\n[[alert]]\nwebhook = \"http://127.0.0.1:8590/\"\nevents = [\"sale\"]\npause_s = 2\n";
        hub.change(|text| text.to_owned() + rule)?;
    }
    cluster.sites[0].change(|text| text.replace("\n[archive]\n", "\n[archive]\nkeep_days_max = 1\n"))?;
    cluster.stop_daemons()?;
    cluster.start_hub()?;
    (0..2).try_for_each(|site| cluster.start_agent(site))?;
    (0..2).try_for_each(|site| cluster.await_home(site))?;
    let (former, keeper) = (cluster.vault_node(0)?, (cluster.vault_node(0)? + 1) % 3);
    let (hub, site) = (&cluster.hubs[former], &cluster.sites[0]);
    hub.holdfast("retention set --default --days 1 --yes")?;

    let (_, expiring) = post(hub, EXPIRING_TEXT)?;
    let (from, to) = ends(&expiring);
    hub.post("/sites/shop-1/exports", &json!({ "cameras": ["till-1"], "from_us": from, "to_us": to }))?;
    // A hold keeps whole packs.
    cluster.await_recorded(hub, 0, to, 10.0)?;
    let (at, held) = post(hub, HELD_TEXT)?;
    let hold =
        json!({ "from_us": at, "to_us": at.0 + 1000, "until_us": at + HOUR * 2400, "reason": "theft" });
    hub.post("/sites/shop-1/holds", &hold)?;
    let mut kept = Pictures::new();
    for (daemon, span) in [hub, &**site].into_iter().flat_map(|daemon| [(daemon, &expiring), (daemon, &held)])
    {
        let (origin, number) =
            (span["origin"].as_str().context("origin")?, span["segment"].as_u64().context("number")?);
        let bytes = hub.download(&format!("{CAMERA}/segments/{origin}/{number}.m4s"))?;
        let name = format!("discarded/media_shop-1_till-1_main_{origin}_000000_{number:09}.mp4");
        fs::create_dir_all(daemon.store.join("discarded"))?;
        fs::write(daemon.store.join(name), &bytes[..bytes.len() / 2])?;
        kept = pictures_in(&bytes);
    }
    let segment = format!(
        "{CAMERA}/segments/{}/{}.m4s",
        expiring["origin"].as_str().context("origin")?,
        expiring["segment"]
    );
    let mut expired = pictures_in(&hub.download(&segment)?);
    eventually("the search finds everything", PATIENCE, || {
        let disks = Disks::of(cluster.daemons())?;
        ensure_in(&disks.with_pictures(&expired), &["/media/", "/discarded/"])?;
        ensure_in(&disks.exports(), &["/exports/"])?;
        ensure_in(&disks.with_text(EXPIRING_TEXT), &["/index/", "/control/"])
    })?;

    hub.holdfast(&format!("vault move shop-1 --to {}", cluster.hubs[keeper].name))?;
    cluster.await_recorded(&cluster.hubs[keeper], 0, wall(), 4.0)?;
    let near_hold = Disks::of([&**site])?.pictures();
    cluster.await_recorded(&cluster.hubs[keeper], 0, wall(), 4.0)?;
    steal(cluster, 1)?;
    let stolen = Disks::of([&*cluster.sites[1]])?.pictures();
    ensure!(stolen.is_disjoint(&near_hold), "the pictures of the sites can't be told apart");
    ensure_in(&Disks::of(&cluster.hubs)?.with_pictures(&stolen), &["/tails/"])?;
    expired.extend(stolen);
    cluster.kill_cameras(0)?;
    expired.extend(Disks::of([&*cluster.sites[0]])?.pictures().difference(&near_hold).cloned());
    cluster.sites[0].change(|text| text.replace("tier = \"warm\"", "tier = \"none\""))?;

    // All expires after 24 hours. Stopped daemons do nothing, so each start stands for the two days before it.
    for hours in [25, 74, 123, 24 + 7 * 24] {
        restart_after(cluster, hours)?;
    }
    let machines = || cluster.hubs.iter().chain([&*cluster.sites[0]]);
    eventually("nothing is left", PATIENCE * 2, || {
        let disks = Disks::of(machines())?;
        let left = [disks.with_pictures(&expired), disks.with_text(EXPIRING_TEXT), disks.exports()].concat();
        ensure!(left.is_empty(), "{left:#?}");
        Ok(())
    })?;
    for machine in [&cluster.hubs[former], &*cluster.sites[0]] {
        let disks = Disks::of([machine])?;
        ensure_in(&disks.with_pictures(&kept), &["/media/", "/discarded/"])?;
    }
    ensure_in(&Disks::of(&cluster.hubs)?.with_text(HELD_TEXT), &[".sst"])?;
    ensure!(texts_found(&cluster.hubs[keeper], at)? == [HELD_TEXT]);
    Ok(())
}

fn three_nodes() -> Layout {
    Layout { hubs: 3, sites: 2, ..Layout::default() }
}

#[test]
#[ignore = "long: three nodes and two sites on five days; ops/test.sh --long"]
fn a_week_after_its_expiry_only_held_footage_is_on_any_disk() {
    play_with(three_nodes(), nothing_is_left_a_week_after_it_has_expired);
}

#[test]
#[ignore = "long: three nodes and two sites on five days; ops/test.sh --long"]
fn a_week_after_its_expiry_from_a_store_only_held_footage_is_on_any_disk() {
    play_with_store(three_nodes(), StoreKind::Directory, "expire_every_s = 1", |cluster, _| {
        nothing_is_left_a_week_after_it_has_expired(cluster)
    });
}

//! The site of `holdfast-bench slow-disks`: what eight streams ask of a flash disk, and what they lose when it syncs slowly.
//!
//! The disk is ext4 on a device in memory whose flushes are held back. A sync takes two flushes, and the device does nothing else
//! meanwhile.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use holdfast_tests::account;
use holdfast_tests::scene::{Scene, Side, ends, site, spans, try_play};
use testbed::oracle;
use testbed::rig::{CameraPlan, Settings};
use torture::disk::Disk as Device;
use wire::StreamId;
use wire::clock::{now, wall};

use crate::findings::{Aim, Findings};
use crate::live_ingest::slow_disks::slow_down;
use crate::series::quantile;

const CAMERAS: u32 = 4;
/// A sub stream has this fraction of its main stream's rate.
const SUB_DIVISOR: u32 = 5;
const SYNCS_MS: [u64; 3] = [30, 500, 2000];
/// All of it takes memory.
const DISK_BYTES: u64 = 2 << 30;
const WARM_S: f64 = 10.0;
const LOOK_EVERY: Duration = Duration::from_millis(70);
const NEWEST_PICTURE_S: Aim = Aim::AtMost(2.5);
const WRITTEN_RATIO: Aim = Aim::AtMost(1.25);
const FLUSHES_PER_S: Aim = Aim::AtMost(3.0);

/// What the kernel has given a block device, and what the cameras have sent.
struct Counts {
    written_bytes: u64,
    flushes: u64,
    sent_bytes: u64,
}

impl Counts {
    fn take(scene: &Scene) -> anyhow::Result<Self> {
        let site = &scene.rig.sites[0];
        let text = std::fs::read_to_string(statistics_of(&site.archive)?)?;
        let field = |at: usize| text.split_whitespace().nth(at)?.parse::<u64>().ok();
        let (sectors, flushes) = field(6).zip(field(15)).context("the kernel counts sectors and flushes")?;
        let mut sent_bytes = 0;
        for camera in &site.cameras {
            let log = oracle::read_log(&site.camera_logs.join(format!("{}.log", camera.id)))?;
            sent_bytes += log.iter().map(|frame| frame.bytes).sum::<u64>();
        }
        Ok(Self { written_bytes: 512 * sectors, flushes, sent_bytes })
    }
}

fn statistics_of(folder: &Path) -> anyhow::Result<PathBuf> {
    let device = folder.metadata()?.dev();
    Ok(format!("/sys/dev/block/{}:{}/stat", rustix::fs::major(device), rustix::fs::minor(device)).into())
}

/// Each length of a sync lasts for `length`. Main streams have `kbit`.
pub(crate) fn measure(kbit: u32, length: Duration, found: &mut Findings) -> anyhow::Result<()> {
    let camera = |name: &str, number, kbit| {
        CameraPlan::new(format!("{name}-{number}"), format!("canned=1,size=64x48,fps=20,gop=40,kbit={kbit}"))
    };
    let streams = |number| [camera("main", number, kbit), camera("sub", number, kbit / SUB_DIVISOR)];
    let shop = site("shop-1", (1..=CAMERAS).flat_map(streams).collect());
    try_play(&[shop], &Settings { tier: "none", ..Settings::default() }, |scene| {
        let device = Device::mount(&scene.file("device"), 2 * DISK_BYTES)?;
        let image = device.at().join("image");
        let _disk = holdfast_tests::disk::Disk::in_image(&scene.rig.sites[0].archive, &image, DISK_BYTES)?;
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wall(), WARM_S)?;
        for sync_ms in SYNCS_MS {
            eprintln!("a site's syncs take {sync_ms} ms");
            let before = Counts::take(scene)?;
            let is_over = AtomicBool::new(false);
            let newest_s = std::thread::scope(|scope| {
                scope.spawn(|| slow_down(&device, Duration::from_millis(sync_ms) / 2, &is_over));
                let newest_s = newest_picture_s(scene, length);
                is_over.store(true, Ordering::SeqCst);
                newest_s
            })?;
            found.state(&format!("newest_picture_s_p99_at_{sync_ms}_ms"), newest_s, Some(NEWEST_PICTURE_S));
            if sync_ms == SYNCS_MS[0] {
                judge_wear(&before, &Counts::take(scene)?, length, found);
            }
        }
        scene.rig.stop()?;
        found.state("frames_lost", lost_frames(scene)? as f64, Some(Aim::AtMost(0.0)));
        Ok(())
    })
}

/// Those that the stopped site lacks, whether or not a gap explains them.
fn lost_frames(scene: &Scene) -> anyhow::Result<u64> {
    let site = &scene.rig.sites[0];
    let archive = account::open(&site.archive)?;
    let of_camera = |camera: &CameraPlan| {
        let log = oracle::read_log(&site.camera_logs.join(format!("{}.log", camera.id)))?;
        let recorded = oracle::read_open_archive(&archive, &site.id, &StreamId::new(&camera.id, "main")?)?;
        let found = oracle::compare(&log, &recorded, &recorded)?;
        anyhow::ensure!(found.sent > 0, "nothing of {} is recorded", camera.id);
        Ok(found.sent - found.recorded)
    };
    site.cameras.iter().map(of_camera).sum()
}

fn judge_wear(before: &Counts, after: &Counts, length: Duration, found: &mut Findings) {
    let written = (after.written_bytes - before.written_bytes) as f64;
    found.state(
        "written_to_sent",
        written / (after.sent_bytes - before.sent_bytes) as f64,
        Some(WRITTEN_RATIO),
    );
    let flushes = (after.flushes - before.flushes) as f64;
    found.state("flushes_per_s", flushes / length.as_secs_f64(), Some(FLUSHES_PER_S));
}

/// Asks the hub for each stream in turn, and returns the 99th percentile of the age of its newest picture.
fn newest_picture_s(scene: &Scene, length: Duration) -> anyhow::Result<f64> {
    let began = now();
    let mut ages = Vec::new();
    for camera in scene.rig.sites[0].cameras.iter().cycle().take_while(|_| began.elapsed() < length) {
        let asked = wall();
        let from = asked - Duration::from_secs(30);
        let coverage = scene.coverage(Side::Hub, 0, &camera.id, (from, asked))?;
        let there =
            spans(&coverage)?.iter().filter(|span| span["state"] == "recorded" || span["state"] == "tail");
        ages.push(asked.since(there.map(|span| ends(span).1).max().unwrap_or(from)).as_secs_f64());
        std::thread::sleep(LOOK_EVERY);
    }
    Ok(quantile(&mut ages, 0.99))
}

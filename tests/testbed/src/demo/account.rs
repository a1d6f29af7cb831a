//! Checks the recordings of a demo: verifies the archives and an export, and compares every frame with the
//! cameras' logs.

use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::Archive;
use archive::verify::{VerifyReport, verify};
use input::pem::Pem;
use media::proof::{Trust, Verdict, verdict_line, verify_export_with};
use testbed::oracle::{self, Comparison, Recorded, Sent};
use testbed::rig::{Rig, StoreReader};
use wire::signing::Authority;
use wire::{RangeSet, StreamId, UnixMicros};

use super::node_loss::NodeLoss;
use super::show::ProgressDisplay;
use super::{Cut, KILLED_SITE, Lag, Outcome};

#[derive(Default)]
pub(super) struct Account {
    cameras: usize,
    nodes: usize,
    node_loss: NodeLoss,
    at_sites: Comparison,
    at_hub: Comparison,
    bytes_at_sites: u64,
    failover_gaps: Vec<Duration>,
    unexplained: u64,
    problems: Vec<String>,
}

impl Account {
    /// Checks the archives of the stopped rig. `keepers` has the node of each site, and `outage` is when the recorder of
    /// one site was dead.
    pub(super) fn take(
        rig: &Rig,
        show: &ProgressDisplay,
        reader: &StoreReader,
        keepers: &[usize],
        outage: Range<UnixMicros>,
    ) -> anyhow::Result<Self> {
        let mut account = Self { nodes: rig.hubs.len(), ..Self::default() };
        for node in &rig.hubs {
            account.verify(&node.store);
        }
        for site in &rig.sites {
            let report = account.verify(&site.archive);
            account.bytes_at_sites += report.bytes;
            account.note_missing(&site.name, report.without_bytes);
        }
        let cameras: usize = rig.sites.iter().map(|site| site.cameras.len()).sum();
        let bar = show.progress_bar(cameras as u64).with_message("counting frames");
        let vaults =
            rig.hubs.iter().map(|node| reader.open_vault(node)).collect::<anyhow::Result<Vec<_>>>()?;
        let vaults: Vec<_> = vaults.iter().map(|vault| &**vault.archive()).collect();
        account.note_missing("the hub", missing_at_all_nodes(&vaults)?);
        for (index, site) in rig.sites.iter().enumerate() {
            let had_gap = index == KILLED_SITE;
            let archive = Archive::open(&site.archive)?;
            for camera in &site.cameras {
                let stream = StreamId::new(&camera.id, "main")?;
                let log = oracle::read_log(&site.camera_logs.join(format!("{}.log", camera.id)))?;
                let mut at_site = oracle::read_open_archive(&archive, &site.id, &stream)?;
                let at_hub = match had_gap {
                    true => oracle::read_merged(&vaults, &site.id, &stream)?,
                    false => oracle::read_open_archive(vaults[keepers[index]], &site.id, &stream)?,
                };
                if had_gap {
                    // A site fetches a standby's segments one by one, half a minute after each has ended.
                    at_site.gaps.extend(oracle::restoring_spans(&archive, &site.id, &stream)?);
                    account.compare_outage(&stream, &log, &outage, (&at_site, &at_hub))?;
                    let gap = oracle::gap_around(&at_hub.gaps, outage.start);
                    account.failover_gaps.push(gap.map_or(Duration::ZERO, |(from, to)| to.since(from)));
                }
                account.compare(&stream, ("site", had_gap), &oracle::compare(&log, &at_site, &at_site)?);
                account.compare(&stream, ("hub", had_gap), &oracle::compare(&log, &at_site, &at_hub)?);
                account.cameras += 1;
                bar.inc(1);
            }
        }
        bar.finish_and_clear();
        Ok(account)
    }

    fn verify(&mut self, archive: &Path) -> VerifyReport {
        let failed = |error| VerifyReport {
            bad: vec![format!("verify {}: {error}", archive.display())],
            ..Default::default()
        };
        let mut report = verify(archive, |_| {}).unwrap_or_else(failed);
        self.problems.append(&mut report.bad);
        self.problems.extend(
            (report.orphans > 0).then(|| format!("{}: {} orphans", archive.display(), report.orphans)),
        );
        report
    }

    fn note_missing(&mut self, place: &str, segments: u64) {
        self.problems.extend((segments > 0).then(|| format!("{place}: {segments} segments without bytes")));
    }

    fn compare(&mut self, stream: &StreamId, (side, had_gap): (&str, bool), found: &Comparison) {
        if found.sent == 0 {
            self.problems.push(format!("{stream}: nothing was recorded"));
        }
        let explained = if had_gap { 0 } else { found.explained };
        if found.lost + explained + found.foreign + found.audio_wrong > 0 {
            self.problems.push(format!("{stream} at the {side}: {found:?}"));
        }
        let sum = if side == "site" { &mut self.at_sites } else { &mut self.at_hub };
        sum.sent += found.sent;
        sum.recorded += found.recorded;
        sum.lost += found.lost;
        sum.explained += found.explained;
        sum.foreign += found.foreign;
        sum.audio_wrong += found.audio_wrong;
    }

    /// Checks the standby's frames. The totals may leave them out: they begin at the site's first frame of each run of a
    /// camera, and a camera begins a new run for the standby.
    fn compare_outage(
        &mut self,
        stream: &StreamId,
        log: &[Sent],
        outage: &Range<UnixMicros>,
        (at_site, at_hub): (&Recorded, &Recorded),
    ) -> anyhow::Result<()> {
        let log: Vec<_> =
            log.iter().filter(|sent| outage.contains(&UnixMicros(sent.wall_us))).cloned().collect();
        for (side, recorded) in [("site", at_site), ("hub", at_hub)] {
            let Comparison { sent, lost, .. } = oracle::compare(&log, at_hub, recorded)?;
            if sent == 0 || lost > 0 {
                self.problems
                    .push(format!("{stream} at the {side}: {lost} of the standby's {sent} frames are lost"));
            }
        }
        Ok(())
    }

    /// Exports the time of the WAN cut from the hub and verifies the file.
    pub(super) fn export(rig: &Rig, site: usize, from: UnixMicros, to: UnixMicros) -> anyhow::Result<()> {
        let site = &rig.sites[site];
        let camera = site.cameras.first().context("the site has a camera")?;
        let (from, to) = (from - Duration::from_secs(3), to + Duration::from_secs(3));
        let path = format!("/sites/{}/cameras/{}/export.mp4?from={}&to={}", site.id, camera.id, from.0, to.0);
        let mut file = Vec::new();
        rig.hub()?.download(&path)?.1.read_to_end(&mut file).context("download the export")?;
        let authority = Authority::from_pem(&Pem::read(&rig.authority())?)?;
        let report =
            verify_export_with(file.as_slice(), &Trust { authority: Some(authority), ..Trust::default() });
        ensure!(
            report.verdict == Verdict::Verified && report.frames > 0,
            "the export across the cut: {} {:?}",
            verdict_line(&report),
            report.problems
        );
        ensure!(report.gaps.is_empty(), "the export across the cut has gaps: {:?}", report.gaps);
        Ok(())
    }

    /// The number of gaps without a known cause at the hub.
    pub(super) fn unexplained(rig: &Rig) -> anyhow::Result<u64> {
        let (hub, now) = (rig.hub()?, wire::clock::wall());
        let mut count = 0;
        for site in &rig.sites {
            for camera in &site.cameras {
                let from = now - Duration::from_secs(24 * 3600);
                let path =
                    format!("/sites/{}/cameras/{}/coverage?from={}&to={}", site.id, camera.id, from.0, now.0);
                let coverage = hub.get(&path)?;
                let spans = coverage["spans"].as_array().context("coverage has spans")?;
                // The time before the first recording doesn't count.
                let first = spans.iter().position(|span| span["state"] == "recorded").unwrap_or(spans.len());
                let unexplained = |span: &&serde_json::Value| span["cause"] == "unspecified";
                count += spans[first..].iter().filter(unexplained).count() as u64;
            }
        }
        Ok(count)
    }

    pub(super) fn add_unexplained(&mut self, count: u64) {
        self.unexplained = count;
        if count > 0 {
            self.problems.push(format!("{count} gaps are unexplained"));
        }
    }

    pub(super) fn add_node_loss(&mut self, loss: NodeLoss) {
        self.node_loss = loss;
    }

    pub(super) fn add_export(&mut self, export: anyhow::Result<()>) {
        if let Err(error) = export {
            self.problems.push(wire::text::format_error_chain(&*error));
        }
    }

    /// The longer lag of the two sites, and the bytes sent by both.
    pub(super) fn links(rig: &Rig) -> anyhow::Result<(Lag, u64)> {
        let (mut lag, mut bytes) = (Lag::default(), 0);
        for site in 0..rig.sites.len() {
            let link = rig.site(site)?.get("/status")?["uplink"].clone();
            let number = |value: &serde_json::Value| value.as_u64().unwrap_or(0);
            lag.p50 = lag.p50.max(number(&link["live_lag_since_start_ms"]["p50"]));
            lag.p99 = lag.p99.max(number(&link["live_lag_since_start_ms"]["p99"]));
            bytes += number(&link["live_bytes"]) + number(&link["backlog_bytes"]);
        }
        Ok((lag, bytes))
    }

    pub(super) fn outcome(self, cut: Cut, lag: Lag, bytes_sent: u64) -> Outcome {
        let (sites, hub) = (self.at_sites, self.at_hub);
        Outcome {
            cameras: self.cameras,
            nodes: self.nodes,
            node_loss_told_s: rounded(self.node_loss.told),
            site_moved_s: rounded(self.node_loss.moved),
            frames_sent: sites.sent,
            frames_at_sites: sites.recorded,
            frames_at_hub: hub.recorded,
            frames_lost: sites.lost + hub.lost + sites.foreign + hub.foreign,
            failover_gap_ms: percentiles(&self.failover_gaps),
            gaps_unexplained: self.unexplained,
            audio_frames_wrong: sites.audio_wrong + hub.audio_wrong,
            wan_thin_s: rounded(cut.from.since(cut.thin_from)),
            wan_cut_s: rounded(cut.to.since(cut.from)),
            reconcile_s: rounded(cut.reconciled),
            live_lag_ms: lag,
            bytes_at_sites: self.bytes_at_sites,
            bytes_sent,
            verified: self.problems.is_empty(),
            problems: self.problems,
        }
    }
}

fn percentiles(times: &[Duration]) -> Lag {
    let mut millis: Vec<u64> =
        times.iter().map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)).collect();
    millis.sort_unstable();
    let at = |share: usize| millis.get((millis.len() * share).div_ceil(100).max(1) - 1).copied().unwrap_or(0);
    Lag { p50: at(50), p99: at(99) }
}

fn rounded(time: Duration) -> f64 {
    (time.as_secs_f64() * 10.0).round() / 10.0
}

pub(super) fn print(outcome: &Outcome) {
    let percent = |part: u64| 100.0 * part as f64 / outcome.frames_sent.max(1) as f64;
    println!("cameras               {}", outcome.cameras);
    println!("frames sent           {}", outcome.frames_sent);
    println!(
        "frames at the sites   {}  ({:.2} %)",
        outcome.frames_at_sites,
        percent(outcome.frames_at_sites)
    );
    println!("frames at the hub     {}  ({:.2} %)", outcome.frames_at_hub, percent(outcome.frames_at_hub));
    println!("frames lost           {}", outcome.frames_lost);
    println!(
        "failover gap          p50 {} ms, p99 {} ms, {} gaps unexplained",
        outcome.failover_gap_ms.p50, outcome.failover_gap_ms.p99, outcome.gaps_unexplained
    );
    println!(
        "hub node lost         one of {} with its disks, reported after {:.1} s, its site moved after {:.1} s",
        outcome.nodes, outcome.node_loss_told_s, outcome.site_moved_s
    );
    println!("WAN thin              {:.1} s", outcome.wan_thin_s);
    println!("WAN cut               {:.1} s", outcome.wan_cut_s);
    println!("hub complete after    {:.1} s", outcome.reconcile_s);
    println!("live lag              p50 {} ms, p99 {} ms", outcome.live_lag_ms.p50, outcome.live_lag_ms.p99);
    for problem in &outcome.problems {
        println!("WRONG                 {problem}");
    }
    println!("verified              {}", if outcome.verified { "yes" } else { "NO" });
}

/// Segments that a node knows of and none can read. Nodes stop at different steps of an upload, so one may lack what another has.
fn missing_at_all_nodes(vaults: &[&Archive]) -> anyhow::Result<u64> {
    let mut missing = 0;
    for vault in vaults {
        for (ledger, record) in vault.ledgers() {
            let records = vaults.iter().filter_map(|vault| vault.ledger(&ledger));
            let left =
                records.fold(RangeSet::from(0..record.next), |left, one| left.difference(&one.present()));
            missing += vault.stored_segments(&ledger, &left, usize::MAX)?.len() as u64;
        }
    }
    Ok(missing)
}

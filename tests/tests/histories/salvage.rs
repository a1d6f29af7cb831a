//! The last seconds of a recorder whose line had lost a fragment.

use std::time::Duration;

use archive::fixtures::{ledger, site};
use archive::{Archive, LedgerSender};
use media::proof::{FootageRole, Trust, Verdict};
use vault::Vault;
use vault::salvage::salvage_unfinished_segments;
use wire::signing::testing::Installation;
use wire::{TimeRange, UnixMicros};

use super::judge::Request;
use super::recording::{FRAMES_A_SECOND, Frame, Run, RunPlan};
use super::verifiers::verify_export_with;

#[test]
fn a_salvage_that_begins_within_its_segment_verifies() {
    let (installation, dir) = (Installation::new(), tempfile::tempdir().unwrap());
    let archive = Archive::open(&dir.path().join("site")).unwrap();
    let vault =
        Vault::open_signed(&dir.path().join("hub"), &[], 1 << 20, installation.node("hub-1").signer).unwrap();
    let at = |frame: i64| UnixMicros(1_700_000_000_000_000 + frame * 1_000_000 / FRAMES_A_SECOND);
    let plan = RunPlan { ledger: ledger(1), opened: at(0), segment: Duration::from_secs(10), skew_us: 0 };
    let frame = |number| Frame { number, key: number % FRAMES_A_SECOND == 0, arrival: at(number) };
    let frames: Vec<_> = (0..=5 * FRAMES_A_SECOND).map(frame).collect();
    let parts = Run::at_site(&archive, plan).unwrap().record(&archive, &frames).unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        for part in parts.iter().filter(|part| part.part != 2) {
            vault.store_part(part).await.unwrap();
        }
        salvage_unfinished_segments(&vault, &LedgerSender::agent(&site()), ledger(2).origin).await.unwrap();
    });

    let request = Request { range: TimeRange::new(at(0), at(5 * FRAMES_A_SECOND)), choice: None };
    let file = request.export(vault.archive()).unwrap().unwrap();
    let trust = Trust { authority: Some(installation.authority()), ..Trust::default() };
    let report = verify_export_with(file.as_slice(), &trust);
    assert_eq!((report.verdict, report.proven), (Verdict::Verified, 4), "{report:?}");
    let roles: Vec<_> = report.footage.iter().map(|part| part.role).collect();
    assert_eq!(roles, [FootageRole::Salvage; 2]);
}

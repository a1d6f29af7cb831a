//! Opens an archive that release 1928378e wrote. `samples/README.md` says what is in it.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use wire::proto::entry::Kind;
use wire::{SegmentNumber, Seq, TimeRange, UnixMicros};

use super::disks::DiskConfig;
use super::fixtures::{self, ledger, site};
use super::verify::verify_with_disks;
use super::{Archive, layout, recover};

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/1928378e-three-disks.tar.gz");
const RUNS: u8 = 20;

#[test]
fn an_archive_of_1928378e_on_three_disks_opens_whole() {
    let dir = tempfile::tempdir().unwrap();
    assert!(Command::new("tar").args(["-xzf", SAMPLE, "-C"]).arg(dir.path()).status().unwrap().success());
    let (first, others) = (dir.path().join("first"), ["second", "third"].map(|name| dir.path().join(name)));
    let verify = || {
        let report = verify_with_disks(&first, &others, |_| {}).unwrap();
        assert!(report.ok, "{report:?}");
        assert_eq!((report.ledgers, report.entries, report.segments), (20, 61, 39));
        assert_eq!((report.without_bytes, report.orphans, report.open), (1, 0, 1));
    };
    verify();

    let places = others.clone().map(|dir| DiskConfig { dir, same_file_system: true });
    let archive = Archive::open_with(&first, &places).unwrap();
    assert_eq!(archive.index_damage(), None);
    let disks = archive.disks().in_use();
    assert_eq!(disks.len(), 3, "{:?}", archive.disk_status());
    assert!(disks.iter().all(|disk| !layout::list_files(&disk.dir().join("media")).unwrap().is_empty()));
    for run in 1..=RUNS {
        let record = archive.ledger(&ledger(run)).unwrap();
        assert_eq!((record.ended, record.acked().len()), (run < RUNS, 1), "run {run}");
        assert!(archive.segment_path(&ledger(run), SegmentNumber(1)).unwrap().is_file());
        assert!(matches!(archive.entry(&ledger(run), Seq(2)).unwrap().unwrap().kind(), Some(Kind::Gap(_))));
    }
    assert!(archive.ledger(&ledger(1)).unwrap().gone().contains(0));
    let found =
        archive.query(&site(), &ledger(1).stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX)).unwrap();
    assert_eq!(found.len(), 61);
    let unfinished = recover(&archive).unwrap().files;
    assert_eq!(unfinished.iter().map(|file| file.segment.fragments.len()).collect::<Vec<_>>(), [2]);
    drop((archive, disks));
    verify();
}

/// What decides whether another version can open the index: its schema, its families, and how RocksDB writes their tables.
fn index_format(archive: &Path) -> BTreeSet<String> {
    const KEYS: [&str; 4] = ["[CFOptions", "format_version=", "compression=", "checksum="];
    let dir = archive.join("index");
    let files = fs::read_dir(&dir).unwrap().map(|file| file.unwrap().path());
    let options = files.filter(|file| file.to_string_lossy().contains("OPTIONS-")).max().unwrap();
    let options = fs::read_to_string(options).unwrap();
    let lines = options.lines().map(str::trim).filter(|line| KEYS.iter().any(|key| line.starts_with(key)));
    let index =
        rocksdb::DB::open_cf_for_read_only(&rocksdb::Options::default(), &dir, ["meta"], false).unwrap();
    let schema = index.get_cf(index.cf_handle("meta").unwrap(), b"schema").unwrap();
    lines.map(str::to_owned).chain([format!("schema {schema:?}")]).collect()
}

/// If this fails, keep the earlier format until `service::trial::over`. A newer RocksDB may need its former default stated.
#[test]
fn on_trial_an_archive_keeps_the_formats_of_an_earlier_release() {
    let dir = tempfile::tempdir().unwrap();
    assert!(Command::new("tar").args(["-xzf", SAMPLE, "-C"]).arg(dir.path()).status().unwrap().success());
    let (first, others) = (dir.path().join("first"), ["second", "third"].map(|name| dir.path().join(name)));
    let released = index_format(&first);
    assert!(released.len() >= 10, "{released:?}");

    service::trial::begin();
    let archive =
        Archive::open_with(&first, &others.map(|dir| DiskConfig { dir, same_file_system: true })).unwrap();
    fixtures::open_ledger(&archive, &ledger(RUNS + 1));
    fixtures::record(&archive, &ledger(RUNS + 1), 0);
    drop(archive);
    assert_eq!(index_format(&first), released);
}

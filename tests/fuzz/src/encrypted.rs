//! The fuzz target for a site's encrypted files.

use std::io::{self, Write};

use archive::footage_files::{ExportFile, FootageKeys, rebuild_entry};
use archive::{Archive, compare, fixtures};
use wire::footage_key::HubSecret;

const HEAD_BYTES: usize = 140;
const FRONT_BYTES: usize = 72;

fn hub() -> HubSecret {
    HubSecret::try_from("11".repeat(32)).expect("it has 64 digits")
}

pub(crate) fn seed() -> Vec<u8> {
    let (dir, ledger) = (tempfile::tempdir().expect("a folder"), fixtures::ledger(1));
    let archive = Archive::open(dir.path()).expect("an archive");
    fixtures::open_ledger(&archive, &ledger);
    archive.encrypt(hub().fingerprint(), fixtures::site()).expect("it encrypts");
    let mut encoder = archive.encoder(&ledger).expect("it has the ledger");
    fixtures::segment(&ledger, 0).0.iter().take(3).flat_map(|part| encoder.encode(part)).collect()
}

/// What a recovery makes an entry of, the scrub must find intact. The records' checksums are fixed up first.
pub(crate) fn files(input: &[u8]) -> bool {
    let (mut bytes, mut at) = (input.to_vec(), HEAD_BYTES);
    let length = |at: usize| Some(u32::from_be_bytes(*input.get(at..)?.first_chunk()?) as usize);
    while let Some((text, note)) = length(at + 4).zip(length(at + 8))
        && let Some(covered) = input.get(at + 4..at + FRONT_BYTES + text + note)
    {
        bytes[at..at + 4].copy_from_slice(&crc32c::crc32c(covered).to_be_bytes());
        at += 4 + covered.len();
    }
    let Some((rebuilt, _)) = rebuild_entry(&bytes) else { return false };
    let (mut file, keys) = (tempfile::NamedTempFile::new().expect("a file"), FootageKeys::default());
    file.write_all(&bytes).expect("room for it");
    keys.open_with(hub());
    let _ =
        ExportFile::open(&keys, file.path()).and_then(|mut export| io::copy(&mut export, &mut io::sink()));
    let is_intact = || {
        matches!(
            compare::check(file.path(), &rebuilt.segment, &mut |_, _| true),
            compare::FileCheckResult::Intact
        )
    };
    assert_eq!(is_intact(), rebuilt.valid_bytes == bytes.len());
    file.as_file().set_len(rebuilt.valid_bytes as u64).expect("it is open");
    assert!(is_intact());
    true
}

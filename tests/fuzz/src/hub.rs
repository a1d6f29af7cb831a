//! Fuzz targets for data that a hub receives from sites.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::OnceLock;

use bytes::Bytes;
use prost::Message;
use recorder::settings::StandbyConfig;
use sender::batch;
use takeover::heartbeats::HeartbeatDecoder;
use vault::journal::SegmentJournal;
use wire::chain::ChainHead;
use wire::entry::{Entry, part_count};
use wire::proto::{self, SiteMessage, site_message};
use wire::session::hub::{
    AssemblyResult, HubAction, HubSession, KnownSegment, Peer, SiteVaultView, VaultView, ledgers_in_offer,
};
use wire::session::settled::{LedgerSetDigest, SettledLedgers};
use wire::session::site::recovered_from;
use wire::transport::SiteCertificate;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, UnixMicros, VaultId};

use crate::wire::read_all;

fn site() -> SiteId {
    SiteId::new("shop-1").unwrap_or_else(|_| unreachable!("it is a site's name"))
}

fn certificate() -> SiteCertificate {
    SiteCertificate { site: site(), issued: UnixMicros(0) }
}

/// An in-memory vault that accepts any entries in order, and claims to have the first two parts of every segment.
#[derive(Default)]
struct Vault(BTreeMap<LedgerId, Vec<Entry>>);

impl Vault {
    fn entries(&self, ledger: &LedgerId) -> impl Iterator<Item = (Seq, &Entry)> {
        (0..).map(Seq).zip(self.0.get(ledger).into_iter().flatten())
    }
}

impl VaultView for Vault {
    fn ledger(&self, ledger: &LedgerId) -> (Seq, ChainHead) {
        let head = self
            .entries(ledger)
            .fold(ChainHead::genesis(ledger), |head, (_, entry)| head.after(entry.bytes()));
        (Seq(self.entries(ledger).count() as u64), head)
    }

    fn held(&self, ledger: &LedgerId) -> RangeSet {
        self.entries(ledger)
            .filter(|(_, entry)| entry.segment().is_none())
            .map(|(seq, _)| seq.0..seq.0 + 1)
            .collect()
    }

    fn segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<KnownSegment> {
        let mut segments = self.entries(ledger).filter_map(|(seq, entry)| Some((seq, entry.segment()?)));
        let (seq, segment) = segments.find(|(_, segment)| segment.number == number.0)?;
        Some(KnownSegment { seq, parts: part_count(segment), recovered_from: recovered_from(segment) })
    }

    fn tail(&self, _: &LedgerId, _: SegmentNumber) -> RangeSet {
        RangeSet::from(0..2)
    }

    fn tails(&self, ledger: &LedgerId) -> Vec<(SegmentNumber, RangeSet)> {
        let numbers =
            self.entries(ledger).filter_map(|(_, entry)| Some(SegmentNumber(entry.segment()?.number)));
        numbers.map(|number| (number, RangeSet::from(0..2))).collect()
    }
}

impl SiteVaultView for Vault {
    fn digest(&self, except: &BTreeSet<LedgerId>) -> LedgerSetDigest {
        self.settled(except).digest()
    }

    fn settled(&self, except: &BTreeSet<LedgerId>) -> SettledLedgers {
        let mut settled = SettledLedgers::default();
        for ledger in self.0.keys().filter(|ledger| !except.contains(ledger)) {
            settled.insert(ledger, &self.ledger(ledger).1);
        }
        settled
    }
}

/// Feeds a site's control stream to a hub session.
pub(crate) fn site_messages(input: &[u8]) -> bool {
    let messages = read_all::<SiteMessage>(input, usize::MAX);
    let known = !messages.is_empty();
    let (mut vault, mut session) = (Vault::default(), HubSession::new(VaultId([3; 16]), 1, Peer::Site));
    for message in messages.into_iter().filter_map(|message| message.kind) {
        if take(&mut vault, &mut session, message).is_none() {
            break;
        }
        while let Some(output) = session.poll_output() {
            if let HubAction::Assemble { ledger, number, seq } = output {
                session.handle_assembly_result(&vault, &ledger, number, seq, AssemblyResult::Held);
            }
        }
    }
    known
}

/// Handles a message as the hub does. Returns `None` if the hub would close the connection.
fn take(vault: &mut Vault, session: &mut HubSession, message: site_message::Kind) -> Option<()> {
    match message {
        site_message::Kind::Offer(offer) => {
            let ledgers = ledgers_in_offer(&offer).ok()?;
            session.handle_offer((vault, vault), ledgers, Vec::new(), &offer).ok()?;
        }
        site_message::Kind::Opened(opened) => {
            session.opened(LedgerId::from_proto(opened.ledger?.ledger.as_ref()).ok()?);
        }
        site_message::Kind::Entries(message) => {
            let ledger = LedgerId::from_proto(message.ledger.as_ref()).ok()?;
            let entries = batch::unpack(&message).ok()?;
            let known = vault.0.entry(ledger.clone()).or_default();
            // An archive takes entries in order.
            if message.first_seq != known.len() as u64 {
                return None;
            }
            known.extend(entries.iter().cloned());
            session.entries_stored(vault, &ledger, Seq(message.first_seq), &entries);
            let parts = entries.iter().filter_map(|entry| Some(SegmentNumber(entry.segment()?.number)));
            let stored: Vec<_> = parts.map(|number| (ledger.clone(), number, RangeSet::from(0..2))).collect();
            session.parts_stored(vault, &stored);
        }
        _ => {}
    }
    Some(())
}

/// Decodes and validates a site's standby configuration.
pub(crate) fn configurations(input: &[u8]) -> bool {
    let decoded = proto::Configuration::decode(input);
    decoded.is_ok_and(|decoded| StandbyConfig::from_proto(&site(), &decoded).is_ok())
}

/// The states in a site's reports about modules, as a node keeps them.
pub(crate) fn module_reports(input: &[u8]) -> bool {
    let states = modules::ModuleStates::default();
    let sent =
        read_all::<proto::ModuleReport>(input, usize::MAX).into_iter().flat_map(|report| report.states);
    let read = sent.filter_map(|state| modules::ModuleState::from_proto(&site(), state, UnixMicros(1 << 51)));
    read.filter(|state| states.put(state.clone())).count() > 0
}

/// A hello and the heartbeats after it.
pub(crate) fn heartbeats(input: &[u8]) -> bool {
    let mut decoder = None;
    let mut known = false;
    let mut history = sender::compression::MessageHistory::default();
    for message in read_all::<SiteMessage>(input, usize::MAX) {
        let Ok(message) = history.decompress(message) else { break };
        match (message.kind, &decoder) {
            (Some(site_message::Kind::Hello(hello)), _) => {
                decoder = HeartbeatDecoder::new(&certificate(), &hello).ok()
            }
            (Some(site_message::Kind::Beat(beat)), Some(decoder)) => {
                known |= decoder.heartbeat(&beat).is_ok();
                let _ = decoder.colocated_reports(&beat, wire::UnixMicros(0));
            }
            (Some(site_message::Kind::Problems(list)), Some(_)) => {
                known |= !api::status::ReportedProblem::all_from_proto(&list).is_empty();
            }
            (Some(site_message::Kind::Bye(bye)), Some(decoder)) => drop(decoder.goodbye(&bye)),
            _ => {}
        }
    }
    known
}

/// Opens a segment journal file. The input is a series of payloads with two-byte length prefixes, which are given valid
/// checksums. If the first byte is 255, the rest is used as the raw file instead.
pub(crate) fn journal(input: &[u8]) -> bool {
    static DIR: OnceLock<Option<tempfile::TempDir>> = OnceLock::new();
    let Some(dir) = DIR.get_or_init(|| tempfile::tempdir().ok()) else { return false };
    let dir = dir.path().join("journal");
    let file = match input.split_first() {
        Some((255, file)) => file.to_vec(),
        _ => with_checksums(input),
    };
    let written =
        std::fs::create_dir_all(&dir).and_then(|()| std::fs::write(dir.join("0000000001.tails"), file));
    let known = written.is_ok() && read_journal(&dir);
    let _ = std::fs::remove_dir_all(&dir);
    known
}

fn read_journal(dir: &Path) -> bool {
    let Ok(journal) = SegmentJournal::open(dir, 1 << 20, |_, _, _| false) else { return false };
    let tails = journal.all();
    for tail in &tails {
        for fragment in &tail.fragments {
            let _ = journal.read(&tail.ledger, tail.segment, fragment.part);
        }
        journal.forget(&tail.ledger, tail.segment);
    }
    !tails.is_empty()
}

/// The per-file marker that distinguishes record boundaries from payload.
const MARKER: &[u8; 8] = b"a marker";
/// The file's magic number, which precedes the marker.
const MAGIC: &[u8; 8] = b"HFTAILS2";
/// The marker, length and checksum in front of each record.
const HEAD_BYTES: usize = 16;

fn with_checksums(mut input: &[u8]) -> Vec<u8> {
    let mut file = [&MAGIC[..], MARKER].concat();
    while let Some((length, rest)) = input.split_first_chunk::<2>() {
        let (payload, rest) = rest.split_at(usize::from(u16::from_be_bytes(*length)).min(rest.len()));
        file.extend(MARKER);
        file.extend(u32::try_from(payload.len()).unwrap_or(0).to_le_bytes());
        file.extend(crc32c::crc32c(payload).to_le_bytes());
        file.extend(payload);
        input = rest;
    }
    file
}

/// Converts a journal file to the input format of [`journal`].
pub(crate) fn payloads(file: &[u8]) -> Vec<u8> {
    let mut file = Bytes::copy_from_slice(file.get(MAGIC.len() + MARKER.len()..).unwrap_or_default());
    let mut input = Vec::new();
    while file.len() >= HEAD_BYTES {
        let length = u32::from_le_bytes([file[8], file[9], file[10], file[11]]) as usize;
        let record = file.split_to((HEAD_BYTES + length).min(file.len()));
        input.extend(u16::try_from(length).unwrap_or(0).to_be_bytes());
        input.extend(&record[HEAD_BYTES..]);
    }
    input
}

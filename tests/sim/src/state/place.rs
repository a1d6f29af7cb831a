//! The state of sites, and of the places that record them.

use std::collections::{BTreeMap, VecDeque};

use wire::session::site::SiteSession;
use wire::{LedgerId, OriginId, SegmentNumber, Seq};

use super::archive::{Archive, Change, Published};
use crate::indices::{ConnIx, NodeIx, SiteIx};
use crate::model::camera::Camera;
use crate::model::disk::{Name, Sync};
use crate::time::Time;

/// A virtual server on a host.
#[derive(Debug)]
pub struct Place {
    /// The site whose cameras it records.
    pub site: SiteIx,
    pub node: NodeIx,
    pub archive: Archive,
    /// An older copy of the archive, which a fault may restore.
    pub snapshot: Option<Box<Archive>>,
    /// How often a snapshot was restored.
    pub restores: u32,
    /// In-memory state, while the process is up.
    pub run: Option<Run>,
}

/// A place's in-memory state between a process start and the next crash.
#[derive(Debug)]
pub struct Run {
    /// The process incarnation that this run belongs to.
    pub incarnation: u32,
    pub origin: OriginId,
    /// Start-up is complete: the ledgers are open and crash recovery is committed.
    pub ready: bool,
    /// Number of recovered files that are not yet committed.
    pub recovering: usize,
    pub streams: Vec<StreamRun>,
    /// Changes that wait for the writer.
    pub changes: VecDeque<Change>,
    /// The group being committed.
    pub group: Option<Group>,
    /// Number of heartbeats sent.
    pub beats: u64,
    /// The highest epoch seen.
    pub epoch: decide::Epoch,
    /// True if this recorder last heard that it is in charge of the site. May be out of date.
    pub holds: bool,
    /// The connection to the vault, if there is one.
    pub uplink: Option<Uplink>,
}

/// The recorder of one camera.
#[derive(Debug)]
pub struct StreamRun {
    /// Index of the camera within its site.
    pub camera: usize,
    /// The desired state: true if this stream should be recorded.
    pub is_wanted: bool,
    /// The last fragment that is durable.
    pub durable: Option<(SegmentNumber, u32)>,
    /// Keyframes committed in this run.
    pub keyframes: u64,
    pub ledger: LedgerId,
    /// The number of the next segment.
    pub next: SegmentNumber,
    /// Session counter. Events for earlier sessions are dropped.
    pub session: u32,
    /// The current camera session.
    pub on: Option<Session>,
    /// Everything before this is in an entry or in a file.
    pub covered: Time,
    /// The cause to record for a gap that starts at `covered`.
    pub cause: wire::proto::GapCause,
    /// The number of the file that is being written.
    pub open: Option<SegmentNumber>,
    /// Files not yet handed to the writer.
    pub files: BTreeMap<SegmentNumber, OpenFile>,
    /// When the last pending sync completes.
    pub syncing_until: Time,
}

/// A session with a camera.
#[derive(Clone, Copy, Debug)]
pub struct Session {
    /// The camera's reset counter when the session was opened.
    pub resets: u32,
    /// Start of the current fragment.
    pub since: Time,
}

/// A file being recorded.
#[derive(Clone, Copy, Debug)]
pub struct OpenFile {
    /// Start of the first fragment.
    pub start: Time,
    /// End of the last fragment.
    pub end: Time,
    /// Parts written.
    pub parts: u32,
    /// Parts that are durable and available to the uplink.
    pub synced: u32,
    /// The segment is complete: its last fragment has been written.
    pub closed: bool,
}

impl StreamRun {
    /// Creates an idle recorder.
    pub fn new(camera: usize, ledger: LedgerId, next: SegmentNumber, now: Time) -> Self {
        Self {
            camera,
            is_wanted: false,
            durable: None,
            keyframes: 0,
            ledger,
            next,
            session: 0,
            on: None,
            covered: now,
            cause: wire::proto::GapCause::CameraDown,
            open: None,
            files: BTreeMap::new(),
            syncing_until: Time::ZERO,
        }
    }
}

impl Run {
    /// Index of the stream that writes to `ledger`.
    pub fn stream_of(&self, ledger: &LedgerId) -> Option<usize> {
        self.streams.iter().position(|stream| stream.ledger == *ledger)
    }
}

/// Changes being committed together.
#[derive(Debug)]
pub struct Group {
    pub(crate) changes: Vec<Change>,
    /// Renames, as (from, to).
    pub(crate) files: Vec<(Name, Name)>,
    /// Number of completed steps.
    pub(crate) done: usize,
    /// Files that are being synced.
    pub(crate) syncs: Vec<Sync>,
    /// Changes that are indexed but not yet published.
    pub(crate) entered: Vec<Published>,
}

/// The site's end of a connection.
#[derive(Debug)]
pub struct Uplink {
    pub conn: ConnIx,
    /// The real session.
    pub session: SiteSession,
    /// Queued backlog segments, with their unsent parts.
    pub jobs: VecDeque<Job>,
    /// Parts sent that have not arrived.
    pub in_flight: u32,
    pub(crate) turn: usize,
}

/// A backlog segment.
#[derive(Debug)]
pub struct Job {
    pub(crate) ledger: LedgerId,
    pub(crate) seq: Seq,
    pub(crate) parts: Option<(SegmentNumber, VecDeque<u64>)>,
}

/// A site's cameras and fault state.
#[derive(Debug)]
pub struct Site {
    pub cameras: Vec<Camera>,
    /// Number of active power faults, by camera.
    pub downs: Vec<u8>,
    /// Ground truth, by camera: spans in which the session limit or a full disk kept the site from recording.
    pub refused: Vec<Vec<(Time, Time)>>,
    /// Number of active certificate expiry faults.
    pub expired: u8,
    /// Number of active faults that disable the standby.
    pub unprotected: u8,
    /// When the certificate of its machine was issued.
    pub certificate: wire::UnixMicros,
}

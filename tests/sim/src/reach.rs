//! Coverage counters for rare states. A state that no seed reaches has not been tested.

use std::fmt;

macro_rules! states {
    ($($name:ident: $text:literal,)*) => {
        /// A rare state that the simulation should reach.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum State { $(#[doc = $text] $name,)* }

        impl State {
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];
        }

        impl fmt::Display for State {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self { $(Self::$name => $text,)* })
            }
        }
    };
}

states! {
    UnsyncedWriteLost: "a power cut lost an unsynced write",
    TornWrite: "a power cut tore a write",
    NameLost: "a power cut undid a rename or a new name",
    TailRecovered: "a run recovered what an earlier one left open",
    FileWithoutEntry: "a run recovered a file that was renamed and had no entry",
    RecoveryInterrupted: "a run died before committing its recovered files",
    RestoredOnce: "a site came back from an older copy of its disk",
    RestoredTwice: "a site came back from an older copy of its disk a second time",
    HubKnowsMore: "a vault knew more of a ledger than its restored writer",
    Replaced: "a new connection replaced one the vault still considered open",
    OfferWaits: "an offer waited for segments from an earlier connection",
    OneSided: "one end gave up a connection that the other still considered open",
    LiveGivenUp: "a live stream fell too far behind and was left to the backlog",
    Resend: "a vault asked for a damaged segment again",
    EarlyPart: "a part came before its ledger was known",
    JournalLost: "a power cut lost parts from a vault's journal",
    CameraRefused: "a camera refused a session",
    OutcomeUnknown: "a leader was lost with proposals under way",
    LeaderLostInRound: "a leader was lost in the middle of a round",
    LateFollower: "a node applied the log late",
    HeardAfterVerdict: "a heartbeat was heard after the verdict",
    VerdictRefused: "a verdict came too late and was refused",
    JointDuringRound: "a round overlapped with joint consensus",
    HeadStart: "a standby opened the cameras before the quorum had decided",
    FalseStart: "a heartbeat ended a head start",
    StandbyActivated: "a standby took over",
    StandbyMoved: "a standby's host died and another took over",
    StandbyDeadInFailback: "a standby's host died during failback",
    Armed: "a standby was armed for a dark site",
    Failback: "a failback began",
    ManyDark: "many sites were dark at once and an operator was alerted",
    Assisting: "a standby recorded beside a site that did not progress",
    Fenced: "an epoch fence refused an effect of an old epoch",
    PausedWhileRecording: "a recorder was frozen in the middle of a segment",
    ConnectedBeforeUpload: "a site connected to a node with unstored footage",
    WipedBeforeUpload: "a node was wiped with footage that it hadn't stored",
    DeadBeforeIndex: "a node died between its packs and their index object",
    UploadedTwice: "a segment was uploaded in a second pack",
    IndexObjectWaited: "an index object came before its predecessor",
    PackAfterExpiry: "an index object named a pack of footage that had expired",
    SitesMoved: "the sites of a failed keeper were moved",
    TailSalvaged: "a node salvaged an unfinished segment and uploaded it",
    LateHold: "a hold came after the approval to delete some of its footage",
    PausedWhileDeleting: "a keeper was paused after it got an approval to delete",
}

/// How often each state was reached.
#[derive(Clone, Debug)]
pub struct StateCoverage(Vec<u64>);

impl Default for StateCoverage {
    fn default() -> Self {
        Self(vec![0; State::ALL.len()])
    }
}

impl StateCoverage {
    pub fn note(&mut self, state: State) {
        self.0[state as usize] += 1;
    }

    pub fn note_if(&mut self, reached: bool, state: State) {
        if reached {
            self.note(state);
        }
    }

    pub fn count(&self, state: State) -> u64 {
        self.0[state as usize]
    }

    pub fn add(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(mine, theirs)| *mine += theirs);
    }

    /// The states that were never reached.
    pub fn missing(&self) -> impl Iterator<Item = State> + '_ {
        State::ALL.iter().copied().filter(|state| self.count(*state) == 0)
    }
}

//! The names of the invariants, and the report that one is broken.

use std::fmt;

use crate::time::Time;

/// An invariant, with the number used in failure messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// 1: at most one authority per virtual server and epoch; epoch fences never go back.
    Authority,
    /// 2: no activation without a recorded majority.
    Majority,
    /// 2: a silent site with answering cameras is activated.
    Takeover,
    /// 2: no activation twice within the backoff window.
    Backoff,
    /// 2: no activation of a running recorder whose gateway is honest.
    Isolation,
    /// Liveness: authority settles where the failback policy puts it.
    Settled,
    /// 3: an acked segment is never lost or altered; one (origin, stream, seq), one hash.
    Acked,
    /// 4: recording at the site has no gap because of the WAN, the hub or the quorum.
    Recording,
    /// 5: once faults have healed, site and vault converge and both know it.
    Equal,
    /// 6: every scheduled instant is covered or explained.
    Coverage,
    /// 7: a site reads and writes only its own data.
    Own,
    /// 8: every queue has a bound.
    Bounds,
    /// 9: a camera's reported status is never wrong for more than 10 s.
    Status,
    /// 10: what a site has had acked can be read from the object store alone, unless it has expired.
    Stored,
    /// 11: nothing expires that a hold has promised to keep.
    Holds,
    /// 12: what has expired stays so, and all nodes end with equal indexes.
    Indexes,
    /// 13: nothing expires without the log's approval or before its time, whatever one machine's clock says.
    Retention,
    /// 14: no pack or index object is overwritten.
    Overwritten,
    /// 15: a node starts, and none of its jobs ends.
    Jobs,
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Authority => "1 (one authority per epoch)",
            Self::Majority => "2 (no activation without a majority)",
            Self::Takeover => "2 (a dead recorder is taken over)",
            Self::Backoff => "2 (no activation twice within the backoff window)",
            Self::Isolation => "2 (a recorder that is only cut off is not taken over)",
            Self::Settled => "liveness (authority settles)",
            Self::Acked => "3 (acked data is never lost or altered)",
            Self::Recording => "4 (recording at the site has no gap)",
            Self::Equal => "5 (site and vault converge)",
            Self::Coverage => "6 (every instant covered or explained)",
            Self::Own => "7 (a site touches only its own data)",
            Self::Bounds => "8 (every queue has a bound)",
            Self::Status => "9 (camera status is accurate)",
            Self::Stored => "10 (what is acked is in the store)",
            Self::Holds => "11 (no hold loses footage)",
            Self::Indexes => "12 (the nodes' indexes follow the store)",
            Self::Retention => "13 (nothing expires before its time)",
            Self::Overwritten => "14 (no object is overwritten)",
            Self::Jobs => "15 (a node's jobs keep running)",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub invariant: Invariant,
    pub at: Time,
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {}: invariant {} is broken: {}", self.at, self.invariant, self.what)
    }
}

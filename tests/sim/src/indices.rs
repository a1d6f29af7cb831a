//! Typed indices, by which events and state refer to the parts of a run.

use std::fmt;

use decide::NodeId;

/// Index of a machine. Sites come first, then hub nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeIx(pub u8);

impl NodeIx {
    pub fn at(index: usize) -> Self {
        Self(u8::try_from(index).unwrap_or(u8::MAX))
    }

    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// Index of a site, equal to that of its machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SiteIx(pub u8);

impl SiteIx {
    pub fn index(self) -> usize {
        usize::from(self.0)
    }

    pub fn node(self) -> NodeIx {
        NodeIx(self.0)
    }
}

impl fmt::Display for SiteIx {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}

/// Index of a hub node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HubIx(pub u8);

impl HubIx {
    pub fn index(self) -> usize {
        usize::from(self.0)
    }

    /// The node's id in the control log.
    pub fn id(self) -> NodeId {
        NodeId(u64::from(self.0) + 1)
    }

    pub fn of(id: NodeId) -> Self {
        Self(u8::try_from(id.0.saturating_sub(1)).unwrap_or(u8::MAX))
    }
}

/// Index of a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PlaceIx(pub u16);

impl PlaceIx {
    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// Index of a vault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct VaultIx(pub u8);

impl VaultIx {
    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// Index of a connection. Never reused within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnIx(pub u32);

//! Counts of the damage from a power cut.

/// What a power cut destroyed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lost {
    /// Dirty pages that were lost or torn.
    pub pages: usize,
    /// Pages left with a mix of old and new sectors.
    pub torn: usize,
    /// Directory changes that were rolled back.
    pub names: usize,
}

impl std::ops::AddAssign for Lost {
    fn add_assign(&mut self, more: Self) {
        self.pages += more.pages;
        self.torn += more.torn;
        self.names += more.names;
    }
}

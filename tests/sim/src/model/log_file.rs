//! A log with group commit, such as a write-ahead log or the hub's segment journal.
//!
//! A record is durable once a sync that started after it has finished. A power cut keeps an arbitrary prefix of the
//! other records, since a torn record fails its checksum and ends the log.

use crate::chance::Chance;

/// The records that are not yet durable. The owner stores the durable ones.
#[derive(Clone, Debug)]
pub struct LogFile<T> {
    syncing: Vec<T>,
    waiting: Vec<T>,
}

impl<T> Default for LogFile<T> {
    fn default() -> Self {
        Self { syncing: Vec::new(), waiting: Vec::new() }
    }
}

impl<T> LogFile<T> {
    /// Appends a record. Returns true if a sync starts, which the caller must finish with [`Self::synced`].
    #[must_use]
    pub fn write(&mut self, record: T) -> bool {
        self.waiting.push(record);
        self.begin()
    }

    /// Finishes a sync. Returns the records it covered, and whether another sync starts.
    pub fn synced(&mut self) -> (Vec<T>, bool) {
        let durable = std::mem::take(&mut self.syncing);
        (durable, self.begin())
    }

    /// The records that are not yet durable, in order.
    pub fn pending(&self) -> impl Iterator<Item = &T> {
        self.syncing.iter().chain(&self.waiting)
    }

    /// How many records are not durable.
    pub fn len(&self) -> usize {
        self.syncing.len() + self.waiting.len()
    }

    /// Whether all records are durable.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the pending records that survive a process crash: all of them.
    pub fn killed(&mut self) -> Vec<T> {
        let mut kept = std::mem::take(&mut self.syncing);
        kept.append(&mut self.waiting);
        kept
    }

    /// Returns the pending records that survive a power cut: a random prefix.
    pub fn power_cut(&mut self, chance: &mut Chance) -> Vec<T> {
        let mut left = self.killed();
        left.truncate(chance.below(left.len() + 1));
        left
    }

    fn begin(&mut self) -> bool {
        let begins = self.syncing.is_empty() && !self.waiting.is_empty();
        if begins {
            std::mem::swap(&mut self.syncing, &mut self.waiting);
        }
        begins
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_during_a_sync_wait_for_the_next_one() {
        let mut log = LogFile::default();
        assert!(log.write(1));
        assert!(!log.write(2));
        assert_eq!(log.synced(), (vec![1], true));
        assert_eq!(log.synced(), (vec![2], false));
    }

    #[test]
    fn a_power_cut_keeps_a_prefix() {
        let lengths: std::collections::BTreeSet<_> = (0..64)
            .map(|seed| {
                let mut log = LogFile::default();
                (0..3).for_each(|record| {
                    let _ = log.write(record);
                });
                let left = log.power_cut(&mut Chance::of(seed, "log"));
                assert!(left.iter().copied().eq(0..left.len()));
                left.len()
            })
            .collect();
        assert_eq!(lengths.len(), 4);
    }
}

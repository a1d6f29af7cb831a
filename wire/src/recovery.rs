//! What a recorder does at its start with the files and ledgers of earlier runs. Pure, and generic over
//! what a file is.
//!
//! Every run writes under a new origin. If a run continued the ledgers of an earlier one after a power
//! failure had removed their last entries, it would write different entries under numbers that the hub
//! already knows.

use std::collections::BTreeMap;

use crate::{LedgerId, OriginId, SegmentNumber, StreamId};

/// The plan for the start of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryPlan<F> {
    pub origin: OriginId,
    /// To be executed in this order.
    pub steps: Vec<RecoveryStep<F>>,
    /// The first unused segment number of each stream.
    pub numbers: BTreeMap<StreamId, SegmentNumber>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoveryStep<F> {
    /// Open a new ledger.
    OpenLedger(LedgerId),
    /// Add a file that an earlier run left open to the new ledger of its stream.
    AddFile {
        file: F,
        /// Its segment number in the new ledger.
        number: SegmentNumber,
    },
    /// Mark a ledger of an earlier run as ended. Files of ended ledgers aren't searched for again, so these
    /// steps come last.
    EndLedger(LedgerId),
}

impl<F> RecoveryPlan<F> {
    /// Plans the start of a run that records `streams`. `files` were left open by earlier runs, `ledgers`
    /// were not ended by them. `draw` makes a random id.
    pub fn plan(
        draw: impl FnOnce() -> [u8; 16],
        streams: impl IntoIterator<Item = StreamId>,
        files: Vec<(StreamId, F)>,
        ledgers: Vec<LedgerId>,
    ) -> Self {
        let origin = OriginId(draw());
        let left = files.iter().map(|(stream, _)| stream.clone());
        let mut numbers: BTreeMap<_, _> =
            streams.into_iter().chain(left).map(|stream| (stream, SegmentNumber(0))).collect();
        let mut steps: Vec<_> = numbers
            .keys()
            .map(|stream| RecoveryStep::OpenLedger(LedgerId { origin, stream: stream.clone() }))
            .collect();
        for (stream, file) in files {
            let next = numbers.entry(stream).or_default();
            steps.push(RecoveryStep::AddFile { file, number: *next });
            next.0 += 1;
        }
        steps.extend(ledgers.into_iter().map(RecoveryStep::EndLedger));
        Self { origin, steps, numbers }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_files_are_recovered_under_a_new_origin_before_old_ledgers_end() {
        let stream = |camera: &str| StreamId::new(camera, "main").unwrap();
        let ledger = |n, camera| LedgerId { origin: OriginId([n; 16]), stream: stream(camera) };
        let files = vec![(stream("b"), "b-1"), (stream("b"), "b-2")];
        let begun = RecoveryPlan::plan(|| [9; 16], [stream("a")], files, vec![ledger(1, "b")]);
        let expected = [
            RecoveryStep::OpenLedger(ledger(9, "a")),
            RecoveryStep::OpenLedger(ledger(9, "b")),
            RecoveryStep::AddFile { file: "b-1", number: SegmentNumber(0) },
            RecoveryStep::AddFile { file: "b-2", number: SegmentNumber(1) },
            RecoveryStep::EndLedger(ledger(1, "b")),
        ];
        assert_eq!((begun.origin, begun.steps), (OriginId([9; 16]), expected.into()));
        assert_eq!(
            begun.numbers,
            BTreeMap::from([(stream("a"), SegmentNumber(0)), (stream("b"), SegmentNumber(2))])
        );
    }
}

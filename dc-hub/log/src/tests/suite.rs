//! openraft's own storage tests, on our store.

use std::sync::Arc;

use decide::NodeId;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};

use crate::disk::Disk;
use crate::feed::AppliedEntryFeed;
use crate::raft::Types;
use crate::state_machine::StateMachine;
use crate::store::Store;

struct DiskStoreBuilder;

impl StoreBuilder<Types, Store, StateMachine, tempfile::TempDir> for DiskStoreBuilder {
    async fn build(&self) -> Result<(tempfile::TempDir, Store, StateMachine), StorageError<Types>> {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path().join("log"), NodeId(1)).unwrap();
        Ok((dir, Store { disk: disk.clone() }, StateMachine::new(disk, Arc::new(AppliedEntryFeed::new()))))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openrafts_storage_suite_passes() {
    Suite::test_all(DiskStoreBuilder).await.unwrap();
}

#[test]
fn a_batch_ends_at_its_size_limit_but_is_never_empty() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::open(dir.path().join("log"), NodeId(1)).unwrap();
    let mut change = disk.change();
    (0..10).for_each(|index| change.put_entry(index, &"x".repeat(1000)));
    disk.write_blocking(change.finish().unwrap(), false).unwrap();
    let count = |bytes_max| disk.entries_within::<String>(0..10, bytes_max).unwrap().len();
    assert_eq!([1, 2500, usize::MAX].map(count), [1, 3, 10]);
}

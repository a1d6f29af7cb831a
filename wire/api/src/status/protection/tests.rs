use super::*;

fn locked() -> NodeProtection {
    let bucket = BucketBehaviour {
        checksums: Checksums::Checked,
        has_versions: true,
        may_remove_versions: true,
        lock: BucketLock::Holds,
        ..BucketBehaviour::FOLDER
    };
    let lock = StoreLock { days: 14.0, mode: LockMode::Compliance, past_retention: false };
    NodeProtection { bucket: Some(bucket), lock: Some(lock), ..NodeProtection::default() }
}

#[test]
fn a_hub_is_protected_only_if_every_node_is() {
    let with = |lock| Some(BucketBehaviour { lock, ..locked().bucket.unwrap() });
    let default_lock = Some(DefaultLock { mode: LockMode::Compliance, days: 3 });
    let by_default = Some(BucketBehaviour { default_lock, ..locked().bucket.unwrap() });
    let briefly = Some(StoreLock { days: 2.0, ..locked().lock.unwrap() });
    for (other, state, words) in [
        (locked(), ProtectionState::Protected, "at least 14 days ahead"),
        (NodeProtection { lock: briefly, ..locked() }, ProtectionState::Protected, "at least 2 days ahead"),
        (NodeProtection { lock: None, ..locked() }, ProtectionState::Unprotected, "isn't set at hub-2"),
        (
            NodeProtection { lock: None, bucket: by_default, ..locked() },
            ProtectionState::Unprotected,
            "older than 3 days",
        ),
        (
            NodeProtection { bucket: with(BucketLock::Ignored), ..locked() },
            ProtectionState::Unprotected,
            "ignores it",
        ),
        (
            NodeProtection { bucket: with(BucketLock::Bypassed), ..locked() },
            ProtectionState::Unprotected,
            "can override",
        ),
        (
            NodeProtection { unlocked_since_us: Some(UnixMicros(1)), ..locked() },
            ProtectionState::Unprotected,
            "hub-2 hasn't set",
        ),
        (NodeProtection { bucket: None, ..locked() }, ProtectionState::Unknown, "hub-2 hasn't tried"),
    ] {
        let own = locked();
        let mut nodes = [("hub-1", &own), ("hub-2", &other)];
        for _ in 0..2 {
            let found = StoreProtection::of(&nodes, None);
            assert!(found.state == state && found.verdict.contains(words), "{found:?}");
            nodes.reverse();
        }
    }
    assert_eq!(StoreProtection::of(&[("hub-1", &locked())], Some("hub-2")).state, ProtectionState::Unknown);
    assert_eq!(StoreProtection::of(&[], None).state, ProtectionState::Unknown);
}

#[test]
fn a_lock_that_is_longer_than_a_retention_is_named() {
    let says = |days: f64| {
        let node = NodeProtection { shortest_retention_days: Some(days), ..locked() };
        StoreProtection::of(&[("hub-1", &node)], None).findings.concat()
    };
    assert!(says(3.0).contains("A lock of 14 days would be longer than a retention of 3 days"));
    assert!(!says(30.0).contains("retention"));
}

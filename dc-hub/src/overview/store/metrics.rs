//! The metrics of the object store. Every node has the same, and a hub without a store has none.

use api::status::{NodeStore, ProtectionState, StoreState};
use api::store::StoreStatus;
use service::metrics::Encoder;
use wire::UnixMicros;

fn seconds(time: UnixMicros) -> f64 {
    time.0 as f64 / 1e6
}

pub(crate) fn encode(store: &StoreStatus, metrics: &mut Encoder) {
    let summary = &store.summary;
    if summary.state == StoreState::NoStore {
        return;
    }
    metrics
        .gauge(
            "holdfast_store_working",
            "1 while the object store is initialised, works at every node and keeps up.",
        )
        .value(u32::from(summary.state == StoreState::Working));
    if !summary.state.is_in_use() {
        return;
    }
    metrics
        .gauge(
            "holdfast_store_stored_until_timestamp_seconds",
            "All that the hub had received by then is in the object store. 0 if no such time is known.",
        )
        .value(seconds(summary.stored_until_us));
    metrics
        .gauge("holdfast_store_bytes", "Bytes of footage in the object store.")
        .value(summary.stored_bytes);
    metrics
        .gauge(
            "holdfast_store_lost_objects",
            "Objects that are missing or damaged, and of which no copy was found.",
        )
        .value(summary.lost_objects);
    let protection = summary.protection.as_ref();
    metrics
        .gauge(
            "holdfast_store_protected",
            "1 while locks keep stolen credentials from destroying stored footage.",
        )
        .value(u32::from(protection.is_some_and(|found| found.state == ProtectionState::Protected)));
    let jobs =
        [("backup", &summary.backup), ("expiry", &summary.expiry), ("verification", &summary.verification)];
    metrics
        .gauge(
            "holdfast_store_task_done_timestamp_seconds",
            "When a task last succeeded: backup, expiry or verification. Absent if no running node knows.",
        )
        .values(jobs.iter().filter_map(|(name, job)| Some(([("task", *name)], seconds(job.done_us?)))));
    metrics
        .gauge("holdfast_store_task_failing", "1 if the task's last attempt failed at some node.")
        .values(jobs.iter().map(|(name, job)| ([("task", *name)], u32::from(job.failure.is_some()))));
    let sites = || store.sites.iter().map(|(name, site)| ([("site", name.as_str())], site));
    metrics
        .gauge("holdfast_store_site_bytes", "Bytes of the site's footage in the object store.")
        .values(sites().map(|(label, site)| (label, site.stored_bytes)));
    metrics
        .gauge(
            "holdfast_store_site_stored_until_timestamp_seconds",
            "All that the hub had received of the site by then is in the object store.",
        )
        .values(sites().map(|(label, site)| (label, seconds(site.stored_until_us))));
    encode_nodes(store, metrics);
}

fn encode_nodes(store: &StoreStatus, metrics: &mut Encoder) {
    let reports = || store.nodes.iter().filter_map(|node| Some((node.name.as_str(), node.report.as_ref()?)));
    let each = |of: fn(&NodeStore) -> Option<f64>| {
        reports().filter_map(move |(node, report)| Some(([("node", node)], of(report)?)))
    };
    metrics
        .gauge("holdfast_store_failing", "1 while the node can't write or read the object store.")
        .values(each(|node| Some(node.failure.is_some().into())));
    metrics
        .gauge("holdfast_store_pending_bytes", "Footage that the node has and the object store lacks.")
        .values(each(|node| Some(node.pending_bytes as f64)));
    metrics
        .gauge("holdfast_store_cached_bytes", "Stored footage that is also on the node's disks.")
        .values(each(|node| Some(node.cached_bytes as f64)));
    metrics
        .gauge(
            "holdfast_store_room_bytes",
            "How much more the node accepts from sites while nothing is uploaded.",
        )
        .values(each(|node| Some(node.room_bytes as f64)));
    metrics
        .gauge(
            "holdfast_store_room_seconds",
            "How long that room lasts. Absent while nothing arrives at the node.",
        )
        .values(each(|node| Some(node.hours_left? * 3600.0)));
    metrics
        .gauge(
            "holdfast_store_indexed_timestamp_seconds",
            "When the node last read what is new in the store's index. Absent until it has since its start.",
        )
        .values(each(|node| node.indexed_us.map(seconds)));
    metrics
        .gauge(
            "holdfast_store_unusable_index_objects",
            "Index objects that are damaged, or follow one that is missing.",
        )
        .values(each(|node| Some(node.waiting_objects as f64 + node.unreadable_objects as f64)));
    metrics
        .counter(
            "holdfast_store_requests",
            "The node's requests to the object store, by kind: put, get, list or delete.",
        )
        .values(reports().flat_map(|(node, NodeStore { requests: made, .. })| {
            [("put", made.puts), ("get", made.gets), ("list", made.lists), ("delete", made.deletes)]
                .map(|(kind, count)| ([("node", node), ("kind", kind)], count))
        }));
    metrics
        .counter("holdfast_store_failed_requests", "Those of the node's requests that failed.")
        .values(each(|node| Some(node.requests.failed as f64)));
    metrics
        .counter(
            "holdfast_store_transferred_bytes",
            "Bytes between the node and the object store, by kind: put or get.",
        )
        .values(reports().flat_map(|(node, NodeStore { requests: made, .. })| {
            [("put", made.bytes_put), ("get", made.bytes_got)]
                .map(|(kind, bytes)| ([("node", node), ("kind", kind)], bytes))
        }));
}
